package fsm_test

import (
	"cmp"
	"encoding/json"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// protocol2Run plays a protocol 2 worker. The methods of functionRun still send protocol 1 reports.
type protocol2Run struct{ *functionRun }

func newProtocol2Run(t *testing.T) protocol2Run {
	w := newTwin(t)
	w.restoreEvery = 1
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	return protocol2Run{w.startFunction("f")}
}

// tryReport sends a report. Unless it sets Known, the worker knows all results.
func (f protocol2Run) tryReport(c command.AdvanceFunction) command.Result {
	f.t.Helper()
	e, _ := f.a.Find(f.id)
	c.Protocol, c.Known = 2, cmp.Or(c.Known, e.Function.Entries)
	return f.try(c)
}

func (f protocol2Run) report(c command.AdvanceFunction) *command.Advanced {
	f.t.Helper()
	r := f.tryReport(c)
	if r.Rejection != nil {
		f.t.Fatalf("the report was rejected: %v", r.Rejection)
	}
	return r.Advance
}

func (f protocol2Run) record(calls ...command.Call) []command.CallReceipt {
	f.t.Helper()
	return f.report(command.AdvanceFunction{Calls: calls}).Receipts
}

func (f protocol2Run) then(then command.Then, calls ...command.Call) {
	f.t.Helper()
	if !f.report(command.AdvanceFunction{Calls: calls, Then: then, Reason: "declined"}).Released {
		f.t.Fatal("the function still has its lease")
	}
}

func (f protocol2Run) cancel() command.Result {
	f.t.Helper()
	return f.must(&command.CancelExecution{Exec: f.id, Reason: "unwanted"})
}

func (f protocol2Run) force() {
	f.t.Helper()
	f.must(&command.CancelExecution{Exec: f.id, Reason: "unwanted", Force: true})
}

// leaseChild leases the next execution of the function f.
func (f protocol2Run) leaseChild() protocol2Run {
	f.t.Helper()
	l := f.mustPoll("f.v1")
	return protocol2Run{&functionRun{twin: f.twin, id: l.Task.Exec, lease: l}}
}

func (f protocol2Run) wantNotice(r command.CallReceipt, want command.LeaseNotice) {
	f.t.Helper()
	res := f.must(&command.ExtendLeases{Items: []command.Extension{{Task: f.lease.Task, Lease: f.lease.Lease}, {Task: types.TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease}}})
	if res.Items[1].Rejection != nil || res.Notice(1) != want || res.Notice(0) != (command.LeaseNotice{}) {
		f.t.Fatalf("got the notices %+v and the rejection %v, want %+v for the step", res.Notices, res.Items[1].Rejection, want)
	}
}

func (f protocol2Run) wantUnconfirmed(want ...string) {
	f.t.Helper()
	var output struct {
		Steps []struct{ TaskReferenceName, IdempotencyKey, Reason string } `json:"pawl.unconfirmed_steps"`
	}
	x := f.execution(f.id)
	err := json.Unmarshal(x.Output, &output)
	var got []string
	for _, step := range output.Steps {
		if got = append(got, step.TaskReferenceName); step.IdempotencyKey == "" || step.Reason == "" {
			f.t.Errorf("got %+v, want a key and a reason", step)
		}
	}
	if err != nil || !x.Status.Terminal() || !slices.Equal(got, want) {
		f.t.Fatalf("got %s with %s (%v), want the unconfirmed steps %q", x.Status, x.Output, err, want)
	}
}

// undoOf registers the step undo with an id, for wantUndone.
func undoOf(id string) command.Call {
	return command.Call{Kind: def.CallCompensation, Ref: "undo." + id, Name: "undo", Input: []byte(`{"id":"` + id + `"}`)}
}

// declaresUndo is a local step that declares the compensation undo.
func declaresUndo(ref string) command.Call {
	c := localStep(ref)
	c.CompensatedBy, c.Input = "undo", undoOf(c.Name).Input
	return c
}

func throughQueue(c command.Call) command.Call { c.Local = false; return c }
func withShield(c command.Call) command.Call   { c.Shielded = true; return c }

func TestRegistrationPinsAnExecutionToProtocol2(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(signalWait("a"))
	f.call(signalWait("b"))
	f.record(undoOf("x"))
	wantRejected(t, f.try(command.AdvanceFunction{}), command.Conflict, "upgrade this worker's SDK")
	for protocol, want := range []bool{false, true, false} {
		if _, rej := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id, Protocol: uint32(protocol)}); (rej != nil) != want {
			t.Errorf("protocol %d: got the rejection %v, want one: %v", protocol, rej, want)
		}
	}
}

