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

// nodeState describes a node for the console's panel.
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

// serveKill responds before it kills the leader, because the leader may own the request's connection.
func (c *Cluster) serveKill(w http.ResponseWriter, r *http.Request) {
	n, d, err := c.isolateLeader()
	if err != nil {
		answer(w, http.StatusConflict, map[string]string{"message": err.Error()})
		return
	}
	w.Header().Set("Connection", "close")
	answer(w, http.StatusOK, map[string]string{"killed": n.Name()})
	context.AfterFunc(r.Context(), func() {
		d.disconnect()
		n.Kill()
	})
}

// isolateLeader finds the leader, and stops passing connections to it.
func (c *Cluster) isolateLeader() (*server.Node, *nodeListener, error) {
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

// answer sends and flushes a JSON document. It ignores write errors, which mean that the client has disconnected.
func answer(w http.ResponseWriter, status int, document any) {
	body, _ := json.Marshal(document) // strings and booleans always encode
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(body)
	_ = http.NewResponseController(w).Flush()
}
