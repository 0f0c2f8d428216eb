package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestReplacedMethodKeepsItsKeysUnlessItMayHaveUndoneWork(t *testing.T) {
	for end, same := range map[string]bool{"step": true, "handler": true, "own error": false} {
		w := newEntityRig(newTwin(t))
		w.a.ValueSecret, w.b.ValueSecret = "a", "a"
		parent := protocol2Run{w.startFunction("f")}
		parent.record(entityChild("a"))
		keys, seeds, children := map[string]bool{}, map[command.WorkID]bool{}, map[command.WorkID]bool{}
		for round := range 3 {
			f := w.next(`{}`)
			if round == 1 { // A replacement that fails early must pass the identity on.
				f.failBy("")
			} else {
				pay := f.record(localStep("pay"))[0]
				f.finish(pay, `{}`)
				child := f.callPayingChild()
				child.then(command.ThenReturn)
				keys[pay.Key], seeds[f.lease.ValueSeed], children[child.lease.ValueSeed] = true, true, true
				switch end {
				case "step":
					f.failAtStep()
				case "handler":
					f.failWithAlert()
				default:
					f.failBy("")
				}
			}
			parent.failBy("a")
			retry := &command.RetryExecution{Exec: parent.id}
			plan := w.dryPlan(retry)
			if end == "handler" && round == 0 && !slices.ContainsFunc(plan.Groups, func(g types.RepairGroup) bool { return g.Action == types.RepairAfterFailure }) {
				t.Errorf("got the plan %q, want it to name the error handler", plan.Summary)
			}
			if end == "step" && round == 0 {
				wantGroups(t, plan, "same! E.m 1", "same! pay 1", "new! f 1", "same ship 1")
				wantPlanNote(t, plan, "other state")
			}
			retry.Confirm = plan.Digest
			w.must(retry)
			parent.resume()
		}
		if (len(keys) == 1) != same || (len(seeds) == 1) != same || len(children) != 2 {
			t.Errorf("%s: got %d keys, %d seeds and %d children, want equal keys = %t and 2 children", end, len(keys), len(seeds), len(children), same)
		}
	}
}

func TestAutomaticRetryDoesNotRepeatAStrictPayment(t *testing.T) {
	for name, want := range map[string]string{
		"strict parent": "f failed 1", "strict child": "f failed 1", "deleted": "f failed 1", "not strict": "f open", "no effect": "f open", "resumable": "f open",
	} {
		t.Run(name, func(t *testing.T) {
			parent := newProtocol2Run(t)
			parent.taskType(`{"name":"f","retryCount":1,"retryDelaySeconds":1}`)
			parent.report(command.AdvanceFunction{Calls: []command.Call{callNamed(def.CallChild, "f")}, Strict: name != "not strict" && name != "strict child"})
			child := parent.leaseChild()
			if name != "no effect" {
				child.completeCall(localStep("pay"))
			}
			if name == "resumable" || name == "deleted" {
				child.failAtStep()
			} else {
				child.report(command.AdvanceFunction{Then: command.ThenFail, Strict: name == "strict child"})
			}
			if name == "deleted" {
				parent.must(&command.DeleteExecution{Exec: child.id})
			}
			parent.tick(2000)
			parent.wantCalls(want)
		})
	}
}

