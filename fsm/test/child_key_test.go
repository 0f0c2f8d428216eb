package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// keyedRun plays a function with keyed children. If archives is set, every finished execution is archived at once.
type keyedRun struct {
	callerRun
	archives bool
}

func withAndWithoutArchiving(t *testing.T, name string, test func(f keyedRun)) {
	for _, archives := range []bool{false, true} {
		t.Run(fmt.Sprint(name, "/archives=", archives), func(t *testing.T) {
			f := newKeyedCluster(t, "a")
			for _, child := range []string{"card", "invoice", "department"} {
				f.must(&command.RegisterFunction{Name: child, Version: 1, Protocol: 2})
				f.taskType(`{"name":"` + child + `.v1","responseTimeoutSeconds":86400}`)
			}
			test(keyedRun{f, archives})
		})
	}
}

func (f keyedRun) child(name string) keyedRun { return keyedRun{f.leased(name), f.archives} }

// calls makes a call, and serves its archive lookup.
func (f keyedRun) calls(c command.Call) {
	f.t.Helper()
	f.record(c)
	f.serveLookups(f.past)
	f.settle()
}

// load restores an execution and its relatives from the archive, as a node does before a repair.
func (f keyedRun) load(id types.ExecID) {
	seen := map[types.ExecID]bool{}
	for ids := []types.ExecID{id}; len(ids) > 0; ids = ids[1:] {
		if !seen[ids[0]] {
			seen[ids[0]] = true
			f.loadIfArchived(f.past, ids[0])
			ids = append(ids, view.Snapshot(f.a).Shelf().Relatives(ids[0])...)
		}
	}
}

func (f keyedRun) archiveFinished() {
	for range 3 {
		if f.settle(); f.archives {
			f.archiveAll()
		}
	}
}

// repairs confirms a repair of f, and leases the function again.
func (f keyedRun) repairs(b command.Body) *types.RepairPlan {
	f.t.Helper()
	f.archiveFinished()
	f.load(f.id)
	plan := f.dryPlan(b)
	b.(command.Confirmable).ConfirmationOptions().Confirm = plan.Digest
	f.must(b)
	f.archiveFinished()
	f.resume()
	return plan
}

func (f keyedRun) restarts() *types.RepairPlan {
	f.t.Helper()
	return f.repairs(&command.RestartExecution{Exec: f.id})
}

// wantRuns checks whether a finished child has been resumed.
func (f keyedRun) wantRuns(want bool) {
	f.t.Helper()
	if e, ok := f.a.Find(f.id); (ok && !e.Status.Terminal()) != want {
		f.t.Fatalf("got a running child: %t, want %t", !want, want)
	}
}

func (f keyedRun) wantOutcome(ref string, want state.CallOutcome) {
	f.t.Helper()
	if got := f.recorded(ref); got.Outcome != want {
		f.t.Fatalf("got %+v, want the outcome %d", got, want)
	}
}

func keyedChild(ref, key string) command.Call {
	return inMainBranch(keyedCall(def.CallChild, ref, key, `{}`))
}

func refundedStep(ref string) command.Call {
	c := payIn(ref)
	c.CompensatedBy = "undo"
	return c
}

// paysAndRefunds ends a child after it has refunded a payment, and returns the lease of that payment.
func (f keyedRun) paysAndRefunds() command.Leased {
	pay := f.pays(refundedStep("pay"))
	f.complete(pay, `{}`)
	f.failAtStep()
	f.complete(f.mustPoll("undo"), `{}`)
	return pay
}

// failsChild makes a call whose child fails at a step.
func (f keyedRun) failsChild(c command.Call) keyedRun {
	f.t.Helper()
	f.calls(c)
	child := f.child(c.Name)
	child.failAtStep()
	return child
}

func (f keyedRun) completesChild(c command.Call) keyedRun {
	f.t.Helper()
	f.calls(c)
	child := f.child(c.Name)
	child.returns(`{}`)
	return child
}

