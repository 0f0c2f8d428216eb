package local

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/pawlhq/pawl/cmd/pawl/server"
)

// nodeState is a node as the panel of the console shows it.
type nodeState struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Up      bool   `json:"up"`
}

func (c *Cluster) serveState(w http.ResponseWriter, _ *http.Request) {
	nodes := make([]nodeState, len(c.places))
	c.mu.Lock()
	for i, p := range c.places {
		nodes[i].Address = p.ln.Addr().String()
		if p.node != nil {
			nodes[i].Name, nodes[i].Up = p.node.Name(), p != c.down
		}
	}
	c.mu.Unlock()
	answer(w, http.StatusOK, map[string]any{"nodes": nodes})
}

// serveKill answers first: the connection may be one of the leader's.
func (c *Cluster) serveKill(w http.ResponseWriter, r *http.Request) {
	n, d, err := c.doom()
	if err != nil {
		answer(w, http.StatusConflict, map[string]string{"message": err.Error()})
		return
	}
	w.Header().Set("Connection", "close")
	answer(w, http.StatusOK, map[string]string{"killed": n.Name()})
	context.AfterFunc(r.Context(), func() {
		d.slam()
		n.Kill()
	})
}

// doom finds the leader, and sends no more connections to it.
func (c *Cluster) doom() (*server.Node, *door, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.places) == 1 {
		return nil, nil, errors.New("a single node cannot fail over; start pawl dev with --nodes 3 or 5")
	}
	if c.down != nil {
		return nil, nil, fmt.Errorf("node %s is still down; it restarts %s after it was killed", c.down.node.Name(), downFor)
	}
	for _, p := range c.places {
		if p.node != nil && p.node.Leads() {
			c.down = p
			return p.node, p.door, nil
		}
	}
	return nil, nil, errors.New("there is no leader at the moment; try again in a second")
}

// answer has sent all of a document when it returns. Errors say that the client has gone.
func answer(w http.ResponseWriter, status int, document any) {
	body, _ := json.Marshal(document) // texts and truth values always encode
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(body)
	_ = http.NewResponseController(w).Flush()
}
