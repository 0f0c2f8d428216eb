package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newRepeatRun returns a retried function whose call pay__2 may repeat pay, and the key of pay. state is "completed",
// "failed" or "held".
func newRepeatRun(t *testing.T, pay command.Call, state string) (f protocol2Run, key string) {
	f = newProtocol2Run(t)
	f.failCall(mainStep("check", 0))
	r, steps := f.record(inMainBranch(pay))[0], []string{"check"}
	if state == "completed" {
		f.finish(r, `{"paid":1}`)
	} else if f.failStep(r, true); state == "held" {
		steps = append(steps, "pay")
	}
	f.must(&command.TerminateExecution{Exec: f.id})
	f.retryAndLease(steps...)
	f.complete(f.mustPoll("check"), `{}`)
	pay.Ref, pay.MayRepeat, pay.Digest, pay.Input = "pay__2", "pay", 99, []byte(`{"card":"private"}`)
	f.record(inMainBranch(pay))
	f.wantParkedCalls(1)
	return f, r.Key
}

func (f protocol2Run) asNewWork() command.ResolveParked {
	return command.ResolveParked{Action: command.ResumeParked, Exec: f.id, NewWork: true}
}

func (f protocol2Run) asSameWork(ref, original string) *command.ResolveParked {
	return &command.ResolveParked{Action: command.CompleteParked, Exec: f.id, Ref: ref, SameAs: original}
}

func (f protocol2Run) wantDecision(outcome state.CallOutcome, undecided bool, sameAs string) {
	f.t.Helper()
	page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
	if c := page.Calls[2]; c.Outcome != outcome || c.Undecided != undecided || c.SameAs != sameAs {
		f.t.Fatalf("got %+v, want the outcome %d, undecided %t and the same work as %q", c, outcome, undecided, sameAs)
	}
}

func TestPossibleRepeatCannotRunWhileTheCodeOmitsIt(t *testing.T) {
	f, _ := newRepeatRun(t, localStep("pay"), "completed")
	omits := command.AdvanceFunction{Notes: []command.CallNote{{Ref: "pay__2", Kind: command.NoteUnused}}}
	f.report(omits)
	f.wantResolved(0, f.asNewWork())
	f.reach("pay__2")
	f.wantParkedCalls(1)
	f.report(omits)
	f.then(command.ThenReturn)
	f.wantQueuedKeys("pay")
}

func TestPossibleRepeatRunsOnlyAsNewWork(t *testing.T) {
	f, key := newRepeatRun(t, localStep("pay"), "completed")
	id, _ := view.Snapshot(f.a).NewestTask(f.id, "pay__2")
	task, _ := view.Snapshot(f.a).Task(id)
	if why := f.explanation(); task.MayRepeat != "pay" || !strings.Contains(why, "--same-as pay`") || !strings.Contains(why, "--new-work`") || strings.Contains(why, "private") {
		t.Errorf("got %q and the explanation %q, want both answers and no arguments", task.MayRepeat, why)
	}
	f.wantResolved(0, resumePay())
	f.wantResolved(0, command.ResolveParked{Action: command.FailParked, Exec: f.id})
	f.wantResolved(0, command.ResolveParked{Action: command.CompleteParked, Exec: f.id, Result: []byte(`{}`)})
	wantRejected(t, f.do(&command.ResolveParked{Action: command.ResumeParked, Exec: f.id, Ref: "pay__2"}), command.Conflict, "without --new-work")
	wantRejected(t, command.Result{Rejection: command.ValidateBody(&command.ResolveParked{Action: command.ResumeParked, Step: "pay", NewWork: true})}, command.Malformed, "execution id")
	wantRejected(t, f.do(&command.UpdateTask{Task: id, Status: types.TaskStatusCompleted}), command.Conflict, "is parked")
	f.then(command.ThenSuspend)
	f.wantStaysParked("pay")

	f.terminateAndRetry()
	f.wantResolved(0, f.asNewWork()) // The code may no longer make the call.
	f.reach("pay__2")
	f.wantResolved(1, command.ResolveParked{Action: command.FailParked, Exec: f.id, Ref: "pay__2"})
	f.wantDecision(state.CallFailed, false, "")
	f.failBy("pay__2")
	f.retryAndLease()
	f.reach("pay__2")
	f.wantDecision(state.CallOpen, true, "")
	f.must(&command.TerminateExecution{Exec: f.id})
	f.must(&command.RerunExecution{Exec: f.id, Task: id, TaskInput: []byte(`{"n":2}`)})
	f.wantQueuedKeys("pay")

	f.wantResolved(1, f.asNewWork())
	if f.wantDecision(state.CallOpen, false, ""); f.mustPoll("pay").Key.String() == key {
		t.Error("the new work has the key of the earlier call")
	}
}

