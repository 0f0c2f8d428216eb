package cluster

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// emptyNode is a node with an empty disk that expects a cluster of three.
func (c *testCluster) emptyNode(name string, join ...string) *node {
	n := &node{c: c, name: name, fs: disk.Faulty(disk.Mem(), disk.Plan{}), now: time.Now}
	n.cfg = Config{FS: n.fs, Expect: 3, Join: join, PeerListen: name, WALSegment: 1 << 20}
	return n
}

// withID stores an identity, so that a test decides which node has the lowest id and founds the cluster.
func (n *node) withID(id, promised byte) *node {
	t := n.c.t
	t.Helper()
	ids, err := readIdentity(n.fs)
	if err != nil {
		t.Fatal(err)
	}
	ids.id.Node, ids.id.Promised = fsm.NodeID{id}, fsm.NodeID{promised}
	w, err := readWitness(n.fs, guard.New(guard.Options{}))
	if err == nil {
		err = errors.Join(w.renew(), ids.raise(w, wal.Found{}), w.close(true))
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// allWait starts nodes together, checks that none enters a cluster, and returns the last reason of each.
func allWait(nodes ...*node) []string { return allWaitFor(20*time.Second, nodes...) }

func allWaitFor(d time.Duration, nodes ...*node) []string {
	reasons := make([]string, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			told := n.waits(d)
			reasons[i] = told[len(told)-1]
		})
	}
	wg.Wait()
	return reasons
}

func TestEmptyNodesDoNotBootstrapBesideAnExistingCluster(t *testing.T) {
	seed.SkipIfShort(t)
	peers, all := []string{"a", "b", "c"}, []string{"a", "b", "c", "n0"}
	for name, joins := range map[string][3][]string{
		"all see it":               {all, all, all},
		"only the founder sees it": {all, peers, peers},
		"only a follower sees it":  {peers, peers, all},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 1)
				defer c.stopAll()
				// The cluster answers later than the empty nodes answer each other.
				c.net.mu.Lock()
				c.net.delay = func(from, _ string) time.Duration {
					if from == "n0" {
						return 300 * time.Millisecond
					}
					return 0
				}
				c.net.mu.Unlock()
				var nodes []*node
				for i, join := range joins {
					nodes = append(nodes, c.emptyNode(peers[i], join...).withID(byte(i+1), 0))
				}
				for i, reason := range allWait(nodes...) {
					if slices.Contains(joins[i], "n0") && !strings.Contains(reason, c.nodes[0].p.Cluster) {
						t.Errorf("%s says %q, want the id of the existing cluster", peers[i], reason)
					}
				}
			})
		})
	}
}

func TestSingleNodeBootstrapsOnlyOnceTheExistingClusterIsGone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		n := c.emptyNode("a", "n0")
		n.cfg.Expect = 1
		if reason := allWait(n)[0]; !strings.Contains(reason, "already exists") {
			t.Errorf("got %q, want the existing cluster", reason)
		}
		c.stopAll()
		c.nodes = []*node{n}
		c.startAll()
		defer c.stopAll()
		c.mustPropose(c.leader(), "new")
	})
}

func TestBootstrapGoesOnAfterANodeLostItsDisk(t *testing.T) {
	// The new id decides whether the first founder goes on or another node takes over.
	for name, id := range map[string]byte{"with a higher id": 9, "with the lowest id": 1} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := &testCluster{t: t, net: newWires(), log: testLog(t)}
				join := []string{"a", "b", "c"}
				a, b := c.emptyNode("a", join...).withID(2, 2), c.emptyNode("b", join...).withID(3, 2)
				lost := c.emptyNode("c", join...).withID(4, 9) // its promise to another node holds the bootstrap up
				var wg sync.WaitGroup
				wg.Go(a.start)
				wg.Go(b.start)
				lost.waits(5 * time.Second)
				fresh := c.emptyNode("c", join...).withID(id, 0)
				fresh.start()
				wg.Wait()
				if t.Failed() {
					t.FailNow()
				}
				c.nodes = []*node{a, b, fresh}
				defer c.stopAll()
				c.agree()
			})
		})
	}
}

func TestPromiseToALostFounderIsReportedWithItsRemedy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &testCluster{t: t, net: newWires(), log: testLog(t)}
		join := []string{"a", "b", "c"}
		c.nodes = []*node{c.emptyNode("a", join...).withID(2, 0), c.emptyNode("b", join...).withID(3, 1), c.emptyNode("c", join...).withID(4, 0)}
		for i, reason := range allWait(c.nodes...)[:2] {
			if !strings.Contains(reason, fsm.NodeID{1}.String()) || !strings.Contains(reason, "empty its data directory") {
				t.Errorf("%s says %q, want the lost founder and the remedy", join[i], reason)
			}
		}
		c.nodes[1] = c.emptyNode("b", join...)
		c.startAll()
		defer c.stopAll()
		c.agree()
	})
}

func TestFounderThatYieldedItsPromiseCannotFoundACluster(t *testing.T) {
	self, lower := fsm.NodeID{5}, fsm.NodeID{1}
	f := &founder{ids: &identities{fs: disk.Mem(), id: Identity{Node: self, Key: bytes.Repeat([]byte{1}, 64)}}, looked: true, self: func() Member { return Member{ID: self} }}
	if !f.promiseTo(self, nil).Given || f.promiseTo(fsm.NodeID{7}, nil).Given || !f.promiseTo(lower, nil).Given {
		t.Fatal("want a promise to itself that only a lower id can take over")
	}
	if f.promiseTo(self, []fsm.NodeID{lower}).Given {
		t.Error("the node took its promise back")
	}
	if err := f.enter(genesis{Genesis: [16]byte{1}}, 0, self); err == nil {
		t.Error("the node founded a cluster after it had yielded")
	}
}

func TestWildcardPeerAddressIsRefusedForNewNodesOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		for _, wildcard := range []string{"0.0.0.0:7401", "[::]:7401", ":7401"} {
			err := c.emptyNode(wildcard).open(time.Second)
			if field, ok := errors.AsType[*FieldError](err); !ok || field.Field != "peer_advertise" {
				t.Errorf("%s: got %v, want an error about peer_advertise", wildcard, err)
			}
		}
		member := c.nodes[0]
		member.stop()
		member.cfg.PeerAddr = func() string { return "0.0.0.0:7401" }
		member.restart()
		c.agree()
	})
}