func TestRefundedPaymentOfAKeyedChildNeverGetsItsKeyAgain(t *testing.T) {
	for name, repair := range map[string]func(keyedRun) command.Body{
		"restart": func(f keyedRun) command.Body { return &command.RestartExecution{Exec: f.id} },
		"rerun":   func(f keyedRun) command.Body { return f.correction("card", "") },
		"retry":   func(f keyedRun) command.Body { return &command.RetryExecution{Exec: f.id} },
	} {
		withAndWithoutArchiving(t, name, func(f keyedRun) {
			keys := newKeyLog(t)
			for run := range 3 {
				if name != "retry" || run == 0 {
					f.calls(keyedChild("card", "k"))
				}
				f.serveLookups(f.past)
				keys.want(fmt.Sprint(name, run), f.child("card").paysAndRefunds())
				f.failBy("card")
				f.repairs(repair(f))
			}
		})
	}
}

func TestRestartedJSONParentGivesItsKeyedChildNewKeys(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.define(workflow("p", stepWith("sub", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"card","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}`)))
		id, keys := f.start("p", `{}`), newKeyLog(t)
		for run := range 3 {
			f.serveLookups(f.past)
			keys.want(fmt.Sprint(run), f.child("card").paysAndRefunds())
			f.archiveFinished()
			f.load(id)
			f.must(&command.RestartExecution{Exec: id})
		}
	})
}

func TestRefusedExecutionDoesNotGetTheKeysOfItsDeletedSuccessor(t *testing.T) {
	f, keys := keyedRun{callerRun: newKeyedCluster(t, "a")}, newKeyLog(t)
	start := &command.StartExecution{Name: "cart", Key: "k"}
	f.must(start)
	refused := f.child("cart")
	refused.report(command.AdvanceFunction{Then: command.ThenFail, InputRejected: true})
	successor := f.must(start).Exec
	keys.want("refunded", f.child("cart").paysAndRefunds())
	f.must(&command.DeleteExecution{Exec: successor})
	refused.repairs(&command.RetryExecution{Exec: refused.id})
	keys.want("repaired", refused.pays(refundedStep("pay")))
}

func TestReplacementOfAKeyedChildKeepsItsKeysInRestores(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		keys := newKeyLog(t)
		f.calls(keyedChild("card", "k"))
		keys.want("first", f.child("card").paysAndRefunds())
		f.failBy("card")
		f.restarts()
		for _, w := range f.withRestores() {
			restored := keyedRun{callerRun{f.in(w), f.past}, f.archives}
			restored.calls(keyedChild("card", "k"))
			keys.want("second", restored.child("card").pays(refundedStep("pay")))
		}
	})
}

// afterFailure holds the calls that follow the failure of a keyed child, and the end of their function.
type afterFailure struct {
	item    uint32 // of the failed call
	calls   []command.Call
	cause   string // "ship" is a later step that fails, and "" is the function's own error
	wraps   bool   // the function raises its own error after "ship" has failed
	resumes bool
	warns   bool // of a possible fallback
}

func failureCases() map[string]afterFailure {
	invoice, alert, next := keyedChild("invoice", "k"), mainStep("alert", 1), keyedChild("card__2", "k2")
	handler := next
	handler.Branch.Handler, handler.Branch.SeenFailure = true, 1
	return map[string]afterFailure{
		"keyed fallback":            {calls: []command.Call{invoice}, cause: "ship"},
		"step as fallback":          {calls: []command.Call{alert}, cause: "ship"},
		"second provider":           {calls: []command.Call{next}, cause: "ship"},
		"fallback and own error":    {calls: []command.Call{alert}},
		"handler and own error":     {calls: []command.Call{handler}},
		"fallback in an item":       {item: 1, calls: []command.Call{callInItem(alert, 1)}},
		"keyed fallback of a batch": {item: 1, calls: []command.Call{invoice}},
		"work after a batch":        {item: 1, calls: []command.Call{alert}, cause: "ship"},
		"uncaught":                  {cause: "card", resumes: true},
		"alert and raise":           {calls: []command.Call{alert}, cause: "card", resumes: true, warns: true},
		"second provider, wrapped":  {calls: []command.Call{next}, wraps: true},
		"second pass, wrapped":      {item: 1, calls: []command.Call{alert}, wraps: true},
		"wrapped":                   {resumes: true},
		"declined fallback":         {cause: "ship", resumes: true},
		"other item":                {item: 1, calls: []command.Call{callInItem(alert, 2)}, cause: "ship", resumes: true},
		"collected with a report":   {item: 1, calls: []command.Call{callInItem(next, 2), alert}, resumes: true, warns: true},
		"collected":                 {item: 1, calls: []command.Call{callInItem(next, 2)}, resumes: true},
		"collected in a loop":       {calls: []command.Call{next, alert}, resumes: true, warns: true},
	}
}

