//go:build unix

package ledger_test

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// interruptions lists the events that a method may meet. Its length is odd, so consecutive seeds combine each with
// strict and other methods.
var interruptions = []string{"declined step", "lost race", "cancel caller", "force caller", "method timeout",
	"cancel method", "force method", "caller timeout", "no interruption"}

// interruptedMethod calls a method that debits its account for each payment and deposit, and interrupts it.
type interruptedMethod struct {
	action string
	// point is the index of the statement in body during which the action occurs.
	point int
	// after is the payment that the caller makes when it no longer waits for the method.
	body, after *node
	// catches makes the caller continue after the method's error.
	strictCaller, catches bool
}

func (g *generator) interruptedMethod(s *scenario) script {
	m := &interruptedMethod{action: interruptions[s.seed%uint64(len(interruptions))], body: seq(), strictCaller: g.oneIn(2), catches: g.oneIn(2)}
	s.strict = s.seed%2 == 1 || g.oneIn(3)
	add := func(count int, kinds ...string) {
		for range count {
			m.body.Body = append(m.body.Body, g.methodStatement(pick(g, kinds...)))
		}
	}
	effects, waits := []string{"pay", "pay", "declared", "before", "after", "deposit", "detach", "detach", "detach"}, []string{"wait", "long sleep"}
	add(1+g.IntN(3), append(effects, "sleep")...)
	m.point = len(m.body.Body)
	switch {
	case m.action == "declined step":
		add(1, "decline")
	case m.action == "no interruption":
		add(1, "pay")
		waits = nil
	case s.seed%4 == 1: // Even a small sample must interrupt strict methods during a payment that cannot be undone.
		add(2, "pay")
	default:
		add(1, append(waits, "pay", "pay", "pay", "pay", "declared", "before", "after")...)
	}
	add(g.IntN(3), slices.Concat(effects, waits, []string{"decline"})...)
	m.after = g.plainPayment()
	s.program = seq(m.body, m.after)
	return m
}

func (g *generator) methodStatement(kind string) *node {
	switch kind {
	case "wait":
		return g.node(kind)
	case "sleep", "long sleep":
		n := g.node("sleep")
		if n.N = never; kind == "sleep" {
			n.N = 1
		}
		return n
	case "deposit", "detach":
		n := g.node(kind)
		n.N = 1 << g.nodes
		return n
	}
	n := g.plainPayment()
	n.N, n.Inline = 1<<g.nodes, g.oneIn(4)
	switch kind {
	case "declared":
		n.Step, n.Undo = "book", kind
	case "before", "after":
		n.Undo = kind
	case "decline":
		n.bank = kind
	}
	return n
}

func (m *interruptedMethod) String() string {
	return fmt.Sprintf("%s at %s, strictCaller=%t catches=%t", m.action, m.body.Body[m.point].ID, m.strictCaller, m.catches)
}

// timedMethodDefinitions returns the definitions of the methods and the callers that have a time limit.
func timedMethodDefinitions() (documents []object) {
	for _, prefix := range []string{"", "strict_"} {
		for _, name := range []string{"timed_teller", "timed_teller_async", "account.timed_withdraw"} {
			documents = append(documents, timedDefinition(prefix+name))
		}
	}
	return documents
}

func (m *interruptedMethod) drive(ctx context.Context, r *run) {
	at := m.body.Body[m.point]
	r.hold(at.ID)
	id := m.start(ctx, r)
	if id == "" { // On a slow machine, the caller's time limit can expire before its call.
		return
	}
	r.await(ctx, "the statement "+at.ID, func() bool { return r.hasEnded(ctx, id) || m.hasReachedPoint(r, id) })
	m.interrupt(ctx, r, id)
	r.logf("%s", m.action)
	r.release()
	r.awaitEnd(ctx, id)
	r.awaitEnd(ctx, r.root)
	outcome := methodOutcome{interruptedMethod: m, evidence: &r.evidence, id: id, received: map[string]int{}}
	outcome.balance = r.balance(ctx, r.function("account"), r.order)
	for _, n := range m.body.find(is("deposit", "detach")) {
		outcome.received[n.ID] = r.balance(ctx, "account", r.order+n.ID)
	}
	if r.get(ctx, r.root); r.err == nil {
		r.taken[m.action] = 1
		r.fail(outcome.check())
	}
}

// start starts the caller, and returns the id of the method's execution.
func (m *interruptedMethod) start(ctx context.Context, r *run) (id string) {
	caller, method := "teller", "withdraw"
	switch m.action {
	case "caller timeout":
		caller = "timed_teller"
	case "method timeout":
		method = "timed_withdraw"
	}
	r.startRoot(ctx, "", scenario{strict: m.strictCaller}.function(caller), object{"order": r.order, "entity": r.function("account"),
		"method": method, "program": m.body, "after": m.after, "races": m.action == "lost race", "catches": m.catches})
	r.await(ctx, "the call of the method", func() bool {
		r.hasEnded(ctx, r.root)
		for _, t := range r.executions[r.root].GetTasks() {
			id = max(id, t.ChildId)
		}
		return id != "" || r.executions[r.root].GetExecution().GetStatus() == apiv1.Execution_TIMED_OUT
	})
	return id
}

func (m *interruptedMethod) hasReachedPoint(r *run, id string) bool {
	if at := m.body.Body[m.point]; at.Op == "pay" {
		return slices.ContainsFunc(r.calls, func(c call) bool { return c.Item == at.ID })
	}
	waits := slices.DeleteFunc(slices.Clone(r.executions[id].GetTasks()), func(t *apiv1.Task) bool { return t.Kind != "WAIT" && t.Kind != "$signal" })
	return len(waits) > len(seq(m.body.Body[:m.point]...).find(is("sleep")))
}

// interrupt returns when the action has taken effect.
func (m *interruptedMethod) interrupt(ctx context.Context, r *run, id string) {
	switch operation, target, _ := strings.Cut(m.action, " "); operation {
	case "lost":
		r.fail(r.execution(r.root).Signal(ctx, "stop", object{}))
		r.await(ctx, "the end of the race", func() bool { return len(r.paymentsOf(m.after.ID)) > 0 || r.hasEnded(ctx, r.root) })
	case "cancel", "force":
		q := &apiv1.CancelExecutionRequest{ExecutionId: map[string]string{"caller": r.root, "method": id}[target], Force: operation == "force"}
		_, err := r.round.client.Executions().Cancel(ctx, q)
		r.fail(err)
	}
	if m.alwaysInterrupts() {
		r.await(ctx, "the interruption of the method", func() bool {
			x := r.get(ctx, id).GetExecution()
			return x.GetEnded() != nil || x.GetCompensating() || x.GetCanceling()
		})
	}
}

// balance reads an account with a method, which runs after all calls that are already queued.
func (r *run) balance(ctx context.Context, entity, key string) int {
	id := r.startInDomain(ctx, "", entity+".deposit", object{"entityKey": key, "cents": 0})
	r.awaitEnd(ctx, id)
	var out struct{ Cents int }
	r.result(id, &out)
	return out.Cents
}
