//go:build unix

package ledger_test

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestOracleReportsEachViolation(t *testing.T) {
	pay := func(key string) request {
		return request{Step: "pay", Item: "p1", Amount: 100, Key: key, Execution: "root"}
	}
	refund := func(key string, amount int) request {
		return request{Step: "refund", Item: "p1", Amount: amount, Key: key, Receipt: 1}
	}
	const (
		completed, failed = apiv1.Execution_COMPLETED, apiv1.Execution_FAILED
		result            = `{"value": {"parts": [{"receipt": 1}]}}`
		listed            = `{"pawl.unconfirmed_steps": [{"idempotencyKey": "a"}]}`
	)
	for i, c := range []struct {
		want         string
		status       apiv1.Execution_Status
		output, bank string
		requests     []request
	}{
		{"", completed, result, "", []request{pay("a"), pay("a")}},
		{"", failed, "{}", "", []request{pay("a"), refund("b", 100), refund("b", 100)}},
		{"", failed, listed, "lose-reply", []request{pay("a")}},
		{"listing without a cause", failed, listed, "", []request{pay("a")}},
		{"status without a cause", apiv1.Execution_TERMINATED, "{}", "", nil},
		{"wrong result", completed, result, "", nil},
		{"duplicate payment", completed, result, "", []request{pay("a"), pay("b")}},
		{"completed after a refund", completed, result, "", []request{pay("a"), refund("b", 100)}},
		{"missing refund", failed, "{}", "", []request{pay("a")}},
		{"wrong refund", failed, "{}", "", []request{pay("a"), refund("b", 120)}},
		{"duplicate refund", failed, "{}", "", []request{pay("a"), refund("b", 100), refund("c", 100)}},
		{"early refund", failed, "{}", "slow", []request{pay("a"), refund("b", 100)}},
		{"unlisted failed refund", failed, "{}", "reject-refund", []request{pay("a"), refund("b", 100)}},
	} {
		n := &node{Op: "pay", ID: "p1", N: 100, Step: "pay", Undo: "after", bank: c.bank}
		e := evidence{scenario: scenario{program: seq(n)}, account: account{declined: true}, root: "root", taken: map[string]int{},
			executions: map[string]*apiv1.GetExecutionResponse{"root": {Execution: &apiv1.Execution{Status: c.status, Output: c.output}}}}
		for _, q := range c.requests {
			if _, p := e.apply(q, n); p != nil && c.bank == "slow" {
				p.inFlight++
			}
		}
		got := ""
		if v := e.check(); v != nil {
			got = v.rule
		}
		if got != c.want {
			t.Errorf("case %d violates %q, want %q", i, got, c.want)
		}
	}
}

func TestUnchangedCodeMayNotStall(t *testing.T) {
	for seed := range uint64(defaultSeeds) {
		if e := (evidence{scenario: generate(seed, false)}); e.mayStall() {
			t.Errorf("seed %d may stall before any deployment", seed)
		}
	}
}

func TestOnlyAKilledWorkerExcusesALostLeaseAsAStallReason(t *testing.T) {
	const lost = `worker "w" was lost: it did not renew its lease within 6000 ms`
	for _, c := range []struct {
		fault, reason string
		allowed       bool
	}{
		{"kill-workers", lost, true},
		{"kill-workers", "the function has a bug", false},
		{"", lost, false},
	} {
		r := &run{}
		r.fault, r.program = c.fault, &node{Op: "pay", ID: "p1"}
		if r.resolveStall(t.Context(), &apiv1.Execution{StallReason: c.reason}); (r.err == nil) != c.allowed {
			t.Errorf("got the error %v for %+v", r.err, c)
		}
	}
}

func TestRollbackExcusesALastingStallOnlyWithAnUnguardedEdit(t *testing.T) {
	const moved = "the recorded value uuid may have gone to the wrong call"
	for _, c := range []struct {
		action, edit, reason string
		allowed              bool
	}{
		{"rollback", "swap", moved, true},
		{"rollback", "swap", "the function has a bug", false},
		{"rollback", "guard", moved, false},
		{"deploy", "swap", moved, false},
	} {
		e := evidence{scenario: scenario{program: seq(&node{Op: "edit", ID: "e1", Kind: c.edit})}, taken: map[string]int{c.action: 1}}
		if got := e.mayFitNeitherVersion(c.reason); got != c.allowed {
			t.Errorf("got %v for %+v", got, c)
		}
	}
}

func TestCorrectionExcusesOnlyAStrictRepeatOfItsPayment(t *testing.T) {
	for _, c := range []struct {
		step, item     string
		keyed, allowed bool
	}{
		{"wire", "p1", false, true},
		{"wire", "p2", false, false},
		{"wire", "p1", true, false},
		{"pay", "p1", false, false},
	} {
		e := evidence{scenario: scenario{keyed: c.keyed}, corrected: "p1"}
		if got := e.mayRepeatCorrection(&apiv1.Task{Name: c.step, Input: encode(object{"item": c.item})}); got != c.allowed {
			t.Errorf("got %v for %+v", got, c)
		}
	}
}

func TestOracleReportsOtherProgramsAndBuilds(t *testing.T) {
	program := seq(&node{Op: "pay", ID: "p1"})
	e := evidence{scenario: scenario{program: program, builds: []*node{program}}, pinning: pinning{build: "ledger/a"}}
	for want, q := range map[string]request{
		"step in another program": {Item: "p1", Program: foreignProgram},
		"step on another build":   {Item: "p1", Program: "ledger/b"},
		"call of another build":   {Item: "p2", Program: "ledger/a"},
	} {
		if got := e.checkProgram(q); got == nil || got.rule != want {
			t.Errorf("%+v violates %v, want %q", q, got, want)
		}
	}
}