// play returns the failed child and its call.
func (c afterFailure) play(f keyedRun) (keyedRun, command.Call) {
	call := keyedChild("card", "k")
	if c.item != 0 {
		call = callInItem(call, c.item)
	}
	card := f.failsChild(call)
	for _, later := range c.calls {
		if later.Kind == def.CallChild {
			f.completesChild(later)
		} else {
			f.completeCall(later)
		}
	}
	if c.cause == "ship" || c.wraps {
		f.failCall(mainStep("ship", 1))
	}
	f.failBy(c.cause)
	return card, call
}

// actionOf returns the action for the failed call with a name.
func actionOf(p *types.RepairPlan, name string) types.RepairAction {
	for _, g := range p.Groups {
		if g.Name == name && g.Calls[0].Outcome == types.PlannedFailed {
			return g.Action
		}
	}
	return 0
}

func wantPlanWarning(t testing.TB, p *types.RepairPlan, text string, want bool) {
	t.Helper()
	if strings.Contains(strings.Join(p.Warnings, "\n"), text) != want {
		t.Errorf("got the warnings %q, want one with %q: %t", p.Warnings, text, want)
	}
}

func TestRestartResumesAKeyedChildUnlessItsFailureWasAnswered(t *testing.T) {
	for name, c := range failureCases() {
		withAndWithoutArchiving(t, name, func(f keyedRun) {
			card, call := c.play(f)
			f.taskType(`{"name":"card","retryCount":2,"retryDelaySeconds":0}`)
			plan, action, note := f.restarts(), types.RepairKeep, "gets its old error"
			if c.resumes {
				action, note = types.RepairSameKey, "resumes that child"
			}
			if wantPlanNote(f.t, plan, note); actionOf(plan, "card") != action {
				f.t.Errorf("got the plan %+v, want the action %d", plan.Groups, action)
			}
			wantPlanWarning(f.t, plan, "if that work was a fallback", c.warns)
			f.calls(call)
			if card.wantRuns(c.resumes); c.resumes {
				return
			}
			f.wantOutcome("card", state.CallFailed)
			f.failBy("card") // The fallback of the first run is still in effect.
			f.restarts()
			f.calls(call)
			card.wantRuns(false)
		})
	}
}

func TestAnsweredFailureOfACompensatedChildGetsNoNewChild(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.calls(keyedChild("card", "k"))
		f.child("card").paysAndRefunds()
		f.completesChild(keyedChild("invoice", "k"))
		f.failAtStep()
		f.restarts()
		f.calls(keyedChild("card", "k"))
		f.wantOutcome("card", state.CallFailed)
	})
}

func TestKeyedChildThatLostARaceToItsFallbackStaysCanceled(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.calls(keyedChild("card", "k"))
		card := f.child("card")
		card.record(signalWait("go"))
		f.completeCall(mainStep("timer", 0))
		f.report(command.AdvanceFunction{Drops: []string{"card"}})
		card.then(command.ThenCanceled)
		f.completesChild(keyedChild("invoice", "k"))
		f.failAtStep()
		f.restarts()
		f.calls(keyedChild("card", "k"))
		card.wantRuns(false)
	})
}

