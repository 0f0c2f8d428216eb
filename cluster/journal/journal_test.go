package journal

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestJournalOvertakesSlowReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := New(0, 0)
		slow, err := j.From(1)
		if err != nil {
			t.Fatal(err)
		}
		now := j.Now()
		for i := uint64(2); i < journalEntries+10; i += 2 {
			j.Add(fsm.Batch{Index: i}, 3000)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if _, err := slow.Next(ctx); err != fsm.ErrLapped {
			t.Fatalf("got %v, want %v", err, fsm.ErrLapped)
		}
		if _, err := now.Next(ctx); err != fsm.ErrLapped {
			t.Fatalf("got %v, want %v", err, fsm.ErrLapped)
		}
		fresh := j.Now()
		if _, err := fresh.Next(ctx); err != context.DeadlineExceeded {
			t.Fatalf("got %v", err)
		}
		j.Add(fsm.Batch{Index: 1 << 20}, 1)
		if b, err := fresh.Next(context.Background()); err != nil || b.Index != 1<<20 {
			t.Fatalf("got %d, %v", b.Index, err)
		}
		j.Reset(1 << 21)
		if _, err := fresh.Next(context.Background()); err != fsm.ErrLapped {
			t.Fatalf("got %v, want %v", err, fsm.ErrLapped)
		}
		if _, err := j.From(1 << 21); err != fsm.ErrLapped {
			t.Fatalf("got %v, want %v", err, fsm.ErrLapped)
		}
	})
}

func TestJournalKeepsWhatAReaderHasNotSeenAndLittleElse(t *testing.T) {
	const each = journalSpare / 4
	j := New(0, 0)
	slow := j.Now()
	index := uint64(0)
	add := func(n int) {
		for range n {
			index++
			j.Add(fsm.Batch{Index: index}, each)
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

func TestSelectionHasOnlyTheWantedEntriesAndIsResetWithItsJournal(t *testing.T) {
	j := New(0, 0)
	j.Add(fsm.Batch{Index: 1, Applied: &fsm.Applied{More: true}}, 1)
	selected := j.Select(func(a *fsm.Applied) bool { return a.More })
	reader := selected.Now()
	_, _, wake, _ := reader.look()
	for index := uint64(2); index < 2*selectionEntries; index++ {
		j.Add(fsm.Batch{Index: index, Applied: &fsm.Applied{}}, 1)
	}
	select {
	case <-wake:
		t.Error("an unwanted entry has woken the reader")
	default:
	}
	j.Add(fsm.Batch{Index: 2 * selectionEntries, Applied: &fsm.Applied{More: true}}, 1)
	if b, err := reader.Next(t.Context()); err != nil || b.Index != 2*selectionEntries {
		t.Errorf("got entry %d and %v, want entry %d", b.Index, err, 2*selectionEntries)
	}
	j.Reset(1 << 20)
	if _, err := reader.Next(t.Context()); err != fsm.ErrLapped {
		t.Errorf("after a reset: got %v, want %v", err, fsm.ErrLapped)
	}
}
