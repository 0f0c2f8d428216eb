package fsm

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// newRepeatRun returns a retried function whose call pay__2 may repeat pay, and the key of pay. state is "completed",
// "failed" or "held".
func newRepeatRun(t *testing.T, pay Call, state string) (f protocol2Run, key string) {
	f = newProtocol2Run(t)
	f.failCall(mainStep("check", 0))
	r, steps := f.record(inMainBranch(pay))[0], []string{"check"}
	if state == "completed" {
		f.finish(r, `{"paid":1}`)
	} else if f.failStep(r, true); state == "held" {
		steps = append(steps, "pay")
	}
	f.must(&TerminateExecution{Exec: f.id})
	f.retryAndLease(steps...)
	f.complete(f.mustPoll("check"), `{}`)
	pay.Ref, pay.MayRepeat, pay.Digest, pay.Input = "pay__2", "pay", 99, []byte(`{"card":"private"}`)
	f.record(inMainBranch(pay))
	f.wantParkedCalls(1)
	return f, r.Key
}

func (f protocol2Run) asNewWork() ResolveParked {
	return ResolveParked{Action: ResumeParked, Exec: f.id, NewWork: true}
}

func (f protocol2Run) asSameWork(ref, original string) *ResolveParked {
	return &ResolveParked{Action: CompleteParked, Exec: f.id, Ref: ref, SameAs: original}
}

func (f protocol2Run) wantDecision(outcome CallOutcome, undecided bool, sameAs string) {
	f.t.Helper()
	page, _ := f.a.View().Calls(CallQuery{Exec: f.id})
	if c := page.Calls[2]; c.Outcome != outcome || c.Undecided != undecided || c.SameAs != sameAs {
		f.t.Fatalf("got %+v, want the outcome %d, undecided %t and the same work as %q", c, outcome, undecided, sameAs)
	}
}

func TestPossibleRepeatCannotRunWhileTheCodeOmitsIt(t *testing.T) {
	f, _ := newRepeatRun(t, localStep("pay"), "completed")
	omits := AdvanceFunction{Notes: []CallNote{{Ref: "pay__2", Kind: NoteUnused}}}
	f.report(omits)
	f.wantResolved(0, f.asNewWork())
	f.reach("pay__2")
	f.wantParkedCalls(1)
	f.report(omits)
	f.then(ThenReturn)
	f.wantQueuedKeys("pay")
}

func TestPossibleRepeatRunsOnlyAsNewWork(t *testing.T) {
	f, key := newRepeatRun(t, localStep("pay"), "completed")
	id, _ := f.a.View().NewestTask(f.id, "pay__2")
	task, _ := f.a.View().Task(id)
	if why := f.explanation(); task.MayRepeat != "pay" || !strings.Contains(why, "--same-as pay`") || !strings.Contains(why, "--new-work`") || strings.Contains(why, "private") {
		t.Errorf("got %q and the explanation %q, want both answers and no arguments", task.MayRepeat, why)
	}
	f.wantResolved(0, resumePay())
	f.wantResolved(0, ResolveParked{Action: FailParked, Exec: f.id})
	f.wantResolved(0, ResolveParked{Action: CompleteParked, Exec: f.id, Result: []byte(`{}`)})
	wantRejected(t, f.do(&ResolveParked{Action: ResumeParked, Exec: f.id, Ref: "pay__2"}), Conflict, "without --new-work")
	wantRejected(t, Result{Rejection: validateBody(&ResolveParked{Action: ResumeParked, Step: "pay", NewWork: true})}, Malformed, "execution id")
	wantRejected(t, f.do(&UpdateTask{Task: id, Status: TaskStatusCompleted}), Conflict, "is parked")
	f.then(ThenSuspend)
	f.wantStaysParked("pay")

	f.terminateAndRetry()
	f.wantResolved(0, f.asNewWork()) // The code may no longer make the call.
	f.reach("pay__2")
	f.wantResolved(1, ResolveParked{Action: FailParked, Exec: f.id, Ref: "pay__2"})
	f.wantDecision(CallFailed, false, "")
	f.failBy("pay__2")
	f.retryAndLease()
	f.reach("pay__2")
	f.wantDecision(CallOpen, true, "")
	f.must(&TerminateExecution{Exec: f.id})
	f.must(&RerunExecution{Exec: f.id, Task: id, TaskInput: []byte(`{"n":2}`)})
	f.wantQueuedKeys("pay")

	f.wantResolved(1, f.asNewWork())
	if f.wantDecision(CallOpen, false, ""); f.mustPoll("pay").Key.String() == key {
		t.Error("the new work has the key of the earlier call")
	}
}

