package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// durableRun plays the worker of a forward-only execution.
type durableRun struct{ keyedRun }

func registerDurable(name string) *command.RegisterFunction {
	return &command.RegisterFunction{Name: name, Version: 1, Protocol: 2, Strict: true, ForwardOnly: true}
}

// newDurableRun starts the function order. The function kid is forward-only too, and old is classic.
func newDurableRun(t *testing.T) durableRun {
	f := durableRun{keyedRun{newKeyedCluster(t, "a"), false}}
	f.callerRun.returns(`{}`)
	for _, c := range []*command.RegisterFunction{registerDurable("order"), registerDurable("kid"), {Name: "old", Version: 1, Protocol: 2}} {
		f.must(c)
		f.taskType(`{"name":"` + c.Name + `.v1","responseTimeoutSeconds":8640000}`)
	}
	return f.another()
}

// another starts and leases a further execution of order.
func (f durableRun) another() durableRun {
	f.start("order", `{}`)
	return f.next("order")
}

func (f durableRun) next(name string) durableRun { f.t.Helper(); return durableRun{f.child(name)} }

func (f durableRun) tries(c command.AdvanceFunction) command.Result {
	f.t.Helper()
	c.Rules, c.Strict = command.Rules06, true
	for i := range c.Calls {
		c.Calls[i].Strict, c.Calls[i].Local = c.Calls[i].Kind.HasEffect(), false
	}
	return f.tryReport(c)
}

func (f durableRun) reports(c command.AdvanceFunction) {
	f.t.Helper()
	if r := f.tries(c); r.Rejection != nil {
		f.t.Fatalf("the report was rejected: %v", r.Rejection)
	}
	f.serveLookups(f.past)
	f.archiveFinished()
}

func (f durableRun) makes(calls ...command.Call) {
	f.t.Helper()
	f.reports(command.AdvanceFunction{Calls: calls})
}

func (f durableRun) ends(then command.Then) {
	f.t.Helper()
	f.reports(command.AdvanceFunction{Then: then, Reason: "Terminal: no"})
	if then == command.ThenContinue {
		f.resume()
	}
}

// runs makes a call, and leases its step.
func (f durableRun) runs(c command.Call) command.Leased {
	f.t.Helper()
	f.makes(c)
	return f.mustPoll(command.Queue(c.Name))
}

// keepsFailing fails the next attempts of a step, each after the longest delay.
func (f durableRun) keepsFailing(step command.Queue, attempts int) (l command.Leased) {
	f.t.Helper()
	for range attempts {
		f.tick(480_000)
		l = f.mustPoll(step)
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Output: []byte(outageOutput)})
	}
	return l
}

func (f durableRun) resolution(call string, action command.Resolution) *command.ResolveCall {
	return resolutionOf(f.id, call, action)
}

func resolutionOf(exec types.ExecID, call string, action command.Resolution) *command.ResolveCall {
	c := &command.ResolveCall{Exec: exec, Ref: call, Action: action}
	if id, err := types.ParseID(call); err == nil {
		c.Ref, c.Serial = "", id.Serial
	}
	if action == command.ResolveResult {
		c.Result = []byte(`{"paid":true}`)
	}
	return c
}

func (f durableRun) operates(b command.Body) {
	f.t.Helper()
	f.load(f.id)
	f.must(b)
	f.serveLookups(f.past)
	f.archiveFinished()
}

func (f durableRun) resolves(call string, action command.Resolution) {
	f.t.Helper()
	f.operates(f.resolution(call, action))
}

func (f durableRun) retries() { f.t.Helper(); f.operates(&command.RetryExecution{Exec: f.id}) }

// wantRemedy returns the first reason of a kind. It checks its actions, and that all others are refused.
func (f durableRun) wantRemedy(kind string, retry bool, want ...command.Resolution) explain.Reason {
	f.t.Helper()
	f.load(f.id)
	reasons := f.explain(f.id).Reasons
	i := slices.IndexFunc(reasons, func(r explain.Reason) bool { return r.Kind == kind && r.Remedy != nil })
	if i < 0 || reasons[i].Remedy.Retry != retry || !slices.Equal(reasons[i].Remedy.Actions, want) {
		f.t.Fatalf("got %q, want a reason %s with retry %t and the actions %v", f.explanation(), kind, retry, want)
	}
	for action := command.ResolveResult; action <= command.ResolveAbandon; action++ {
		c := resolutionOf(reasons[i].Task.Exec, reasons[i].Remedy.CallID.String(), action)
		if res, err := view.DryRun(view.Snapshot(f.a), f.past, c); err != nil || (res.Rejection == nil) != slices.Contains(want, action) {
			f.t.Fatalf("%s: got %v and %v, want only the actions %v", action.Flag(), res.Rejection, err, want)
		}
	}
	return reasons[i]
}