func TestJSONParentDoesNotRepeatAStrictPayment(t *testing.T) {
	f := newProtocol2Run(t)
	f.taskType(`{"name":"sub","retryCount":1,"retryDelaySeconds":0}`)
	f.define(workflow("p", stepWith("sub", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"f"}`)))
	id := f.start("p", `{}`)
	child := f.leaseChild()
	child.completeCall(localStep("pay"))
	child.report(command.AdvanceFunction{Then: command.ThenFail, Strict: true})
	if got := f.execution(id).Status; got != types.Failed {
		t.Errorf("got %s, want FAILED", got)
	}
}

func TestChildThatFailsAfterAnEffectHasAnUnknownOutcome(t *testing.T) {
	for _, paid := range []bool{false, true} {
		parent := newProtocol2Run(t)
		parent.report(command.AdvanceFunction{Calls: []command.Call{callNamed(def.CallChild, "f")}, Strict: true})
		child := parent.leaseChild()
		if paid {
			child.completeCall(localStep("pay"))
		}
		child.failBy("")
		if page, _ := view.Snapshot(parent.a).Calls(view.CallQuery{Exec: parent.id}); page.Calls[0].UnknownOutcome != paid {
			t.Errorf("got %+v, want UnknownOutcome = %t", page.Calls[0], paid)
		}
	}
}

func TestRetryResumesAKeyedChildThatARetryLoopHasJoined(t *testing.T) {
	for _, strict := range []bool{false, true} {
		parent, call := newProtocol2Run(t), inMainBranch(callNamed(def.CallChild, "f"))
		call.Key = "k"
		parent.record(call)
		child := parent.leaseChild()
		child.failAtStep()
		call.Ref = "f__2"
		parent.record(call)
		parent.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "f__2", Strict: strict})
		retry := &command.RetryExecution{Exec: parent.id}
		retry.Confirm = parent.dryPlan(retry).Digest
		if parent.must(retry); strict {
			parent.resume()
			parent.reach("f__2")
		}
		if x, _ := view.Snapshot(parent.a).Execution(child.id); x.Status != types.Running {
			t.Errorf("the child is %s with strict = %t, want it to run again", x.Status, strict)
		}
	}
}

// restartWithKeyedChild restarts a function whose keyed child has failed after a payment, and repeats the call.
func restartWithKeyedChild(t *testing.T, pay command.Call, input string) (parent, child protocol2Run) {
	parent, call := newProtocol2Run(t), inMainBranch(callNamed(def.CallChild, "f"))
	call.Key, call.Input = "k", []byte(`{"n":1}`)
	parent.record(call)
	child = parent.leaseChild()
	child.completeCall(pay)
	if child.failAtStep(); pay.CompensatedBy != "" {
		child.complete(child.mustPoll("undo"), `{}`)
	}
	parent.failBy("f")
	if plan := parent.must(&command.RestartExecution{Exec: parent.id}).Plan; strings.Contains(plan.Summary, "resumes that child") != (pay.CompensatedBy == "") {
		t.Errorf("got the plan %q, want it to resume only a child that has not compensated", plan.Summary)
	}
	parent.resume()
	call.Input = []byte(input)
	parent.record(call)
	parent.settle()
	return parent, child
}

func TestRestartResumesTheKeyedChildOfTheEarlierRun(t *testing.T) {
	parent, child := restartWithKeyedChild(t, localStep("pay"), `{"n":1}`)
	child.resume()
	child.complete(child.mustPoll("ship"), `{}`)
	child.wantQueuedKeys("pay")
	child.then(command.ThenReturn)
	parent.wantCalls("f completed 1")
}

func TestRestartReplacesAKeyedChildThatHasCompensated(t *testing.T) {
	pay := localStep("pay")
	pay.CompensatedBy = "undo"
	parent, child := restartWithKeyedChild(t, pay, `{"n":1}`)
	if next := parent.leaseChild(); next.id == child.id {
		t.Error("got the compensated child, want a new one")
	}
}

func TestRestartDoesNotResumeAKeyedChildWithAnotherInput(t *testing.T) {
	_, child := restartWithKeyedChild(t, localStep("pay"), `{"n":2}`)
	if got := child.execution(child.id).Status; got != types.Failed {
		t.Errorf("got %s, want FAILED", got)
	}
}

func TestPlanNamesAFailedChildOfAnotherParent(t *testing.T) {
	first, call := newProtocol2Run(t), callNamed(def.CallChild, "f")
	call.Key = "k"
	first.record(call)
	child := first.leaseChild()
	child.failAtStep(first)
	second := protocol2Run{first.startFunction("f")}
	second.record(call)
	second.failBy("f")
	wantPlanNote(t, second.dryPlan(&command.RetryExecution{Exec: second.id}), child.id.String())
}

// failMethodAfterFallback returns a failed caller of a method that has paid with its second provider.
func failMethodAfterFallback(w entityRig) protocol2Run {
	parent := protocol2Run{w.startFunction("f")}
	parent.record(entityChild("a"))
	method := w.next(`{}`)
	method.failCall(mainStep("pay", 0))
	method.completeCall(mainStep("fallback", 1))
	method.failAtStep()
	parent.failBy("a")
	return parent
}

func TestFailedMethodAcceptsAResultInsteadOfRunningAgain(t *testing.T) {
	w := newEntityRig(newTwin(t))
	parent := failMethodAfterFallback(w)
	wantPlanNote(t, parent.dryPlan(&command.RetryExecution{Exec: parent.id}), "in addition to its fallback")
	rerun := parent.correction("a", `{"result":1}`)
	rerun.AsResult = true
	w.must(rerun)
	w.settle()
	parent.wantCalls(`a completed 2 {"result":1}`)
	w.wantQueuedKeys("E.m.v1")
}

func TestSecondRetryOfAMethodNamesTheEffectsOfItsFirstCall(t *testing.T) {
	w := newEntityRig(newTwin(t))
	parent := failMethodAfterFallback(w)
	parent.retryAndLease()
	w.next(`{}`).failBy("")
	parent.failBy("a")
	plan := parent.dryPlan(&command.RetryExecution{Exec: parent.id})
	if wantPlanNote(t, plan, "an earlier retry has replaced"); !plan.NeedsConfirmation {
		t.Error("the plan needs no confirmation")
	}
}

func TestPartlyUndoneKeyedChildCanBeRestartedAfterItsParent(t *testing.T) {
	parent, call, debit := newProtocol2Run(t), callNamed(def.CallChild, "f"), localStep("debit")
	call.Key, debit.CompensatedBy = "k", "undo"
	parent.record(call)
	child := parent.leaseChild()
	child.completeCall(debit)
	child.completeCall(localStep("pay"))
	child.failAtStep()
	child.complete(child.mustPoll("undo"), `{}`)
	parent.failBy("f")
	parent.must(&command.RestartExecution{Exec: parent.id})
	parent.resume()
	parent.record(call)
	parent.failBy("f")

	restart := &command.RestartExecution{Exec: child.id}
	plan := child.dryPlan(restart)
	if restart.Confirm = plan.Digest; !plan.NeedsConfirmation {
		t.Error("the restart repeats a payment without confirmation")
	}
	child.must(restart)
	child.resume()
	child.then(command.ThenReturn)
	parent.retryAndLease()
	parent.wantCalls("f completed 2")
}

func TestPlanWarnsAboutKeptTimers(t *testing.T) {
	f := newProtocol2Run(t)
	f.failCall(mainStep("verify", 0))
	sleep := inMainBranch(callNamed(def.CallSleep, "sleep"))
	sleep.Millis = 1
	f.record(sleep)
	f.tick(1)
	f.failBy("")
	wantPlanNote(t, f.dryPlan(&command.RetryExecution{Exec: f.id, Steps: []string{"verify"}}), "expired timers are matched by position")
}

func TestPlanOfAMethodDoesNotTrustTheUUIDsOfItsBranches(t *testing.T) {
	w := newEntityRig(newTwin(t))
	parent := protocol2Run{w.startFunction("f")}
	parent.record(entityChild("a"))
	method := w.next(`{}`)
	method.completeCall(distinctStep("load", 1))
	method.record(callInItem(callNamed(def.CallValue, "uuid"), 1))
	method.completeCall(distinctStep("pay", 1))
	method.failAtStep()
	parent.failBy("a")
	if got, want := parent.dryPlan(&command.RetryExecution{Exec: parent.id}).Summary, `runs "pay", "ship" again with new`; !strings.Contains(got, want) {
		t.Errorf("got the summary %q, want one with %q", got, want)
	}
}
