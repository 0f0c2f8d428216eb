package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const replacesForwardOnly = "would replace a forward-only function"

// ancestorRig has the classic function f and the forward-only function pay.
type ancestorRig struct{ entityRig }

func newAncestorRig(t *testing.T) ancestorRig {
	w := ancestorRig{entityRig{newTwin(t)}}
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	w.must(&command.RegisterFunction{Name: "pay", Version: 1, Protocol: 2, Strict: true, ForwardOnly: true})
	w.define(workflow("middle", childStepOf("pay")), workflow("detaches", detachedStepOf("pay")))
	return w
}

func childStepOf(name string) string {
	return fmt.Sprintf(`{"name":"sub","taskReferenceName":"sub","type":"SUB_WORKFLOW","subWorkflowParam":{"name":%q}}`, name)
}

func detachedStepOf(name string) string {
	return fmt.Sprintf(`{"name":"start","taskReferenceName":"start","type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":%q}}}`, name)
}

func (w ancestorRig) startWorkflow(steps ...string) types.ExecID {
	w.t.Helper()
	w.must(&command.PutDefinition{Source: []byte(workflow("root", steps...)), Overwrite: true})
	return w.start("root", `{}`)
}

func (w ancestorRig) send(f protocol2Run, c command.AdvanceFunction) *command.Advanced {
	w.t.Helper()
	c.Rules, c.Strict = command.Rules06, true
	return f.report(c)
}

// endPayment runs the next execution of pay. It is "completed", fails after it has "charged", or is "declined".
func (w ancestorRig) endPayment(outcome string) protocol2Run {
	w.t.Helper()
	f := w.leaseFrom("pay.v1")
	charge := w.send(f, command.AdvanceFunction{Calls: []command.Call{localStep("charge")}}).Receipts[0]
	end := command.AdvanceFunction{Then: command.ThenFail}
	if outcome == "declined" {
		f.failStep(charge, true)
		end.Cause = "charge"
	} else if f.finish(charge, `{}`); outcome == "completed" {
		end.Then = command.ThenReturn
	}
	w.send(f, end)
	w.settle()
	return f
}

func (w ancestorRig) failTask(q command.Queue) types.TaskID {
	w.t.Helper()
	l := w.mustPoll(q)
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	w.settle()
	return l.Task
}

// wantRefused checks that each repair and its dry run are refused, without a plan that could be confirmed.
func (w ancestorRig) wantRefused(repairs ...command.Body) {
	w.t.Helper()
	for _, b := range repairs {
		dry, err := view.DryRun(view.Snapshot(w.a), nil, b)
		if wantRejected(w.t, dry, command.Conflict, replacesForwardOnly); err != nil || dry.Rejection.Plan != nil {
			w.t.Fatalf("got %v and the plan %+v, want neither", err, dry.Rejection.Plan)
		}
		wantRejected(w.t, w.do(b), command.Conflict, replacesForwardOnly)
	}
}

// wantReplaced checks that the payment has stayed finished, and whether a new one with other step keys has started.
func (w ancestorRig) wantReplaced(old protocol2Run, want bool) {
	w.t.Helper()
	w.settle()
	old.wantEnd(types.Failed, "")
	l, started := w.poll("pay.v1")
	if started != want {
		w.t.Fatalf("got a new payment: %t, want %t", started, want)
	}
	if before, _ := w.a.Find(old.id); started {
		if next, _ := w.a.Find(l.Task.Exec); next.Work() == before.Work() {
			w.t.Fatal("the new payment has the idempotency keys of the old one")
		}
	}
}

// failTree starts a root that reaches pay through child, and fails it by the outcome of the payment.
func (w ancestorRig) failTree(root, child, outcome string) (types.ExecID, protocol2Run) {
	w.t.Helper()
	if root == "json" {
		return w.startWorkflow(childStepOf(child)), w.endPayment(outcome)
	}
	f, call := protocol2Run{w.startFunction("f")}, callNamed(def.CallChild, child)
	if root == "keyed" {
		call.Key = "k"
	}
	f.record(call)
	payment := w.endPayment(outcome)
	f.failBy(child)
	w.settle()
	return f.id, payment
}

