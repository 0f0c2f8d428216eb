package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestCancelInterruptsARunningStepThatReturnsToItsQueue(t *testing.T) {
	for name, release := range map[string]func(types.TaskID, command.Lease) command.Body{
		"callback": func(id types.TaskID, l command.Lease) command.Body {
			return &command.ProgressTask{Task: id, Lease: l, CallbackSeconds: 3600}
		},
		"undelivered lease": func(id types.TaskID, l command.Lease) command.Body { return &command.ReturnLease{Task: id, Lease: l} },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFunctionRun(t)
			step := f.call(localStep("poll"))[0]
			f.suspend()
			f.must(&command.CancelExecution{Exec: f.id})
			f.wantCalls("poll open")
			f.must(release(types.TaskID{Exec: f.id, Serial: step.ID}, step.Lease))
			f.wantCalls("poll canceled 1")
			f.resume()
		})
	}
}

func TestCancelSurvivesTheDropOfTheOnlyInterruptedCall(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("winner"), signalWait("loser"))
	f.signal("winner", `{}`)
	f.must(&command.CancelExecution{Exec: f.id})
	for range 2 { // the response is lost once
		f.advance(command.AdvanceFunction{Calls: []command.Call{localStep("ship")}, Drops: []string{"loser"}})
	}
	f.call(localStep("clean_up"))
	f.wantCalls("winner completed 1", "loser canceled 2", "ship canceled 3", "clean_up open")
}

func TestCancelSurvivesAContinueThatDidNotSeeIt(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("stop"))
	f.must(&command.CancelExecution{Exec: f.id})
	f.advance(command.AdvanceFunction{Drops: []string{"stop"}, Then: command.ThenContinue})
	f.resume()
	f.call(localStep("ship"))
	f.wantCalls("ship canceled 1")
}

func TestCancelSkipsACallThatIsDroppedAtOnce(t *testing.T) {
	f := newFunctionRun(t)
	f.must(&command.CancelExecution{Exec: f.id})
	f.advance(command.AdvanceFunction{Calls: []command.Call{signalWait("loser"), localStep("ship")}, Drops: []string{"loser"}})
	f.wantCalls("loser dropped", "ship canceled 1")
}

func TestCleanUpMayDropOtherInterruptedCalls(t *testing.T) {
	f := newFunctionRun(t)
	f.call(signalWait("seen"), signalWait("other"))
	f.must(&command.CancelExecution{Exec: f.id})
	f.advance(command.AdvanceFunction{Calls: []command.Call{localStep("clean_up")}, Drops: []string{"other"}})
	f.wantCalls("seen canceled 1", "other canceled 2", "clean_up open")
}
