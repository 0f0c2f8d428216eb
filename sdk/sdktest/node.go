package sdktest

import (
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
)

// Leader returns the number of the leader. It waits for an election if necessary.
func (c *Cluster) Leader() int {
	c.t.Helper()
	leader, err := c.inner.Leader()
	if err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	return leader
}

// server returns the server of node i, or nil while the node is down.
func (c *Cluster) server(i int) *server.Node { return c.nodes[i].Server() }

// Kill simulates the crash of a node, and returns when the node has stopped. Its connections break
// and messages in flight are lost. Its stored data is kept for Restart. Killing a stopped node
// does nothing.
//
// The other nodes lose their connections to it and, if it was the leader, elect a new one.
func (c *Cluster) Kill(node int) {
	c.t.Helper()
	n := c.place(node)
	c.wire.down(n.Config.Listen)
	if err := n.Kill(); err != nil {
		c.t.Errorf("sdktest: node %d: %v", node, err)
	}
}

// KillLeader kills the leader, waits for a new one, and restarts the killed node. A test can call it
// any number of times, also from inside a step. With a single node, it restarts that node.
func (c *Cluster) KillLeader() {
	c.t.Helper()
	if _, err := c.inner.Failover(); err != nil {
		c.t.Errorf("sdktest: kill the leader: %v", err)
	}
}

// Restart starts a killed node with its stored data and its old addresses. It returns when the
// node has applied everything that the other nodes had applied at the time of the call.
func (c *Cluster) Restart(node int) {
	c.t.Helper()
	n := c.place(node)
	if n.Server() != nil {
		c.t.Errorf("sdktest: node %d is not down", node)
		return
	}
	c.wire.up(n.Config.Listen)
	if err := c.inner.Restart(node); err != nil {
		c.t.Errorf("sdktest: restart node %d: %v", node, err)
	}
}

func (c *Cluster) place(node int) *testcluster.Node {
	c.t.Helper()
	if node < 0 || node >= len(c.nodes) {
		c.t.Fatalf("sdktest: no node %d in a cluster of %d", node, len(c.nodes))
	}
	return c.nodes[node]
}

// Address returns the client address of a node as host:port. It stays the same after a restart.
func (c *Cluster) Address(node int) string { return c.nodes[node].Config.Listen }
