package fsm_test

import (
	"fmt"
	"io"
	"runtime"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// packAll packs a State as an idle node does.
func packAll(s *state.State, to store.Spill) {
	for lap := range int64(3) {
		s.Pack(store.Step{Now: (lap + 1) * archive.DefaultPacking.Rest, Most: 1 << 30, Spill: to, Idle: true})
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
	want := described(view.Snapshot(w.a), id)
	spilled, reads := 0, 0
	to := func(b []byte) store.Spilled {
		spilled += len(b)
		return func() []byte { reads++; return b }
	}
	loaded, err := apply.LoadState(copyTables(view.Snapshot(w.a)), w.a.Digest(), store.Loading{Spill: to})
	if err != nil {
		t.Fatal(err)
	}
	packAll(w.a, to)
	if least := 2 * (large + rounds*each - archive.DefaultPacking.Page); spilled < least {
		t.Errorf("a load and a rest spilled %d bytes, want %d", spilled, least)
	}
	if described(view.Snapshot(w.a), id) != want || described(view.Snapshot(loaded), id) != want {
		t.Error("what was spilled reads otherwise")
	}
	w.blind, reads = true, 0 // Verify would read every record
	for range 20 {
		w.complete(w.mustPoll("a"), `{}`)
	}
	if _, err := view.Snapshot(w.a).Search(view.Query{}); err != nil || reads > 5 {
		t.Errorf("20 more rounds and a list: got %d reads and %v, want hardly any", reads, err)
	}
}

// A fault is rolled back because it occurs on all nodes. An unreadable file affects only one node.
func TestLostPayloadStopsTheMachine(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	id := w.start("two", string(ofBytes(2*state.LargePayload)))
	w.must(&command.TerminateExecution{Exec: id})
	w.a.Fault = nil
	packAll(w.a, func([]byte) store.Spilled { return func() []byte { panic(store.Lost{Err: io.EOF}) } })
	defer func() {
		if got := recover(); got != (store.Lost{Err: io.EOF}) {
			t.Errorf("got %v, want the panic", got)
		}
	}()
	apply.Entry(w.a, w.index+1, &command.Entry{Work: command.MaxWork, Commands: []*command.Command{{Body: &command.RestartExecution{Exec: id}}}})
}

func TestSearchPassesOverWhatRestsAndLacksAWord(t *testing.T) {
	const many = 200
	w := newTwin(t)
	w.define(twoSteps)
	var ids []types.ExecID
	for i := range many {
		ids = append(ids, w.start("two", fmt.Sprintf(`{"who":"customer%d"}`, i)))
	}
	reads := 0
	archive.ConfigurePacking(w.a, store.Packing{})
	packAll(w.a, func(b []byte) store.Spilled { return func() []byte { reads++; return b } })
	w.must(&command.TerminateExecution{Exec: ids[3], Reason: "fraud"})
	for text, want := range map[string]types.ExecID{"customer17": ids[17], "fraud": ids[3]} {
		reads = 0
		page, err := view.Snapshot(w.a).Search(view.Query{Text: text})
		if err != nil || len(page.Items) != 1 || page.Items[0].ID != want || reads > many/10 {
			t.Errorf("%s: got %v and %v after %d reads, want %s after a few", text, idsOf(page), err, reads, want)
		}
	}
}

func TestKeeperHoldsNothingOfWhatItHasKept(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	w.must(&command.TerminateExecution{Exec: w.start("two", `{}`)})
	var k view.Keeper
	k.Keep(w.tick(2 * state.UsualStay).Left[0])
	if n := len(view.KeeperState(&k).Tasks.Dirty()) + len(view.KeeperState(&k).Executions.Dirty()); n != 0 {
		t.Errorf("got %d records, want none", n)
	}
}

func TestIdleFunctionsOfALargeStateFitASmallerBudget(t *testing.T) {
	seed.SkipIfShort(t)
	const many, budget = 1000, 3000
	large := archive.DefaultPacking
	large.Rows = many
	before, disk := heapMiB(), newSpillRecorder()
	s := waitingFunctions(many)
	archive.ConfigurePacking(s, large)
	packUntil(s, 2*archive.DefaultPacking.SpillRest, disk.spill)
	disk.blobs = nil
	if got := (heapMiB() - before) * (1 << 20) / many; got > budget {
		t.Errorf("got %.0f bytes for each function with 20 steps, want at most %d", got, budget)
	}
	runtime.KeepAlive(s)
}
