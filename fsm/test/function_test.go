package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// functionRun plays the worker of one function's execution.
type functionRun struct {
	*twin
	id    types.ExecID
	lease command.Leased
}

func newFunctionRun(t *testing.T) *functionRun {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	return w.startFunction("f")
}

func (w *twin) startFunction(name string) *functionRun {
	w.t.Helper()
	f := &functionRun{twin: w, id: w.start(name, `{"n":1}`)}
	f.lease = w.mustPoll(command.Queue(name + ".v1"))
	return f
}

// resume leases the function again.
func (f *functionRun) resume() {
	f.t.Helper()
	f.lease = f.mustPoll(f.lease.Queue)
}

func (f *functionRun) try(c command.AdvanceFunction) command.Result {
	f.t.Helper()
	c.Task, c.Lease = f.lease.Task, f.lease.Lease
	return f.do(&c)
}

func (f *functionRun) advance(c command.AdvanceFunction) *command.Advanced {
	f.t.Helper()
	r := f.try(c)
	if r.Rejection != nil {
		f.t.Fatalf("advance was rejected: %v", r.Rejection)
	}
	return r.Advance
}

func (f *functionRun) call(calls ...command.Call) []command.CallReceipt {
	f.t.Helper()
	return f.advance(command.AdvanceFunction{Calls: calls}).Receipts
}

func (f *functionRun) suspend() {
	f.t.Helper()
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	if !f.advance(command.AdvanceFunction{Known: page.Entries, Then: command.ThenSuspend}).Released {
		f.t.Fatal("the function was not suspended")
	}
}

func (f *functionRun) done(r command.CallReceipt, output string) *command.StepResult {
	return &command.StepResult{Task: types.TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Output: []byte(output)}
}

func (f *functionRun) finish(r command.CallReceipt, output string) {
	f.t.Helper()
	f.must(&command.CompleteTask{Task: types.TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Output: []byte(output)})
}

func (f *functionRun) failStep(r command.CallReceipt, terminal bool) {
	f.t.Helper()
	f.must(&command.FailTask{Task: types.TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Reason: "down", Terminal: terminal})
}

func (f *functionRun) signal(name, payload string) command.Result {
	f.t.Helper()
	return f.must(&command.Signal{Exec: f.id, Ref: name, Output: []byte(payload)})
}

// wantCalls compares the calls, each as "ref outcome entry output".
func (f *functionRun) wantCalls(want ...string) {
	f.t.Helper()
	page, rej := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	var got []string
	for _, c := range page.Calls {
		line := c.Ref + " " + [...]string{"open", "completed", "failed", "timed-out", "canceled", "dropped"}[c.Outcome]
		if c.Entry != 0 {
			line += fmt.Sprint(" ", c.Entry)
		}
		if len(c.Output) > len(state.EmptyObject) {
			line += " " + string(c.Output)
		}
		got = append(got, line)
	}
	if rej != nil || !slices.Equal(got, want) {
		f.t.Fatalf("calls (%v):\ngot  %q\nwant %q", rej, got, want)
	}
}

func (f *functionRun) wantEnd(status types.Status, text string) {
	f.t.Helper()
	if x := f.execution(f.id); x.Status != status || !strings.Contains(x.Reason+string(x.Output), text) {
		f.t.Fatalf("got %s, reason %q, output %s; want %s with %q", x.Status, x.Reason, x.Output, status, text)
	}
}

func wantRejected(t testing.TB, r command.Result, code command.Code, text string) {
	t.Helper()
	if r.Rejection == nil || r.Rejection.Code != code || !strings.Contains(r.Rejection.Error()+fmt.Sprint(r.Rejection.Problems), text) {
		t.Fatalf("got the rejection %+v, want %s with %q", r.Rejection, code, text)
	}
}

// callNamed returns a call whose name is its reference name without a suffix.
func callNamed(kind def.CallKind, ref string) command.Call {
	name, _, _ := strings.Cut(ref, "__")
	return command.Call{Kind: kind, Ref: ref, Name: name, Local: kind == def.CallStep}
}

