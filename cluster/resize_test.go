package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

func (c *pods) resize(r ResizeRequest) (ResizeResult, error) {
	return c.leader().p.Members.Resize(context.Background(), r)
}

func (c *pods) mustResize(size int) ResizeResult {
	c.t.Helper()
	result, err := c.resize(ResizeRequest{Size: size})
	if err != nil {
		c.t.Fatalf("resize to %d: %v", size, err)
	}
	return result
}

// stopRemoved waits until the named pods learn of their removal, and stops them as the server does.
func (c *pods) stopRemoved(names ...string) (removed []*node) {
	c.t.Helper()
	for _, name := range names {
		n := c.named(name)
		c.until(time.Minute, "removal of "+name, n.p.removed.isSet)
		if len(n.exits) > 0 {
			c.t.Errorf("%s exited: %q", name, n.exits)
		}
		n.stop()
		c.leave(n)
		removed = append(removed, n)
	}
	return removed
}

func asideCopies(t *testing.T, fsys disk.FS) (names []string) {
	t.Helper()
	entries, err := fsys.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), asidePrefix) {
			names = append(names, e.Name())
		}
	}
	return names
}

func TestClusterGrowsAndShrinksRepeatedlyWithOldDisks(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.mustResize(3)
		extra := []*node{c.empty(3, 5), c.empty(4, 5)}
		for round := range 3 { // the second rejoin replaces the copy that the first one left
			wantReasons(t, allWaitFor(fewRounds, extra...), "the cluster size is 3", "the cluster size is 3")
			if got := asideCopies(t, extra[0].fs); round == 1 && len(got) > 0 {
				t.Errorf("a waiting node moved its data to %q", got)
			}
			if got := c.mustResize(5); got.Previous != 3 || len(got.Removed) != 0 {
				t.Errorf("growing: got %+v", got)
			}
			c.add(extra...)
			c.untilSettled(podNames...)
			c.add(c.lose("n0"))
			c.untilSettled(podNames...)
			if _, err := c.leader().p.Members.Transfer(t.Context(), extra[0].p.Node); err != nil {
				t.Fatal(err)
			}
			c.wantEverywhere("before")
			if got := c.mustResize(3); !slices.Equal(got.Removed, []fsm.NodeID{extra[1].p.Node, extra[0].p.Node}) {
				t.Errorf("shrinking: got %+v, want n4 and then the leader", got)
			}
			c.stopRemoved("n3", "n4")
			c.untilSettled("n0", "n1", "n2")
		}
		if got := asideCopies(t, extra[0].fs); !slices.Equal(got, []string{rejoinAside}) {
			t.Errorf("got the old copies %q, want one", got)
		}
	})
}

func TestClusterGrowsFromOneToThreeAndShrinksBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 1)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		c.add(c.empty(1, 3), c.empty(2, 3)) // no size is stored, so nothing limits the cluster
		c.untilSettled("n0", "n1", "n2")
		c.wantEverywhere("before")
		c.mustResize(1)
		removed := c.stopRemoved("n1", "n2")
		c.untilSettled("n0")
		c.wantEverywhere("before")

		// The removed nodes still answer for their cluster, so the first node does not replace it with an empty one.
		c.lose("n0")
		allWaitFor(pastBootstrapDelay, c.empty(0, 1), removed[0], removed[1])
		c.add(c.empty(0, 1))
		wantReasons(t, allWaitFor(fewRounds, removed[0]), "was removed from cluster")
	})
}

func TestNodeThatWasDownDuringItsRemovalRejoins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 5)
		defer func() { c.stopAll() }()
		c.mustPropose(c.leader(), "before")
		old := []*node{c.lose("n3"), c.lose("n4")}
		time.Sleep(5 * time.Second)
		if _, err := c.resize(ResizeRequest{Size: 3, RequireVoters: true}); err != nil {
			t.Fatal(err)
		}
		c.untilSettled("n0", "n1", "n2")
		c.mustResize(5)
		c.add(old...)
		c.add(c.stopRemoved("n3", "n4")...)
		c.untilSettled(podNames...)
		c.wantEverywhere("before")
	})
}

