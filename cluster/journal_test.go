package cluster

import (
	"errors"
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

func TestJournalKeepsWhatAReaderHasNotSeenAndLittleElse(t *testing.T) {
	const each = journalSpare / 4
	j := newJournal(0)
	slow := j.Now()
	index := uint64(0)
	add := func(n int) {
		for range n {
			index++
			j.add(fsm.Batch{Index: index}, each)
		}
	}
	add(40)
	for want := uint64(1); want <= index; want++ {
		if b, err := slow.Next(t.Context()); err != nil || b.Index != want {
			t.Fatalf("got entry %d, %v, want %d", b.Index, err, want)
		}
	}
	if add(1); j.size > journalSpare+each {
		t.Errorf("it holds %d bytes that were read, want %d", j.size-each, journalSpare)
	}
	if _, err := j.From(index - 2); err != nil {
		t.Errorf("a reader that begins a moment ago: %v", err)
	}
	add(2 * journalBytes / each)
	if _, err := slow.Next(t.Context()); !errors.Is(err, fsm.ErrLapped) || len(j.cursors) > 0 || j.size > journalSpare+each {
		t.Errorf("readers that have stopped: got %v, and %d of them hold %d bytes", err, len(j.cursors), j.size)
	}
}
