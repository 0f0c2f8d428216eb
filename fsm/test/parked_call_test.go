package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	payParks     = `{"name":"pay","park":true,"retryCount":0}`
	outageOutput = `{"error":{"type":"Outage"}}`
	parkedDay    = 86_400_000
)

// newParkedRun returns a leased function that has registered the compensation x, and whose call pay is parked.
func newParkedRun(t *testing.T) (protocol2Run, command.CallReceipt) {
	f := newProtocol2Run(t)
	f.taskType(payParks)
	pay := f.record(undoOf("x"), localStep("pay"))[1]
	f.must(&command.FailTask{Task: types.TaskID{Exec: f.id, Serial: pay.ID}, Lease: pay.Lease, Reason: "down", Output: []byte(outageOutput)})
	f.wantParkedCalls(1)
	return f, pay
}

// livedParkedCalls returns a State with a parked call.
func livedParkedCalls(t *testing.T) *state.State {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	w.taskType(payParks)
	f := w.startFunction("f")
	f.failStep(f.call(localStep("pay"))[0], false)
	return w.a
}

// wantParkedCalls checks the execution, the searches and the explanation.
func (f *functionRun) wantParkedCalls(want int) {
	f.t.Helper()
	v, own := view.Snapshot(f.a), " AND workflowId = "+f.id.String()
	if x := f.execution(f.id); x.ParkedCalls != want || x.Stalled != (want > 0) {
		f.t.Fatalf("got %d parked calls and stalled %t, want %d", x.ParkedCalls, x.Stalled, want)
	}
	if page, err := v.Search(view.Query{Where: "parkedCalls > 0" + own}); err != nil || len(page.Items) != min(want, 1) {
		f.t.Fatalf("got %d executions and %v for %d parked calls", len(page.Items), err, want)
	}
	if page, err := v.SearchTasks(view.Query{Where: "parked = true" + own}); err != nil || len(page.Items) != want || want > 0 && !page.Items[0].Parked {
		f.t.Fatalf("got the tasks %+v and %v, want %d parked ones", page.Items, err, want)
	}
	if got := f.explanation(); strings.Contains(got, "`pawl task parked") != (want > 0) {
		f.t.Fatalf("got the explanation %q for %d parked calls", got, want)
	}
	if err := verify.State(f.a, verify.Full); err != nil {
		f.t.Fatal(err)
	}
}

// wantStaysParked checks that neither time nor the operations that end delays dispatch a step.
func (f *functionRun) wantStaysParked(step command.Queue) {
	f.t.Helper()
	f.tick(parkedDay)
	f.must(&command.ResetCallbacks{Exec: f.id, RetriesOnly: true})
	f.must(&command.ResetCallbacks{Exec: f.id})
	if l, leased := f.poll(step); leased {
		f.t.Fatalf("%s was dispatched again", l.Ref)
	}
	f.wantParkedCalls(1)
}

func (w *twin) wantResolved(want int, c command.ResolveParked) {
	w.t.Helper()
	dry, rej := view.Snapshot(w.a).CountParked(&c)
	if got := int(w.must(&c).Version); got != want || dry != want {
		w.t.Fatalf("%+v: got %d calls, and %d (%v) in a dry run; want %d", c, got, dry, rej, want)
	}
}

func resumePay() command.ResolveParked {
	return command.ResolveParked{Action: command.ResumeParked, Step: "pay"}
}

func unusableResultOf(l command.Leased) *command.FailTask {
	return &command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "output: NaN", Terminal: true, CodeMismatch: true, UnusableResult: true}
}