// The builds scenario 821129239104 compensates a child of the first round after a rerun has selected another build.
func TestOracleAcceptsARefundOnTheBuildOfAnEarlierChild(t *testing.T) {
	program := seq(&node{Op: "pay", ID: "p1"})
	e := evidence{scenario: scenario{program: program, builds: []*node{program}},
		pinning: pinning{build: "ledger/a", unrefunded: map[string]string{"earlier": "ledger/b"}}}
	for _, c := range []struct {
		execution, step, build string
		accepted               bool
	}{
		{"earlier", "refund", "ledger/b", true},
		{"earlier", "refund", "ledger/c", false},
		{"earlier", "pay", "ledger/b", false},
		{"later", "refund", "ledger/b", false},
	} {
		if got := e.checkProgram(request{Execution: c.execution, Step: c.step, Item: "p1", Program: c.build}); (got == nil) != c.accepted {
			t.Errorf("%+v: got the violation %v", c, got)
		}
	}
}

func TestScenariosWithBuildsMayNotStall(t *testing.T) {
	for seed := range uint64(defaultSeeds) {
		e := evidence{scenario: generateBuilds(seed)}
		for _, e.program = range e.builds {
			if e.mayStall() || e.mayNeedKeys() {
				t.Errorf("seed %d may stall in %s", seed, e.program)
			}
		}
	}
}

func TestShrinkerKeepsOnlyTheCause(t *testing.T) {
	runAll := func(scenarios []scenario) (runs []*run) {
		for _, s := range scenarios {
			r := &run{evidence: evidence{scenario: s}}
			if s.program.path("cause") != nil && s.has("cancel") {
				r.err = violated("example", "")
			}
			runs = append(runs, r)
		}
		return runs
	}
	s := generate(1, false)
	s.program.Body = append(s.program.Body, &node{Op: "loop", N: 2, Body: []*node{seq(&node{Op: "pay", ID: "cause"})}})
	s.add("cancel", "cause")
	got := shrink(runAll([]scenario{s}), runAll)[0].scenario
	if got.program.String() != "{pay(cause)}" || len(got.disturbances) != 1 {
		t.Errorf("shrunk to %s, want one payment and one cancellation", got)
	}
}

func TestOracleReportsViolationsOfRequestsCallbacksAndEntities(t *testing.T) {
	set := func(e *evidence, id string, status apiv1.Execution_Status, output string) {
		e.executions[id] = &apiv1.GetExecutionResponse{Execution: &apiv1.Execution{Definition: id, Status: status, Output: output}}
	}
	result := func(e *evidence, request, callback, method int) {
		set(e, "root", apiv1.Execution_COMPLETED, encode(output{Value: value{Parts: []value{{Receipt: request}, {Receipt: callback}, {Receipt: method}}}}))
	}
	for want, damage := range map[string]func(*evidence){
		"":                         func(*evidence) {},
		"bad ticket accepted":      func(e *evidence) { e.tickets[0].bad = true },
		"reply to another request": func(e *evidence) { set(e, "ask", apiv1.Execution_COMPLETED, `{"receipt":2}`) },
		"valid ticket rejected":    func(e *evidence) { set(e, "ask", apiv1.Execution_FAILED, `{"error":{"type":"BadRequest"}}`) },
		"lost reply":               func(e *evidence) { set(e, "ask", apiv1.Execution_FAILED, `{"error":{"type":"Unanswered"}}`) },
		"wrong entity state":       func(e *evidence) { set(e, walletMethod, apiv1.Execution_FAILED, "{}") },
		"ticket of another wait":   func(e *evidence) { e.tickets[1].link.Item = "w9" },
		"duplicate ticket":         func(e *evidence) { result(e, 1, 1, 1) },
		"result of another call":   func(e *evidence) { result(e, 1, 2, 2) },
	} {
		e := &evidence{root: "root", wallet: 1, taken: map[string]int{}, executions: map[string]*apiv1.GetExecutionResponse{},
			tickets: []*ticket{{receipt: 1, execution: "ask"}, {receipt: 2, link: request{Item: "w2"}, posts: 1}}}
		e.program = seq(&node{Op: "request", ID: "r1"}, &node{Op: "callback", ID: "w2"}, &node{Op: "method", ID: "c3"})
		result(e, 1, 2, 1)
		set(e, "ask", apiv1.Execution_COMPLETED, `{"receipt":1}`)
		set(e, walletMethod, apiv1.Execution_COMPLETED, `{"count":1}`)
		damage(e)
		got := ""
		if v := e.check(); v != nil {
			got = v.rule
		}
		if got != want {
			t.Errorf("got the violation %q, want %q", got, want)
		}
	}
}

func TestOnlyAnInterruptedWaitMayRefuseItsSignal(t *testing.T) {
	wait, timeout := &node{Op: "wait", ID: "w1"}, []disturbance{{action: "timeout", at: "p2"}}
	fork := &node{Op: "all", Body: []*node{seq(wait), seq()}}
	for _, c := range []struct {
		scenario
		compensating, want bool
	}{
		{scenario{program: seq(wait)}, true, false},
		{scenario{program: seq(wait), disturbances: timeout}, false, false},
		{scenario{program: seq(wait), disturbances: timeout}, true, true},
		{scenario{program: fork}, false, false},
		{scenario{program: fork}, true, true},
	} {
		if got := c.waitWasInterrupted(wait.ID, &apiv1.Execution{Compensating: c.compensating}); got != c.want {
			t.Errorf("got %t, want %t for compensating=%t and %s", got, c.want, c.compensating, c.scenario)
		}
	}
}