func (f durableRun) wantStalledStep(retry bool) explain.Reason {
	f.t.Helper()
	return f.wantRemedy(explain.WhyStalled, retry, command.ResolveResult, command.ResolveError, command.ResolveAgain, command.ResolveNotHappened)
}

// wantStalledCall is wantStalledStep for a call whose arguments the code cannot correct.
func (f durableRun) wantStalledCall(retry bool) explain.Reason {
	f.t.Helper()
	return f.wantRemedy(explain.WhyStalled, retry, command.ResolveResult, command.ResolveError, command.ResolveAgain)
}

func (f durableRun) wantSameKey(earlier command.Leased) command.Leased {
	f.t.Helper()
	l := f.mustPoll(earlier.Queue)
	if fmt.Sprint(l.Key) != fmt.Sprint(earlier.Key) {
		f.t.Fatalf("got the key %v, want %v", l.Key, earlier.Key)
	}
	return l
}

func raising(c command.Call) command.Call {
	c.RaiseErrors = true
	return c
}

func TestForwardErrorWaitsForADayAndIsThenParked(t *testing.T) {
	f := newDurableRun(t)
	f.complete(f.runs(refundedStep("pay")), `{}`)
	f.makes(localStep("ship"))
	first := f.keepsFailing("ship", flow.StallingFailures-1)
	if f.execution(f.id).Stalled || first.Rules != command.Rules06 {
		t.Fatalf("got a stall before the sixth failure, or the rules %d", first.Rules)
	}
	f.keepsFailing("ship", 1)
	tasks := f.a.Tasks.Len()
	if r := f.wantStalledStep(true); r.Count != 6 || r.Until == 0 || string(r.Remedy.Error) != `{"type":"Outage"}` {
		t.Fatalf("got %+v, want six failures, the next attempt and the error", r)
	}
	if f.keepsFailing("ship", 166); f.a.Tasks.Len() != tasks || f.execution(f.id).ParkedCalls != 0 {
		t.Fatalf("got %d tasks, want %d and no parked call", f.a.Tasks.Len(), tasks)
	}
	f.keepsFailing("ship", 1) // 23 hours have 172.5 of its delays.
	f.tick(parkedDay)
	f.wantEmptyQueue("ship")
	f.wantEmptyQueue("undo")
	f.retries()
	f.complete(f.wantSameKey(first), `{}`)
	f.wantCalls("pay completed 1", "ship completed 2")
}

func TestForwardCallEndsOnlyByADecision(t *testing.T) {
	for name, x := range map[string]struct {
		settings       string
		fail           *command.FailTask // nil lets the lease expire
		raises, parked bool
	}{
		"terminal error":       {fail: &command.FailTask{Terminal: true}},
		"on_error":             {fail: &command.FailTask{}, raises: true, settings: `,"park":true`},
		"no retry left":        {fail: &command.FailTask{}, parked: true},
		"lost lease":           {parked: true},
		"timeout policy":       {settings: `,"timeoutSeconds":5,"responseTimeoutSeconds":5,"timeoutPolicy":"TIME_OUT_WF"`, parked: true},
		"refused by the node":  {fail: &command.FailTask{Terminal: true, Neutral: true}, parked: true},
		"result is not usable": {fail: unusableResultOf(command.Leased{}), raises: true, parked: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDurableRun(t)
			f.taskType(`{"name":"pay","retryCount":0` + x.settings + `}`)
			c := localStep("pay")
			c.RaiseErrors = x.raises
			l := f.runs(c)
			f.wantRefused(command.Conflict, f.resolution("pay", command.ResolveResult))
			if x.fail != nil {
				x.fail.Task, x.fail.Lease = l.Task, l.Lease
				f.must(x.fail)
			}
			if f.tick(60_000); !x.parked {
				f.wantOutcome("pay", state.CallFailed)
				return
			}
			f.wantStalledStep(false)
			f.retries()
			f.wantEmptyQueue("pay")
			if skipped := view.Snapshot(f.a).SkippedCalls(f.id); len(skipped) != 1 {
				t.Fatalf("got the skipped calls %+v, want one", skipped)
			}
			f.resolves("pay", command.ResolveAgain)
			f.wantSameKey(l)
		})
	}
}

