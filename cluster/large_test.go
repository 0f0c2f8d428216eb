package cluster

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func largeStart() *fsm.StartExecution {
	return &fsm.StartExecution{
		Input:      []byte(`{"p":"` + strings.Repeat("x", 3<<19) + `"}`),
		Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`),
	}
}

func TestLargeInputGoesToAFileToHistoryAndBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, do := recalling(t)
		defer c.stopAll()
		n, start := c.others(c.leader())[0], largeStart()
		id := do(n, start).Exec
		spilled := func() bool { return n.p.stores.spill.Bytes() == int64(len(start.Input)) }
		c.until(time.Minute, "its file", spilled)
		c.snapshots()
		n.stop()
		if n.restart(); !spilled() {
			t.Error("a start keeps the input in memory")
		}
		c.agree()
		do(n, &fsm.TerminateExecution{Exec: id})
		time.Sleep(2 * time.Second)
		do(n, &fsm.SetStay{For: fsm.MinStay})
		c.until(time.Second, "its leaving", func() bool { return n.p.Replica.View().LastLeft() > 0 })
		rej := do(n, &fsm.RestartExecution{Exec: id}).Rejection
		c.agree()
		if e, _ := n.p.Replica.View().Execution(id); rej != nil || !bytes.Equal(e.Input, start.Input) {
			t.Errorf("got %v and %d bytes, want it restarted with %d", rej, len(e.Input), len(start.Input))
		}
	})
}

func TestLargeCommandGoesOnUnderTheNextLeader(t *testing.T) {
	seed.SkipIfShort(t)
	inBubble(t, func(t *testing.T) {
		c, _ := recalling(t)
		defer c.stopAll()
		leader := c.leader()
		n, answer := c.others(leader)[0], make(chan error)
		leader.fs.Add(disk.Rule{Ops: disk.OpSync, Do: disk.Delay, Delay: 100 * time.Millisecond})
		before := n.p.Replica.Applied()
		n.p.Proposer.ProposeAsync(&fsm.Command{Body: largeStart()}, func(_ fsm.Outcome, err error) { answer <- err })
		c.until(time.Second, "a first piece", func() bool { return n.p.Replica.Applied() > before })
		leader.isolate(true)
		err := <-answer
		leader.fs.Clear()
		leader.isolate(false)
		c.agree()
		if got := n.p.Replica.View().Count(0, ""); err != nil || got != 1 || n.p.Proposer.large.used.Load() != 0 {
			t.Errorf("got %d executions and %v, want one", got, err)
		}
	})
}

func TestLargeCommandIsRefusedWhileANodeCouldNotReadIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, func(_ int, n *node) { n.cfg.speaks = fsm.Version4 })
		defer c.stopAll()
		_, err := c.leader().p.Proposer.Propose(t.Context(), &fsm.Command{Body: largeStart()})
		if rej, ok := errors.AsType[*fsm.Rejection](err); !ok || rej.Code != fsm.TooLarge || !strings.Contains(rej.Message, "upgraded") {
			t.Errorf("got %v, want it too large until the upgrade", err)
		}
	})
}
