package sdktest

import (
	"fmt"

	"github.com/pawlhq/pawl/cmd/pawl/server"
)

// Leader returns the number of the leader. It waits for an election if necessary.
func (c *Cluster) Leader() int {
	c.t.Helper()
	leader := -1
	if !await(func() bool { leader = c.leader(); return leader >= 0 }) {
		c.t.Fatal("sdktest: no leader was elected")
	}
	return leader
}

func (c *Cluster) leader() int {
	for i := range c.nodes {
		if s := c.server(i); s != nil && s.Leads() {
			return i
		}
	}
	return -1
}

// server gives the server of node i, nil while it is down.
func (c *Cluster) server(i int) *server.Node {
	n := c.nodes[i]
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run == nil {
		return nil
	}
	return n.run.server
}

// Kill simulates the crash of a node, and returns when the node has stopped. Its connections break
// and messages in flight are lost. Its stored data is kept for Restart. Killing a stopped node
// does nothing.
//
// The other nodes lose their connections to it and, if it was the leader, elect a new one.
func (c *Cluster) Kill(node int) {
	c.t.Helper()
	n := c.place(node)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run == nil {
		return
	}
	c.wire.down(n.cfg.Listen)
	n.run.kill()
	if err := n.run.end(); err != nil {
		c.t.Errorf("sdktest: node %d: %v", node, err)
	}
	n.run = nil
}

// Restart starts a killed node with its stored data and its old addresses. It returns when the
// node has applied everything that the other nodes had applied at the time of the call.
func (c *Cluster) Restart(node int) {
	c.t.Helper()
	n := c.place(node)
	wanted := c.newest().index
	n.mu.Lock()
	if n.run != nil {
		n.mu.Unlock()
		c.t.Errorf("sdktest: node %d is not down", node)
		return
	}
	r := c.launch(node)
	err := r.await()
	if err == nil {
		n.run = r
		c.wire.up(n.cfg.Listen)
	}
	n.mu.Unlock()
	if err == nil && !await(func() bool { return lookAt(r.server).index >= wanted }) {
		err = fmt.Errorf("has not caught up with entry %d", wanted)
	}
	if err != nil {
		c.t.Errorf("sdktest: restart node %d: %v", node, err)
	}
}

func (c *Cluster) place(node int) *node {
	c.t.Helper()
	if node < 0 || node >= len(c.nodes) {
		c.t.Fatalf("sdktest: no node %d in a cluster of %d", node, len(c.nodes))
	}
	return c.nodes[node]
}

// Address returns the client address of a node as host:port. It stays the same after a restart.
func (c *Cluster) Address(node int) string { return c.nodes[node].cfg.Listen }