func TestAncestorIsNotRepairedPastForwardOnlyEffects(t *testing.T) {
	for _, root := range []string{"json", "function", "keyed"} {
		for _, child := range []string{"pay", "middle"} {
			t.Run(root+" "+child, func(t *testing.T) {
				w := newAncestorRig(t)
				id, payment := w.failTree(root, child, "charged")
				repairs := []command.Body{&command.RetryExecution{Exec: id}, &command.RetryExecution{Exec: id, ResumeSubworkflows: true},
					&command.RestartExecution{Exec: id}, &command.RerunExecution{Exec: id}, &command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}}}
				w.wantRefused(repairs...)
				if r := w.do(&command.RerunExecution{Exec: id, Task: payment.lease.Task}); r.Rejection == nil {
					t.Fatal("a rerun through the ancestor has revived the payment")
				}
				item := w.must(&command.Bulk{Verb: command.BulkRestart, IDs: []types.ExecID{id}}).Items[0]
				wantRejected(t, command.Result{Rejection: item.Rejection}, command.Conflict, replacesForwardOnly)
				if advice := w.safestRepair(id, "no repair is possible"); strings.Contains(advice, "`pawl") {
					t.Errorf("got %q, want no command", advice)
				}
				w.wantReplaced(payment, false)
				w.must(&command.DeleteExecution{Exec: payment.id, Force: true})
				w.settle()
				w.wantRefused(repairs...)
			})
		}
	}
}

func TestAncestorReplacesAForwardOnlyChildThatLeftNothing(t *testing.T) {
	for _, root := range []string{"json", "function", "keyed"} {
		for _, child := range []string{"pay", "middle"} {
			t.Run(root+" "+child, func(t *testing.T) {
				w := newAncestorRig(t)
				id, payment := w.failTree(root, child, "declined")
				w.must(&command.RetryExecution{Exec: id, ResumeSubworkflows: true})
				w.wantReplaced(payment, true)
			})
		}
	}
}

func TestAncestorRetriesAutomaticallyOnlyIfNothingIsLeft(t *testing.T) {
	for _, child := range []string{"pay", "middle"} {
		for _, outcome := range []string{"charged", "declined"} {
			w := newAncestorRig(t)
			w.taskType(`{"name":"retried","retryCount":1,"retryDelaySeconds":1}`)
			id := w.startWorkflow(strings.Replace(childStepOf(child), `"sub"`, `"retried"`, 1))
			payment := w.endPayment(outcome)
			if got := w.execution(id).Status; got.Terminal() != (outcome == "charged") {
				t.Fatalf("%s, %s: the root is %s", child, outcome, got)
			}
			w.tick(2000)
			w.wantReplaced(payment, outcome == "declined")
		}
	}
}

func TestAncestorKeepsCompletedForwardOnlyWork(t *testing.T) {
	for name, step := range map[string]string{
		"child": childStepOf("pay"), "grandchild": childStepOf("middle"), "detached": detachedStepOf("pay"),
		"child of a detached workflow": detachedStepOf("middle"), "detached by a child": childStepOf("detaches"),
	} {
		t.Run(name, func(t *testing.T) {
			w := newAncestorRig(t)
			w.restoreEvery = 1
			past := &outside{kept: map[types.ExecID]*types.Kept{}}
			w.told = past.take
			w.must(&command.SetStay{For: command.MinStay})
			id := w.startWorkflow(step, plainStep("mail"))
			payment := w.endPayment("completed")
			w.failTask("mail")
			w.wantRefused(&command.RestartExecution{Exec: id})
			w.archiveAll()
			if _, found := w.a.Find(payment.id); found {
				t.Fatal("the payment was not archived")
			}
			w.recall(past.kept[id])
			w.wantRefused(&command.RestartExecution{Exec: id}, &command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1}})
			w.safestRepair(id, "pawl execution retry")
			w.must(&command.RetryExecution{Exec: id})
			w.must(&command.RerunExecution{Exec: id, Task: w.failTask("mail")})
			w.mustPoll("mail")
		})
	}
}

