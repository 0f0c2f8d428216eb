package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func TestLeftoverWaitDoesNotAbsorbACancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.finish(f.record(signalWait("leftover"), localStep("pay"))[1], `{}`)
	f.cancel()
	f.report(AdvanceFunction{Known: 1, Calls: []Call{undoOf("pay"), localStep("ship")}})
	f.wantCalls("leftover canceled 3", "pay completed 1", "$cancel completed 2", "undo.pay completed", "ship canceled 4")
	f.then(ThenCanceled)
	f.wantUndone("pay")
	f.wantEnd(Terminated, "unwanted")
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
	f.report(AdvanceFunction{Interrupts: []string{"f"}})
	child.wantCalls("a canceled 2", "$cancel completed 1", "b open")
	f.cancel()
	f.wantCalls("f open", "$cancel completed 1", "b canceled 3", "$cancel__2 completed 2")
	child.wantCalls("a canceled 2", "$cancel completed 1", "b canceled 4", "$cancel__2 completed 3")
	f.restoreEvery = 50
	for range maxCancellations - 2 {
		f.cancel()
	}
	wantRejected(t, f.do(&CancelExecution{Exec: f.id}), Exhausted, "--force")
}

func TestShieldedCallsIgnoreACancellation(t *testing.T) {
	f := newProtocol2Run(t)
	f.record(withShield(signalWait("a")))
	f.cancel()
	f.advance(AdvanceFunction{Protocol: 2, Calls: []Call{withShield(localStep("unlock"))}, Interrupts: []string{"a"}})
	f.wantCalls("a open", "$cancel completed 1", "unlock open")
}

func TestRunningStepSeesACancellationInItsRenewal(t *testing.T) {
	f := newProtocol2Run(t)
	r := f.record(localStep("pay"), withShield(localStep("unlock")))
	f.wantNotice(r[0], LeaseNotice{})
	f.cancel()
	f.wantNotice(r[0], LeaseNotice{CancelRequested: true})
	f.wantNotice(r[1], LeaseNotice{})
	f.wantNotice(f.record(localStep("cleanup"))[0], LeaseNotice{})
}

func TestFirstCancellationRetriesAStepWhoseWorkerWasLost(t *testing.T) {
	for _, lostFirst := range []bool{false, true} {
		f := newProtocol2Run(t)
		pay := f.record(localStep("pay"))[0]
		if f.then(ThenSuspend); lostFirst {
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
		f.then(ThenCanceled)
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
	f.advance(AdvanceFunction{Protocol: 2, Then: ThenContinue})
	f.resume()
	f.record(localStep("pay"))
	f.wantCalls("$cancel completed 1", "pay canceled 2")
}

func TestPausedFunctionReceivesItsCancellationWhenResumed(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(ThenSuspend, signalWait("a"))
	f.must(&PauseExecution{Exec: f.id})
	f.cancel()
	if _, ok := f.poll("f.v1"); ok {
		t.Fatal("the paused function was dispatched")
	}
	f.must(&ResumeExecution{Exec: f.id})
	f.resume()
	f.wantCalls("a canceled 2", "$cancel completed 1")
}

func TestRetryReopensTheCallsThatAFailureInterrupted(t *testing.T) {
	f := newProtocol2Run(t)
	f.failStep(f.record(localStep("bad"), throughQueue(localStep("other")))[0], true)
	unsent := localStep("unsent")
	unsent.Interrupted = true
	f.report(AdvanceFunction{Calls: []Call{unsent}, Interrupts: []string{"other"}})
	f.wantCalls("bad failed 1", "other canceled 2", "unsent canceled 3")
	f.report(AdvanceFunction{Then: ThenFail, Cause: "bad"})
	f.must(&RetryExecution{Exec: f.id})
	f.failLease(f.mustPoll("other"), false)
	f.wantCalls("bad open", "other open")
}

func TestRerunKeepsACancellationOnlyIfItsCallRespondedToIt(t *testing.T) {
	f := newProtocol2Run(t)
	wait := f.record(signalWait("a"), signalWait("b"))[1]
	f.cancel()
	cleanup := f.record(localStep("cleanup"))[0]
	f.failStep(cleanup, true)
	f.then(ThenCanceled)
	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: cleanup.ID}})
	f.wantCalls("a canceled 2", "b canceled 3", "$cancel completed 1")
	f.resume()
	f.then(ThenCanceled)
	wantRejected(t, f.do(&RetryExecution{Exec: f.id}), Conflict, "it was canceled")
	f.must(&RerunExecution{Exec: f.id, Task: TaskID{Exec: f.id, Serial: wait.ID}})
	f.wantCalls("a open")
}

func TestDetachedStartHappensAlthoughTheFunctionFails(t *testing.T) {
	f := newProtocol2Run(t)
	f.then(ThenFail, callNamed(def.CallStart, "f"))
	f.wantEnd(Failed, "declined")
	f.leaseChild().wantEnd(Running, "")
}