func localStep(ref string) command.Call  { return callNamed(def.CallStep, ref) }
func signalWait(ref string) command.Call { return callNamed(def.CallSignal, ref) }

func TestLocalStepTakesOneCommand(t *testing.T) {
	f := newFunctionRun(t)
	if f.lease.Replay || string(f.lease.Input) != `{"n":1}` || f.lease.ResponseMillis != 10_000 {
		t.Fatalf("got the lease %+v", f.lease)
	}
	first := localStep("a")
	first.Input = []byte(`{"text":"${workflow.input.n}"}`)
	a := f.call(first)[0]
	b := f.advance(command.AdvanceFunction{Done: f.done(a, `{"x":1}`), Calls: []command.Call{localStep("b")}}).Receipts[0]
	f.advance(command.AdvanceFunction{Known: 1, Done: f.done(b, `{"x":2}`), Then: command.ThenReturn, Payload: []byte(`{"result":3}`)})
	f.wantCalls(`a completed 1 {"x":1}`, `b completed 2 {"x":2}`)
	f.wantEnd(types.Completed, `{"result":3}`)
	if task, _ := view.Snapshot(f.a).Task(types.TaskID{Exec: f.id, Serial: a.ID}); string(task.Input) != string(first.Input) {
		t.Errorf("got the input %s, want it unevaluated", task.Input)
	}
}

func TestRepeatedAdvanceChangesNothing(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	c := command.AdvanceFunction{Done: f.done(a, `{}`), Calls: []command.Call{localStep("b"), callNamed(def.CallValue, "now")}}
	first, second := f.advance(c), f.advance(c)
	if !slices.Equal(first.Receipts, second.Receipts) || first.Receipts[0].Lease == 0 || first.Receipts[0].Key == "" {
		t.Errorf("got %+v and then %+v", first, second)
	}
	f.wantCalls("a completed 1", "b open", "now completed")
	other := localStep("b")
	other.Digest = 1
	wantRejected(t, f.try(command.AdvanceFunction{Calls: []command.Call{other}}), command.Conflict, "belongs to another call")
}

func TestDoneMustBeTheNextEntry(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(localStep("a"), signalWait("s"))
	f.signal("s", `{}`)
	wantRejected(t, f.try(command.AdvanceFunction{Done: f.done(r[0], `{}`), Calls: []command.Call{localStep("b")}}), command.Conflict, "journal entry 1")
	f.wantCalls("a open", "s completed 1")
}

func TestLostFunctionLeaseRecordsNoCall(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	f.now += 6000
	f.must(&command.ExtendLeases{Items: []command.Extension{{Task: types.TaskID{Exec: f.id, Serial: a.ID}, Lease: a.Lease}}})
	f.tick(6000)
	wantRejected(t, f.try(command.AdvanceFunction{Done: f.done(a, `{}`), Calls: []command.Call{localStep("b")}}), command.StaleLease, "")
	f.finish(a, `{"x":1}`)
	f.tick(1000)
	if f.resume(); !f.lease.Replay {
		t.Error("the new attempt is not told to replay")
	}
	f.wantCalls(`a completed 1 {"x":1}`)
}

