package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// functionRun plays the worker of one function's execution.
type functionRun struct {
	*twin
	id    ExecID
	lease Leased
}

func newFunctionRun(t *testing.T) *functionRun {
	w := newTwin(t)
	w.must(&RegisterFunction{Name: "f", Version: 1})
	return w.startFunction("f")
}

func (w *twin) startFunction(name string) *functionRun {
	w.t.Helper()
	f := &functionRun{twin: w, id: w.start(name, `{"n":1}`)}
	f.lease = w.mustPoll(Queue(name + ".v1"))
	return f
}

// resume leases the function again.
func (f *functionRun) resume() {
	f.t.Helper()
	f.lease = f.mustPoll(f.lease.Queue)
}

func (f *functionRun) try(c AdvanceFunction) Result {
	f.t.Helper()
	c.Task, c.Lease = f.lease.Task, f.lease.Lease
	return f.do(&c)
}

func (f *functionRun) advance(c AdvanceFunction) *Advanced {
	f.t.Helper()
	r := f.try(c)
	if r.Rejection != nil {
		f.t.Fatalf("advance was rejected: %v", r.Rejection)
	}
	return r.Advance
}

func (f *functionRun) call(calls ...Call) []CallReceipt {
	f.t.Helper()
	return f.advance(AdvanceFunction{Calls: calls}).Receipts
}

func (f *functionRun) suspend() {
	f.t.Helper()
	page, _ := f.a.View().Calls(CallQuery{Exec: f.id})
	if !f.advance(AdvanceFunction{Known: page.Entries, Then: ThenSuspend}).Released {
		f.t.Fatal("the function was not suspended")
	}
}

func (f *functionRun) done(r CallReceipt, output string) *StepResult {
	return &StepResult{Task: TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Output: []byte(output)}
}

func (f *functionRun) finish(r CallReceipt, output string) {
	f.t.Helper()
	f.must(&CompleteTask{Task: TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Output: []byte(output)})
}

func (f *functionRun) failStep(r CallReceipt, terminal bool) {
	f.t.Helper()
	f.must(&FailTask{Task: TaskID{Exec: f.id, Serial: r.ID}, Lease: r.Lease, Reason: "down", Terminal: terminal})
}

func (f *functionRun) signal(name, payload string) Result {
	f.t.Helper()
	return f.must(&Signal{Exec: f.id, Ref: name, Output: []byte(payload)})
}

// wantCalls compares the calls, each as "ref outcome entry output".
func (f *functionRun) wantCalls(want ...string) {
	f.t.Helper()
	page, rej := f.a.View().Calls(CallQuery{Exec: f.id})
	var got []string
	for _, c := range page.Calls {
		line := c.Ref + " " + [...]string{"open", "completed", "failed", "timed-out", "canceled", "dropped"}[c.Outcome]
		if c.Entry != 0 {
			line += fmt.Sprint(" ", c.Entry)
		}
		if len(c.Output) > len(emptyObject) {
			line += " " + string(c.Output)
		}
		got = append(got, line)
	}
	if rej != nil || !slices.Equal(got, want) {
		f.t.Fatalf("calls (%v):\ngot  %q\nwant %q", rej, got, want)
	}
}

func (f *functionRun) wantEnd(status Status, text string) {
	f.t.Helper()
	if x := f.execution(f.id); x.Status != status || !strings.Contains(x.Reason+string(x.Output), text) {
		f.t.Fatalf("got %s, reason %q, output %s; want %s with %q", x.Status, x.Reason, x.Output, status, text)
	}
}

func wantRejected(t testing.TB, r Result, code Code, text string) {
	t.Helper()
	if r.Rejection == nil || r.Rejection.Code != code || !strings.Contains(r.Rejection.Error()+fmt.Sprint(r.Rejection.Problems), text) {
		t.Fatalf("got the rejection %+v, want %s with %q", r.Rejection, code, text)
	}
}

// callNamed returns a call whose name is its reference name without a suffix.
func callNamed(kind def.CallKind, ref string) Call {
	name, _, _ := strings.Cut(ref, "__")
	return Call{Kind: kind, Ref: ref, Name: name, Local: kind == def.CallStep}
}

