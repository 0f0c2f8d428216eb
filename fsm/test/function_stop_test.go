package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newLimitedRun starts a function with a time limit of 4 seconds.
func newLimitedRun(t *testing.T) protocol2Run {
	w := newTwin(t)
	w.restoreEvery = 1
	w.define(`{"name":"f","timeoutSeconds":4,"timeoutPolicy":"TIME_OUT_WF","tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`)
	return protocol2Run{w.startFunction("f")}
}

func TestTimeLimitCompensatesWithoutTheFunctionsCode(t *testing.T) {
	f := newLimitedRun(t)
	f.finish(f.record(localStep("pay"))[0], `{}`)
	f.then(command.ThenSuspend, undoOf("pay"), withShield(signalWait("go")))
	f.tick(4000)
	f.wantUndone("pay")
	f.wantEnd(types.TimedOut, "timed out after 4 seconds")
	f.wantUnconfirmed()
}

func TestStoppedFunctionRegistersTheCompensationOfItsRunningStep(t *testing.T) {
	for _, then := range []command.Then{command.ThenRun, command.ThenSuspend, command.ThenCanceled, command.ThenReturn, command.ThenContinue} {
		f := newLimitedRun(t)
		pay := f.record(undoOf("first"), localStep("pay"))[1]
		f.tick(4000)
		f.finish(pay, `{}`)
		f.wantUndone()
		for range 2 {
			f.then(then, undoOf("pay"), withShield(throughQueue(localStep("ship"))))
		}
		f.wantCalls("undo.first completed", "pay completed 2", "$cancel completed 1", "undo.pay completed", "ship canceled 3", "undo open")
		f.wantUndone("pay", "first")
		f.wantEnd(types.TimedOut, "timed out")
		f.wantUnconfirmed()
	}
}

func TestStopContinuesWithoutAWorkerAfterTheGracePeriod(t *testing.T) {
	f := newProtocol2Run(t)
	pay := f.record(undoOf("first"), localStep("pay"))[1]
	f.then(command.ThenSuspend)
	f.force()
	f.finish(pay, `{}`)
	f.must(&command.PauseExecution{Exec: f.id})
	f.tick(function.StopGrace)
	f.must(&command.ResumeExecution{Exec: f.id})
	f.tick(function.StopGrace - 1)
	f.wantUndone()
	f.tick(1)
	f.wantUndone("first")
	f.wantEnd(types.Terminated, "unwanted")
	f.wantUnconfirmed("pay")
}

func TestForceEndsAStalledFunction(t *testing.T) {
	f := newProtocol2Run(t)
	f.finish(f.record(localStep("pay"))[0], `{}`)
	f.report(command.AdvanceFunction{Calls: []command.Call{undoOf("pay")}, Partial: true})
	f.failLease(f.lease, false)
	f.force()
	f.resume()
	f.failLease(f.lease, false)
	f.wantUndone("pay")
	f.wantEnd(types.Terminated, "unwanted")
}

func TestFunctionWithoutRetriesLeftCompensates(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(`{"name":"f.v1","retryCount":0}`)
	f.record(undoOf("pay"), signalWait("go"))
	f.failLease(f.lease, false)
	f.wantUndone("pay")
	f.wantEnd(types.Failed, "no attempt left")
}

func TestForceReachesAFunctionBelowAJSONChild(t *testing.T) {
	f := newProtocol2Run(t)
	f.define(workflow("middle", undoable("a"), childStep("c", "f")))
	f.record(undoOf("parent"), callNamed(def.CallChild, "middle"))
	f.complete(f.mustPoll("a"), `{"id":"middle"}`)
	f.leaseChild().then(command.ThenSuspend, undoOf("child"), withShield(signalWait("go")))
	f.then(command.ThenFail)
	f.wantUndone()
	f.force()
	f.wantUndone("child", "middle", "parent")
	f.wantEnd(types.Failed, "declined")
}

