package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// archivingPods returns three pods with archived executions that are no longer in the log.
func archivingPods(t *testing.T) (*pods, []fsm.ExecID) {
	c := newPods(t, 3, func(_ int, n *node) {
		n.cfg.TrailingLogs, n.cfg.WALKeep, n.cfg.WALSegment, n.cfg.history = 1, 1, 6<<10, t.TempDir()
	})
	c.must(&fsm.SetStay{For: fsm.MinStay})
	ids := c.archiveSome("a", 10)
	c.compact()
	return c, ids
}

func (c *testCluster) untilReadyWithHistory(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.until(time.Minute, "readiness of "+n.name, func() bool { return Ready(n.p) == nil && n.p.Archive.Ready() == nil })
	}
}

func TestVolumesReplacedInTurnKeepTheHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, ids := archivingPods(t)
		defer func() { c.stopAll() }()
		for i, name := range podNames[:3] {
			c.named(name).stop()
			c.leave(c.named(name))
			n := c.empty(i, 3)
			// With a slow disk, the node becomes a voter before it has the history.
			useFaultyDirectory(t, &n.cfg).Add(disk.Rule{Name: "*.history", Ops: disk.OpSync, Do: disk.Delay, Delay: time.Second, Count: 6})
			c.add(n)
			c.untilReadyWithHistory(n)
			if _, own := n.p.Archive.Usage(); own.State != archive.Complete {
				t.Fatalf("%s is ready with the history status %q, want complete", name, own)
			}
		}
		c.wantListed(ids, c.nodes...)
	})
}

// discardHistory deletes a range of a running node's history. Backfill takes up to a second to notice.
func (n *node) discardHistory(t *testing.T, r history.Range) {
	t.Helper()
	if err := n.p.Archive.Store().Discard(r); err != nil {
		t.Fatal(err)
	}
}

func TestUpgradeHookRefusesWhileANodeCopiesHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := archivingPods(t)
		defer func() { c.stopAll() }()
		hook := func() error {
			_, err := c.leader().p.Members.Resize(t.Context(), ResizeRequest{Size: 3, DryRun: true, RequireVoters: true})
			return err
		}
		n := c.named("n0")
		c.until(time.Minute, "the refusal", func() bool {
			n.discardHistory(t, history.Range{To: n.p.Replica.Applied()})
			err := hook()
			return err != nil && strings.Contains(err.Error(), "is still copying archived history")
		})
		c.until(time.Minute, "the end of the refusal", func() bool { return hook() == nil })
	})
}

func TestPermanentGapLeavesNodesReadyAndNoDeadVoter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, _ := archivingPods(t)
		defer func() { c.stopAll() }()
		c.lose("n0")
		c.loseHistory(slices.Clone(c.nodes)...)
		c.untilHistory(c.leader(), archive.Unavailable)
		c.untilReadyWithHistory(c.nodes...)

		c.add(c.empty(0, 3))
		c.untilSettled("n0", "n1", "n2")
		for _, n := range c.nodes {
			c.untilHistory(n, archive.Lost)
			if err := n.p.Archive.Ready(); err != nil {
				t.Errorf("%s: got %v, want it ready", n.name, err)
			}
		}
	})
}