func localStep(ref string) Call  { return callNamed(def.CallStep, ref) }
func signalWait(ref string) Call { return callNamed(def.CallSignal, ref) }

func TestLocalStepTakesOneCommand(t *testing.T) {
	f := newFunctionRun(t)
	if f.lease.Replay || string(f.lease.Input) != `{"n":1}` || f.lease.ResponseMillis != 10_000 {
		t.Fatalf("got the lease %+v", f.lease)
	}
	first := localStep("a")
	first.Input = []byte(`{"text":"${workflow.input.n}"}`)
	a := f.call(first)[0]
	b := f.advance(AdvanceFunction{Done: f.done(a, `{"x":1}`), Calls: []Call{localStep("b")}}).Receipts[0]
	f.advance(AdvanceFunction{Known: 1, Done: f.done(b, `{"x":2}`), Then: ThenReturn, Payload: []byte(`{"result":3}`)})
	f.wantCalls(`a completed 1 {"x":1}`, `b completed 2 {"x":2}`)
	f.wantEnd(Completed, `{"result":3}`)
	if task, _ := f.a.View().Task(TaskID{Exec: f.id, Serial: a.ID}); string(task.Input) != string(first.Input) {
		t.Errorf("got the input %s, want it unevaluated", task.Input)
	}
}

func TestRepeatedAdvanceChangesNothing(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	c := AdvanceFunction{Done: f.done(a, `{}`), Calls: []Call{localStep("b"), callNamed(def.CallValue, "now")}}
	first, second := f.advance(c), f.advance(c)
	if !slices.Equal(first.Receipts, second.Receipts) || first.Receipts[0].Lease == 0 || first.Receipts[0].Key == "" {
		t.Errorf("got %+v and then %+v", first, second)
	}
	f.wantCalls("a completed 1", "b open", "now completed")
	other := localStep("b")
	other.Digest = 1
	wantRejected(t, f.try(AdvanceFunction{Calls: []Call{other}}), Conflict, "belongs to another call")
}

func TestDoneMustBeTheNextEntry(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(localStep("a"), signalWait("s"))
	f.signal("s", `{}`)
	wantRejected(t, f.try(AdvanceFunction{Done: f.done(r[0], `{}`), Calls: []Call{localStep("b")}}), Conflict, "journal entry 1")
	f.wantCalls("a open", "s completed 1")
}

