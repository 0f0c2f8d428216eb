package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// podNames is the join list of every node in these tests, as in a StatefulSet.
var podNames = []string{"n0", "n1", "n2", "n3", "n4"}

const (
	// fewRounds ends between two rounds of probes, so that the deadline is never a node's last reason to wait.
	fewRounds = 4*lookForPeers + lookForPeers/2
	// pastBootstrapDelay is long enough for nodes to bootstrap if nothing prevents it.
	pastBootstrapDelay = bootstrapDelay + fewRounds
)

// pods is a test cluster whose nodes have AutoJoin.
type pods struct {
	*testCluster
	ring  *keyring.Ring
	tunes []tune
}

// newPods bootstraps a cluster of the first n pods. With n = 0 it starts nothing.
func newPods(t *testing.T, n int, tunes ...tune) *pods {
	t.Helper()
	c := &pods{testCluster: &testCluster{t: t, net: newWires(), log: testLog(t)}, ring: keyring.Generate(), tunes: tunes}
	for i := range n {
		c.nodes = append(c.nodes, c.empty(i, n))
	}
	c.startAll()
	if n > 0 {
		c.untilSettled(podNames[:n]...)
	}
	return c
}

// empty returns the pod at a position, with an empty disk.
func (c *pods) empty(position, expect int) *node {
	name := podNames[position]
	n := c.emptyNode(name, podNames...)
	n.cfg.Expect, n.cfg.AutoJoin, n.cfg.Keys = expect, true, keyring.NewSource(c.ring)
	n.cfg.WALCache, n.cfg.WALKeep, n.cfg.SnapshotRate = 4<<20, 1<<20, 1<<40
	for _, f := range c.tunes {
		f(position, n)
	}
	return n
}

// add starts nodes together and waits until they are members.
func (c *pods) add(nodes ...*node) {
	c.t.Helper()
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(n.start)
	}
	if wg.Wait(); c.t.Failed() {
		c.t.FailNow()
	}
	c.nodes = append(c.nodes, nodes...)
}

func (c *pods) named(name string) *node {
	return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })]
}

// lose kills a pod and takes it out of the test cluster.
func (c *pods) lose(name string) *node {
	n := c.named(name)
	n.kill(disk.KeepNone)
	n.exits = nil // the kill may interrupt a write
	c.leave(n)
	return n
}

// untilSettled waits until exactly the named pods are members, and all of them vote and are ready.
func (c *pods) untilSettled(names ...string) {
	c.t.Helper()
	c.untilVoting(strings.Join(names, " "))
	c.until(30*time.Second, "readiness of exactly "+strings.Join(names, " "), func() bool {
		return len(c.leader().p.Members.servers()) == len(names) && !slices.ContainsFunc(names, func(name string) bool { return Ready(c.named(name).p) != nil })
	})
	time.Sleep(2 * healthEvery) // the leader records the members and hears from them
}

// wantEverywhere checks that all pods have a command that was proposed earlier.
func (c *pods) wantEverywhere(name string) {
	c.t.Helper()
	c.agree()
	for _, n := range c.nodes {
		if v, err := read(n, time.Second); err != nil || !has(v, name) {
			c.t.Errorf("%s lacks %q: %v", n.name, name, err)
		}
	}
}

func wantReasons(t *testing.T, got []string, want ...string) {
	t.Helper()
	for i := range want {
		if !strings.Contains(got[i], want[i]) {
			t.Errorf("node %d waits with %q, want %q in it", i, got[i], want[i])
		}
	}
}

func TestEmptyNodeReplacesItsPredecessorTwiceInARow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		name := c.leader().name
		for range 2 {
			c.lose(name)
			c.add(c.empty(slices.Index(podNames, name), 3))
			c.untilSettled("n0", "n1", "n2")
			c.mustResize(3) // the second replacement happens with a stored size
		}
		c.wantEverywhere("before")
	})
}

