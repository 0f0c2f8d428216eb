package testcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/internal/server"
)

// nodeState describes a node for the console's panel.
type nodeState struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Up      bool   `json:"up"`
}

func (d *Dev) serveState(w http.ResponseWriter, _ *http.Request) {
	nodes := make([]nodeState, len(d.nodes))
	d.mu.Lock()
	for i, n := range d.nodes {
		nodes[i].Address = n.ln.Addr().String()
		if n.server != nil {
			nodes[i].Name, nodes[i].Up = n.server.Name(), n != d.down
		}
	}
	d.mu.Unlock()
	writeJSON(w, http.StatusOK, map[string]any{"nodes": nodes})
}

// serveKill responds before it kills the leader, because the leader may own the request's connection.
func (d *Dev) serveKill(w http.ResponseWriter, r *http.Request) {
	leader, ln, err := d.isolateLeader()
	if err != nil {
		writeJSON(w, http.StatusConflict, map[string]string{"message": err.Error()})
		return
	}
	w.Header().Set("Connection", "close")
	writeJSON(w, http.StatusOK, map[string]string{"killed": leader.Name()})
	context.AfterFunc(r.Context(), func() {
		ln.disconnect()
		leader.Kill()
	})
}

// isolateLeader finds the leader, and stops passing connections to it.
func (d *Dev) isolateLeader() (*server.Node, *listener, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.nodes) == 1 {
		return nil, nil, errors.New("a single node cannot fail over; start pawl dev with --nodes 3 or 5")
	}
	if d.down != nil {
		return nil, nil, fmt.Errorf("node %s is still down; it restarts %s after it was killed", d.down.server.Name(), downFor)
	}
	for _, n := range d.nodes {
		if n.server != nil && n.server.Leads() {
			d.down, d.killedAt = n, time.Now()
			return n.server, n.listener, nil
		}
	}
	return nil, nil, errors.New("there is no leader at the moment; try again in a second")
}

// writeJSON sends and flushes a JSON document. It ignores write errors, which mean that the client has disconnected.
func writeJSON(w http.ResponseWriter, status int, document any) {
	body, _ := json.Marshal(document) // strings and booleans always encode
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write(body)
	_ = http.NewResponseController(w).Flush()
}