func TestProtocol2WaitsForTheUpgrade(t *testing.T) {
	f := startFunctionInVersion12(t)
	wantRejected(t, f.do(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2}), command.Conflict, "upgraded")
	wantRejected(t, f.tryReport(command.AdvanceFunction{}), command.Conflict, "upgraded")
	wantRejected(t, f.do(&command.CancelExecution{Exec: f.id, Force: true}), command.Conflict, "upgraded")
}

func startFunctionInVersion12(t *testing.T) protocol2Run {
	w := newTwin(t)
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version12})
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	return protocol2Run{w.startFunction("f")}
}

func TestMalformedProtocol2ReportsAreRejected(t *testing.T) {
	f := newProtocol2Run(t)
	f.lax = true
	f.record(localStep("a"))
	wantRejected(t, f.try(command.AdvanceFunction{Calls: []command.Call{undoOf("a")}}), command.Malformed, "must be 2")
	wantRejected(t, f.try(command.AdvanceFunction{Protocol: 3}), command.Malformed, "only 1 and 2")
	for text, c := range map[string]command.AdvanceFunction{
		"CALLBACK or SEND":        {Calls: []command.Call{callNamed(def.CallCancellation, "cancel")}},
		`"HTTP" is reserved`:      {Calls: []command.Call{callNamed(def.CallCompensation, "HTTP")}},
		`"$x" is reserved`:        {Calls: []command.Call{{Kind: def.CallStep, Ref: "b", Name: "b", CompensatedBy: "$x"}}},
		"only for a STEP":         {Calls: []command.Call{{Kind: def.CallStart, Ref: "b", Name: "b", CompensatedBy: "x"}}},
		"declares a compensation": {Calls: []command.Call{{Kind: def.CallCompensation, Ref: "b", Name: "b", Replaces: "a"}}},
		`has no call "b"`:         {Interrupts: []string{"b"}},
		"at most 256":             {Interrupts: slices.Repeat([]string{"a"}, 257)},
		"CLEANUP":                 {Notes: []command.CallNote{{Ref: "a"}}},
		"wait for a signal":       {Notes: []command.CallNote{{Ref: "a", Kind: command.NoteRejectedSignal}}},
	} {
		wantRejected(t, f.tryReport(c), command.Malformed, text)
	}
}

func TestNotesAreShownOnce(t *testing.T) {
	f := newProtocol2Run(t)
	r := f.record(localStep("a"), localStep("b"))
	for range 2 {
		f.report(command.AdvanceFunction{Notes: []command.CallNote{{Ref: "a", Kind: command.NoteChangedArguments}, {Ref: "b", Kind: command.NoteCleanup}}})
	}
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	if a, b := page.Calls[0], page.Calls[1]; !a.ChangedArguments || a.Cleanup || b.ChangedArguments || !b.Cleanup {
		t.Errorf("got the calls %+v, want one note on each", page.Calls)
	}
	task, _ := view.Snapshot(f.a).Task(types.TaskID{Exec: f.id, Serial: r[0].ID})
	if got := f.execution(f.id).ChangedArguments; !slices.Equal(got, []string{"a"}) || !task.ChangedArguments {
		t.Errorf("got %q and the task flag %v, want a and true", got, task.ChangedArguments)
	}
}

func TestRejectedSignalIsSkippedAndTheDeadlineStays(t *testing.T) {
	f := newProtocol2Run(t)
	wait := signalWait("shipped")
	wait.Millis = 5000
	first := f.record(wait)[0]
	f.tick(3000)
	f.signal("shipped", `{"n":1}`)
	f.signal("shipped", `{"n":2}`)
	notes := []command.CallNote{{Ref: "shipped", Kind: command.NoteRejectedSignal, Reason: "weight is missing"}}
	for range 2 {
		f.report(command.AdvanceFunction{Known: 1, Notes: notes})
		f.wantCalls(`shipped completed 2 {"n":2}`)
	}
	if task, _ := view.Snapshot(f.a).Task(types.TaskID{Exec: f.id, Serial: first.ID}); task.Status != types.TaskStatusFailed || task.Reason != "the function rejected the signal: weight is missing" {
		t.Errorf("got %s with the reason %q, want a visible failure", task.Status, task.Reason)
	}
	f.report(command.AdvanceFunction{Notes: notes})
	f.wantCalls("shipped open")
	f.tick(2000)
	f.wantCalls("shipped timed-out 3")
}
