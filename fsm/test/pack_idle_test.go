package fsm_test

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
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

// spillRecorder is a Spill that keeps its data and records which of it is read.
type spillRecorder struct {
	blobs [][]byte
	bytes int
	read  map[int]bool
}

func newSpillRecorder() *spillRecorder { return &spillRecorder{read: map[int]bool{}} }

func (r *spillRecorder) spill(b []byte) store.Spilled {
	n := len(r.blobs)
	r.blobs, r.bytes = append(r.blobs, b), r.bytes+len(b)
	return func() []byte { r.read[n] = true; return r.blobs[n] }
}

// referencedBy returns the spilled data that a snapshot of s reads.
func (r *spillRecorder) referencedBy(s *state.State) (all []byte) {
	clear(r.read)
	storedBytes(view.Snapshot(s))
	for n := range r.read {
		all = append(all, r.blobs[n]...)
	}
	return all
}

// packUntil packs a State as a node does during a time without entries.
func packUntil(s *state.State, end int64, to store.Spill) {
	for now := archive.DefaultPacking.Rest; now <= end; now += archive.DefaultPacking.Rest {
		for s.Pack(store.Step{Now: now, Most: 4096, Spill: to, Idle: true}) {
		}
	}
}

func TestIdleExecutionsFitTheirMemoryBudget(t *testing.T) {
	seed.SkipIfShort(t)
	const many = 1000
	for _, shape := range waitingShapes {
		before, disk := heapMiB(), newSpillRecorder()
		s := shape.build(many)
		packUntil(s, 2*archive.DefaultPacking.SpillRest, disk.spill)
		loaded, err := apply.LoadState(copyTables(view.Snapshot(s)), s.Digest(), store.Loading{Spill: disk.spill})
		if err != nil {
			t.Fatal(err)
		}
		disk.blobs = nil
		both := heapMiB()
		runtime.KeepAlive(loaded)
		one := heapMiB()
		runtime.KeepAlive(s)
		if idle, restarted := (one-before)*(1<<20)/many, (both-one)*(1<<20)/many; max(idle, restarted) > shape.budget {
			t.Errorf("%s: got %.0f bytes when idle and %.0f after loading, want at most %.0f", shape.name, idle, restarted, shape.budget)
		}
	}
}

func TestRecentExecutionsAreSpilledOnlyUnderMemoryPressure(t *testing.T) {
	s, disk := waitingAfterSteps(50, 2000), newSpillRecorder()
	if packUntil(s, archive.DefaultPacking.SpillRest, disk.spill); disk.bytes != 0 {
		t.Errorf("without pressure: got %d spilled bytes, want none", disk.bytes)
	}
	s = waitingAfterSteps(50, 2000)
	if s.Pack(store.Step{Most: 1 << 30, Spill: disk.spill, Urgent: true}); disk.bytes < 50*11*2000 {
		t.Errorf("under pressure: got %d spilled bytes, want all payloads", disk.bytes)
	}
}

func TestWakingASpilledExecutionReadsFewPages(t *testing.T) {
	s, disk := waitingAfterSteps(50, 2000), newSpillRecorder()
	packUntil(s, 2*archive.DefaultPacking.SpillRest, disk.spill)
	for _, id := range executionIDs(s) {
		clear(disk.read)
		mustApply(s, &command.Entry{Commands: []*command.Command{{Body: &command.Signal{Exec: id, Ref: "w"}}}})
		if n := len(disk.read); n < 1 || n > 4 {
			t.Fatalf("got %d pages, want 1 to 4", n)
		}
	}
	if got := view.Snapshot(s).Count(types.Completed, ""); got != 50 {
		t.Errorf("got %d completed executions, want 50", got)
	}
}

func executionIDs(s *state.State) (ids []types.ExecID) {
	for id := range s.Executions.All() {
		ids = append(ids, id)
	}
	return ids
}

func TestPagesDropDeletedRecords(t *testing.T) {
	w, disk := newTwin(t), newSpillRecorder()
	w.define(twoSteps)
	var ids []types.ExecID
	for i := range 10 {
		ids = append(ids, w.start("two", fmt.Sprintf(`{"who":"customer%d","p":"%s"}`, i, strings.Repeat("x", 2000))))
	}
	remove := func(ids ...types.ExecID) {
		for _, id := range ids {
			w.must(&command.TerminateExecution{Exec: id})
			w.must(&command.DeleteExecution{Exec: id})
		}
		w.tick(0)
	}
	want := func(when string, n int) {
		if got := bytes.Count(disk.referencedBy(w.a), []byte("customer")); got != n {
			t.Errorf("%s: got %d inputs in pages, want %d", when, got, n)
		}
	}
	step := store.Step{Most: 1 << 30, Spill: disk.spill, Urgent: true}
	w.a.Pack(step)
	remove(ids[:6]...)
	w.a.Pack(step)
	want("after most of a page was deleted", 4)
	remove(ids[6])
	w.a.Pack(step)
	want("after one more deletion", 4)
	step.Most = 1
	for first := true; w.a.Scrub(step, first); first = false {
	}
	want("after Scrub", 3)
}

func TestPayloadsOfRowsAreSpilledAtOnceAndDuringLoad(t *testing.T) {
	f := newFunctionRun(t)
	marked := func(mark string) string { return `{"` + mark + `":"` + strings.Repeat("x", 2000) + `"}` }
	f.signal("early", marked("kept signal"))
	f.must(&command.AppendLogs{Task: f.lease.Task, Lines: []command.LogLine{{Text: marked("log line")}}})
	f.define(`{"name":"v","version":1,"schemaVersion":2,"variables":{"large variable":` + string(ofBytes(state.LargePayload)) + `},
	 "tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	f.start("v", `{}`)
	disk := newSpillRecorder()
	loaded, err := apply.LoadState(copyTables(view.Snapshot(f.a)), f.a.Digest(), store.Loading{Spill: disk.spill})
	if err != nil {
		t.Fatal(err)
	}
	f.a.Pack(store.Step{Most: 1 << 30, Spill: disk.spill, Urgent: true})
	for name, s := range map[string]*state.State{"loaded": loaded, "under pressure": f.a} {
		for _, mark := range []string{"kept signal", "log line", "large variable"} {
			if !bytes.Contains(disk.referencedBy(s), []byte(mark)) {
				t.Errorf("%s: the %s is still in memory", name, mark)
			}
		}
	}
	f.call(signalWait("early"))
	f.wantCalls("early completed 1 " + marked("kept signal"))
}