func TestLostFunctionLeaseRecordsNoCall(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	f.now += 6000
	f.must(&ExtendLeases{Items: []Extension{{Task: TaskID{Exec: f.id, Serial: a.ID}, Lease: a.Lease}}})
	f.tick(6000)
	wantRejected(t, f.try(AdvanceFunction{Done: f.done(a, `{}`), Calls: []Call{localStep("b")}}), StaleLease, "")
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
			if l := f.mustPoll("a"); l.Ref != "a__2" || !slices.Equal(l.Hints, []Queue{"f.v1"}) {
				t.Errorf("got %+v", l)
			}
		})
	}
	f := newFunctionRun(t)
	f.taskType(`{"name":"a","runtimeMetadata":["KEY"]}`)
	f.call(Call{Kind: def.CallStep, Ref: "b", Name: "b"})
	f.must(&PauseQueue{Queue: "b"})
	restricted := &Command{Stamp: AccessStamp{Queues: []string{"f.*"}}, Body: &AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Calls: []Call{localStep("c")}}}
	receipts := append(f.call(localStep("a"), localStep("b__2")), f.apply(&Entry{Commands: []*Command{restricted}}).Results[0].Advance.Receipts...)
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
	for _, delay := range []Millis{1000, 2000} {
		f.tick(delay - 1)
		if _, early := f.poll("a"); early {
			t.Fatalf("the retry is ready before %d ms", delay)
		}
		f.tick(1)
		l := f.mustPoll("a")
		f.must(&FailTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{"error":1}`)})
	}
	f.wantCalls(`a failed 1 {"error":1}`)
	f.resume()
}

func TestOnlyAnExplicitPolicyLetsATimedOutCallEndItsFunction(t *testing.T) {
	for policy, want := range map[string]Status{``: Running, `,"timeoutPolicy":"TIME_OUT_WF"`: TimedOut} {
		f := newFunctionRun(t)
		f.taskType(`{"name":"a","retryCount":0,"pollTimeoutSeconds":1` + policy + `}`)
		f.call(callNamed(def.CallTask, "a"))
		f.tick(1000)
		f.tick(stopGrace) // the worker does not compensate
		f.wantEnd(want, "")
	}
}

func TestSuspensionLosesNoWakeUp(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","concurrentExecLimit":1,"pollTimeoutSeconds":5}`)
	wantRejected(t, f.try(AdvanceFunction{Then: ThenSuspend}), Conflict, "no open call")
	f.signal("early", `{}`)
	sleep := callNamed(def.CallSleep, "sleep")
	sleep.Millis = 60_500
	if a := f.advance(AdvanceFunction{Calls: []Call{signalWait("early"), sleep}, Then: ThenSuspend}); a.Released || a.Entries != 1 {
		t.Fatalf("got %+v, want the function to keep its lease", a)
	}
	f.suspend()
	other := f.startFunction("f") // a suspended function holds no permit
	other.advance(AdvanceFunction{Then: ThenReturn})
	if why, _ := f.a.View().ExplainExecution(f.id); why.Reasons[0].Kind != WhyCalls || !slices.Equal(why.Reasons[0].Names, []string{"sleep"}) {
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
	var pushed []CallResult
	f.told = func(out *Applied) { pushed = append(pushed, out.CallResults...) }
	r := f.call(localStep("a"), localStep("b"), localStep("c"), signalWait("s"))
	f.advance(AdvanceFunction{Done: f.done(r[0], `{}`)})
	f.finish(r[2], `{"c":1}`)
	f.finish(r[1], `{"b":"`+strings.Repeat("x", largePayload)+`"}`)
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
	f.wantCalls(`b completed 2 {"n":1}`, `a completed 1 {"n":0}`, `a__2 completed 3 {"n":2}`, "c open", "c__2 timed-out 4", `c__3 completed 5 {"late":1}`)
	wantRejected(t, f.do(&Signal{Exec: f.id}), Malformed, "by name")
	wantRejected(t, f.do(&PushMessage{Exec: f.id}), Conflict, "send a signal")
	wantRejected(t, f.do(&SkipTask{Exec: f.id, Ref: "a"}), Conflict, "its code decides")
	wantRejected(t, f.do(&JumpTo{Exec: f.id, Ref: "a"}), Conflict, "its code decides")
}

func TestFullInboxStillPassesASignalThatIsAwaited(t *testing.T) {
	f := newFunctionRun(t)
	big := `{"x":"` + strings.Repeat("x", MaxMessageBytes/5) + `"}`
	for range 4 {
		f.signal("noise", big)
	}
	wantRejected(t, f.do(&Signal{Exec: f.id, Ref: "s", Output: []byte(big)}), Exhausted, "at most")
	f.call(signalWait("s"))
	f.signal("s", big)
}

func TestDroppedWaitReturnsItsSignalToTheFront(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(signalWait("s"), localStep("a"))
	f.signal("s", `{"n":1}`)
	f.signal("s", `{"n":2}`)
	f.advance(AdvanceFunction{Drops: []string{"s", "a"}})
	f.call(signalWait("s__2"))
	f.wantCalls("s dropped", "a dropped", `s__2 completed 2 {"n":1}`)
	wantRejected(t, f.do(&CompleteTask{Task: TaskID{Exec: f.id, Serial: r[1].ID}, Lease: r[1].Lease}), StaleLease, "")
}

func TestContinueKeepsSignalsAndStateAndDeletesCalls(t *testing.T) {
	f := newFunctionRun(t)
	state := callNamed(def.CallState, "state")
	state.Input = []byte(`{"stage":"paid"}`)
	f.advance(AdvanceFunction{Protocol: 2, Calls: []Call{state, signalWait("never")}})
	f.signal("s", `{"n":1}`)
	wantRejected(t, f.try(AdvanceFunction{Then: ThenContinue}), Conflict, "open calls")
	f.advance(AdvanceFunction{Protocol: 2, Drops: []string{"never"}, Then: ThenContinue, Payload: []byte(`{"n":2}`)})
	if f.resume(); f.lease.Replay || string(f.lease.Input) != `{"n":2}` || string(f.execution(f.id).Variables) != `{"stage":"paid"}` {
		t.Errorf("got the lease %+v and the variables %s", f.lease, f.execution(f.id).Variables)
	}
	f.call(signalWait("s"))
	f.wantCalls(`s completed 1 {"n":1}`)
	state.Ref, state.Input = "state__2", []byte(`{"x":"`+strings.Repeat("x", MaxVariables)+`"}`)
	wantRejected(t, f.try(AdvanceFunction{Calls: []Call{state}}), TooLarge, "variables")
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
	inner.advance(AdvanceFunction{Then: ThenReturn, Payload: []byte(`{"result":8}`)})
	f.wantCalls(`json completed 2 {"z":8}`, "nobody failed 1")

	f.call(callNamed(def.CallChild, "f"), callNamed(def.CallStart, "f__2"))
	inner.resume()
	f.must(&TerminateExecution{Exec: inner.lease.Task.Exec})
	f.advance(AdvanceFunction{Then: ThenReturn})
	page, _ := f.a.View().Calls(CallQuery{Exec: f.id, AboveEntry: 2})
	if inner.resume(); len(page.Calls) != 2 || page.Calls[0].Outcome != CallFailed || !strings.Contains(string(page.Calls[1].Output), inner.lease.Task.Exec.String()) {
		t.Errorf("got %+v, want a failed child and the id of the detached execution", page.Calls)
	}
}

func TestStallIsRetriedAndExplained(t *testing.T) {
	f := newFunctionRun(t)
	f.taskType(`{"name":"f.v1","retryCount":1}`)
	stall := func() { f.must(&FailTask{Task: f.lease.Task, Lease: f.lease.Lease, Reason: "renamed step"}) }
	for _, ref := range []string{"now", "now__2", "now__3"} { // each new call restores the retries
		f.call(callNamed(def.CallValue, ref))
		stall()
		if why, _ := f.a.View().ExplainExecution(f.id); why.Reasons[0].Kind != WhyStalled || !strings.Contains(why.Reasons[0].Text, "renamed step") {
			t.Fatalf("got the reasons %+v", why.Reasons)
		}
		f.tick(1000)
		f.resume()
	}
	stall()
	f.wantEnd(Failed, "no attempt left: renamed step")
	f.must(&RetryExecution{Exec: f.id})
	f.resume()
	f.wantCalls("now completed", "now__2 completed", "now__3 completed")
}

func TestPausedFunctionRecordsOnlyItsFinishedStep(t *testing.T) {
	f := newFunctionRun(t)
	a := f.call(localStep("a"))[0]
	f.must(&PauseExecution{Exec: f.id})
	if got := f.advance(AdvanceFunction{Done: f.done(a, `{}`), Calls: []Call{localStep("b")}}); !got.Released || len(got.Receipts) != 0 {
		t.Errorf("got %+v", got)
	}
	if _, leased := f.poll("f.v1"); leased {
		t.Error("the paused function is leased")
	}
	f.must(&ResumeExecution{Exec: f.id})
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
	f.must(&CancelExecution{Exec: f.id, Reason: "changed my mind"})
	f.finish(r[0], `{}`)
	f.failStep(r[1], false)
	child.call(localStep("next"), localStep("cleanup"))
	child.wantCalls("next canceled 1", "cleanup open")
	child.advance(AdvanceFunction{Then: ThenCanceled})
	f.call(localStep("cleanup"))
	f.wantCalls("ok completed 4", "flaky canceled 5", "s canceled 1", "queued canceled 2", "undo open", "json canceled 3", "f canceled 6", "cleanup open")
	f.advance(AdvanceFunction{Then: ThenCanceled})
	f.wantEnd(Terminated, "changed my mind")
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "rerun")
}

