package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestLeftoverWaitDoesNotAbsorbACancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.finish(f.record(signalWait("leftover"), localStep("pay"))[1], `{}`)
	f.cancel()
	f.report(command.AdvanceFunction{Known: 1, Calls: []command.Call{undoOf("pay"), localStep("ship")}})
	f.wantCalls("leftover canceled 3", "pay completed 1", "$cancel completed 2", "undo.pay completed", "ship canceled 4")
	f.then(command.ThenCanceled)
	f.wantUndone("pay")
	f.wantEnd(types.Terminated, "unwanted")
	f.wantUnconfirmed()
}

func TestRepeatedCancellationInterruptsAFunctionAndItsChildAgain(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(callNamed(def.CallChild, "f"))
	child := f.leaseChild()
	child.record(signalWait("a"))
	f.cancel()
	f.record(signalWait("b"))
	child.record(signalWait("b"))
	f.report(command.AdvanceFunction{Interrupts: []string{"f"}})
	child.wantCalls("a canceled 2", "$cancel completed 1", "b open")
	f.cancel()
	f.wantCalls("f open", "$cancel completed 1", "b canceled 3", "$cancel__2 completed 2")
	child.wantCalls("a canceled 2", "$cancel completed 1", "b canceled 4", "$cancel__2 completed 3")
	f.restoreEvery = 50
	for range function.MaxCancellations - 2 {
		f.cancel()
	}
	wantRejected(t, f.do(&command.CancelExecution{Exec: f.id}), command.Exhausted, "--force")
}

func TestShieldedCallsIgnoreACancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(withShield(signalWait("a")))
	f.cancel()
	f.advance(command.AdvanceFunction{Protocol: 2, Calls: []command.Call{withShield(localStep("unlock"))}, Interrupts: []string{"a"}})
	f.wantCalls("a open", "$cancel completed 1", "unlock open")
}

func TestRunningStepSeesACancellationInItsRenewal(t *testing.T) {
	f := newProtocol2Run(t)
	r := f.record(localStep("pay"), withShield(localStep("unlock")))
	f.wantNotice(r[0], command.LeaseNotice{})
	f.cancel()
	f.wantNotice(r[0], command.LeaseNotice{CancelRequested: true})
	f.wantNotice(r[1], command.LeaseNotice{})
	f.wantNotice(f.record(localStep("cleanup"))[0], command.LeaseNotice{})
}

func TestFirstCancellationRetriesAStepWhoseWorkerWasLost(t *testing.T) {
	for _, lostFirst := range []bool{false, true} {
		f := newProtocol2Run(t)
		pay := f.record(localStep("pay"))[0]
		if f.then(command.ThenSuspend); lostFirst {
			f.tick(10_000)
		}
		f.cancel()
		f.tick(10_000)
		f.tick(1000)
		if l := f.mustPoll("pay"); l.Key.String() != pay.Key {
			t.Fatalf("got the key %s, want %s", l.Key, pay.Key)
		}
		f.cancel()
		f.tick(10_000)
		f.wantCalls("pay canceled 3", "$cancel completed 1", "$cancel__2 completed 2")
		f.resume()
		f.then(command.ThenCanceled)
		f.wantUnconfirmed("pay")
	}
}

func TestProtocol2WorkerReceivesAPendingProtocol1Cancellation(t *testing.T) {
	f := newProtocol2Run(t)
	pay := f.call(localStep("pay"))[0]
	f.cancel()
	f.finish(pay, `{}`)
	f.record(localStep("ship"))
	f.wantCalls("pay completed 1", "$cancel completed 2", "ship canceled 3")
}

func TestContinueCarriesOverAnUnseenCancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.record()
	f.cancel()
	f.advance(command.AdvanceFunction{Protocol: 2, Then: command.ThenContinue})
	f.resume()
	f.record(localStep("pay"))
	f.wantCalls("$cancel completed 1", "pay canceled 2")
}

func TestPausedFunctionReceivesItsCancellationWhenResumed(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(command.ThenSuspend, signalWait("a"))
	f.must(&command.PauseExecution{Exec: f.id})
	f.cancel()
	if _, ok := f.poll("f.v1"); ok {
		t.Fatal("the paused function was dispatched")
	}
	f.must(&command.ResumeExecution{Exec: f.id})
	f.resume()
	f.wantCalls("a canceled 2", "$cancel completed 1")
}

func TestRetryReopensTheCallsThatAFailureInterrupted(t *testing.T) {
	f := newProtocol2Run(t)
	f.failStep(f.record(localStep("bad"), throughQueue(localStep("other")))[0], true)
	unsent := localStep("unsent")
	unsent.Interrupted = true
	f.report(command.AdvanceFunction{Calls: []command.Call{unsent}, Interrupts: []string{"other"}})
	f.wantCalls("bad failed 1", "other canceled 2", "unsent canceled 3")
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "bad"})
	f.must(&command.RetryExecution{Exec: f.id})
	f.failLease(f.mustPoll("other"), false)
	f.wantCalls("bad open", "other open")
}

func TestRerunKeepsACancellationOnlyIfItsCallRespondedToIt(t *testing.T) {
	f := newProtocol2Run(t)
	wait := f.record(signalWait("a"), signalWait("b"))[1]
	f.cancel()
	cleanup := f.record(localStep("cleanup"))[0]
	f.failStep(cleanup, true)
	f.then(command.ThenCanceled)
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: cleanup.ID}})
	f.wantCalls("a canceled 2", "b canceled 3", "$cancel completed 1")
	f.resume()
	f.then(command.ThenCanceled)
	wantRejected(t, f.do(&command.RetryExecution{Exec: f.id}), command.Conflict, "it was canceled")
	f.must(&command.RerunExecution{Exec: f.id, Task: types.TaskID{Exec: f.id, Serial: wait.ID}})
	f.wantCalls("a open")
}

func TestDetachedStartHappensAlthoughTheFunctionFails(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(command.ThenFail, callNamed(def.CallStart, "f"))
	f.wantEnd(types.Failed, "declined")
	f.leaseChild().wantEnd(types.Running, "")
}