func TestProtocol1WorkerCompensatesAfterATimeLimit(t *testing.T) {
	f := newLimitedRun(t)
	f.call(signalWait("go"))
	f.tick(4000)
	f.compensate()
	f.wantEnd(types.TimedOut, "timed out")
}

func TestStopListsTheStepsThatAProtocol1WorkerDidNotUndo(t *testing.T) {
	f := newLimitedRun(t)
	f.finish(f.call(localStep("pay"))[0], `{}`)
	f.tick(4000)
	f.tick(5000)
	f.call(localStep("a"), localStep("b"))
	f.wantCalls("pay completed 1", "a canceled 2", "b canceled 3")
	f.tick(function.StopGrace - 5000)
	f.wantUnconfirmed("pay")
}

func TestTimedOutFunctionWithoutCompensationsCanBeRetried(t *testing.T) {
	f := newLimitedRun(t)
	f.then(command.ThenSuspend, signalWait("go"))
	f.must(&command.PauseExecution{Exec: f.id})
	f.tick(4000)
	f.wantEnd(types.TimedOut, "")
	f.must(&command.RetryExecution{Exec: f.id})
	f.resume()
	f.record(localStep("ship"))
	f.wantCalls("go open", "ship open")
}

func TestRetryDeletesTheUnusedValuesThatFollowAnUnstartedCall(t *testing.T) {
	for name, used := range map[string]bool{"unused": false, "used by a state change": true} {
		t.Run(name, func(t *testing.T) {
			f := newLimitedRun(t)
			value := func(ref string) command.Call { return callNamed(def.CallValue, ref) }
			pay := f.record(value("now"), localStep("pay"))[1]
			f.tick(4000)
			f.finish(pay, `{}`)
			calls := []command.Call{throughQueue(localStep("ship")), value("uuid"), value("since.a"), throughQueue(localStep("mail"))}
			want := []string{"now", "pay", "since.a"}
			if used {
				calls = append(calls, command.Call{Kind: def.CallState, Ref: "state", Name: "state", Input: []byte(`{"id":1}`)})
				want = []string{"now", "pay", "uuid", "since.a", "state"}
			}
			f.then(command.ThenCanceled, calls...)
			f.wantEnd(types.TimedOut, "")
			f.must(&command.RetryExecution{Exec: f.id})
			var got []string
			page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
			for _, c := range page.Calls {
				got = append(got, c.Ref)
			}
			if !slices.Equal(got, want) {
				t.Errorf("got the calls %v, want %v", got, want)
			}
		})
	}
}

func TestStopOfAWideFunctionSpansSeveralEntries(t *testing.T) {
	f := newProtocol2Run(t)
	f.restoreEvery = 10
	for batch := range 2*state.Quantum/command.MaxAdvanceCalls + 1 {
		var calls []command.Call
		for i := range command.MaxAdvanceCalls {
			calls = append(calls, throughQueue(localStep(fmt.Sprint("a__", batch*command.MaxAdvanceCalls+i))))
		}
		f.record(calls...)
	}
	f.record(undoOf("a"))
	f.force()
	f.settle()
	f.wantUndone("a")
	f.settle()
	f.wantUnconfirmed()
}

func TestStopTriesOtherWorkersAfterACodeMismatch(t *testing.T) {
	f := newProtocol2Run(t)
	f.finish(f.record(localStep("pay"))[0], `{}`)
	f.force()
	for range flow.QuickFunctionRetries {
		f.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, CodeMismatch: true})
		f.tick(2 * flow.QuickRetryDelay)
		f.resume()
	}
	f.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, CodeMismatch: true})
	f.wantUnconfirmed("pay")
}

func TestRetryConfirmsAStepThatHadTimedOut(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(`{"name":"pay","retryCount":0,"responseTimeoutSeconds":1}`)
	f.record(localStep("pay"))
	f.tick(1000)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "pay"})
	f.wantUnconfirmed("pay")
	f.must(&command.RetryExecution{Exec: f.id})
	f.succeed("pay")
	f.resume()
	f.then(command.ThenFail)
	f.wantUnconfirmed()
}