func TestRestartResumesAnInterruptedKeyedChild(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.calls(keyedChild("card", "k"))
		card := f.child("card")
		card.record(signalWait("go"))
		f.completeCall(mainStep("reserve", 0))
		f.failAtStep()
		card.then(command.ThenCanceled)
		f.restarts()
		f.calls(keyedChild("card", "k"))
		card.wantRuns(true)
	})
}

func TestOperatorCanResumeAnAnsweredChild(t *testing.T) {
	answered := failureCases()["keyed fallback"]
	for name, resume := range map[string]func(f, card keyedRun){
		"rerun from it": func(f, _ keyedRun) {
			f.repairs(f.correction("card", ""))
			f.calls(keyedChild("card", "k"))
		},
		"retry its call": func(f, _ keyedRun) { f.repairs(&command.RetryExecution{Exec: f.id, Calls: []string{"card"}}) },
		"retry its step": func(f, _ keyedRun) { f.repairs(&command.RetryExecution{Exec: f.id, Steps: []string{"card"}}) },
		"retry it":       func(_, card keyedRun) { card.repairs(&command.RetryExecution{Exec: card.id}) },
	} {
		for _, restarted := range []bool{false, true} {
			withAndWithoutArchiving(t, fmt.Sprint(name, "/restarted=", restarted), func(f keyedRun) {
				card, call := answered.play(f)
				if restarted {
					f.restarts()
					f.calls(call)
					f.calls(keyedChild("invoice", "k"))
					f.failAtStep()
				}
				resume(f, card)
				card.wantRuns(true)
			})
		}
	}
}

func TestRerunFromAnAnsweredChildWarnsOfItsFallback(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		failureCases()["keyed fallback"].play(f)
		wantPlanWarning(f.t, f.repairs(f.correction("card", "")), "if that work was a fallback", true)
	})
}

func TestWarningOfAKeyedChildOutlivesARunThatEndsBeforeIt(t *testing.T) {
	for name, warns := range map[string]bool{"alert and raise": true, "uncaught": false} {
		withAndWithoutArchiving(t, name, func(f keyedRun) {
			failureCases()[name].play(f)
			f.restarts()
			f.failAtStep()
			wantPlanWarning(f.t, f.repairs(&command.RetryExecution{Exec: f.id}), "an earlier repair has warned", warns)
			f.must(&command.TerminateExecution{Exec: f.id})
			wantPlanWarning(f.t, f.restarts(), "an earlier repair has warned", warns)
		})
	}
}

func TestRerunFromAnEarlierCallKeepsAnAnsweredFailure(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.completeCall(mainStep("load", 0))
		card, call := failureCases()["keyed fallback"].play(f)
		f.repairs(f.correction("load", ""))
		f.calls(call)
		card.wantRuns(false)
	})
}

func TestAdviceNeverRerunsFromAnAnsweredChild(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.record(undoOf("hold"))
		failureCases()["keyed fallback"].play(f)
		f.wantUndone("hold")
		if advice, err := view.SafestRepair(view.Snapshot(f.a), nil, f.id); err != nil || !strings.Contains(advice, "pawl execution restart") {
			f.t.Errorf("got the advice %q and %v, want a restart", advice, err)
		}
	})
}