func TestParkedCallResumesWithItsKeyCheckpointAndRetries(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(command.ThenSuspend, undoOf("x"), throughQueue(queuedInlineStep("pay")))
	l := f.mustPoll("pay")
	key := l.Key
	f.must(checkpointOf(l, 1, `{"page":1}`))
	f.taskType(`{"name":"pay","retryCount":1,"totalTimeoutSeconds":60,"pollTimeoutSeconds":30}`)
	f.taskType(`{"name":"pay","retryCount":1,"totalTimeoutSeconds":60,"pollTimeoutSeconds":30,"park":true}`)
	for range 2 {
		f.reportStall(l, "down", false)
		f.tick(1000)
		f.reportStall(f.mustPoll("pay"), "still down", false)
		f.wantStall("still down")
		f.wantStaysParked("pay")
		f.wantUndone()
		f.wantResolved(1, resumePay())
		f.wantParkedCalls(0)
		f.tick(1000)
		if l = f.mustPoll("pay"); l.Key != key || string(l.Checkpoint) != `{"page":1}` || !l.Inline {
			t.Fatalf("got the lease %+v, want the key %s and the checkpoint", l, key)
		}
	}
	f.complete(l, `{"paid":1}`)
	f.wantCalls("undo.x completed", `pay completed 1 {"paid":1}`)
}

func TestParkedCallEnds(t *testing.T) {
	for name, c := range map[string]struct {
		act  func(f protocol2Run)
		want string
	}{
		"fail": {func(f protocol2Run) {
			f.taskType(`{"name":"pay","park":true,"retryCount":9}`)
			f.wantResolved(1, command.ResolveParked{Action: command.FailParked, Exec: f.id})
		}, "pay failed 1 " + outageOutput},
		"complete": {func(f protocol2Run) {
			f.wantResolved(1, command.ResolveParked{Action: command.CompleteParked, Step: "pay", Result: []byte(`{"paid":1}`)})
		}, `pay completed 1 {"paid":1}`},
		"fail during a pause": {func(f protocol2Run) {
			f.must(&command.PauseExecution{Exec: f.id})
			f.wantResolved(1, command.ResolveParked{Action: command.FailParked, Exec: f.id})
			f.wantCalls("undo.x completed", "pay open")
			f.must(&command.ResumeExecution{Exec: f.id})
		}, "pay failed 1 " + outageOutput},
		"update": {func(f protocol2Run) {
			for _, status := range []types.TaskStatus{types.TaskStatusInProgress, types.TaskStatusFailed} {
				wantRejected(f.t, f.do(&command.UpdateTask{Exec: f.id, Ref: "pay", Status: status}), command.Conflict, "is parked")
			}
			f.must(&command.UpdateTask{Exec: f.id, Ref: "pay", Status: types.TaskStatusCompleted})
		}, "pay completed 1"},
		"drop":            {func(f protocol2Run) { f.report(command.AdvanceFunction{Drops: []string{"pay"}}) }, "pay dropped"},
		"failing sibling": {func(f protocol2Run) { f.report(command.AdvanceFunction{Interrupts: []string{"pay"}}) }, "pay canceled 1"},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := newParkedRun(t)
			if got := string(f.execution(f.id).StallError); got != `{"type":"Outage"}` {
				t.Errorf("got the stall error %s, want that of the last attempt", got)
			}
			c.act(f)
			f.wantParkedCalls(0)
			f.wantCalls("undo.x completed", c.want)
			f.wantResolved(0, resumePay())
		})
	}
}

func TestOnlyCallsWithoutAnAnswerAreParked(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(payParks)
	calls := f.record(localStep("pay"), localStep("pay__2"))
	f.failStep(calls[0], true)
	f.report(command.AdvanceFunction{Interrupts: []string{"pay__2"}})
	f.failStep(calls[1], false)
	f.wantCalls("pay failed 1", "pay__2 failed 2")
	for _, unusable := range []bool{false, true} {
		job := f.must(&command.StartExecution{Definition: def.JobDefinition("pay")}).Exec
		l := f.mustPoll("pay")
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, CodeMismatch: unusable, UnusableResult: unusable})
		if got := f.execution(job).Status; got != types.Failed {
			t.Errorf("got a job that is %s, want FAILED", got)
		}
	}
}

func TestTotalTimeoutParksACall(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(`{"name":"pay","park":true,"totalTimeoutSeconds":60}`)
	f.then(command.ThenSuspend, callNamed(def.CallTask, "pay"))
	f.tick(60_000)
	f.taskType(`{"name":"pay","totalTimeoutSeconds":30}`)
	f.wantStaysParked("pay")
	f.wantResolved(1, command.ResolveParked{Action: command.FailParked, Step: "pay"})
	f.wantCalls("pay timed-out 1")
}