func TestAncestorResumesAClassicChildAroundForwardOnlyWork(t *testing.T) {
	w := newAncestorRig(t)
	w.must(&command.RegisterFunction{Name: "pay", Version: 1, Protocol: 2}) // Only its first report selects the rules.
	w.define(workflow("order", childStepOf("pay"), plainStep("mail")))
	id := w.startWorkflow(childStepOf("order"))
	w.endPayment("completed")
	w.failTask("mail")
	w.wantRefused(&command.RetryExecution{Exec: id})
	w.safestRepair(id, "--resume-children")
	w.must(&command.RetryExecution{Exec: id, ResumeSubworkflows: true})
	w.mustPoll("mail")
}

func TestAncestorRemembersForwardOnlyWorkOfEarlierRounds(t *testing.T) {
	w := newAncestorRig(t)
	id := w.startWorkflow(childStepOf("f"))
	f := w.leaseFrom("f.v1")
	f.record(callNamed(def.CallStart, "pay"))
	w.endPayment("completed")
	f.then(command.ThenContinue)
	w.settle()
	w.leaseFrom("f.v1").then(command.ThenFail)
	w.settle()
	w.wantRefused(&command.RestartExecution{Exec: id}, &command.RerunExecution{Exec: f.id, WorkflowInput: []byte(`{"n":2}`)})
	w.dryPlan(&command.RestartExecution{Exec: f.id}) // It repeats only the last round.
}

func TestAncestorRemembersForwardOnlyWorkOfDeletedIterations(t *testing.T) {
	w := newAncestorRig(t)
	id := w.startWorkflow(`{"name":"l","taskReferenceName":"l","type":"DO_WHILE","inputParameters":{"keepLastN":1},"loopCondition":"true","loopOver":[
		{"name":"if","taskReferenceName":"if","type":"SWITCH","evaluatorType":"value-param","expression":"x","inputParameters":{"x":"${l.output.iteration}"},
		"decisionCases":{"1":[` + childStepOf("pay") + `]},"defaultCase":[` + plainStep("mail") + `]}]}`)
	payment := w.endPayment("completed")
	w.complete(w.mustPoll("mail"), `{}`)
	w.complete(w.mustPoll("mail"), `{}`)
	w.failTask("mail")
	if _, found := w.a.FindTask(w.execution(payment.id).Parent); found {
		t.Fatal("the loop has not deleted its first iteration")
	}
	w.wantRefused(&command.RestartExecution{Exec: id})
	w.must(&command.RetryExecution{Exec: id})
}

func TestAncestorJumpsOnlyPastForwardOnlyWork(t *testing.T) {
	w := newAncestorRig(t)
	id := w.startWorkflow(`{"name":"if","taskReferenceName":"if","type":"SWITCH","evaluatorType":"value-param","expression":"x",
		"inputParameters":{"x":"no"},"decisionCases":{"yes":[`+plainStep("before")+`]}}`, childStepOf("pay"), plainStep("after"))
	wantRejected(t, w.do(&command.JumpTo{Exec: id, Ref: "before"}), command.Conflict, replacesForwardOnly)
	w.must(&command.JumpTo{Exec: id, Ref: "after"})
}

func TestAncestorRepeatsAForwardOnlyCompensationOnlyIfNothingIsLeft(t *testing.T) {
	for _, outcome := range []string{"charged", "declined"} {
		w := newAncestorRig(t)
		f, call := protocol2Run{w.startFunction("f")}, callNamed(def.CallChild, "f")
		call.CompensatedBy = "pay"
		f.record(call)
		f.leaseChild().then(command.ThenReturn)
		f.then(command.ThenFail)
		payment := w.endPayment(outcome)
		if outcome == "declined" {
			w.must(&command.CompensateExecution{Exec: f.id})
			w.mustPoll("pay.v1")
			continue
		}
		w.wantRefused(&command.CompensateExecution{Exec: f.id}, &command.CompensateExecution{Exec: f.id, Run: []uint32{1}},
			&command.RerunExecution{Exec: f.id, Task: w.execution(payment.id).Parent})
		w.must(&command.CompensateExecution{Exec: f.id, Dismiss: []uint32{1}})
	}
}
