package forward

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/ledger/expected"
)

var violated = expected.Violated

// check returns the first violation of a finished scenario. The bank reports duplicates as they occur.
func (e *evidence) check() (err error) {
	if x := last(e.executions, func(x *execution) bool { return x.Ended == nil }); x != nil {
		return violated("no progress", "%s is still open", x.Id)
	}
	for _, n := range e.root.find(isTimedWait) {
		err = cmp.Or(err, e.checkTimeout(n))
	}
	for _, p := range e.payments {
		err = cmp.Or(err, e.checkRefund(p), e.checkListing(p))
	}
	for _, x := range e.executions {
		err = cmp.Or(err, e.checkFinalCancel(x), e.checkEnd(x))
	}
	methods := count(e.executions, func(x *execution) bool { return x.Entity != "" && x.completed() })
	if err == nil && e.tillCount != methods {
		return violated("wrong entity state", "the count is %d, want %d", e.tillCount, methods)
	}
	return cmp.Or(err, e.checkSingleAttempts())
}

func (e *evidence) checkEnd(x *execution) error {
	switch {
	case x.isRefund(): // checkRefund checks its effect.
	case x.completed():
		var output struct{ Results map[string]int }
		if err := json.Unmarshal([]byte(x.Output), &output); err != nil {
			return fmt.Errorf("decode the output of %s: %w", x.Id, err)
		}
		return e.checkResults(x.block.function().Body[0], output.Results, x)
	case !e.mayUndo(x) && (x.Status != apiv1.Execution_TERMINATED || !e.terminated(x.block.function())):
		return violated("end without a decision", "%s is %s: %s", x.Id, x.Status, x.Reason)
	}
	return nil
}

// checkResults compares the results that the completed execution x reports for a statement with the ledger.
func (e *evidence) checkResults(n *node, results map[string]int, x *execution) (err error) {
	switch got := results[n.ID]; {
	case n.Op == "pay":
		p := last(e.payments, func(p *payment) bool { return p.receipt == got && p.Item == n.ID })
		// A child stays completed when its parent compensates it.
		if p == nil || p.refunds != nil && !x.block.function().Undo {
			return violated("lost payment", "%s has completed with the receipt %d, which is no valid payment of %s", x.Id, got, n.ID)
		}
	case n.Op == "wait":
		if want := slices.Index(e.root.find(is("wait")), n) + 1; got != want {
			return violated("lost message", "%s has received the ticket %d, want %d", n.ID, got, want)
		}
	case isTimedWait(n):
		if got != n.value || e.answeredAt[n].IsZero() {
			return violated("lost message", "%s has received %d, which the partner has not sent", n.ID, got)
		}
	case n.Op == "detach":
		if !e.anyExecution(n, func(*execution) bool { return true }) {
			return violated("lost message", "%s has started no execution", n.ID)
		}
	case n.Op == "reject":
		return violated("ignored decision", "%s has completed despite %s", x.Id, n.ID)
	case got == abandoned:
		if n.Op == "catch" && !e.mayRaise(n.Body[0]) && !e.interrupted(n.function()) {
			return violated("end without a decision", "%s has caught an error in %s", n.ID, x.Id)
		}
	default:
		for _, child := range n.Body {
			err = cmp.Or(err, e.checkResults(child, results, x))
		}
	}
	return err
}

// compensator returns the execution whose last round has a compensation for a payment, or nil.
func (e *evidence) compensator(p *payment) *execution {
	n := e.nodes[p.Item]
	return last(e.executions, func(x *execution) bool {
		return slices.ContainsFunc(x.tasks, func(t *apiv1.Task) bool {
			if n.parent.Undo {
				return e.statementOf(t) == n.parent && (slices.Contains(p.tasks, t.Id) || t.ChildId == p.Execution && e.execution(p.Execution).completed())
			}
			return (n.Undo || n.declaresRefund()) && e.statementOf(t) == n && slices.Contains(p.tasks, t.Id)
		})
	})
}

func (e *evidence) checkRefund(p *payment) error {
	x := e.compensator(p)
	due := x != nil && !x.completed()
	switch {
	case p.refunds != nil && (!due || !e.mayUndo(x)):
		return violated("refund without a decision", "payment %d of %s was refunded", p.receipt, p.Item)
	case p.refunds != nil || !due:
	case !e.did("give up", p.Item) && !e.terminated(x.block.function()):
		return violated("lost refund", "%s is %s, and has not refunded payment %d of %s", x.Id, x.Status, p.receipt, p.Item)
	case !x.listsEffects:
		return violated("unlisted refund", "%s does not list the missing refund of %s", x.Id, p.Item)
	}
	return nil
}