func TestForwardWorkerEndsTheRetriesOfACall(t *testing.T) {
	f := newDurableRun(t)
	l := f.runs(localStep("ask"))
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Park: true})
	f.tick(parkedDay)
	f.wantEmptyQueue("ask")
	f.wantStalledStep(true)
	f.retries()
	f.keepsFailing("ask", 2)
	f.tick(480_000)
	f.complete(f.wantSameKey(l), `{}`)

	l = f.runs(raising(localStep("guess")))
	f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Park: true})
	f.keepsFailing("guess", 5)
	f.wantOutcome("guess", state.CallFailed)
}

func TestForwardRetryAfterDelaysTheNextAttempt(t *testing.T) {
	f := newDurableRun(t)
	l := f.runs(localStep("pay"))
	for range flow.StallingFailures + 1 {
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, RetryAfter: 600_000})
		f.tick(590_000)
		f.wantEmptyQueue("pay")
		f.tick(10_000)
		l = f.wantSameKey(l)
	}
}

func TestForwardDecisionsEndAWaitingCall(t *testing.T) {
	for want, decide := range map[state.CallOutcome]func(durableRun){
		state.CallCompleted: func(f durableRun) { f.resolves("pay", command.ResolveResult) },
		state.CallFailed:    func(f durableRun) { f.resolves("pay", command.ResolveError) },
		state.CallCanceled:  func(f durableRun) { f.cancel() },
		state.CallDropped:   func(f durableRun) { f.reports(command.AdvanceFunction{Drops: []string{"pay"}}) },
	} {
		f := newDurableRun(t)
		f.makes(refundedStep("pay"))
		f.keepsFailing("pay", 8)
		decide(f)
		f.wantOutcome("pay", want)
		if x := f.execution(f.id); x.Stalled || (x.Uncertain.UnknownOutcomes == 0) != (want == state.CallCompleted) {
			t.Fatalf("outcome %d: got stalled %t and %d unknown outcomes", want, x.Stalled, x.Uncertain.UnknownOutcomes)
		}
		f.ends(command.ThenFail)
		f.complete(f.mustPoll("undo"), `{}`)
		f.wantEnd(types.Failed, "")
	}
}

func TestForwardCompensationIsParkedAndOlderOnesWait(t *testing.T) {
	f := newDurableRun(t)
	f.complete(f.runs(refundedStep("pay")), `{}`)
	f.complete(f.runs(refundedStep("pay__2")), `{}`)
	f.ends(command.ThenFail)
	l := f.mustPoll("undo")
	f.failLease(l, true)
	f.wantStalledCall(true)
	f.wantEmptyQueue("undo")
	if got := view.Snapshot(f.a).CancelObstacle(f.id); !strings.Contains(got, `"undo"`) {
		t.Fatalf("got the warning %q, want the parked call", got)
	}
	f.retries()
	f.failLease(f.wantSameKey(l), false)
	f.keepsFailing("undo", 8)
	f.resolves("undo", command.ResolveError)
	f.complete(f.mustPoll("undo"), `{}`)
	f.wantEnd(types.Failed, "")
	if got := f.explanation(); !strings.Contains(got, `remain: "pay__2" (completed).`) {
		t.Fatalf("got %q, want the payment that was not undone", got)
	}
}

func TestForwardHistoryIsFinal(t *testing.T) {
	f := newDurableRun(t)
	pay := f.runs(localStep("pay"))
	f.complete(pay, `{}`)
	refused := []command.Body{
		&command.RestartExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id}, &command.RerunExecution{Exec: f.id, Task: pay.Task},
		&command.CompensateExecution{Exec: f.id}, &command.SetVariables{Exec: f.id, Variables: []byte(`{"a":1}`)},
		&command.UpgradeExecution{Exec: f.id, Version: 1, Input: []byte(`{"a":1}`)}, &command.RetryExecution{Exec: f.id, Steps: []string{"pay"}},
	}
	for _, b := range refused {
		wantRejected(t, f.do(b), command.Conflict, "forward-only")
	}
	f.ends(command.ThenFail)
	for _, b := range append(refused, &command.RetryExecution{Exec: f.id}) {
		wantRejected(t, f.do(b), command.Conflict, `would repeat the effects that remain: "pay" (completed)`)
	}
	for _, verb := range []command.BulkVerb{command.BulkRetry, command.BulkRestart, command.BulkRerun} {
		item := f.must(&command.Bulk{Verb: verb, IDs: []types.ExecID{f.id}}).Items[0]
		wantRejected(t, command.Result{Rejection: item.Rejection}, command.Conflict, "forward-only")
	}
}