func TestKeyedChildOfAnEarlierRoundKeepsItsFailure(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		card := f.failsChild(keyedChild("card", "k"))
		f.completesChild(keyedChild("invoice", "k"))
		f.then(command.ThenContinue)
		f.resume()
		f.failAtStep()
		f.repairs(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"n":1}`)})
		f.calls(keyedChild("card", "k"))
		card.wantRuns(false)
		f.failBy("card")
		f.restarts()
		f.calls(keyedChild("card", "k"))
		card.wantRuns(true)
	})
}

// failPayroll funds a payroll whose department has a failed keyed child, and refunds it. end finishes the department and f.
func failPayroll(f keyedRun, end func(department keyedRun)) (employee keyedRun) {
	f.complete(f.pays(refundedStep("fund")), `{}`)
	f.calls(keyedChild("department", ""))
	department := f.child("department")
	department.completesChild(keyedChild("invoice", "paid"))
	employee = department.failsChild(keyedChild("card", "k"))
	end(department)
	f.complete(f.mustPoll("undo"), `{}`)
	return employee
}

// callsEmployees makes the calls of failPayroll up to the failed one, and returns the new department.
func (f keyedRun) callsEmployees() keyedRun {
	f.complete(f.pays(refundedStep("fund")), `{}`)
	f.calls(keyedChild("department", ""))
	department := f.child("department")
	department.calls(keyedChild("invoice", "paid"))
	department.wantOutcome("invoice", state.CallCompleted)
	department.calls(keyedChild("card", "k"))
	return department
}

func TestRestartResumesAKeyedGrandchild(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		employee := failPayroll(f, func(department keyedRun) { department.failBy("card"); f.failBy("department") })
		for range 2 {
			if plan := f.restarts(); actionOf(plan, "department") != types.RepairNewKey || actionOf(plan, "card") != types.RepairSameKey {
				f.t.Errorf("got the plan %+v, want a new department that resumes its child", plan.Groups)
			}
			department := f.callsEmployees()
			employee.wantRuns(true)
			employee.failLease(employee.mustPoll("ship"), true)
			employee.resume()
			employee.failBy("ship")
			department.failBy("card")
			f.failBy("department")
			f.complete(f.mustPoll("undo"), `{}`)
		}
	})
}

func TestKeyedGrandchildThatKeepsItsErrorCanBeRepaired(t *testing.T) {
	for name, end := range map[string]func(f, department keyedRun){
		"answered by the department": func(f, department keyedRun) {
			department.completeCall(mainStep("cheque", 2))
			department.failBy("")
			f.failBy("department")
		},
		"answered by the root": func(f, department keyedRun) {
			department.failBy("card")
			f.completeCall(mainStep("cheque", 2))
			f.failAtStep()
		},
		"completed department": func(f, department keyedRun) { department.returns(`{}`); f.failAtStep() },
	} {
		withAndWithoutArchiving(t, name, func(f keyedRun) {
			employee := failPayroll(f, func(department keyedRun) { end(f, department) })
			if notes := strings.Join(f.restarts().Notes, "\n"); !strings.Contains(notes, "old error") && !strings.Contains(notes, "old results or errors") {
				f.t.Errorf("got the notes %q, want one about the old error", notes)
			}
			department := f.callsEmployees()
			department.wantOutcome("card", state.CallFailed)
			department.failBy("card")
			f.failBy("department")
			f.complete(f.mustPoll("undo"), `{}`)

			f.load(employee.id)
			retry := &command.RetryExecution{Exec: employee.id}
			wantRejected(f.t, f.do(retry), command.Conflict, "runs without its parent")
			if f.must(&command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{employee.id}}).Items[0].Rejection == nil {
				f.t.Fatal("a bulk retry has resumed the child without its parent")
			}
			employee.repairs(retry)
			employee.complete(employee.mustPoll("ship"), `{}`)
			employee.returns(`{}`)
			f.restarts()
			f.callsEmployees().wantOutcome("card", state.CallCompleted)
		})
	}
}

// undoPayout makes a keyed call, registers a compensation, and fails.
func undoPayout(f keyedRun, call command.Call) (payout keyedRun, key command.Leased) {
	f.calls(call)
	payout = f.child("card")
	key = payout.pays(payIn("pay"))
	payout.complete(key, `{}`)
	payout.returns(`{}`)
	f.record(inMainBranch(undoOf("payout")))
	f.failAtStep()
	f.wantUndone("payout")
	return payout, key
}

func strictKeyedCall(kind def.CallKind) command.Call {
	c := inMainBranch(keyedCall(kind, "card", "k", `{}`))
	c.Strict = true
	return c
}

func TestStrictCallDoesNotJoinUndoneWork(t *testing.T) {
	for _, kind := range []def.CallKind{def.CallChild, def.CallStart} {
		for _, decision := range []string{"new work", "join", "restart the child", "complete", "fail"} {
			withAndWithoutArchiving(t, fmt.Sprint(kind, "/", decision), func(f keyedRun) {
				keys, call := newKeyLog(t), strictKeyedCall(kind)
				payout, first := undoPayout(f, call)
				keys.want("undone", first)
				wantPlanNote(f.t, f.restarts(), "may have undone")
				f.must(&command.TerminateExecution{Exec: f.id}) // The mark outlives a run that does not reach the call.
				f.restarts()
				f.calls(call)
				f.wantParkedCalls(1)
				f.wantResolved(0, command.ResolveParked{Action: command.ResumeParked, Step: "card"})
				f.archiveFinished()
				resolve, want := command.ResolveParked{Action: command.ResumeParked, Exec: f.id, Ref: "card"}, state.CallCompleted
				switch decision {
				case "new work":
					resolve.NewWork = true
				case "restart the child":
					payout.restarts()
					payout.returns(`{}`)
				case "complete":
					resolve.Action, resolve.Result = command.CompleteParked, []byte(`{}`)
				case "fail":
					resolve.Action, want = command.FailParked, state.CallFailed
				}
				f.wantResolved(1, resolve)
				if f.serveLookups(f.past); resolve.NewWork {
					second := f.child("card")
					f.complete(keys.want("repeated", second.pays(payIn("pay"))), `{}`)
					second.returns(`{}`)
				}
				f.wantNotReady("card")
				f.wantParkedCalls(0)
				f.wantOutcome("card", want)
				if listed := f.execution(f.id).Uncertain.UndeliveredCalls == 1; listed != (decision == "join") {
					f.t.Errorf("got a listed call: %t, want it only for a join", listed)
				}
			})
		}
	}
}

func TestOtherCallsListTheirJoinOfUndoneWork(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		undoPayout(f, keyedChild("card", "k"))
		f.repairs(f.correction("card", ""))
		f.calls(keyedChild("card", "k"))
		f.wantOutcome("card", state.CallCompleted)
		f.wantListedKinds(f.id, state.Undelivered)
	})
}

func TestJoinInsideAnUndoneChildIsParked(t *testing.T) {
	for _, undoneBy := range []string{"root", "root's declaration", "department", "department before a retry"} {
		withAndWithoutArchiving(t, undoneBy, func(f keyedRun) {
			call, repair := keyedChild("department", ""), command.Body(&command.RestartExecution{Exec: f.id})
			if undoneBy == "root's declaration" {
				call.CompensatedBy = "invoice"
			}
			f.calls(call)
			department := f.child("department")
			if strings.HasPrefix(undoneBy, "department") {
				undoPayout(department, strictKeyedCall(def.CallChild))
				f.failBy("department")
			} else {
				department.completesChild(strictKeyedCall(def.CallChild))
				department.returns(`{}`)
			}
			switch undoneBy {
			case "root":
				f.record(undoOf("department"))
				f.failAtStep()
				f.wantUndone("department")
			case "root's declaration":
				f.failAtStep()
				f.child("invoice").returns(`{}`)
			case "department before a retry":
				repair = &command.RetryExecution{Exec: f.id}
			}
			if wantPlanNote(f.t, f.repairs(repair), "may have undone"); undoneBy != "department before a retry" {
				f.calls(call)
			}
			department = f.child("department")
			department.calls(strictKeyedCall(def.CallChild))
			department.wantParkedCalls(1)
		})
	}
}

func TestJoinOfAnUndoneRoundIsParked(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.completesChild(strictKeyedCall(def.CallChild))
		f.record(undoOf("payout"))
		f.report(command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.KeepCompensations})
		f.resume()
		f.failAtStep()
		f.wantUndone("payout")
		f.repairs(&command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"n":1}`)})
		f.calls(strictKeyedCall(def.CallChild))
		f.wantParkedCalls(1)
	})
}