func TestStepGoesThroughItsQueueWhenAPolicyHoldsItBack(t *testing.T) {
	for name, policy := range map[string]string{
		"concurrency": `"concurrentExecLimit":1`,
		"rate":        `"rateLimitPerFrequency":1`,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFunctionRun(t)
			f.taskType(`{"name":"a",` + policy + `}`)
			r := f.call(localStep("a"), localStep("a__2"))
			if _, leased := f.poll("a"); r[0].Lease == 0 || r[1].Lease != 0 || leased {
				t.Fatalf("got %+v, and a lease from the queue: %v", r, leased)
			}
			f.finish(r[0], `{}`)
			f.tick(1000)
			if third := f.call(localStep("a__3"))[0]; third.Lease != 0 {
				t.Error("a new step has overtaken the one that waits")
			}
			if l := f.mustPoll("a"); l.Ref != "a__2" || !slices.Equal(l.Hints, []command.Queue{"f.v1"}) {
				t.Errorf("got %+v", l)
			}
		})
	}
	f := newFunctionRun(t)
	f.taskType(`{"name":"a","runtimeMetadata":["KEY"]}`)
	f.call(command.Call{Kind: def.CallStep, Ref: "b", Name: "b"})
	f.must(&command.PauseQueue{Queue: "b"})
	restricted := &command.Command{Stamp: command.AccessStamp{Queues: []string{"f.*"}}, Body: &command.AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Calls: []command.Call{localStep("c")}}}
	receipts := append(f.call(localStep("a"), localStep("b__2")), f.apply(&command.Entry{Commands: []*command.Command{restricted}}).Results[0].Advance.Receipts...)
	for i, r := range receipts {
		if r.Lease != 0 {
			t.Errorf("step %d is leased locally", i)
		}
	}
}

func TestStepsHaveTheirOwnDefaultsAndFollowPolicyChanges(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"a","retryCount":1}`)
	f.failStep(f.call(localStep("a"))[0], false)
	f.suspend()
	f.taskType(`{"name":"a","retryCount":2}`)
	for _, delay := range []types.Millis{1000, 2000} {
		f.tick(delay - 1)
		if _, early := f.poll("a"); early {
			t.Fatalf("the retry is ready before %d ms", delay)
		}
		f.tick(1)
		l := f.mustPoll("a")
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{"error":1}`)})
	}
	f.wantCalls(`a failed 1 {"error":1}`)
	f.resume()
}

func TestOnlyAnExplicitPolicyLetsATimedOutCallEndItsFunction(t *testing.T) {
	for policy, want := range map[string]types.Status{``: types.Running, `,"timeoutPolicy":"TIME_OUT_WF"`: types.TimedOut} {
		f := newFunctionRun(t)
		f.taskType(`{"name":"a","retryCount":0,"pollTimeoutSeconds":1` + policy + `}`)
		f.call(callNamed(def.CallTask, "a"))
		f.tick(1000)
		f.tick(function.StopGrace) // the worker does not compensate
		f.wantEnd(want, "")
	}
}

func TestSuspensionLosesNoWakeUp(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","concurrentExecLimit":1,"pollTimeoutSeconds":5}`)
	wantRejected(t, f.try(command.AdvanceFunction{Then: command.ThenSuspend}), command.Conflict, "no open call")
	f.signal("early", `{}`)
	sleep := callNamed(def.CallSleep, "sleep")
	sleep.Millis = 60_500
	if a := f.advance(command.AdvanceFunction{Calls: []command.Call{signalWait("early"), sleep}, Then: command.ThenSuspend}); a.Released || a.Entries != 1 {
		t.Fatalf("got %+v, want the function to keep its lease", a)
	}
	f.suspend()
	other := f.startFunction("f") // a suspended function holds no permit
	other.advance(command.AdvanceFunction{Then: command.ThenReturn})
	if why, _ := view.Snapshot(f.a).ExplainExecution(f.id); why.Reasons[0].Kind != explain.WhyCalls || !slices.Equal(why.Reasons[0].Names, []string{"sleep"}) {
		t.Errorf("got the reasons %+v", why.Reasons)
	}
	f.tick(60_500)
	f.tick(1000)
	if f.resume(); f.lease.Retry != 0 {
		t.Errorf("got attempt %d, want the same attempt", f.lease.Retry+1)
	}
}

