package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// eachEntry has an execution leave State with every entry, and every seventh bring back one that left
// three before.
type eachEntry struct{}

// bubbleBegins is when the time of tests in a bubble does.
const bubbleBegins fsm.Millis = 946_684_800_000

func leaver(index uint64) *fsm.Kept {
	return &fsm.Kept{
		Exec: fsm.ExecID{Hi: index << 16}, Left: index, Definition: fmt.Sprint("d", index%3), Status: fsm.Completed,
		Created: fsm.Millis(index), LeftAt: (bubbleBegins + fsm.Millis(index)).Micros(), Body: fmt.Appendf(nil, "body %d", index), Terms: []uint64{index%5 + 1},
	}
}

func (eachEntry) of(index uint64, _ *fsm.Applied) (left []history.Leaving, back []fsm.ExecID) {
	if index%7 == 0 {
		back = []fsm.ExecID{leaver(index - 3).Exec}
	}
	k := leaver(index)
	return []history.Leaving{{Exec: k.Exec, Keep: func() *fsm.Kept { return k }}}, back
}

func (eachEntry) last(v fsm.View) uint64 { return v.Index() }

// keeping has the nodes of a cluster keep such executions, in a folder each.
func keeping(t *testing.T) tune {
	return func(_ int, n *node) {
		n.cfg.TrailingLogs, n.cfg.WALKeep, n.cfg.WALSegment = 1, 1, 32<<10
		n.cfg.history, n.cfg.leavers = t.TempDir(), eachEntry{}
	}
}

// found is what a node finds of its history as of an index.
func (n *node) found(at uint64, terms ...uint64) (found []string) {
	n.c.t.Helper()
	q := history.Scan{At: at}
	if len(terms) > 0 {
		q.Any = [][]uint64{terms}
	}
	for k, err := range n.p.History.Scan(context.Background(), q) {
		if err != nil {
			n.c.t.Fatalf("search on %s: %v", n.name, err)
		}
		found = append(found, string(k.Body))
	}
	return found
}

// sameHistory compares what the nodes show, searched and asked one by one.
func (c *testCluster) sameHistory() {
	c.t.Helper()
	c.agree()
	at := c.nodes[0].p.Replica.View().Index()
	want := c.nodes[0].found(at)
	if len(want) < 20 {
		c.t.Fatalf("%d executions have left State, want more", len(want))
	}
	for _, n := range c.nodes {
		if diff := cmp.Diff(want, n.found(at)); diff != "" {
			c.t.Fatalf("%s and %s find (-,+):\n%s", c.nodes[0].name, n.name, diff)
		}
		for index := uint64(1); index <= at; index++ {
			k, err := n.p.History.Kept(context.Background(), leaver(index).Exec, at)
			if err != nil || (k != nil) != slices.Contains(want, fmt.Sprint("body ", index)) {
				c.t.Fatalf("execution %d on %s: %v, %v", index, n.name, k, err)
			}
		}
	}
}

// whole waits until a node lacks nothing.
func (c *testCluster) whole(n *node) {
	c.t.Helper()
	c.until(5*time.Minute, "whole history", func() bool {
		s := n.p.History.store
		return s.Through() > 0 && len(s.Holes(s.Through())) == 0
	})
}

// snapshots has all nodes but some write one, behind which their logs are cut.
func (c *testCluster) snapshots(but ...*node) {
	c.t.Helper()
	for _, n := range c.nodes {
		if slices.Contains(but, n) {
			continue
		}
		if err := n.p.Snapshots.Take(context.Background()); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *testCluster) work(name string, n int) {
	for i := range n {
		c.mustPropose(c.leader(), fmt.Sprint(name, i))
	}
}

func TestNodeThatWasAwayGetsItsHistoryFromTheOthers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer c.stopAll()
		c.work("before", 30)
		away := c.others(c.leader())[0]
		away.stop()
		c.work("meanwhile", 60)
		c.snapshots(away)
		c.work("then", 5)
		c.snapshots(away)
		away.restart()
		c.agree()
		if s := away.p.History.store; len(s.Holes(s.Through())) == 0 {
			t.Fatal("the node lacks nothing: it was not away for long enough")
		}
		at := away.p.Replica.View().Index() // the others answer for it
		if diff := cmp.Diff(c.others(away)[0].found(at, 3), away.found(at, 3)); diff != "" {
			t.Errorf("while it lacks some, the node finds otherwise (-,+):\n%s", diff)
		}
		if n, known := away.p.History.Past(t.Context(), away.p.Replica.View()).Count(0, ""); known {
			t.Errorf("while it lacks some, the node counts %d for all", n)
		}
		if k, err := away.p.History.Kept(context.Background(), leaver(40).Exec, at); err != nil || k == nil || string(k.Body) != "body 40" {
			t.Errorf("while it lacks some, execution 40 is %v, %v", k, err)
		}
		if s := away.p.History.store; len(s.Holes(s.Through())) == 0 {
			t.Error("the hole was filled before anybody asked")
		}
		c.whole(away)
		c.sameHistory()
	})
}

func TestNewNodeGetsTheHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer func() { c.stopAll() }()
		c.work("before", 60)
		c.snapshots()
		c.work("then", 5)
		c.snapshots()
		x := c.join("new", withToken(c.token()), func(cfg *Config) { cfg.history = t.TempDir() })
		c.whole(x)
		c.sameHistory()
		for _, n := range c.others(x) { // alone it has everything
			n.isolate(true)
		}
		at := x.p.Replica.View().Index()
		if got := len(x.found(at)); got < 50 {
			t.Errorf("%d executions are on the new node, want all", got)
		}
		for _, n := range c.others(x) {
			n.isolate(false)
		}
	})
}

func TestNodeWhoseHistoryWasRemovedGetsItAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer c.stopAll()
		c.work("before", 60)
		c.snapshots()
		n := c.others(c.leader())[0]
		n.stop()
		if err := os.RemoveAll(n.cfg.history); err != nil {
			t.Fatal(err)
		}
		n.restart()
		c.whole(n)
		c.sameHistory()
	})
}

func TestHistoryOutlivesKilledNodes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer c.stopAll()
		for round := range 4 {
			c.work(fmt.Sprint("round", round, "-"), 20)
			if round%2 == 0 {
				c.snapshots()
			}
			n := c.nodes[round%3]
			n.kill(disk.KeepNone)
			n.restart()
		}
		for _, n := range c.nodes {
			c.whole(n)
		}
		c.sameHistory()
	})
}

func TestWhatNobodyCanBeAskedForIsAnError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, keeping(t))
		defer c.stopAll()
		c.work("before", 30)
		n := c.others(c.leader())[0]
		n.isolate(true)
		s := n.p.History.store
		at := s.Through()
		if err := s.Skip(at + 10); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second) // the links are given up
		var hole *history.HoleError
		if _, err := n.p.History.Kept(context.Background(), leaver(at+5).Exec, at+10); !errors.As(err, &hole) {
			t.Errorf("Kept: %v, want a hole", err)
		}
		for _, err := range n.p.History.Scan(context.Background(), history.Scan{At: at + 10}) {
			if !errors.As(err, &hole) {
				t.Errorf("Scan: %v, want a hole", err)
			}
		}
		n.isolate(false)
	})
}