func TestCompensationThatPrecedesAllEffectsParksALaterJoin(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		f.record(inMainBranch(undoOf("payout")))
		f.completesChild(strictKeyedCall(def.CallChild))
		f.failAtStep()
		f.wantUndone("payout")
		wantPlanNote(f.t, f.restarts(), "may have undone")
		f.calls(strictKeyedCall(def.CallChild))
		f.wantParkedCalls(1)
	})
}

func TestPlanWarnsIfOtherWorkMayHaveUndoneAKeyedChild(t *testing.T) {
	for _, undoneBy := range []string{"a compensation", "an error handler", "nothing"} {
		withAndWithoutArchiving(t, undoneBy, func(f keyedRun) {
			if f.completeCall(mainStep("load", 0)); undoneBy == "a compensation" {
				f.record(inMainBranch(undoOf("payout")))
			}
			f.completesChild(strictKeyedCall(def.CallChild))
			if f.failCall(mainStep("ship", 2)); undoneBy == "an error handler" {
				f.completeCall(mainStep("claw_back", 3))
			}
			if f.failBy("ship"); undoneBy == "a compensation" {
				f.wantUndone("payout")
			}
			wantPlanWarning(f.t, f.restarts(), "if that has undone the work", undoneBy != "nothing")
			f.calls(strictKeyedCall(def.CallChild))
			f.wantOutcome("card", state.CallCompleted)
		})
	}
}

