//go:build unix

package ledger_test

import (
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// failedChild returns the evidence of a child that has made one payment in the task t1, and has then failed.
func failedChild() *evidence {
	e := &evidence{root: "root", taken: map[string]int{}, parents: map[string]string{"child": "root"}, executions: map[string]*apiv1.GetExecutionResponse{
		"root": {Execution: &apiv1.Execution{Id: "root", Status: apiv1.Execution_FAILED}},
		"child": {Execution: &apiv1.Execution{Id: "child", Status: apiv1.Execution_FAILED},
			Tasks: []*apiv1.Task{{Id: "t1", ExecutionId: "child", Ref: "pay", Status: apiv1.Task_COMPLETED}}},
	}}
	e.program = &node{Op: "pay", ID: "p1"}
	e.apply(request{Item: "p1", Key: "a", Execution: "child", Ref: "pay"}, e.program)
	return e
}

func TestOnlyAConfirmedPlanAllowsARepeatedPayment(t *testing.T) {
	const newKey, sameKey = apiv1.RepairGroup_NEW_KEY, apiv1.RepairGroup_SAME_KEY
	for _, c := range []struct {
		operation, task                 string
		action                          apiv1.RepairGroup_Action
		confirmed, compensated, allowed bool
	}{
		{"restart", "t1", newKey, true, false, true},
		{"restart", "t1", newKey, false, false, false},
		{"restart", "t1", sameKey, true, false, false},
		{"restart", "t2", newKey, true, false, false},
		{"retry", "t1", newKey, true, true, true},
		{"retry", "t1", newKey, true, false, false},
		{"recover", "t1", newKey, true, true, false},
	} {
		e := failedChild()
		e.executions["child"].Tasks = append(e.executions["child"].Tasks, &apiv1.Task{ExecutionId: "child", Compensation: c.compensated})
		group := &apiv1.RepairGroup{Action: c.action, Count: 1, Calls: []*apiv1.PlannedCall{{TaskId: c.task}}, NeedsConfirmation: c.confirmed}
		e.applyPlan(operation{disturbance: disturbance{action: c.operation}}, &apiv1.RepairPlan{NeedsConfirmation: c.confirmed, Groups: []*apiv1.RepairGroup{group}})
		_, p := e.apply(request{Item: "p1", Key: "b"}, e.program)
		if v := e.checkCount(p); (v == nil) != c.allowed {
			t.Errorf("got the violation %v for %+v", v, c)
		}
	}
}

func TestRecoveryReplacesOnlyAJSONChildWithoutATaskToResume(t *testing.T) {
	for _, c := range []struct {
		last                     apiv1.Task_Status
		json, confirmed, allowed bool
	}{
		{apiv1.Task_COMPLETED, true, true, true},
		{apiv1.Task_COMPLETED, true, false, false},
		{apiv1.Task_COMPLETED, false, true, false},
		{apiv1.Task_CANCELED, true, true, false},
	} {
		e := failedChild()
		child := e.executions["child"]
		e.json, child.Execution.Status = c.json, apiv1.Execution_TERMINATED
		child.Tasks = append(child.Tasks, &apiv1.Task{Id: "t2", ExecutionId: "child", Ref: "ship", Status: c.last})
		group := &apiv1.RepairGroup{Action: apiv1.RepairGroup_NEW_KEY, Count: 1, Calls: []*apiv1.PlannedCall{{TaskId: "t1"}}, NeedsConfirmation: c.confirmed}
		e.applyPlan(operation{disturbance: disturbance{action: "recover"}}, &apiv1.RepairPlan{NeedsConfirmation: c.confirmed, Groups: []*apiv1.RepairGroup{group}})
		_, p := e.apply(request{Item: "p1", Key: "b"}, e.program)
		if v := e.checkCount(p); (v == nil) != c.allowed {
			t.Errorf("got the violation %v for %+v", v, c)
		}
	}
}

func TestOnlyAResumedHandlerOfABranchAllowsAnotherRecovery(t *testing.T) {
	handle := func(payment, alert string) *node {
		return &node{Op: "handle", Body: []*node{seq(&node{Op: "pay", ID: payment}), seq(&node{Op: "pay", ID: alert})}}
	}
	e := &evidence{}
	e.program = seq(&node{Op: "each", Body: []*node{handle("p1", "p2")}}, handle("p3", "p4"))
	before := []call{{request: request{Item: "p2_0"}}}
	for item, want := range map[string]int{"p2_1": 1, "p2_0": 0, "p1_1": 0, "p4": 0} {
		attempt := call{request: request{Item: item}}
		if got := e.resumedHandlers(before, []call{attempt, attempt}); got != want {
			t.Errorf("two attempts of %s count as %d resumed handlers, want %d", item, got, want)
		}
	}
}

func TestOnlyPaymentsRepeatedAfterTheirHandlersAllowMoreRecoveries(t *testing.T) {
	handle := &node{Op: "handle", Body: []*node{seq(&node{Op: "pay", ID: "p1"}), seq(&node{Op: "pay", ID: "p2"})}}
	for items, want := range map[string]int{
		"p1_0 p1_1 p2_0 p2_1 p1_0 p1_1": 1,
		"p1_0 p1_1 p2_0 p2_1 p1_0":      0, // One failure stops no other handler.
		"p1_0 p1_1 p1_0 p1_1 p2_0 p2_1": 0, // These retries precede the handlers.
		"p1_0 p1_1 p2_0 p1_0 p1_1":      0, // The second item's handler has not run.
	} {
		var calls []call
		for item := range strings.FieldsSeq(items) {
			calls = append(calls, call{request: request{Item: item}})
		}
		e := &evidence{}
		for op, want := range map[string]int{"each": want, "loop": 0} {
			if e.program = seq(&node{Op: op, Body: []*node{handle}}); e.repeatedHandlers(calls) != want {
				t.Errorf("%s in %s: got %d more recoveries, want %d", items, op, e.repeatedHandlers(calls), want)
			}
		}
	}
}

func TestOnlyACallThatWasOpenAtItsRepeatExcusesASecondPayment(t *testing.T) {
	for _, c := range []struct {
		firstEntry      uint32
		strict, allowed bool
	}{{5, false, true}, {2, false, false}, {5, true, false}} {
		e, pay := failedChild(), &node{Op: "pay", ID: "p2"}
		e.program, e.strict = &node{Op: "repeat", Body: []*node{seq(pay), seq()}}, c.strict
		e.executions[e.root].Tasks = []*apiv1.Task{
			{Ref: "pay", Status: apiv1.Task_COMPLETED, Entry: c.firstEntry},
			{Ref: "pay__2", Status: apiv1.Task_COMPLETED, After: 2, Entry: 3},
		}
		e.apply(request{Item: "p2", Key: "b", Execution: e.root, Ref: "pay"}, pay)
		e.apply(request{Item: "p2", Key: "c", Execution: e.root, Ref: "pay__2"}, pay)
		if v := e.checkCount(e.paymentWithKey("c")); (v == nil) != c.allowed {
			t.Errorf("%+v: got the violation %v", c, v)
		}
	}
}

func TestOnlyTheLoserOfARaceGetsNoResult(t *testing.T) {
	e := failedChild()
	e.program = seq(&node{Op: "race", Body: []*node{seq(&node{Op: "pay", ID: "p1"})}}, &node{Op: "pay", ID: "p2"})
	e.executions[e.root].Tasks = []*apiv1.Task{{Ref: "loser"}, {Ref: "winner"}, {Ref: "winner", Entry: 1}}
	got := []bool{e.lostRace("p1", "loser"), e.lostRace("p1", "winner"), e.lostRace("p2", "loser")}
	if !got[0] || got[1] || got[2] {
		t.Errorf("got %v for a loser, a retried winner and a call outside a race, want true only for the first", got)
	}
}

func TestUnknownOutcomeMustBeListedWithItsKey(t *testing.T) {
	for key, valid := range map[string]bool{"a": true, "b": false} {
		e := failedChild()
		child := e.executions["child"]
		child.Tasks[0].Status = apiv1.Task_TIMED_OUT
		child.Execution.UncertainCalls = []*apiv1.UncertainCall{{Kind: apiv1.UncertainCall_UNKNOWN_OUTCOME, IdempotencyKey: key}}
		if v := e.checkUnknownOutcome(e.payments[0]); (v == nil) != valid {
			t.Errorf("got the violation %v for a listing with the key %q", v, key)
		}
	}
}