func TestForwardStepAcceptsNoReportFromAnOperator(t *testing.T) {
	f := newDurableRun(t)
	f.makes(localStep("pay"), callNamed(def.CallTask, "rest"))
	pay, rest := f.pollShort("pay", command.LeaseRequest{Millis: 5000}), f.mustPoll("rest")
	for _, c := range []command.UpdateTask{{Task: pay.Task}, {Task: pay.Task, Replace: true}, {Task: rest.Task}} {
		c.Status = types.TaskStatusFailedTerminal
		wantRejected(t, f.do(&c), command.Conflict, "pawl execution resolve")
	}
	f.must(&command.UpdateTask{Task: rest.Task, Replace: true, Status: types.TaskStatusFailedTerminal}) // a worker of Conductor
	f.wantCalls("pay open", "rest failed 1")
}

func TestForwardWaitingCallAcceptsNoReportFromAnOperator(t *testing.T) {
	refuses := func(f durableRun, task types.TaskID) {
		t.Helper()
		for _, status := range []types.TaskStatus{types.TaskStatusFailed, types.TaskStatusFailedTerminal, types.TaskStatusCompleted} {
			for _, replace := range []bool{false, true} {
				wantRejected(t, f.do(&command.UpdateTask{Task: task, Replace: replace, Status: status}), command.Conflict, "pawl execution resolve")
			}
		}
	}
	f := newDurableRun(t)
	pay := f.runs(refundedStep("pay"))
	refuses(f, pay.Task)
	f.must(&command.ProgressTask{Task: pay.Task, Lease: pay.Lease, CallbackSeconds: 60})
	refuses(f, pay.Task)
	f.tick(60_000)
	f.complete(f.mustPoll("pay"), `{}`)

	f.makes(callNamed(def.CallTask, "rest"))
	refuses(f, f.keepsFailing("rest", 8).Task)
	f.resolves("rest", command.ResolveError)

	f.ends(command.ThenFail)
	refuses(f, f.keepsFailing("undo", 8).Task)
	f.tick(480_000)
	refuses(f, f.mustPoll("undo").Task)
}

func TestForwardCallGetsNoOutcomeWhileATimedOutAttemptMayRun(t *testing.T) {
	for _, step := range []string{"pay", "undo"} {
		t.Run(step, func(t *testing.T) {
			f := newDurableRun(t)
			f.taskType(`{"name":"` + step + `","retryCount":0,"timeoutSeconds":5,"responseTimeoutSeconds":5,"timeoutPolicy":"RETRY"}`)
			if f.makes(refundedStep("pay")); step == "undo" {
				f.complete(f.mustPoll("pay"), `{}`)
				f.ends(command.ThenFail)
			}
			l := f.pollShort(command.Queue(step), command.LeaseRequest{Millis: 5000})
			f.tick(4000)
			f.must(&command.UpdateTask{Task: l.Task, ExtendLease: true, Status: types.TaskStatusInProgress})
			f.tick(1000)
			if r := f.wantRemedy(explain.WhyStalled, false, command.ResolveAgain); strings.Contains(r.Text, "--error") || !strings.Contains(r.Text, "lease expires in 4") {
				t.Fatalf("got %q, want the end of the lease instead of a refused command", r.Text)
			}
			f.wantConflict(&command.ResolveParked{Action: command.FailParked, Exec: f.id, Ref: step})
			if f.tick(4000); step == "undo" {
				f.wantStalledCall(false)
			} else {
				f.wantStalledStep(false)
			}
		})
	}
}

func TestForwardStepKeyKeepsItsSuppliedResult(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":0}`)
	payment := func(ref string) command.Call {
		return command.Call{Kind: def.CallStep, Ref: ref, Name: "pay", Key: "k"}
	}
	lost := f.runs(raising(payment("pay")))
	f.failLease(lost, false)
	f.wantConflict(f.resolution("pay", command.ResolveResult))
	f.resolves("pay", command.ResolveHappened)
	f.makes(payment("pay__2"))
	f.failLease(f.wantSameKey(lost), false)
	f.resolves("pay__2", command.ResolveResult)
	f.makes(payment("pay__3"))
	f.wantEmptyQueue("pay")
	f.wantOutcome("pay__3", state.CallCompleted)
}