func TestUnrelatedCompensationsDoNotParkAJoin(t *testing.T) {
	for _, name := range []string{"registered before", "declared", "other item", "not run"} {
		withAndWithoutArchiving(t, name, func(f keyedRun) {
			call := callInItem(strictKeyedCall(def.CallChild), 1)
			if name == "registered before" {
				f.complete(f.pays(payIn("pay")), `{}`)
				f.record(undoOf("hold"))
			}
			f.completesChild(call)
			switch name {
			case "declared":
				f.complete(f.pays(refundedStep("pay")), `{}`)
			case "other item":
				f.record(callInItem(undoOf("hold"), 2))
			case "not run":
				f.record(undoOf("payout"))
				f.must(&command.TerminateExecution{Exec: f.id})
			}
			if name != "not run" {
				f.failAtStep()
				f.complete(f.mustPoll("undo"), `{}`)
			}
			wantPlanNote(f.t, f.restarts(), "gets its old result")
			f.calls(call)
			f.wantOutcome("card", state.CallCompleted)
			f.wantUncertain()
		})
	}
}

func TestContinuationWithAnUnknownOutcomeIsReported(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		f := newProtocol2Run(t)
		f.taskType(`{"name":"charge","retryCount":0}`)
		f.failStep(f.record(localStep("charge"))[0], terminal)
		for _, then := range []command.Then{command.ThenContinue, command.ThenContinue, command.ThenReturn} {
			if f.report(command.AdvanceFunction{Then: then, Strict: true}); then == command.ThenContinue {
				f.resume()
			}
			if got := f.explanation(); strings.Contains(got, `unknown outcome, most recently "charge"`) == terminal {
				t.Errorf("got %q, want a report: %t", got, !terminal)
			}
		}
	}
}

func TestTooManyMarksApplyToAllKeyedChildren(t *testing.T) {
	withAndWithoutArchiving(t, "", func(f keyedRun) {
		card := f.failsChild(keyedChild("card", "k"))
		s := view.StateOf(view.Snapshot(f.a).Shelf().View())
		var marks function.ChildMarks
		for n := range uint64(function.MaxChildMarks + 1) {
			marks.Set(s, function.MarkAnswered, types.ExecID{Lo: n + 1})
		}
		stored, _ := s.Find(f.id)
		e := *stored
		marks.Store(s, &e)
		child, _ := s.Find(card.id)
		if size := e.Links.ChildMarks.Encoded.Size(); size != 16 || !function.FailureWasAnswered(s, &e, child) {
			f.t.Errorf("got %d bytes of marks, want one mark that covers every child", size)
		}
	})
}