// The first replacement fails at different points between its admission and its promotion.
func TestEmptyNodeReplacesAReplacementThatNeverFinished(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		for _, after := range []time.Duration{0, 100 * time.Millisecond, time.Second, 2 * time.Second} {
			c.lose("n1")
			c.add(c.empty(1, 3))
			time.Sleep(after)
			c.lose("n1")
			c.mustPropose(c.leader(), fmt.Sprint("without n1 ", after.Milliseconds()))
			c.add(c.empty(1, 3))
			c.untilSettled("n0", "n1", "n2")
		}
		c.wantEverywhere("before")
	})
}

func TestTwoOfFiveNodesAreReplacedAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 5)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.lose("n0")
		c.lose("n1")
		c.add(c.empty(0, 3), c.empty(1, 3))
		c.untilSettled(podNames...)
		c.wantEverywhere("before")
	})
}

// Three empty nodes with expect 3 start together, as if they were a new cluster.
func TestDiskLostWhileTheClusterGrowsIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.mustResize(5)
		c.lose("n0")
		c.add(c.empty(0, 3), c.empty(3, 3), c.empty(4, 3))
		c.untilSettled(podNames...)
		c.wantEverywhere("before")
	})
}

func TestAutoJoinNeedsTheKeyAndAFreeAddress(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer c.stopAll()
		stranger := c.empty(3, 3)
		stranger.cfg.Keys = keyring.NewSource(keyring.Generate())
		twin := c.empty(1, 3) // another machine with the settings of n1
		twin.name, twin.cfg.PeerListen, twin.cfg.PeerAddr = "twin", "twin", func() string { return "n1" }
		wantReasons(t, allWaitFor(fewRounds, stranger, twin), "has a different cluster key", "is still in contact")
		c.named("n1").stop()
		wantReasons(t, allWaitFor(fewRounds, twin), "cannot reach it at its peer address n1")
		c.named("n1").restart()
		c.untilSettled("n0", "n1", "n2")
	})
}

func TestEmptyNodesNeverBootstrapBesideASurvivor(t *testing.T) {
	seed.SkipIfShort(t)
	t.Run("a survivor without a quorum answers, and then is down", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := newPods(t, 3)
			c.lose("n0")
			c.lose("n1")
			// Three empty nodes are enough for --expect 3 without auto-join.
			wantReasons(t, allWaitFor(pastBootstrapDelay, c.empty(0, 3), c.empty(1, 3), c.empty(3, 3), c.empty(4, 3)), "no leader", "no leader", "no leader", "no leader")
			c.lose("n2")
			wantReasons(t, allWaitFor(pastBootstrapDelay, c.empty(0, 3), c.empty(1, 3), c.empty(3, 3), c.empty(4, 3)), "none answers at n2", "none answers at n2", "only the first 3", "only the first 3")
		})
	})
	t.Run("the survivor is beyond the first addresses and fails later", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := newPods(t, 5)
			for _, name := range podNames[:4] {
				c.lose(name)
			}
			var wg sync.WaitGroup
			defer wg.Wait()
			wg.Go(func() { time.Sleep(3 * time.Second); c.lose("n4") })
			wantReasons(t, allWaitFor(pastBootstrapDelay, c.empty(0, 3), c.empty(1, 3), c.empty(2, 3)), "answered at n4 earlier", "answered at n4 earlier", "answered at n4 earlier")
		})
	})
	t.Run("the survivor's name does not resolve", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := newPods(t, 3)
			defer func() { c.stopAll() }()
			c.lose("n0")
			c.lose("n1")
			c.net.mu.Lock()
			delete(c.net.places, "n2") // it can still dial
			c.net.mu.Unlock()
			wantReasons(t, allWaitFor(pastBootstrapDelay, c.empty(0, 1)), "has contacted this node")
		})
	})
	t.Run("expect 1 on a second node", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			c := newPods(t, 1)
			c.lose("n0")
			wantReasons(t, allWaitFor(pastBootstrapDelay, c.empty(1, 1), c.empty(2, 3)), "only the first 1", "none answers at n0")
		})
	})
	t.Run("no name resolves", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			n := newPods(t, 0).empty(0, 1)
			n.cfg.PeerListen, n.cfg.PeerAddr = "unlisted", func() string { return "n0" }
			wantReasons(t, allWaitFor(pastBootstrapDelay, n), "none answers at n0")
		})
	})
}