func TestResultsArePushedOnlyToALeasedFunction(t *testing.T) {
	f := newFunctionRun(t)
	var pushed []state.CallResult
	f.told = func(out *state.Applied) { pushed = append(pushed, out.CallResults...) }
	r := f.call(localStep("a"), localStep("b"), localStep("c"), signalWait("s"))
	f.advance(command.AdvanceFunction{Done: f.done(r[0], `{}`)})
	f.finish(r[2], `{"c":1}`)
	f.finish(r[1], `{"b":"`+strings.Repeat("x", state.LargePayload)+`"}`)
	f.suspend()
	f.signal("s", `{}`)
	if len(pushed) != 2 || pushed[0].Call.Ref != "c" || pushed[0].Worker != "w" || pushed[1].Entry != 3 || pushed[1].Call != nil {
		t.Errorf("got %+v", pushed)
	}
}

func TestSignalsAreTakenByNameInOrder(t *testing.T) {
	f := newFunctionRun(t)
	for i, name := range []string{"a", "b", "a"} {
		if r := f.signal(name, fmt.Sprintf(`{"n":%d}`, i)); !r.Task.IsZero() {
			t.Errorf("signal %d has ended task %s", i, r.Task)
		}
	}
	sleep, timed := callNamed(def.CallSleep, "c"), signalWait("c__2")
	sleep.Millis, timed.Millis = 5000, 1000
	f.call(signalWait("b"), signalWait("a"), signalWait("a__2"), sleep, timed)
	f.tick(1000)
	f.signal("c", `{"late":1}`)
	f.call(signalWait("c__3"))
	f.wantCalls(`b completed 1 {"n":1}`, `a completed 2 {"n":0}`, `a__2 completed 3 {"n":2}`, "c open", "c__2 timed-out 4", `c__3 completed 5 {"late":1}`)
	wantRejected(t, f.do(&command.Signal{Exec: f.id}), command.Malformed, "by name")
	wantRejected(t, f.do(&command.PushMessage{Exec: f.id}), command.Conflict, "send a signal")
	wantRejected(t, f.do(&command.SkipTask{Exec: f.id, Ref: "a"}), command.Conflict, "its code decides")
	wantRejected(t, f.do(&command.JumpTo{Exec: f.id, Ref: "a"}), command.Conflict, "its code decides")
}

func TestFullInboxStillPassesASignalThatIsAwaited(t *testing.T) {
	f := newFunctionRun(t)
	big := `{"x":"` + strings.Repeat("x", function.MaxMessageBytes/5) + `"}`
	for range 4 {
		f.signal("noise", big)
	}
	wantRejected(t, f.do(&command.Signal{Exec: f.id, Ref: "s", Output: []byte(big)}), command.Exhausted, "at most")
	f.call(signalWait("s"))
	f.signal("s", big)
}

func TestDroppedWaitReturnsItsSignalToTheFront(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(signalWait("s"), localStep("a"))
	f.signal("s", `{"n":1}`)
	f.signal("s", `{"n":2}`)
	f.advance(command.AdvanceFunction{Drops: []string{"s", "a"}})
	f.call(signalWait("s__2"))
	f.wantCalls("s dropped", "a dropped", `s__2 completed 2 {"n":1}`)
	wantRejected(t, f.do(&command.CompleteTask{Task: types.TaskID{Exec: f.id, Serial: r[1].ID}, Lease: r[1].Lease}), command.StaleLease, "")
}

func TestContinueKeepsSignalsAndStateAndDeletesCalls(t *testing.T) {
	f := newFunctionRun(t)
	state := callNamed(def.CallState, "state")
	state.Input = []byte(`{"stage":"paid"}`)
	f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{state, signalWait("never")}})
	f.signal("s", `{"n":1}`)
	wantRejected(t, f.try(command.AdvanceFunction{Then: command.ThenContinue}), command.Conflict, "open calls")
	f.advance(command.AdvanceFunction{Protocol: 2, Drops: []string{"never"}, Then: command.ThenContinue, Payload: []byte(`{"n":2}`)})
	if f.resume(); f.lease.Replay || string(f.lease.Input) != `{"n":2}` || string(f.execution(f.id).Variables) != `{"stage":"paid"}` {
		t.Errorf("got the lease %+v and the variables %s", f.lease, f.execution(f.id).Variables)
	}
	f.call(signalWait("s"))
	f.wantCalls(`s completed 1 {"n":1}`)
	state.Ref, state.Input = "state__2", []byte(`{"x":"`+strings.Repeat("x", flow.MaxVariables)+`"}`)
	wantRejected(t, f.try(command.AdvanceFunction{Calls: []command.Call{state}}), command.TooLarge, "variables")
}