func TestParkedCallHoldsNoPermitAndOutlastsAnOpenCircuit(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(payParks)
	policyRig{f.twin}.policy(`"taskTypes":["pay"],"concurrency":1,"circuitBreaker":{"failures":2,"of":2,"whileOpen":"FAIL"}`)
	f.then(command.ThenSuspend, throughQueue(localStep("pay")), throughQueue(localStep("pay__2")), throughQueue(localStep("pay__3")))
	f.reportStall(f.mustPoll("pay"), "down", false)
	f.reportStall(f.mustPoll("pay"), "down", false)
	f.wantResolved(3, resumePay())
	f.wantParkedCalls(3)
	f.wantStall(state.CircuitOpen)
}

func TestParkedCallDoesNotDelayAnEnd(t *testing.T) {
	for name, end := range map[string]func(protocol2Run){
		"cancel":     func(f protocol2Run) { f.cancel(); f.wantParkedCalls(0); f.resume(); f.then(command.ThenCanceled) },
		"force":      protocol2Run.force,
		"time limit": func(f protocol2Run) { f.tick(60_000) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newTwin(t)
			w.define(functionWith("f", 1, `"timeoutSeconds":60,"timeoutPolicy":"TIME_OUT_WF",`))
			w.taskType(payParks)
			f := protocol2Run{w.startFunction("f")}
			f.then(command.ThenSuspend, undoOf("x"), throughQueue(localStep("pay")), throughQueue(declaresUndo("pay__2")))
			f.mustPoll("pay")
			f.mustPoll("pay")
			f.tick(20_000) // both leases expire
			f.wantParkedCalls(2)
			end(f)
			f.wantParkedCalls(0)
			f.wantUndone("pay", "x")
			f.wantUnconfirmed("pay")
		})
	}
}

func TestShieldedCallStaysParkedUntilAForcedCancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(payParks)
	f.failStep(f.record(withShield(localStep("pay")))[0], false)
	f.cancel()
	f.wantParkedCalls(1)
	f.force()
	f.wantUnconfirmed("pay")
}

func TestParkedCallKeepsItsKeyThroughRepairs(t *testing.T) {
	f, pay := newParkedRun(t)
	f.must(&command.RegisterFunction{Name: "f", Version: 2})
	f.must(&command.UpgradeExecution{Exec: f.id, Version: 2})
	f.wantStaysParked("pay")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.wantParkedCalls(0)
	f.must(&command.RetryExecution{Exec: f.id})
	l := f.mustPoll("pay")
	if l.Key.String() != pay.Key {
		t.Errorf("got the key %s, want %s", l.Key, pay.Key)
	}
	f.reportStall(l, "down", false)
	f.wantParkedCalls(1)
}

func TestParkedCallKeepsItsEntityLocked(t *testing.T) {
	w := newEntityRig(newTwin(t))
	w.taskType(payParks)
	f := w.hold("a")
	f.failStep(f.record(localStep("pay"))[0], false)
	w.wantBlocked(w.enqueue("a"), "has a parked call")
	w.wantResolved(1, command.ResolveParked{Action: command.CompleteParked, Step: "pay", Definition: "E.m", Result: []byte(`{}`)})
	f.commitState(`{"n":1}`)
	w.next(`{"n":1}`)
}

