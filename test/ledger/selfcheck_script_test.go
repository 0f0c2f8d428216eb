//go:build unix

package ledger_test

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func wantRule(t *testing.T, err error, want string) {
	t.Helper()
	if got := (&run{err: err}).rule(); got != want {
		t.Errorf("got the violation %q, want %q", got, want)
	}
}

func TestOracleReportsViolationsOfInterruptedMethods(t *testing.T) {
	complete := func(o *methodOutcome) { o.executions["method"].Execution.Status = apiv1.Execution_COMPLETED }
	for want, damage := range map[string]func(*methodOutcome){
		"":                                func(*methodOutcome) {},
		"unlisted effect":                 func(o *methodOutcome) { o.executions["root"].Execution.Output = "{}" },
		"wrong entity state":              func(o *methodOutcome) { o.balance = -2 },
		"detached call without its state": func(o *methodOutcome) { o.received["d1"] = 1 },
		"unfinished method":               func(o *methodOutcome) { o.action = "lost race" },
		"ignored interruption":            complete,
		"state without its effect":        func(o *methodOutcome) { complete(o); o.action = "lost race" },
	} {
		body := seq(&node{Op: "detach", ID: "d1", N: 1}, &node{Op: "pay", ID: "p2", N: 2})
		e := &evidence{scenario: scenario{program: body, strict: true}, root: "root", taken: map[string]int{}, executions: map[string]*apiv1.GetExecutionResponse{}}
		for _, id := range []string{"root", "method"} {
			e.executions[id] = &apiv1.GetExecutionResponse{Execution: &apiv1.Execution{
				Status: apiv1.Execution_TERMINATED, Output: `{"pawl.remaining_effects": [{"idempotencyKey": "a"}]}`}}
		}
		e.apply(request{Item: "p2", Amount: 2, Key: "a"}, body.Body[1])
		o := &methodOutcome{interruptedMethod: &interruptedMethod{action: "force caller", point: 1, body: body}, evidence: e, id: "method", received: map[string]int{}}
		damage(o)
		wantRule(t, o.check(), want)
	}
}

func TestOracleReportsReorderedMessages(t *testing.T) {
	log := sent{numbers: []int{1, 2}, items: []string{"a", "b"}}
	a, b := &payment{request: request{Item: "a"}}, &payment{request: request{Item: "b"}}
	wantRule(t, log.check([]int{1, 2}, []*payment{a, b}), "")
	wantRule(t, log.check([]int{2, 1}, []*payment{a, b}), "wrong message order")
	wantRule(t, log.check([]int{1, 2}, []*payment{b, a}), "wrong payment order")
}

func TestOracleReportsLostFieldsAndNeedlessStalls(t *testing.T) {
	m := purseModel{version: 1, exposed: []hostedWorker{{Serves: "first"}}}
	wantRule(t, m.checkStall("the state has version 2"), "stall without a cause")
	wantRule(t, m.commit(purseView{Release: "renamed"}, 5), "")
	wantRule(t, m.checkStall("the state has version 2"), "")
	wantRule(t, m.commit(purseView{Release: "renamed", Cents: 5, Tips: 1, Ages: []int{0}, Tags: []int{0}}, 1), "lost field")
}