func TestSameWorkIsPaidAndCompensatedOnce(t *testing.T) {
	for _, state := range []string{"completed", "held", "failed"} {
		t.Run(state, func(t *testing.T) {
			f, key := newRepeatRun(t, declaresUndo("pay"), state)
			for _, ref := range []string{"check", "pay__2", "missing", def.FunctionRef} {
				wantRejected(t, f.do(f.asSameWork("pay__2", ref)), Malformed, "same_as")
			}
			f.wantResolved(1, *f.asSameWork("pay__2", "pay"))
			if state == "failed" {
				f.wantDecision(CallFailed, false, "pay")
				f.must(&TerminateExecution{Exec: f.id})
				f.retryAndLease("pay")
				f.reach("pay__2")
			}
			if state != "completed" {
				l := f.mustPoll("pay")
				if l.Key.String() != key || l.Ref != "pay" {
					t.Fatalf("got %s with the key %s, want pay with %s", l.Ref, l.Key, key)
				}
				f.report(AdvanceFunction{Interrupts: []string{"pay__2"}})
				f.complete(l, `{"paid":1}`)
			}
			f.wantDecision(CallCompleted, false, "pay")
			third := declaresUndo("pay__3")
			third.MayRepeat = "pay"
			f.record(third)
			wantRejected(t, f.do(f.asSameWork("pay__3", "pay")), Conflict, "already the same work")
			f.wantQueuedKeys("pay")
			f.then(ThenFail)
			f.wantUndone("pay")
			f.wantEnd(Failed, "")
			f.wantUnconfirmed()
		})
	}
}

func TestRetryOfALinkedCallRunsItsOriginal(t *testing.T) {
	f, key := newRepeatRun(t, localStep("pay"), "held")
	f.must(f.asSameWork("pay__2", "pay"))
	f.failNext("pay")
	f.failBy("pay__2")
	f.retryAndLease()
	f.wantHeld("pay", "pay__2")
	f.reach("pay__2")
	f.wantQueuedKeys("pay", key)
}

func TestLinkedCallsEndTogether(t *testing.T) {
	for want, end := range map[CallOutcome]func(protocol2Run){
		CallCanceled: func(f protocol2Run) { f.must(&PauseExecution{Exec: f.id}); f.force() },
		CallDropped:  func(f protocol2Run) { f.report(AdvanceFunction{Drops: []string{"pay__2"}}) },
		CallFailed:   func(f protocol2Run) { f.report(AdvanceFunction{Drops: []string{"pay"}}) },
	} {
		f, _ := newRepeatRun(t, localStep("pay"), "held")
		f.must(f.asSameWork("pay__2", "pay"))
		end(f)
		f.wantDecision(want, false, "pay")
		f.wantQueuedKeys("pay")
	}
}

func TestPossibleRepeatWithATakenKeyIsNeverNewWork(t *testing.T) {
	f, _ := newRepeatRun(t, payWithKey("pay", "k", ""), "completed")
	again := payWithKey("pay__3", "k", "pay__2")
	again.Digest = 99
	f.record(again)
	f.wantParkedCalls(2)
	wantRejected(t, f.do(new(f.asNewWork())), Conflict, "another step key")
	f.must(f.asSameWork("pay__2", "pay"))
	again.Ref, again.MayRepeat = "pay__4", "pay"
	f.record(again)
	f.wantCalls("check completed 3", `pay completed 2 {"paid":1}`, `pay__2 completed 4 {"paid":1}`, "pay__3 open", `pay__4 completed 5 {"paid":1}`)
}

func TestEveryEffectCanBeParkedAndHeld(t *testing.T) {
	for _, c := range []Call{
		callNamed(def.CallChild, "f"), callNamed(def.CallStart, "f"), callNamed(def.CallSend, "go"), callNamed(def.CallTask, "HUMAN"),
		callNamed(def.CallTask, "INLINE"), callNamed(def.CallTask, "HTTP"), callNamed(def.CallTask, "WAIT_FOR_WEBHOOK"),
	} {
		f := newProtocol2Run(t)
		f.completeCall(localStep("old"))
		c.MayRepeat, c.Input = "old", []byte(`{"definition":"f","key":"k","payload":{}}`)
		f.record(c)
		f.failBy("")
		f.wantEnd(Failed, "")
		f.retryAndLease()
		f.wantHeld(c.Ref)
		f.reach(c.Ref)
		f.wantParkedCalls(1)
		f.wantQueuedKeys("f.v1")
		f.wantResolved(1, f.asNewWork())
		e, _ := f.a.find(f.id)
		if task, _ := f.a.latestOf(e, c.Ref); task.status == TaskStatusScheduled && task.place == placeWaiting {
			t.Errorf("%s has not started: %q", c.Ref, f.table(f.id))
		}
	}
}

func TestLaterCallsDoNotOvertakeAPossibleRepeat(t *testing.T) {
	f := newProtocol2Run(t)
	f.completeCall(localStep("old"))
	parked := keyedCall(def.CallStart, "f", "k", "")
	parked.MayRepeat = "old"
	f.record(parked, keyedCall(def.CallStart, "f__2", "k", ""))
	f.wantQueuedKeys("f.v1")
	f.wantResolved(1, f.asNewWork())
	f.wantDecision(CallCompleted, false, "")
}
