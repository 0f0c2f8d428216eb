package cluster

import (
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestJournalDoesNotHoldWhatHasLeftState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.leader()
		c.until(5*time.Second, "the newest version", func() bool { return n.p.Replica.since(fsm.Newest) })
		n.host.mu.Lock()
		n.host.work = fsm.MaxWork
		n.host.mu.Unlock()
		entries := n.p.Journal.Now()
		start := &fsm.StartExecution{Definition: []byte(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}
		var last uint64
		for _, body := range []fsm.Body{&fsm.SetStay{For: fsm.MinStay}, start, start} {
			out, err := n.p.Proposer.Propose(t.Context(), &fsm.Command{Body: body})
			if err != nil || out.Result.Rejection != nil {
				t.Fatal(err, out.Result.Rejection)
			}
			last = out.Position.Index
			time.Sleep(2 * time.Second)
		}
		if n.p.Replica.View().LastLeft() == 0 {
			t.Fatal("no execution has left")
		}
		for index := uint64(0); index < last; {
			b, err := entries.Next(t.Context())
			if index = b.Index; err != nil || len(b.Applied.Left) > 0 {
				t.Fatalf("entry %d holds executions, or %v", index, err)
			}
		}
	})
}