func TestChildrenGetExactArgumentsInBothDirections(t *testing.T) {
	f := newFunctionRun(t)
	f.define(`{"name":"json","tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","inputParameters":{"y":"${workflow.input.x}"},
		"subWorkflowParam":{"name":"f"}}],"outputParameters":{"z":"${c.output.result}"}}`)
	child := callNamed(def.CallChild, "json")
	child.Input = []byte(`{"x":7}`)
	f.call(child, callNamed(def.CallChild, "nobody"))
	inner := &functionRun{twin: f.twin, lease: f.mustPoll("f.v1")}
	if string(inner.lease.Input) != `{"y":7}` {
		t.Errorf("got the input %s", inner.lease.Input)
	}
	inner.advance(command.AdvanceFunction{Then: command.ThenReturn, Payload: []byte(`{"result":8}`)})
	f.wantCalls(`json completed 2 {"z":8}`, "nobody failed 1")

	f.call(callNamed(def.CallChild, "f"), callNamed(def.CallStart, "f__2"))
	inner.resume()
	f.must(&command.TerminateExecution{Exec: inner.lease.Task.Exec})
	f.advance(command.AdvanceFunction{Then: command.ThenReturn})
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id, AboveEntry: 2})
	if inner.resume(); len(page.Calls) != 2 || page.Calls[0].Outcome != state.CallFailed || !strings.Contains(string(page.Calls[1].Output), inner.lease.Task.Exec.String()) {
		t.Errorf("got %+v, want a failed child and the id of the detached execution", page.Calls)
	}
}

func TestStallIsRetriedAndExplained(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","retryCount":1}`)
	stall := func() { f.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, Reason: "renamed step"}) }
	for _, ref := range []string{"now", "now__2", "now__3"} { // each new call restores the retries
		f.call(callNamed(def.CallValue, ref))
		stall()
		if why, _ := view.Snapshot(f.a).ExplainExecution(f.id); why.Reasons[0].Kind != explain.WhyStalled || !strings.Contains(why.Reasons[0].Text, "renamed step") {
			t.Fatalf("got the reasons %+v", why.Reasons)
		}
		f.tick(1000)
		f.resume()
	}
	stall()
	f.wantEnd(types.Failed, "no attempt left: renamed step")
	f.must(&command.RetryExecution{Exec: f.id})
	f.resume()
	f.wantCalls("now completed", "now__2 completed", "now__3 completed")
}

func TestPausedFunctionRecordsOnlyItsFinishedStep(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	f.must(&command.PauseExecution{Exec: f.id})
	if got := f.advance(command.AdvanceFunction{Done: f.done(a, `{}`), Calls: []command.Call{localStep("b")}}); !got.Released || len(got.Receipts) != 0 {
		t.Errorf("got %+v", got)
	}
	if _, leased := f.poll("f.v1"); leased {
		t.Error("the paused function is leased")
	}
	f.must(&command.ResumeExecution{Exec: f.id})
	f.resume()
	f.wantCalls("a completed 1")
}