// checkListing requires that somebody can learn of each valid payment, from a result or from an unknown outcome.
func (e *evidence) checkListing(p *payment) error {
	known := p.refunds != nil || e.did("confirm", p.Key) || slices.ContainsFunc(e.executions, func(x *execution) bool {
		return x.input.Results[p.Item] == p.receipt ||
			slices.ContainsFunc(p.tasks, func(id string) bool { return x.task(id).GetStatus() == apiv1.Task_COMPLETED }) ||
			slices.ContainsFunc(x.UncertainCalls, func(c *apiv1.UncertainCall) bool { return c.IdempotencyKey == p.Key })
	})
	if !known {
		return violated("unlisted payment", "payment %d of %s has no result, and is no unknown outcome", p.receipt, p.Item)
	}
	return nil
}

// checkSingleAttempts requires a command that names the call for each repetition of a step without retries.
func (e *evidence) checkSingleAttempts() error {
	for _, q := range e.requests {
		if q.Step != "once" || e.nodes[q.Item].function().Name == "classic" {
			continue
		}
		got := count(e.requests, func(o request) bool { return o.Key == q.Key && o.Ref == q.Ref })
		if want := 1 + e.commands[command{"again", q.Item}]; got > want {
			return violated("repeat without a decision", "%s had %d attempts, want at most %d", q.Item, got, want)
		}
	}
	return nil
}

// leftNothing reports whether the public history proves that a new execution must replace a keyed child.
func (e *evidence) leftNothing(x *execution) bool {
	call := x.block.function()
	if call.Key == "" || x.completed() || !call.isFlat() || e.terminated(call) || e.did("result", call.ID) {
		return false
	}
	return !slices.ContainsFunc(x.tasks, func(t *apiv1.Task) bool {
		n := e.statementOf(t)
		if n == nil || n.Op == "read" || t.Compensation || n.declaresRefund() && !e.did("give up", n.ID) {
			return false
		}
		q := last(e.requests, func(q request) bool { return q.Task == t.Id })
		return !e.did("deny", q.Key) && (t.Status != apiv1.Task_FAILED_WITH_TERMINAL_ERROR || !slices.Contains(e.declined, q))
	})
}

// checkReplaced requires a later execution for each of these children.
func (e *evidence) checkReplaced(children ...*execution) error {
	for _, old := range children {
		if !e.anyExecution(old.block.function(), func(x *execution) bool { return x != old && !x.Created.AsTime().Before(old.Created.AsTime()) }) {
			return violated("missing work", "%s has left nothing, but the next batch has not replaced it", old.Id)
		}
	}
	return nil
}

// checkFinalCancel requires that an execution neither completes nor starts other work after its final cancellation.
func (e *evidence) checkFinalCancel(x *execution) error {
	before, canceled := e.finalCancels[x.Id]
	if !canceled {
		return nil
	}
	if x.completed() {
		return violated("ignored decision", "%s has completed after a final cancellation", x.Id)
	}
	for _, q := range e.requests[before.requests:] {
		if q.Execution == x.Id && !q.isRefund() && !slices.ContainsFunc(before.tasks, func(t *apiv1.Task) bool { return t.Ref == q.Ref }) {
			return violated("ignored decision", "%s has started %s after a final cancellation", x.Id, q.Ref)
		}
	}
	return nil
}

// checkHistory compares two successive observations of an execution.
func checkHistory(old, now *execution) error {
	switch {
	case now.Definition == "classic":
		return nil
	case old.Ended != nil && (now.Ended == nil || old.completed() != now.completed() || len(old.tasks) != len(now.tasks)):
		return violated("rewritten history", "%s had ended as %s, and has run again", old.Id, old.Status)
	case old.round() != now.round(): // A new round starts with an empty history.
		return nil
	}
	for _, t := range old.tasks {
		// A callback whose body the code has not received is dropped with its function, and is then listed.
		isUnread := slices.ContainsFunc(now.UncertainCalls, func(c *apiv1.UncertainCall) bool {
			return c.Kind == apiv1.UncertainCall_UNREAD_CALLBACK && c.TaskId == t.Id
		})
		if t.Status == apiv1.Task_COMPLETED && t.Ref != "$function" && !isUnread && now.task(t.Id).GetStatus() != t.Status {
			return violated("rewritten history", "%s has lost its completed call %s", old.Id, t.Ref)
		}
	}
	return nil
}
