package fsm

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// packAll packs a State as an idle node does.
func (s *State) packAll(to Spill) {
	for lap := range int64(3) {
		s.Pack(PackStep{Now: (lap + 1) * packing.Rest, Most: 1 << 30, Spill: to, Idle: true})
	}
}

func TestOldIterationsAndLargePayloadsAreSpilled(t *testing.T) {
	seed.SkipIfShort(t)
	const rounds, each, large = 100, 4 << 10, 200 << 10
	w := newTwin(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"l","taskReferenceName":"l","type":"DO_WHILE",
	 "loopCondition":"true","loopOver":[{"name":"a","taskReferenceName":"a","type":"SIMPLE"}]}]}`)
	id := w.start("w", string(ofBytes(large)))
	for range rounds {
		w.complete(w.mustPoll("a"), string(ofBytes(each)))
	}
	want := described(w.a.View(), id)
	spilled, reads := 0, 0
	to := func(b []byte) store.Spilled {
		spilled += len(b)
		return func() []byte { reads++; return b }
	}
	loaded, err := loadState(copyTables(w.a.View()), w.a.Digest(), Loading{Spill: to})
	if err != nil {
		t.Fatal(err)
	}
	w.a.packAll(to)
	if least := 2 * (large + rounds*each - packing.Page); spilled < least {
		t.Errorf("a load and a rest spilled %d bytes, want %d", spilled, least)
	}
	if described(w.a.View(), id) != want || described(loaded.View(), id) != want {
		t.Error("what was spilled reads otherwise")
	}
	w.blind, reads = true, 0 // Verify would read every record
	for range 20 {
		w.complete(w.mustPoll("a"), `{}`)
	}
	if _, err := w.a.View().Search(Query{}); err != nil || reads > 5 {
		t.Errorf("20 more rounds and a list: got %d reads and %v, want hardly any", reads, err)
	}
}

// A fault is rolled back because it occurs on all nodes. An unreadable file affects only one node.
func TestLostPayloadStopsTheMachine(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", string(ofBytes(2*largePayload)))
	w.must(&TerminateExecution{Exec: id})
	w.a.fault = nil
	w.a.packAll(func([]byte) store.Spilled { return func() []byte { panic(Lost{Err: io.EOF}) } })
	defer func() {
		if got := recover(); got != (Lost{Err: io.EOF}) {
			t.Errorf("got %v, want the panic", got)
		}
	}()
	w.a.Apply(w.index+1, &Entry{Work: MaxWork, Commands: []*Command{{Body: &RestartExecution{Exec: id}}}})
}

func TestSearchPassesOverWhatRestsAndLacksAWord(t *testing.T) {
	const many = 200
	w := newTwin(t)
	w.define(twoSteps)
	var ids []ExecID
	for i := range many {
		ids = append(ids, w.start("two", fmt.Sprintf(`{"who":"customer%d"}`, i)))
	}
	reads := 0
	w.a.packBy(store.Packing{})
	w.a.packAll(func(b []byte) store.Spilled { return func() []byte { reads++; return b } })
	w.must(&TerminateExecution{Exec: ids[3], Reason: "fraud"})
	for text, want := range map[string]ExecID{"customer17": ids[17], "fraud": ids[3]} {
		reads = 0
		page, err := w.a.View().Search(Query{Text: text})
		if err != nil || len(page.Items) != 1 || page.Items[0].ID != want || reads > many/10 {
			t.Errorf("%s: got %v and %v after %d reads, want %s after a few", text, idsOf(page), err, reads, want)
		}
	}
}

func TestKeeperHoldsNothingOfWhatItHasKept(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	w.must(&TerminateExecution{Exec: w.start("two", `{}`)})
	var k Keeper
	k.Keep(w.tick(2 * usualStay).Left[0])
	if n := len(keeperState(&k).tasks.Dirty()) + len(keeperState(&k).executions.Dirty()); n != 0 {
		t.Errorf("got %d records, want none", n)
	}
}

func TestIdleFunctionsOfALargeStateFitASmallerBudget(t *testing.T) {
	seed.SkipIfShort(t)
	const many, budget = 1000, 3000
	large := packing
	large.Rows = many
	before, disk := heapMiB(), newSpillRecorder()
	s := waitingFunctions(many)
	s.packBy(large)
	s.packUntil(2*packing.SpillRest, disk.spill)
	disk.blobs = nil
	if got := (heapMiB() - before) * (1 << 20) / many; got > budget {
		t.Errorf("got %.0f bytes for each function with 20 steps, want at most %d", got, budget)
	}
	runtime.KeepAlive(s)
}