func TestCancelInterruptsWaitingCallsAndLetsRunningStepsFinish(t *testing.T) {
	f := newFunctionRun(t)
	f.define(`{"name":"json","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	undo := callNamed(def.CallTask, "undo")
	undo.Compensation = true
	r := f.call(localStep("ok"), localStep("flaky"), signalWait("s"), callNamed(def.CallTask, "queued"), undo,
		callNamed(def.CallChild, "json"), callNamed(def.CallChild, "f"))
	child := &functionRun{twin: f.twin, lease: f.mustPoll("f.v1")}
	child.id = child.lease.Task.Exec
	f.must(&command.CancelExecution{Exec: f.id, Reason: "changed my mind"})
	f.finish(r[0], `{}`)
	f.failStep(r[1], false)
	child.call(localStep("next"), localStep("cleanup"))
	child.wantCalls("next canceled 1", "cleanup open")
	child.advance(command.AdvanceFunction{Then: command.ThenCanceled})
	f.call(localStep("cleanup"))
	f.wantCalls("ok completed 4", "flaky canceled 5", "s canceled 1", "queued canceled 2", "undo open", "json canceled 3", "f canceled 6", "cleanup open")
	f.advance(command.AdvanceFunction{Then: command.ThenCanceled})
	f.wantEnd(types.Terminated, "changed my mind")
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "rerun")
}

func TestCancelTerminatesAJSONWorkflowAndStartsItsFailureWorkflow(t *testing.T) {
	f := newFunctionRun(t)
	f.define(`{"name":"json","failureWorkflow":"f","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	f.id = f.start("json", `{}`)
	f.must(&command.CancelExecution{Exec: f.id})
	f.wantEnd(types.Terminated, "canceled")
	f.mustPoll("f.v1")
}

func TestRetryRepeatsTheCauseAndKeepsHandledFailures(t *testing.T) {
	f := newFunctionRun(t)
	f.failStep(f.call(localStep("handled"))[0], true)
	f.failStep(f.call(localStep("cause"), signalWait("s"))[0], true)
	f.advance(command.AdvanceFunction{Then: command.ThenFail, Cause: "cause", Reason: "cause failed"})
	f.wantEnd(types.Failed, "cause failed")
	f.must(&command.RetryExecution{Exec: f.id})
	f.wantCalls("handled failed 1", "cause open", "s open")
	f.complete(f.mustPoll("cause"), `{}`)
	f.signal("s", `{}`)
	f.wantCalls("handled failed 1", "cause completed 3", "s completed 4")
}

func TestRetryIsRefusedAfterACompensationOrALaterStep(t *testing.T) {
	for _, compensation := range []bool{true, false} {
		f := newFunctionRun(t)
		f.failStep(f.call(localStep("cause"))[0], true)
		refund, end := localStep("refund"), command.AdvanceFunction{Then: command.ThenFail, Cause: "cause"}
		if refund.Compensation = compensation; compensation {
			end.Cause = ""
		}
		f.finish(f.call(refund)[0], `{}`)
		f.advance(end)
		wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, `"refund"`)
	}
}

func TestRerunDeletesDependentCallsAndReturnsTheirSignals(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(localStep("a"), localStep("beside"))
	f.finish(r[0], `{}`)
	f.finish(r[1], `{"kept":1}`)
	f.signal("s", `{"n":1}`)
	s := f.call(signalWait("s"))[0]
	f.advance(command.AdvanceFunction{Then: command.ThenReturn})

	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: s.ID}, TaskInput: []byte(`{"n":2}`)})
	f.wantCalls("a completed 1", `beside completed 2 {"kept":1}`, `s completed 4 {"n":2}`)
	f.resume()
	f.advance(command.AdvanceFunction{Then: command.ThenReturn})

	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: r[0].ID}})
	f.wantCalls(`beside completed 2 {"kept":1}`)
	f.resume()
	if again := f.call(localStep("a"), signalWait("s"))[0]; again.Key == r[0].Key {
		t.Errorf("the rerun has kept the idempotency key %s", again.Key)
	}
	f.wantCalls(`beside completed 2 {"kept":1}`, "a open", `s completed 5 {"n":2}`)
}

