package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// startFunctionChild starts a JSON parent without compensations. Its child is a function that waits for a signal.
func startFunctionChild(t *testing.T) (parent sagaRun, child *functionRun) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	parent = w.startSaga(workflow("s", parallel(childStep("c", "f"), plainStep("bad"))))
	child = &functionRun{twin: w, id: parent.child("c").id, lease: w.mustPoll("f.v1")}
	child.call(signalWait("go"))
	return parent, child
}

// compensate checks that the function was canceled, and runs one compensation.
func (f *functionRun) compensate() {
	f.t.Helper()
	f.wantCalls("go canceled 1")
	undo := localStep("undo")
	undo.Compensation = true
	f.advance(command.AdvanceFunction{Known: 1, Done: f.done(f.call(undo)[0], `{}`), Then: command.ThenCanceled})
	f.wantCalls("go canceled 1", "undo completed 2")
}

func TestFunctionCompensatesWhenItsParentFails(t *testing.T) {
	parent, child := startFunctionChild(t)
	parent.failNext("bad")
	parent.wantStatus(types.Failed, "")
	child.compensate()
	child.wantEnd(types.Terminated, "Parent workflow has been terminated")
}

func TestFunctionCompensatesWhenItsParentFunctionEnds(t *testing.T) {
	parent := newFunctionRun(t)
	parent.call(callNamed(def.CallChild, "f"))
	child := &functionRun{twin: parent.twin, lease: parent.mustPoll("f.v1")}
	child.id = child.lease.Task.Exec
	child.call(signalWait("go"))
	parent.advance(command.AdvanceFunction{Then: command.ThenFail, Reason: "declined"})
	parent.wantEnd(types.Failed, "declined")
	child.compensate()
}

func TestFunctionEndsAtOnceWhenItsParentIsTerminated(t *testing.T) {
	parent, child := startFunctionChild(t)
	parent.must(&command.TerminateExecution{Exec: parent.id})
	child.wantEnd(types.Terminated, "Parent workflow has been terminated")
}

func TestRetryOfAParentReplacesACanceledFunction(t *testing.T) {
	for _, ended := range []bool{false, true} {
		for _, resume := range []bool{false, true} {
			parent, old := startFunctionChild(t)
			parent.failNext("bad")
			if !ended { // it is not known yet whether the child will undo its work
				wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id, ResumeSubworkflows: resume}), command.Conflict, "still stopping")
			}
			old.compensate()
			parent.must(&command.RetryExecution{Exec: parent.id, ResumeSubworkflows: resume})
			replacement := &functionRun{twin: parent.twin, lease: parent.mustPoll("f.v1")}
			if replacement.lease.Task.Exec == old.id {
				t.Fatal("the canceled function runs again")
			}
			replacement.advance(command.AdvanceFunction{Then: command.ThenReturn})
			parent.succeed("bad")
			parent.wantStatus(types.Completed, "")
		}
	}
}

func TestFunctionCompensatesWhenItsScheduleCancelsIt(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "job", Version: 1})
	w.putTicker(`"overlapPolicy":"CANCEL_PREVIOUS"`)
	w.nextTime()
	first := &functionRun{twin: w, id: w.runningJobs()[0], lease: w.mustPoll("job.v1")}
	first.call(signalWait("go"))
	w.nextTime()
	w.nextTime() // a second cancellation changes nothing
	first.compensate()
	first.wantEnd(types.Terminated, "has started its next run")
}

func TestCanceledRunsDoNotAccumulateWithoutAWorker(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "job", Version: 1})
	w.putTicker(`"overlapPolicy":"CANCEL_PREVIOUS"`)
	for range 5 {
		if w.nextTime(); len(w.runningJobs()) != 1 {
			t.Fatalf("%d runs are open, want 1", len(w.runningJobs()))
		}
	}
	// A worker may have run a local step that it has not reported yet.
	claimed := &functionRun{twin: w, id: w.runningJobs()[0], lease: w.mustPoll("job.v1")}
	w.nextTime()
	claimed.call(signalWait("go"))
	claimed.compensate()
}