func TestManuallyRemovedNodeWaitsForASize(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		if _, _, err := c.leader().p.Members.Change(t.Context(), &fsm.ChangeMember{ID: c.named("n2").p.Node, Role: fsm.Removed}, false); err != nil {
			t.Fatal(err)
		}
		n := c.stopRemoved("n2")[0]
		wantReasons(t, allWaitFor(fewRounds, n), "it was removed from the cluster")
		c.mustResize(3)

		// The process crashes at each step of moving its data aside.
		for step := 0; holdsData(n.fs, removedFile); step++ {
			n.fs.Add(disk.Rule{Ops: disk.OpRename, After: min(step, 1), Do: disk.Fail})
			p := &Parts{cfg: n.cfg, deps: Deps{Log: c.log, Listen: c.net.listen, Dial: c.net.dialer(n.name)}}
			p.cfg, _ = p.cfg.check()
			p.deps, _ = p.deps.check()
			err := p.rejoin(t.Context())
			n.fs.Crash(disk.KeepNone)
			if n.fs.Clear(); step == 0 && err == nil || step > 100 {
				t.Fatalf("step %d: got %v, want a few failures and then success", step, err)
			}
		}
		c.add(n)
		c.untilSettled("n0", "n1", "n2")
	})
}

// slowHistory gives each pod a real directory for its history. Nodes that join get their vote before their history.
func slowHistory(t *testing.T) tune {
	return func(_ int, n *node) {
		n.cfg.TrailingLogs, n.cfg.WALKeep, n.cfg.WALSegment = 1, 1, 6<<10
		n.fs = useFaultyDirectory(t, &n.cfg)
		n.fs.Add(disk.Rule{Name: "*.history", Ops: disk.OpSync, Do: disk.Delay, Delay: time.Second, Count: 3})
	}
}

func TestArchivedHistorySurvivesAReplacementAndAResize(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3, slowHistory(t))
		defer func() { c.stopAll() }()
		c.must(&fsm.SetStay{For: fsm.MinStay})
		ids := c.archiveSome("a", 20)
		c.compact()
		c.named("n0").stop()
		c.leave(c.named("n0"))
		c.add(c.empty(0, 3))
		c.untilVoting("n0 n1 n2")
		c.until(time.Minute, "an accepted resize", func() bool { _, err := c.resize(ResizeRequest{Size: 1}); return err == nil })
		c.stopRemoved("n1", "n2")
		c.wantAlone(ids, c.named("n0"))
	})
}

func TestResizeRefusesUnsafeChanges(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		refused := func(r ResizeRequest, want string) {
			t.Helper()
			if _, err := c.resize(r); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%+v: got %v, want %q", r, err, want)
			}
		}
		for _, size := range []int{0, 2, 259} {
			refused(ResizeRequest{Size: size}, "1, 3 or 5")
		}
		if got, err := c.resize(ResizeRequest{Size: 1, DryRun: true}); err != nil || len(got.Removed) != 2 || len(got.Steps) < 2 {
			t.Errorf("dry run: got %+v, %v", got, err)
		}
		c.named("n0").stop()
		time.Sleep(5 * time.Second)
		refused(ResizeRequest{Size: 1}, "not a quorum")
		refused(ResizeRequest{Size: 3, RequireVoters: true}, "(n0) is unreachable")
		c.named("n0").restart()
		c.untilSettled("n0", "n1", "n2")
		if got := c.leader().p.Replica.View().ClusterSize(); got != 0 {
			t.Errorf("got size %d after refusals and a dry run, want 0", got)
		}
		c.named("n2").stop()
		time.Sleep(5 * time.Second)
		if _, err := c.resize(ResizeRequest{Size: 3, RequireVoters: true}); err != nil {
			t.Errorf("with the last voter down: %v", err)
		}
	})
}

func TestRollingUpdateIsRefusedWhileAnEarlierPositionHasNoMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newPods(t, 3)
		defer func() { c.stopAll() }()
		lost := c.lose("n0").p.Node
		time.Sleep(5 * time.Second)
		if _, _, err := c.leader().p.Members.Change(t.Context(), &fsm.ChangeMember{ID: lost, Role: fsm.Removed}, false); err != nil {
			t.Fatal(err)
		}
		c.untilSettled("n1", "n2")
		if _, err := c.resize(ResizeRequest{Size: 3, RequireVoters: true}); err == nil || !strings.Contains(err.Error(), "no member has the address n0") {
			t.Errorf("got %v, want a refusal: two voters cannot restart one", err)
		}
	})
}

func TestResizeNeedsAFinishedUpgradeAndACompleteJoinList(t *testing.T) {
	for want, change := range map[string]tune{
		"needs state version": func(i int, n *node) {
			if i == 0 {
				n.cfg.speaks = fsm.ClusterSizeIsStored - 1
			}
		},
		"does not list the peer address": func(_ int, n *node) {
			n.cfg.Join = slices.DeleteFunc(slices.Clone(n.cfg.Join), func(addr string) bool { return addr == n.name })
		},
	} {
		inBubble(t, func(t *testing.T) {
			c := &pods{testCluster: newCluster(t, 3, change)}
			defer c.stopAll()
			c.untilSettled("n0", "n1", "n2")
			if _, err := c.resize(ResizeRequest{Size: 1}); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