func TestUpgradeMovesAFunctionToTheOtherQueue(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("s"))
	f.must(&command.RegisterFunction{Name: "f", Version: 2})
	f.define(`{"name":"f","version":3,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	wantRejected(t, f.do(&command.UpgradeExecution{Exec: f.id}), command.Conflict, "JSON workflow")
	f.must(&command.UpgradeExecution{Exec: f.id, Version: 2})
	wantRejected(t, f.try(command.AdvanceFunction{}), command.StaleLease, "")
	if f.lease = f.mustPoll("f.v2"); !f.lease.Replay {
		t.Error("the new version is not told to replay")
	}
	f.wantCalls("s open")
}

func TestRegistrationNeverReplacesADefinition(t *testing.T) {
	w := newTwin(t)
	edited := `{"name":"f","version":1,"timeoutSeconds":5,"tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`
	w.define(edited, `{"name":"json","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	r := w.must(&command.RegisterFunction{Name: "f", Version: 1})
	if d, _ := view.Snapshot(w.a).Definition("f", 1); !r.Repeated || string(d.Source) != edited {
		t.Errorf("got %+v and the definition %s", r, d.Source)
	}
	wantRejected(t, w.do(&command.RegisterFunction{Name: "json", Version: 2}), command.Conflict, "JSON workflow")
	w.must(&command.RegisterFunction{Name: "k", Version: 1})
}

func TestFunctionTypesAreRefusedWhereTheyCannotWork(t *testing.T) {
	const function = `{"name":"f.v1","taskReferenceName":"$function","type":"$function"}`
	w := newTwin(t)
	for steps, text := range map[string]string{
		function + `,{"name":"n","taskReferenceName":"n","type":"NOOP"}`:                                                                               "only step",
		`{"name":"f.v1","taskReferenceName":"f","type":"$function"}`:                                                                                   "reference name",
		`{"name":"s","taskReferenceName":"s","type":"$signal"}`:                                                                                        "reserved",
		`{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"workflowDefinition":{"name":"x","tasks":[` + function + `]}}}`: "reserved",
	} {
		wantRejected(t, w.do(&command.PutDefinition{Source: []byte(`{"name":"f","tasks":[` + steps + `]}`)}), command.InvalidDefinition, text)
	}
	for _, name := range []string{"TERMINATE_WORKFLOW", "FORK_JOIN", "$http"} {
		c := &command.AdvanceFunction{Task: types.TaskID{Exec: state.NewestExec, Serial: 1}, Lease: 1, Calls: []command.Call{callNamed(def.CallTask, name)}}
		wantRejected(t, command.Result{Rejection: command.ValidateBody(c)}, command.Malformed, "allowed are")
	}
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version9})
	wantRejected(t, w.do(&command.RegisterFunction{Name: "f", Version: 1}), command.Conflict, "upgraded")
	wantRejected(t, w.do(&command.PutDefinition{Source: def.FunctionDefinition("f", 1)}), command.InvalidDefinition, "upgraded")
	wantRejected(t, w.do(&command.StartExecution{Definition: def.JobDefinition("s")}), command.InvalidDefinition, "upgraded")
}

func TestJobRunsOneStepWithTheExecutionsInput(t *testing.T) {
	f := &functionRun{twin: newTwin(t)}
	f.id = f.must(&command.StartExecution{Definition: def.JobDefinition("mail"), Input: []byte(`{"to":"a"}`)}).Exec
	l := f.mustPoll("mail")
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease})
	f.tick(1000)
	if l = f.mustPoll("mail"); string(l.Input) != `{"to":"a"}` || l.Type != "mail" {
		t.Errorf("got %+v", l)
	}
	f.complete(l, `{"result":1}`)
	f.wantEnd(types.Completed, `{"result":1}`)
}

func TestCallsArePagedBySize(t *testing.T) {
	f := newFunctionRun(t)
	for i := range 5 {
		value := callNamed(def.CallValue, fmt.Sprint("v__", i))
		value.Input = []byte(`{"x":"` + strings.Repeat("x", view.CallPageBytes*2/5) + `","_masked":"secret"}`)
		f.call(value)
	}
	var sizes []int
	for q, more := (view.CallQuery{Exec: f.id, Masked: true}), true; more; {
		page, _ := view.Snapshot(f.a).Calls(q)
		if strings.Contains(string(page.Calls[0].Output), "secret") {
			t.Error("a masked field is visible")
		}
		sizes, q.From, more = append(sizes, len(page.Calls)), page.Next, page.Next != 0
	}
	if !slices.Equal(sizes, []int{2, 2, 1}) {
		t.Errorf("got pages of %v calls, want [2 2 1]", sizes)
	}
}

func TestArchivedFunctionCanBeRetried(t *testing.T) {
	f := newFunctionRun(t)
	past := &outside{kept: map[types.ExecID]*types.Kept{}}
	f.told = past.take
	f.finish(f.call(localStep("a"))[0], `{"x":1}`)
	f.failStep(f.call(localStep("b"))[0], true)
	f.signal("s", `{"n":1}`)
	f.advance(command.AdvanceFunction{Then: command.ThenFail, Cause: "b"})
	f.tick(24 * 3_600_000)
	parts, err := view.Snapshot(f.a).Recall(past.kept[f.id])
	if err != nil {
		t.Fatal(err)
	}
	f.apply(&command.Entry{Commands: parts})
	f.must(&command.RetryExecution{Exec: f.id})
	f.resume()
	f.call(signalWait("s"))
	f.wantCalls(`a completed 1 {"x":1}`, "b open", `s completed 3 {"n":1}`)
}

func TestRerunInputOfAWaitPrecedesALateSignal(t *testing.T) {
	f := newFunctionRun(t)
	wait := signalWait("paid")
	wait.Millis = 1000
	id := f.call(wait)[0].ID
	f.tick(1000)
	f.signal("paid", `{"late":true}`)
	f.advance(command.AdvanceFunction{Then: command.ThenFail, Cause: "paid"})
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: id}, TaskInput: []byte(`{"by":"operator"}`)})
	f.wantCalls(`paid completed 2 {"by":"operator"}`)
}

// deferStepRetry lets the step "a" time out, and leaves work on its next attempt for a later log entry.
func (f *functionRun) deferStepRetry() {
	f.t.Helper()
	f.must(&command.PutTaskType{Source: []byte(`{"name":"a","retryCount":1,"retryDelaySeconds":1,"responseTimeoutSeconds":1,"timeoutSeconds":1,"timeoutPolicy":"RETRY"}`)})
	f.call(localStep("a"))
	f.now += 2000
	f.apply(&command.Entry{Work: 1}) // The budget suffices to create the next attempt, but not to finish the work on it.
}

// The server accepts a suspension while it has deferred work on a call, because that work usually wakes the function.
func TestFunctionWakesIfItsDeferredCallWasDropped(t *testing.T) {
	f := newFunctionRun(t)
	f.deferStepRetry()
	suspend := &command.AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Drops: []string{"a"}, Then: command.ThenSuspend}
	if r := f.apply(&command.Entry{Commands: []*command.Command{{Body: suspend}}}).Results[0]; r.Rejection != nil || !r.Advance.Released {
		t.Fatalf("got %+v, want a suspension", r)
	}
	f.tick(1)
	f.resume()
	f.wantCalls("a dropped")
}

func TestContinueIsRetryableWhileWorkOnADroppedCallIsDeferred(t *testing.T) {
	f := newFunctionRun(t)
	f.deferStepRetry()
	report := &command.AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Drops: []string{"a"}, Then: command.ThenContinue, Payload: []byte(`{"n":2}`)}
	old, _ := largeRun{protocol2Run: protocol2Run{f}}.tryOnCopy(report, command.Version17, 0)
	wantRejected(t, old, command.Conflict, "has open calls")
	wantRejected(t, f.apply(&command.Entry{Commands: []*command.Command{{Body: report}}}).Results[0], command.Busy, "try again")
	f.tick(1)
	f.must(report)
	if f.resume(); string(f.lease.Input) != `{"n":2}` {
		t.Fatalf("got the input %s, want that of the next round", f.lease.Input)
	}
	f.wantCalls()
}