func TestSameWorkIsPaidAndCompensatedOnce(t *testing.T) {
	for _, outcome := range []string{"completed", "held", "failed"} {
		t.Run(outcome, func(t *testing.T) {
			f, key := newRepeatRun(t, declaresUndo("pay"), outcome)
			for _, ref := range []string{"check", "pay__2", "missing", def.FunctionRef} {
				wantRejected(t, f.do(f.asSameWork("pay__2", ref)), command.Malformed, "same_as")
			}
			f.wantResolved(1, *f.asSameWork("pay__2", "pay"))
			if outcome == "failed" {
				f.wantDecision(state.CallFailed, false, "pay")
				f.must(&command.TerminateExecution{Exec: f.id})
				f.retryAndLease("pay")
				f.reach("pay__2")
			}
			if outcome != "completed" {
				l := f.mustPoll("pay")
				if l.Key.String() != key || l.Ref != "pay" {
					t.Fatalf("got %s with the key %s, want pay with %s", l.Ref, l.Key, key)
				}
				f.report(command.AdvanceFunction{Interrupts: []string{"pay__2"}})
				f.complete(l, `{"paid":1}`)
			}
			f.wantDecision(state.CallCompleted, false, "pay")
			third := declaresUndo("pay__3")
			third.MayRepeat = "pay"
			f.record(third)
			wantRejected(t, f.do(f.asSameWork("pay__3", "pay")), command.Conflict, "already the same work")
			f.wantQueuedKeys("pay")
			f.then(command.ThenFail)
			f.wantUndone("pay")
			f.wantEnd(types.Failed, "")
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
	for want, end := range map[state.CallOutcome]func(protocol2Run){
		state.CallCanceled: func(f protocol2Run) { f.must(&command.PauseExecution{Exec: f.id}); f.force() },
		state.CallDropped:  func(f protocol2Run) { f.report(command.AdvanceFunction{Drops: []string{"pay__2"}}) },
		state.CallFailed:   func(f protocol2Run) { f.report(command.AdvanceFunction{Drops: []string{"pay"}}) },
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
	wantRejected(t, f.do(new(f.asNewWork())), command.Conflict, "another step key")
	f.must(f.asSameWork("pay__2", "pay"))
	again.Ref, again.MayRepeat = "pay__4", "pay"
	f.record(again)
	f.wantCalls("check completed 3", `pay completed 2 {"paid":1}`, `pay__2 completed 4 {"paid":1}`, "pay__3 open", `pay__4 completed 5 {"paid":1}`)
}

func TestEveryEffectCanBeParkedAndHeld(t *testing.T) {
	for _, c := range []command.Call{
		callNamed(def.CallChild, "f"), callNamed(def.CallStart, "f"), callNamed(def.CallSend, "go"), callNamed(def.CallTask, "HUMAN"),
		callNamed(def.CallTask, "INLINE"), callNamed(def.CallTask, "HTTP"), callNamed(def.CallTask, "WAIT_FOR_WEBHOOK"),
	} {
		f := newProtocol2Run(t)
		f.completeCall(localStep("old"))
		c.MayRepeat, c.Input = "old", []byte(`{"definition":"f","key":"k","payload":{}}`)
		f.record(c)
		f.failBy("")
		f.wantEnd(types.Failed, "")
		f.retryAndLease()
		f.wantHeld(c.Ref)
		f.reach(c.Ref)
		f.wantParkedCalls(1)
		f.wantQueuedKeys("f.v1")
		f.wantResolved(1, f.asNewWork())
		e, _ := f.a.Find(f.id)
		if task, _ := f.a.LatestOf(e, c.Ref); task.Status == types.TaskStatusScheduled && task.Place == state.PlaceWaiting {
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
	f.wantDecision(state.CallCompleted, false, "")
}
