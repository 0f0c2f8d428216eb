package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// callPayingChild calls a child, which completes a payment.
func (f protocol2Run) callPayingChild() protocol2Run {
	f.record(callNamed(def.CallChild, "f"))
	child := f.leaseChild()
	child.finish(child.record(localStep("pay"))[0], `{}`)
	return child
}

// failAtStep fails a function at its next step, and then each of its ancestors.
func (f protocol2Run) failAtStep(ancestors ...protocol2Run) {
	f.t.Helper()
	f.failStep(f.record(localStep("ship"))[0], true)
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
	for _, p := range ancestors {
		p.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	}
}

// wantResumed checks that the executions are the only ones, and that each waits for the next.
func (w *twin) wantResumed(chain ...types.ExecID) {
	w.t.Helper()
	for range chain {
		w.tick(1)
	}
	if n := w.a.Executions.Len(); n != len(chain) {
		w.t.Fatalf("got %d executions, want %d", n, len(chain))
	}
	for i, id := range chain {
		x := w.execution(id)
		if t, ok := w.a.FindTask(x.Parent); x.Status != types.Running || i > 0 && (!ok || !t.Open() || t.Child != id) {
			w.t.Fatalf("level %d is %s, want it to run for its parent:\n%q", i, x.Status, w.table(chain[max(i-1, 0)]))
		}
	}
}

func TestTreeIsResumedInAnyOrderOfRetries(t *testing.T) {
	for _, order := range [][]int{{0}, {0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			root := newVersion13Run(t)
			child := root.callPayingChild()
			grandchild := child.callPayingChild()
			grandchild.failAtStep(child, root)
			root.must(&command.RaiseVersion{To: command.Newest})
			ids, entry := []types.ExecID{root.id, child.id, grandchild.id}, &command.Entry{}
			for _, i := range order {
				entry.Commands = append(entry.Commands, &command.Command{Body: &command.RetryExecution{Exec: ids[i]}})
			}
			root.apply(entry)
			root.wantResumed(ids...)
			root.mustPoll("ship")
			if _, again := root.poll("ship"); again {
				t.Error("the failed step runs twice")
			}
		})
	}
}

func TestRetryUsesTheResultOfAChildThatWasRetriedAlone(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	child.failAtStep(parent)
	child.must(&command.RetryExecution{Exec: child.id})
	child.complete(child.mustPoll("ship"), `{}`)
	child.leaseChild().then(command.ThenReturn)
	parent.must(&command.RetryExecution{Exec: parent.id})
	parent.tick(1)
	if task, _ := parent.a.FindTask(parent.execution(child.id).Parent); task.Status != types.TaskStatusCompleted || parent.a.Executions.Len() != 2 {
		t.Errorf("got %q, want the result of the only child", parent.table(parent.id))
	}
}

func TestRetryResumesAChildThatItsParentHasStopped(t *testing.T) {
	for _, end := range []string{"terminated", "canceled", "refunded"} {
		t.Run(end, func(t *testing.T) {
			parent := newProtocol2Run(t)
			child := parent.callPayingChild()
			child.record(callNamed(def.CallSignal, "go"))
			if end == "terminated" {
				child.record(undoOf("pay"))
				parent.must(&command.TerminateExecution{Exec: parent.id})
			} else {
				parent.failAtStep()
				if end == "refunded" {
					child.finish(child.record(localStep("refund"))[0], `{}`)
				}
				child.then(command.ThenCanceled)
			}
			parent.tick(1)
			if end == "refunded" {
				wantRejected(t, parent.do(&command.RetryExecution{Exec: child.id}), command.Conflict, "retry its parent")
				parent.confirmEnforced(&command.RetryExecution{Exec: parent.id}, "after! refund 1", "same f 1", "same go 1", "same ship 1", "keep pay 1")
			} else {
				parent.must(&command.RetryExecution{Exec: parent.id})
			}
			parent.wantResumed(parent.id, child.id)
		})
	}
}

func TestRetryResumesAKeyedChildThatLostARace(t *testing.T) {
	for _, archived := range []bool{false, true} {
		parent := newCallerRun(t)
		parent.record(keyedCall(def.CallChild, "cart", "k", ""))
		child := parent.leased("cart")
		child.completeCall(localStep("pay"))
		child.record(signalWait("go"))
		parent.report(command.AdvanceFunction{Drops: []string{"cart"}})
		child.then(command.ThenCanceled)
		parent.record(keyedCall(def.CallChild, "cart__2", "k", ""))
		parent.failBy("cart__2")
		if archived {
			parent.archiveAll()
			parent.recall(parent.past.kept[parent.id])
			parent.recall(parent.past.kept[child.id])
		}
		planned := map[string]bool{}
		for _, g := range parent.must(&command.RetryExecution{Exec: parent.id, Confirmation: askFirst}).Plan.Groups {
			planned[g.Name] = true
		}
		if !planned["pay"] {
			t.Errorf("the plan names %v, want the child's payment too", planned)
		}
		child.resume()
		child.returns(`{}`)
		parent.resume()
		if got := parent.recorded("cart__2").Outcome; got != state.CallCompleted {
			t.Errorf("the second call has the outcome %v, want it completed", got)
		}
	}
}