func TestNodesWithDifferentExpectFormOneCluster(t *testing.T) {
	for _, expects := range [][]int{{1, 3, 3}, {1, 1, 1}, {5, 3, 3, 5, 5}} {
		inBubble(t, func(t *testing.T) {
			c := newPods(t, 0)
			defer func() { c.stopAll() }()
			var nodes []*node
			for i, expect := range expects {
				nodes = append(nodes, c.empty(i, expect))
			}
			c.add(nodes...)
			c.untilSettled(podNames[:len(nodes)]...)
			c.agree()
		})
	}
}

func TestNodesWithDifferentExpectChooseTheSameBootstrapNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 0)
		defer func() { c.stopAll() }()
		// n3 has the lowest of five ids, and n0 the lowest of the first three.
		c.add(c.empty(0, 5).withID(2, 0), c.empty(1, 3).withID(3, 0), c.empty(2, 3).withID(4, 0),
			c.empty(3, 5).withID(1, 0), c.empty(4, 5).withID(5, 0))
		c.untilSettled(podNames...)
	})
}

func TestAutoJoinBootstrapsAfterTheBootstrapNodeLostItsDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 0)
		defer func() { c.stopAll() }()
		c.add(c.empty(0, 3).withID(9, 0), c.empty(1, 3).withID(3, 1), c.empty(2, 3).withID(4, 1))
		c.untilSettled("n0", "n1", "n2")
	})
}

func TestRestoredBackupBootstrapsWithAutoJoinAndNeverJoins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 1)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.mustResize(1)
		var backup fsm.View // like a restored State, it has a new incarnation and no members
		c.until(time.Second, "a State without members", func() bool {
			c.must(&fsm.RaiseIncarnation{To: c.leader().p.Replica.View().Incarnation() + 1})
			v, err := read(c.leader(), time.Second)
			backup = v
			return err == nil && len(slices.Collect(v.Members())) == 0
		})
		restored := func(position int) *node {
			n := c.empty(position, 1)
			if err := WriteSeed(n.fs, backup, nil); err != nil {
				t.Fatal(err)
			}
			return n
		}
		wantReasons(t, allWaitFor(fewRounds, restored(1)), "holds a restored backup")
		c.lose("n0")
		c.add(restored(0), c.empty(1, 1), c.empty(2, 1))
		c.untilSettled("n0", "n1", "n2")
		c.wantEverywhere("before")
	})
}

func TestAllPodsRestartWithLateNamesAndOneEmptyDisk(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.stopAll()
		old := c.nodes[1:]
		c.nodes = nil
		first := c.empty(0, 3)
		var wg sync.WaitGroup
		wg.Go(first.start)
		time.Sleep(20 * time.Second)
		c.add(old...)
		wg.Wait()
		c.nodes = append(c.nodes, first)
		c.untilSettled("n0", "n1", "n2")
		c.wantEverywhere("before")
	})
}

func TestNodeRemovedBeforeItHeardOfItsAdmissionStartsAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 1)
		defer func() { c.stopAll() }()
		n, id := c.empty(1, 1).withID(7, 0), fsm.NodeID{7}
		for _, body := range []fsm.Body{&fsm.AdmitMember{Member: fsm.Member{ID: id, PeerAddr: "n1", Role: fsm.Voter}}, &fsm.ChangeMember{ID: id, Role: fsm.Removed}} {
			if err := c.leader().p.Members.decide(context.Background(), &fsm.Command{Body: body}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * time.Second)
		if err := n.open(time.Minute); !errors.Is(err, ErrRemoved) {
			t.Fatalf("got %v, want %v", err, ErrRemoved)
		}
		c.add(n)
		if holdsData(n.fs, formerFile) {
			t.Errorf("the member still has the file %s, so its next removal would look like an interrupted rejoin", formerFile)
		}
	})
}
