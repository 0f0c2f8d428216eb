package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/clock"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/journal"
	"github.com/pawlhq/pawl/cluster/spill"
	"github.com/pawlhq/pawl/fsm"
)

func paddedStart(name string, size int) *fsm.StartExecution {
	start := largeStart()
	start.Input = []byte(`{"name":"` + name + `","p":"` + strings.Repeat("x", size) + `"}`)
	return start
}

func TestApplySpillsWithoutTheBackgroundJobWhileMemoryIsLow(t *testing.T) {
	const entries, size = 100, 30_000
	for _, low := range []bool{false, true} {
		log := testLog(t)
		r := newReplica(fsm.NewMachine(0), 0, journal.New(0, 0), clock.New(time.Now, time.Now, 0, log), log, func(int, string) { t.Error("exit") })
		files, err := spill.Open(disk.Mem(), false, nil, log)
		if err != nil {
			t.Fatal(err)
		}
		r.spill, r.packer.memoryIsLow = files, func() bool { return low }
		for i := uint64(1); i <= entries; i++ {
			e := &fsm.Entry{Time: 1, Commands: []*fsm.Command{{Body: paddedStart("a", size)}}}
			data := e.AppendTo(appendHead(nil, Nonce{Node: me, Boot: 1, Seq: i}, 1, []origin{{me, 1, i}}))
			r.ApplyBatch([]*raft.Log{{Index: i, Term: 1, Type: raft.LogCommand, Data: data}})
		}
		if got := files.Bytes(); low && got < entries*size-assistBytes || !low && got != 0 {
			t.Errorf("low memory %t: got %d spilled bytes of %d", low, got, entries*size)
		}
	}
}

func TestErasureRewritesAPageThatAnOpenExecutionShares(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		c.token()
		deleted, kept := c.apply(paddedStart(eraseMarker, 2000)).Exec, c.apply(paddedStart("kept", 8000)).Exec
		c.agree()
		for _, n := range c.nodes {
			n.p.Replica.packOnce(true, false)
			c.until(time.Minute, "the spill file", func() bool { return len(n.filesWithMarker(spill.Folder)) > 0 })
		}
		c.apply(&fsm.TerminateExecution{Exec: deleted})
		c.finishWork()
		c.apply(&fsm.DeleteExecution{Exec: deleted})
		c.finishWork()
		c.erase(c.leader())
		c.awaitErased(time.Minute, c.nodes...)
		if e, _ := c.leader().p.Replica.View().Execution(kept); string(e.Input) != string(paddedStart("kept", 8000).Input) {
			t.Error("the input of the other execution has changed")
		}
	})
}

func TestReplayReadsAheadOnlyWithinItsBudget(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		c.token()
		out, err := c.leader().p.Proposer.Propose(t.Context(), &fsm.Command{Body: paddedStart("a", 10_000)})
		if err != nil {
			t.Fatal(err)
		}
		index, r, read := out.Position.Index, new(Replica), make(chan error, 1)
		logs := &replayLog{tap: &tap{ParallelLog: c.leader().p.stores.raftLog}, replica: r, last: index, budget: 15_000}
		r.applying.Store(index - 2)
		go func() { read <- logs.GetLog(index, new(raft.Log)) }()
		if synctest.Wait(); len(read) != 0 {
			t.Error("got an entry beyond the budget, want the read to wait")
		}
		r.applying.Store(index - 1)
		if err := <-read; err != nil {
			t.Error(err)
		}
	})
}