func TestCompensatedChildIsReplacedWithNewKeys(t *testing.T) {
	parent, keys := newProtocol2Run(t), newKeyLog(t)
	parent.record(callNamed(def.CallChild, "f"))
	child, pay := parent.leaseChild(), command.Call{Kind: def.CallStep, Ref: "pay", Name: "pay"}
	child.record(pay)
	child.complete(keys.want("first", child.mustPoll("pay")), `{}`)
	child.record(undoOf("pay"))
	child.failAtStep()
	child.wantUndone("pay")
	parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	parent.must(&command.RetryExecution{Exec: parent.id})
	for range 2 {
		if next := parent.leaseChild(); next.id != parent.id {
			next.record(pay)
		}
	}
	keys.want("second", parent.mustPoll("pay"))
	wantRejected(t, parent.do(&command.RestartExecution{Exec: child.id}), command.Conflict, "has replaced it")
}

func TestChildCannotRunAgainAfterItsParentHasRepeatedIt(t *testing.T) {
	for _, rerun := range []bool{false, true} {
		parent := newProtocol2Run(t)
		child := parent.callPayingChild()
		grandchild := child.callPayingChild()
		grandchild.failAtStep(child, parent)
		if rerun {
			parent.must(&command.RerunExecution{Exec: parent.id, Task: parent.execution(child.id).Parent})
		} else {
			parent.must(&command.RestartExecution{Exec: parent.id})
		}
		for _, id := range []types.ExecID{child.id, grandchild.id} {
			wantRejected(t, parent.do(&command.RetryExecution{Exec: id}), command.Conflict, "has replaced it")
		}
	}
}

func TestRetryIsRefusedIfADescendantWasDeleted(t *testing.T) {
	parent := newProtocol2Run(t)
	child := parent.callPayingChild()
	grandchild := child.callPayingChild()
	grandchild.failAtStep(child, parent)
	parent.must(&command.DeleteExecution{Exec: grandchild.id})
	wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, "effects are unknown")
}

func TestRetryResumesTheJSONChildOfAFunction(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.define(workflow("json", plainStep("pay"), plainStep("ship")))
	parent.record(callNamed(def.CallChild, "json"))
	parent.complete(parent.mustPoll("pay"), `{}`)
	ship := parent.mustPoll("ship")
	parent.must(&command.FailTask{Task: ship.Task, Lease: ship.Lease, Terminal: true})
	parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "json"})
	parent.must(&command.RetryExecution{Exec: parent.id})
	parent.wantResumed(parent.id, ship.Task.Exec)
	if got := parent.mustPoll("ship").Key.String(); got != ship.Key.String() {
		t.Errorf("got the key %s, want %s", got, ship.Key)
	}
}

func TestRetriesOfAJSONParentResumeItsFunction(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	w.taskType(`{"name":"sub","retryCount":1,"retryDelaySeconds":3600}`)
	parent := w.startSaga(workflow("p", `{"name":"sub","taskReferenceName":"sub","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"f"}}`))
	child := protocol2Run{&functionRun{twin: w}}.leaseChild()
	child.failAtStep()
	w.tick(1_800_000)
	w.tick(1_800_000)
	w.wantResumed(parent.id, child.id)

	ship := w.mustPoll("ship")
	w.must(&command.FailTask{Task: ship.Task, Lease: ship.Lease, Terminal: true})
	child.leaseChild().report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
	w.must(&command.RetryExecution{Exec: parent.id})
	w.wantResumed(parent.id, child.id)
}

func TestBulkRetrySkipsAChildWhoseFailureWasHandled(t *testing.T) {
	for _, handled := range []bool{false, true} {
		parent := newProtocol2Run(t)
		child := parent.callPayingChild()
		if child.failAtStep(); handled {
			parent.finish(parent.record(localStep("fallback"))[0], `{}`)
			parent.then(command.ThenReturn)
		} else {
			parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
		}
		ids := []types.ExecID{child.id}
		rej := parent.must(&command.Bulk{Verb: command.BulkRetry, IDs: ids}).Items[0].Rejection
		if (rej != nil) != handled {
			t.Fatalf("handled = %t: got %v", handled, rej)
		}
		if handled {
			parent.must(&command.RetryExecution{Exec: child.id})
		}
	}
}

func TestNoRetryRepeatsThePaymentOfAChildThatHasCleanedUp(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.taskType(`{"name":"f","retryCount":2,"retryDelaySeconds":0}`)
	parent.callPayingChild().then(command.ThenContinue)
	child := parent.leaseChild()
	child.failStep(child.record(localStep("ship"))[0], true)
	child.finish(child.record(localStep("unlock"))[0], `{}`)
	child.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "ship"})
	for range 3 {
		parent.tick(60)
	}
	parent.wantCalls("f failed 1")
	parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f"})
	wantRejected(t, parent.do(&command.RetryExecution{Exec: parent.id}), command.Conflict, `does not undo "unlock"`)
}

func TestRetryResumesAllChildrenAfterWhoseFailureNothingWasCalled(t *testing.T) {
	parent := newProtocol2Run(t)
	parent.record(callNamed(def.CallChild, "f"), command.Call{Kind: def.CallChild, Name: "f", Ref: "f__2"})
	for range 2 {
		parent.leaseChild().failAtStep()
	}
	parent.report(command.AdvanceFunction{Then: command.ThenFail, Reason: "a wrapped error"})
	parent.must(&command.RetryExecution{Exec: parent.id})
	parent.tick(1)
	parent.mustPoll("ship")
	parent.mustPoll("ship")
}