func TestUnusableResultNeverRunsAgainByItself(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(command.ThenSuspend, undoOf("x"), undoOf("y"), throughQueue(localStep("pay")))
	f.reportStall(f.mustPoll("pay"), "unknown argument", true)
	report := unusableResultOf(f.mustPoll("pay"))
	f.must(&command.PauseExecution{Exec: f.id})
	f.must(report)
	f.must(report)
	f.must(&command.ResumeExecution{Exec: f.id})
	f.wantStaysParked("pay")
	f.wantResolved(1, command.ResolveParked{Action: command.FailParked, Step: "pay"})
	f.resume()
	f.then(command.ThenFail)

	f.must(unusableResultOf(f.mustPoll("undo")))
	f.wantStaysParked("undo")
	f.wantResolved(1, command.ResolveParked{Action: command.CompleteParked, Step: "undo", Result: []byte(`{}`)})
	f.wantUndone("x")
	f.wantUnconfirmed("pay")
	if page, err := view.Snapshot(f.a).Search(view.Query{Where: "unknownOutcomes = 1"}); err != nil || len(page.Items) != 1 {
		t.Errorf("got %d executions and %v, want the failed call to have an unknown outcome", len(page.Items), err)
	}
}

func TestUnusableResultFailsUnderTheRulesOf03(t *testing.T) {
	f := newProtocol2Run(t)
	f.report(command.AdvanceFunction{Rules: command.Rules03, Calls: []command.Call{throughQueue(localStep("pay"))}})
	f.must(unusableResultOf(f.mustPoll("pay")))
	f.wantCalls("pay failed 1")
}

func TestParkedCompensationDelaysTheOlderOnes(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(`{"name":"undo","park":true,"retryCount":0}`)
	f.then(command.ThenFail, undoOf("x"), undoOf("y"))
	for _, action := range []command.ParkedAction{command.ResumeParked, command.FailParked} {
		f.reportStall(f.mustPoll("undo"), "down", false)
		f.wantStaysParked("undo")
		f.wantResolved(1, command.ResolveParked{Action: action, Exec: f.id})
	}
	f.wantUndone("x")
	f.must(&command.CompensateExecution{Exec: f.id})
	f.wantUndone("y")
}

func TestParkingWaitsForTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version17, command.Version17
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	w.taskType(payParks) // an older node accepts unknown fields
	f := w.startFunction("f")
	f.failStep(f.call(localStep("pay"))[0], false)
	f.wantCalls("pay failed 1")
	wantRejected(t, w.do(new(resumePay())), command.Conflict, "upgraded")
	for _, b := range []command.Body{&command.PutTaskType{Source: []byte(payParks)}, &command.SetStepDefaults{Name: "pay", Source: []byte(payParks)}} {
		if got := command.RequiredFeature(b).Since; got != command.Repairs {
			t.Errorf("%T: got the version %d, want %d", b, got, command.Repairs)
		}
	}
	invalid := &command.PutTaskType{Source: []byte(`{"name":"other","park":"yes"}`)}
	w.must(invalid)
	w.must(&command.RaiseVersion{To: command.Repairs})
	wantRejected(t, w.do(invalid), command.InvalidDefinition, "must be true or false")
}

func TestResolveParkedSelectsByEveryFilter(t *testing.T) {
	w := newTwin(t)
	w.taskType(payParks)
	w.taskType(`{"name":"pay2","park":true,"retryCount":0}`)
	var runs []*functionRun
	for _, name := range []string{"f", "f", "f2"} {
		w.must(&command.RegisterFunction{Name: name, Version: 1})
		f := w.startFunction(name)
		for _, r := range f.call(localStep("pay"), localStep("pay__2"), localStep("pay2")) {
			f.failStep(r, false)
		}
		runs = append(runs, f)
	}
	id := runs[0].id
	for c, want := range map[*command.ResolveParked]int{
		{Step: "pay"}: 6, {Step: "pa"}: 0, {Step: "pay", Definition: "f"}: 4, {Exec: id}: 3, {Exec: id, Step: "pay"}: 2, {Exec: id, Definition: "f2"}: 0,
	} {
		if got, rej := view.Snapshot(w.a).CountParked(c); got != want || rej != nil {
			t.Errorf("%+v: got %d and %v, want %d", c, got, rej, want)
		}
	}
	wantRejected(t, w.do(&command.ResolveParked{Action: command.FailParked, Exec: id, Step: "pay2", Ref: "pay"}), command.Conflict, "has no parked call")
	w.wantResolved(1, command.ResolveParked{Action: command.FailParked, Exec: id, Ref: "pay__2"})
	all := command.ResolveParked{Action: command.CompleteParked, Step: "pay", Definition: "f", Result: []byte(`{}`), Reason: "paid by hand"}
	wantRejected(t, w.do(&all), command.Conflict, "3 parked calls match")
	all.Ref = command.AllParkedCalls
	for range 2 {
		if got := w.apply(&command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{1}, Principal: "user:ann", Body: &all}}}).Results[0]; got.Version != 3 {
			t.Errorf("got %+v, want 3 calls, also for a repeated request", got)
		}
	}
	runs[0].wantCalls("pay completed 2", "pay__2 failed 1", "pay2 open")
	runs[2].wantParkedCalls(3)
	want := state.Intervention{Verb: "complete_parked", Reason: "paid by hand", At: w.now, Ref: "pay", By: "user:ann"}
	if in, _ := view.Snapshot(w.a).Inspect(runs[1].id); len(in.Interventions) != 1 || in.Interventions[0] != want {
		t.Errorf("got %+v, want %+v", in.Interventions, want)
	}
}