func TestForwardStallNamesACallThatABugMayHaveCaused(t *testing.T) {
	for _, later := range []bool{false, true} {
		f := newDurableRun(t)
		f.complete(f.runs(localStep("release")), `{}`)
		if f.reports(command.AdvanceFunction{Notes: []command.CallNote{{Ref: "release", Kind: command.NoteCleanup}}}); later {
			f.complete(f.runs(localStep("ship")), `{}`)
		}
		f.failLease(f.lease, false)
		if got := f.wantRemedy(explain.WhyStalled, true).Text; strings.Contains(got, `called "release"`) == later || strings.Contains(got, "--force") == later {
			t.Fatalf("later effect %t: got %q, want a warning only for the newest effect", later, got)
		}
	}
}

func TestForwardFailureDuringAPauseIsAnUnknownOutcome(t *testing.T) {
	f := newDurableRun(t)
	pay := f.runs(refundedStep("pay"))
	f.must(&command.PauseExecution{Exec: f.id})
	f.failLease(pay, false)
	f.operates(&command.TerminateExecution{Exec: f.id})
	f.wantRemedy(explain.WhyUnknownOutcome, false, command.ResolveHappened, command.ResolveNotHappened)
}

func TestForwardCodeCannotReplaceACallThatMayHavePaid(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"pay","retryCount":1}`)
	f.makes(localStep("pay"))
	f.keepsFailing("pay", 2)
	if got := f.wantStalledStep(true).Text; !strings.Contains(got, "--result JSON") {
		t.Fatalf("got %q, want the command for work that is done", got)
	}
	changed := command.AdvanceFunction{Calls: []command.Call{localStep("pay__2")}, Notes: []command.CallNote{{Ref: "pay", Kind: command.NoteUnused}}}
	wantRejected(t, f.tries(changed), command.Conflict, "dropped")
	f.resolves("pay", command.ResolveResult)
	wantRejected(t, f.tries(changed), command.Conflict, "dropped")
	if f.failLease(f.lease, false); !strings.Contains(f.explanation(), `supplied the result of "pay"`) {
		t.Fatalf("got %q, want the supplied result as a possible cause", f.explanation())
	}
}

func TestForwardRulesStayWithTheirExecution(t *testing.T) {
	f := newDurableRun(t)
	wantRejected(t, f.tryReport(command.AdvanceFunction{Rules: command.Rules04, Strict: true}), command.Conflict, "upgrade its SDK")
	f.must(&command.RegisterFunction{Name: "order", Version: 1}) // an older client
	byClient := f.another()
	f.must(&command.RegisterFunction{Name: "order", Version: 1, Protocol: 2}) // an older worker
	classic, adopted := f.another(), f.another()
	classic.record(undoOf("x"))
	for i, run := range []durableRun{classic, f, byClient, adopted} {
		if run.ends(command.ThenContinue); run.execution(run.id).ForwardOnly != (i > 0) || (run.lease.Rules == command.Rules06) != (i > 0) {
			t.Errorf("execution %d: got the rules %d", i, run.lease.Rules)
		}
	}
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	wantRejected(t, w.do(registerDurable("order")), command.Conflict, "upgraded")
}

func TestForwardCodeThatCannotContinueStalls(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"kid.v1","retryCount":0}`)
	for i, kind := range []def.CallKind{def.CallChild, def.CallStart} {
		f.makes(callNamed(kind, fmt.Sprint("kid__", i)))
		kid := f.next("kid")
		wantRejected(t, kid.tries(command.AdvanceFunction{Then: command.ThenFail, InputRejected: true, Reason: "address"}), command.Conflict, "address")
		f.failLease(kid.lease, false)
		kid.wantRemedy(explain.WhyStalled, true)
	}
	byClient := f.another()
	byClient.reports(command.AdvanceFunction{Then: command.ThenFail, InputRejected: true})
	byClient.wantEnd(types.Failed, "")
}

func TestForwardTimeIsRecorded(t *testing.T) {
	f := newDurableRun(t)
	first := f.report(command.AdvanceFunction{Rules: command.Rules06, Strict: true, Clock: 5, Calls: []command.Call{localStep("a")}}).Receipts[0]
	f.reports(command.AdvanceFunction{Clock: 7, Done: f.done(first, `{}`)})
	f.complete(f.runs(localStep("b")), `{}`)
	ended := f.a.Now
	f.reports(command.AdvanceFunction{Clock: 9})
	if page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id}); page.Began != 5 || page.Calls[0].Clock != 7 || page.Calls[1].Ended != ended {
		t.Fatalf("got %+v, want the times 5, 7 and %d", page, ended)
	}
}
