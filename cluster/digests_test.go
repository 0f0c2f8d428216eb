package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

// damage corrupts the State of each given node in a different way. The cluster is idle meanwhile, and the change
// uses the index of an entry without commands.
func (c *testCluster) damage(nodes ...*node) {
	c.t.Helper()
	c.agree()
	for _, n := range nodes {
		r := n.p.Replica
		r.mu.Lock()
		r.state.Apply(r.Applied()+1, &fsm.Entry{Commands: []*fsm.Command{put("ghost-" + n.name)}})
		r.mu.Unlock()
	}
	if err := c.leader().p.Raft.Barrier(time.Minute).Error(); err != nil {
		c.t.Fatal(err)
	}
}

// pass advances the cluster to the next mark, at which the nodes compare their digests.
func (c *testCluster) pass(n *node) uint64 {
	c.t.Helper()
	next := (n.p.Replica.Applied()/markEvery + 1) * markEvery
	for i := 0; n.p.Replica.Applied() < next; i++ {
		c.mustPropose(n, fmt.Sprint("pass", i%8))
	}
	return next
}

func (d *Digests) upTo() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.agreed
}

// ended returns the reason why a node tried to exit, or "".
func (n *node) ended() string {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return strings.Join(n.exits, "; ")
}

func TestNodeThatDiffersTakesItselfOut(t *testing.T) {
	for _, who := range []string{"follower", "leader"} {
		t.Run(who, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3)
				defer c.stopAll()
				bad := c.leader()
				if who == "follower" {
					bad = c.others(bad)[0]
				}
				rest := c.others(bad)
				c.damage(bad)
				at := c.pass(rest[0])
				c.until(10*time.Second, "end of the node that differs", func() bool { return bad.ended() != "" })
				if got := bad.ended(); !strings.HasPrefix(got, fmt.Sprint(guard.ExitInvariant)) || !strings.Contains(got, "next start") {
					t.Errorf("it ended with %q, want %d and the way back", got, guard.ExitInvariant)
				}
				if b, err := disk.ReadFile(bad.fs, differsFile); err != nil || !strings.Contains(string(b), rest[0].p.Node.String()) {
					t.Errorf("evidence: %s, %v", b, err)
				}
				bad.stop()
				c.mustPropose(rest[0], "after")
				for _, n := range rest {
					c.until(10*time.Second, "comparison of "+n.name, func() bool { return n.p.Digests.upTo() >= at })
					if n.ended() != "" {
						t.Errorf("%s, which is right, ended with %q", n.name, n.ended())
					}
				}
				bad.restart()
				c.until(20*time.Second, "new node", func() bool { return len(c.leader().p.Members.servers()) == 3 && c.voting() == "n0 n1 n2" })
				c.agree()

				c.damage(bad)
				c.pass(rest[0])
				c.until(10*time.Second, "second end", func() bool { return bad.ended() != "" })
				bad.stop()
				if err := bad.open(time.Minute); guard.Code(err) != guard.ExitDamaged || !strings.Contains(err.Error(), "pawl node rebuild --data") {
					t.Errorf("a start after that: %v", err)
				}
			})
		})
	}
}

func TestAllGoOnWhenNobodyCanTellWhoDiffers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		l := c.leader()
		c.damage(c.others(l)...)
		at := c.pass(l)
		c.until(10*time.Second, "comparison", func() bool {
			l.p.Digests.mu.Lock()
			defer l.p.Digests.mu.Unlock()
			return !l.p.Digests.warned.IsZero()
		})
		c.pass(l)
		for _, n := range c.nodes {
			if n.ended() != "" || n.p.Digests.upTo() >= at {
				t.Errorf("%s ended with %q, and takes itself for right up to %d", n.name, n.ended(), n.p.Digests.upTo())
			}
		}
	})
}

// Nodes that catch up from the log or from a snapshot reach the same marks.
func TestNodesThatAgreeStay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, n *node) { n.cfg.TrailingLogs, n.cfg.WALKeep, n.cfg.WALSegment = 1, 1, 32<<10 })
		defer c.stopAll()
		for i, n := range c.nodes {
			n.kill(disk.KeepSome)
			l := c.leader()
			c.pass(l)
			if i > 0 {
				if err := l.p.Snapshots.Take(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			n.restart()
			c.agree()
			at := c.pass(n)
			for _, o := range c.nodes {
				c.until(10*time.Second, "comparison of "+o.name, func() bool { return o.p.Digests.upTo() >= at })
				if o.ended() != "" {
					t.Errorf("%s ended with %q", o.name, o.ended())
				}
			}
		}
	})
}