func TestResultOfAParkedCallIsChecked(t *testing.T) {
	w := newTwin(t)
	w.define(functionWith("f", 1, maskedCard))
	w.taskType(`{"name":"pay","park":true,"retryCount":0,"enforceSchema":true,"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}}}`)
	f := protocol2Run{w.startFunction("f")}
	f.record(declaresUndo("pay"))
	f.reportStall(f.mustPoll("pay"), "down", false)
	supply := func(result string) *command.ResolveParked {
		return &command.ResolveParked{Action: command.CompleteParked, Exec: f.id, Result: []byte(result)}
	}
	wantRejected(t, w.do(supply(`{"a":{"card":"***"}}`)), command.Malformed, "placeholder")
	wantRejected(t, w.do(supply(`{"a":"${workflow.secrets.S}"}`)), command.Malformed, "secret")
	wantRejected(t, w.do(supply(`{}`)), command.Unproven, "")
	check, _ := view.Snapshot(w.a).SchemaCheckOf(supply(`{}`))
	out := w.apply(&command.Entry{Commands: []*command.Command{{Body: supply(`{}`), Proof: command.Proof{Sum: check.Sum, Fault: "lacks a field"}}, {Body: supply(`{}`), Proof: command.Proof{Sum: check.Sum}}}})
	wantRejected(t, out.Results[0], command.Malformed, "lacks a field")
	f.wantCalls("pay completed 1")
	f.then(command.ThenFail)
	f.wantUndone("pay")
}

func TestParkedBacklogIsResolvedInTheBackground(t *testing.T) {
	const calls = state.MaxSteps + 2*command.MaxAdvanceCalls
	f := newProtocol2Run(t)
	f.blind = true
	f.taskType(`{"name":"pay","park":true,"totalTimeoutSeconds":1}`)
	for from := 0; from < calls; from += command.MaxAdvanceCalls {
		batch := make([]command.Call, min(command.MaxAdvanceCalls, calls-from))
		for i := range batch {
			batch[i] = throughQueue(localStep(fmt.Sprint("pay__", from+i)))
		}
		f.record(batch...)
	}
	f.tick(1000)
	f.settle()
	f.taskType(payParks)
	f.blind = false
	out := f.apply(&command.Entry{Commands: []*command.Command{{Body: new(resumePay())}, {Body: &command.ResolveParked{Action: command.FailParked, Step: "pay"}}}})
	wantRejected(t, out.Results[1], command.Busy, "earlier request")
	f.blind = true
	l := f.apply(&command.Entry{Offers: []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 9, N: 1}, Queue: "pay", Worker: "w"}}}).Grants[0]
	f.apply(&command.Entry{Commands: []*command.Command{{Body: &command.FailTask{Task: l.Task, Lease: l.Lease}}}})
	if got := out.Results[0].Version; got != calls || f.a.ParkedResolution == nil {
		t.Fatalf("got %d calls and the job %v, want %d and an unfinished job", got, f.a.ParkedResolution, calls)
	}
	f.settle()
	f.wantParkedCalls(1) // the call that was parked again
}
