package fsm

import "testing"

func TestCancelInterruptsARunningStepThatReturnsToItsQueue(t *testing.T) {
	for name, release := range map[string]func(TaskID, Lease) Body{
		"callback":          func(id TaskID, l Lease) Body { return &ProgressTask{Task: id, Lease: l, CallbackSeconds: 3600} },
		"undelivered lease": func(id TaskID, l Lease) Body { return &ReturnLease{Task: id, Lease: l} },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFunctionRun(t)
			step := f.call(localStep("poll"))[0]
			f.suspend()
			f.must(&CancelExecution{Exec: f.id})
			f.wantCalls("poll open")
			f.must(release(TaskID{Exec: f.id, Serial: step.ID}, step.Lease))
			f.wantCalls("poll canceled 1")
			f.resume()
		})
	}
}

func TestCancelSurvivesTheDropOfTheOnlyInterruptedCall(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("winner"), signalWait("loser"))
	f.signal("winner", `{}`)
	f.must(&CancelExecution{Exec: f.id})
	for range 2 { // the response is lost once
		f.advance(AdvanceFunction{Calls: []Call{localStep("ship")}, Drops: []string{"loser"}})
	}
	f.call(localStep("clean_up"))
	f.wantCalls("winner completed 1", "loser canceled 2", "ship canceled 3", "clean_up open")
}

func TestCancelSurvivesAContinueThatDidNotSeeIt(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("stop"))
	f.must(&CancelExecution{Exec: f.id})
	f.advance(AdvanceFunction{Drops: []string{"stop"}, Then: ThenContinue})
	f.resume()
	f.call(localStep("ship"))
	f.wantCalls("ship canceled 1")
}

func TestCancelSkipsACallThatIsDroppedAtOnce(t *testing.T) {
	f := newFunctionRun(t)
	f.must(&CancelExecution{Exec: f.id})
	f.advance(AdvanceFunction{Calls: []Call{signalWait("loser"), localStep("ship")}, Drops: []string{"loser"}})
	f.wantCalls("loser dropped", "ship canceled 1")
}

func TestCleanUpMayDropOtherInterruptedCalls(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("seen"), signalWait("other"))
	f.must(&CancelExecution{Exec: f.id})
	f.advance(AdvanceFunction{Calls: []Call{localStep("clean_up")}, Drops: []string{"other"}})
	f.wantCalls("seen canceled 1", "other canceled 2", "clean_up open")
}