func TestCancelTerminatesAJSONWorkflowAndStartsItsFailureWorkflow(t *testing.T) {
	f := newFunctionRun(t)
	f.define(`{"name":"json","failureWorkflow":"f","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	f.id = f.start("json", `{}`)
	f.must(&CancelExecution{Exec: f.id})
	f.wantEnd(Terminated, "canceled")
	f.mustPoll("f.v1")
}

func TestRetryRepeatsTheCauseAndKeepsHandledFailures(t *testing.T) {
	f := newFunctionRun(t)
	f.failStep(f.call(localStep("handled"))[0], true)
	f.failStep(f.call(localStep("cause"), signalWait("s"))[0], true)
	f.advance(AdvanceFunction{Then: ThenFail, Cause: "cause", Reason: "cause failed"})
	f.wantEnd(Failed, "cause failed")
	f.must(&RetryExecution{Exec: f.id})
	f.wantCalls("handled failed 1", "cause open", "s open")
	f.complete(f.mustPoll("cause"), `{}`)
	f.signal("s", `{}`)
	f.wantCalls("handled failed 1", "cause completed 3", "s completed 4")
}

func TestRetryIsRefusedAfterACompensationOrALaterStep(t *testing.T) {
	for _, compensation := range []bool{true, false} {
		f := newFunctionRun(t)
		f.failStep(f.call(localStep("cause"))[0], true)
		refund, end := localStep("refund"), AdvanceFunction{Then: ThenFail, Cause: "cause"}
		if refund.Compensation = compensation; compensation {
			end.Cause = ""
		}
		f.finish(f.call(refund)[0], `{}`)
		f.advance(end)
		wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, `"refund"`)
	}
}

func TestRerunDeletesDependentCallsAndReturnsTheirSignals(t *testing.T) {
	f := newFunctionRun(t)
	r := f.call(localStep("a"), localStep("beside"))
	f.finish(r[0], `{}`)
	f.finish(r[1], `{"kept":1}`)
	f.signal("s", `{"n":1}`)
	s := f.call(signalWait("s"))[0]
	f.advance(AdvanceFunction{Then: ThenReturn})

	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: s.ID}, TaskInput: []byte(`{"n":2}`)})
	f.wantCalls("a completed 1", `beside completed 2 {"kept":1}`, `s completed 4 {"n":2}`)
	f.resume()
	f.advance(AdvanceFunction{Then: ThenReturn})

	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: r[0].ID}})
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
	f.must(&RegisterFunction{Name: "f", Version: 2})
	f.define(`{"name":"f","version":3,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	wantRejected(t, f.do(&UpgradeExecution{Exec: f.id}), Conflict, "JSON workflow")
	f.must(&UpgradeExecution{Exec: f.id, Version: 2})
	wantRejected(t, f.try(AdvanceFunction{}), StaleLease, "")
	if f.lease = f.mustPoll("f.v2"); !f.lease.Replay {
		t.Error("the new version is not told to replay")
	}
	f.wantCalls("s open")
}

func TestRegistrationNeverReplacesADefinition(t *testing.T) {
	w := newTwin(t)
	edited := `{"name":"f","version":1,"timeoutSeconds":5,"tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`
	w.define(edited, `{"name":"json","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	r := w.must(&RegisterFunction{Name: "f", Version: 1})
	if d, _ := w.a.View().Definition("f", 1); !r.Repeated || string(d.Source) != edited {
		t.Errorf("got %+v and the definition %s", r, d.Source)
	}
	wantRejected(t, w.do(&RegisterFunction{Name: "json", Version: 2}), Conflict, "JSON workflow")
	w.must(&RegisterFunction{Name: "k", Version: 1})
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
		wantRejected(t, w.do(&PutDefinition{Source: []byte(`{"name":"f","tasks":[` + steps + `]}`)}), InvalidDefinition, text)
	}
	for _, name := range []string{"TERMINATE_WORKFLOW", "FORK_JOIN", "$http"} {
		c := &AdvanceFunction{Task: TaskID{Exec: newestExec, Serial: 1}, Lease: 1, Calls: []Call{callNamed(def.CallTask, name)}}
		wantRejected(t, Result{Rejection: validateBody(c)}, Malformed, "allowed are")
	}
	w.begin(blankState(1), blankState(1))
	w.must(&RaiseVersion{To: Version9})
	wantRejected(t, w.do(&RegisterFunction{Name: "f", Version: 1}), Conflict, "upgraded")
	wantRejected(t, w.do(&PutDefinition{Source: def.FunctionDefinition("f", 1)}), InvalidDefinition, "upgraded")
	wantRejected(t, w.do(&StartExecution{Definition: def.JobDefinition("s")}), InvalidDefinition, "upgraded")
}

func TestJobRunsOneStepWithTheExecutionsInput(t *testing.T) {
	f := &functionRun{twin: newTwin(t)}
	f.id = f.must(&StartExecution{Definition: def.JobDefinition("mail"), Input: []byte(`{"to":"a"}`)}).Exec
	l := f.mustPoll("mail")
	f.must(&FailTask{Task: l.Task, Lease: l.Lease})
	f.tick(1000)
	if l = f.mustPoll("mail"); string(l.Input) != `{"to":"a"}` || l.Type != "mail" {
		t.Errorf("got %+v", l)
	}
	f.complete(l, `{"result":1}`)
	f.wantEnd(Completed, `{"result":1}`)
}

func TestCallsArePagedBySize(t *testing.T) {
	f := newFunctionRun(t)
	for i := range 5 {
		value := callNamed(def.CallValue, fmt.Sprint("v__", i))
		value.Input = []byte(`{"x":"` + strings.Repeat("x", callPageBytes*2/5) + `","_masked":"secret"}`)
		f.call(value)
	}
	var sizes []int
	for q, more := (CallQuery{Exec: f.id, Masked: true}), true; more; {
		page, _ := f.a.View().Calls(q)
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
	past := &outside{kept: map[ExecID]*Kept{}}
	f.told = past.take
	f.finish(f.call(localStep("a"))[0], `{"x":1}`)
	f.failStep(f.call(localStep("b"))[0], true)
	f.signal("s", `{"n":1}`)
	f.advance(AdvanceFunction{Then: ThenFail, Cause: "b"})
	f.tick(24 * 3_600_000)
	parts, err := f.a.View().Recall(past.kept[f.id])
	if err != nil {
		t.Fatal(err)
	}
	f.apply(&Entry{Commands: parts})
	f.must(&RetryExecution{Exec: f.id})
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
	f.advance(AdvanceFunction{Then: ThenFail, Cause: "paid"})
	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: id}, TaskInput: []byte(`{"by":"operator"}`)})
	f.wantCalls(`paid completed 2 {"by":"operator"}`)
}

// deferStepRetry lets the step "a" time out, and leaves work on its next attempt for a later log entry.
func (f *functionRun) deferStepRetry() {
	f.t.Helper()
	f.must(&PutTaskType{Source: []byte(`{"name":"a","retryCount":1,"retryDelaySeconds":1,"responseTimeoutSeconds":1,"timeoutSeconds":1,"timeoutPolicy":"RETRY"}`)})
	f.call(localStep("a"))
	f.now += 2000
	f.apply(&Entry{Work: 1}) // The budget suffices to create the next attempt, but not to finish the work on it.
}

// The server accepts a suspension while it has deferred work on a call, because that work usually wakes the function.
func TestFunctionWakesIfItsDeferredCallWasDropped(t *testing.T) {
	f := newFunctionRun(t)
	f.deferStepRetry()
	suspend := &AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Drops: []string{"a"}, Then: ThenSuspend}
	if r := f.apply(&Entry{Commands: []*Command{{Body: suspend}}}).Results[0]; r.Rejection != nil || !r.Advance.Released {
		t.Fatalf("got %+v, want a suspension", r)
	}
	f.tick(1)
	f.resume()
	f.wantCalls("a dropped")
}

func TestContinueIsRetryableWhileWorkOnADroppedCallIsDeferred(t *testing.T) {
	f := newFunctionRun(t)
	f.deferStepRetry()
	report := &AdvanceFunction{Task: f.lease.Task, Lease: f.lease.Lease, Drops: []string{"a"}, Then: ThenContinue, Payload: []byte(`{"n":2}`)}
	old, _ := largeRun{protocol2Run: protocol2Run{f}}.tryOnCopy(report, Version17, 0)
	wantRejected(t, old, Conflict, "has open calls")
	wantRejected(t, f.apply(&Entry{Commands: []*Command{{Body: report}}}).Results[0], Busy, "try again")
	f.tick(1)
	f.must(report)
	if f.resume(); string(f.lease.Input) != `{"n":2}` {
		t.Fatalf("got the input %s, want that of the next round", f.lease.Input)
	}
	f.wantCalls()
}
