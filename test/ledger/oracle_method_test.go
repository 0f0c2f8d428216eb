//go:build unix

package ledger_test

import (
	"cmp"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// methodOutcome is the input of the oracle for an interrupted method.
type methodOutcome struct {
	*interruptedMethod
	*evidence
	// id is the method's execution, and balance is the state that the next call has seen.
	id      string
	balance int
	// received is the balance of the receiver of each deposit and detach statement.
	received map[string]int
}

func (m *interruptedMethod) alwaysInterrupts() bool {
	return strings.HasPrefix(m.action, "force") || strings.HasSuffix(m.action, "timeout")
}

// mustFinish reports whether the method has to complete.
func (o methodOutcome) mustFinish() bool {
	stops := func(n *node) bool { return n.Op == "wait" || n.N == never || n.bank == "decline" }
	irreversible := func(n *node) bool { return n.Op == "pay" && n.Undo == "" || n.Op == "deposit" }
	if o.alwaysInterrupts() || slices.ContainsFunc(o.body.Body, stops) {
		return false
	}
	return o.action == "no interruption" || o.strict && slices.ContainsFunc(o.body.Body[:o.point+1], irreversible)
}

func (o methodOutcome) check() error {
	for _, p := range o.payments {
		if v := cmp.Or(o.checkCount(p), o.checkRefunds(p)); v != nil {
			return v
		}
	}
	switch completed := o.completed(o.id); {
	case completed && o.alwaysInterrupts():
		return violated("ignored interruption", "the method has completed after %q", o.action)
	case completed:
		return o.checkCommitted()
	case o.mustFinish():
		return violated("unfinished method", "the method is %s after %q", o.executions[o.id].Execution.Status, o.action)
	case o.balance != 0:
		return violated("wrong entity state", "the balance is %d, but the method has not completed", o.balance)
	}
	return cmp.Or(o.checkRemainingDeposits(), o.checkRemainingPayments())
}

// checkCommitted requires each effect once, and a state that matches their sum.
func (o methodOutcome) checkCommitted() error {
	total := 0
	for _, n := range o.body.find(is("pay", "deposit", "detach")) {
		moved := o.received[n.ID]
		for _, p := range o.paymentsOf(n.ID) {
			moved += p.Amount * (1 - len(p.refunds))
		}
		if total += moved; moved != n.N {
			return violated("state without its effect", "%s has moved %d, want %d", n.ID, moved, n.N)
		}
	}
	if o.balance != -total {
		return violated("wrong entity state", "the balance is %d, want %d", o.balance, -total)
	}
	if listed := o.remaining(o.root); len(listed) > 0 {
		return violated("listing without a cause", "the method has completed, but its caller lists %v", listed)
	}
	if o.mustFinish() && o.action != "no interruption" {
		o.taken["protected method"] = 1
	}
	return nil
}

func (o methodOutcome) checkRemainingDeposits() error {
	made := 0
	for _, n := range o.body.find(is("deposit", "detach")) {
		switch got := o.received[n.ID]; {
		case got == 0:
		case got != n.N:
			return violated("duplicate payment", "%s has moved %d, want %d", n.ID, got, n.N)
		case o.strict && n.Op == "detach":
			return violated("detached call without its state", "%s has run, but the method has not completed", n.ID)
		default:
			made++
		}
	}
	if o.strict && slices.ContainsFunc(o.body.Body[:o.point], is("detach")) {
		o.taken["discarded call"] = 1
	}
	for _, id := range []string{o.id, o.root} {
		listed := slices.DeleteFunc(o.remaining(id), func(l listing) bool { return o.taskName(l.TaskID) != "account.deposit" })
		if len(listed) < made {
			return violated("unlisted effect", "%s lists %d deposits, want %d", id, len(listed), made)
		}
	}
	return nil
}

func (o methodOutcome) checkRemainingPayments() error {
	for _, p := range o.payments {
		for _, id := range []string{o.id, o.root} {
			listed := slices.ContainsFunc(o.remaining(id), func(l listing) bool { return l.IdempotencyKey == p.Key })
			switch refunded := len(p.refunds) > 0; {
			case p.node == o.after:
			case !refunded && (p.node.Undo == "declared" || p.node.Undo == "before"):
				return violated("missing refund", "%s was not refunded", p)
			case !refunded && !listed:
				return violated("unlisted effect", "%s remains, but %s does not list it", p, id)
			case listed && p.node.Undo == "declared": // A registered compensation does not identify its payment.
				return violated("listing without a cause", "%s was refunded, but %s lists it", p, id)
			case listed:
				o.taken["remaining effect"] = 1
			}
		}
	}
	return nil
}

// remaining returns the effects that an execution lists. The output of a completed execution belongs to its code.
func (o methodOutcome) remaining(id string) (list []listing) {
	if !o.completed(id) {
		return o.output(id).Remaining
	}
	for _, c := range o.executions[id].Execution.UncertainCalls {
		if c.Kind == apiv1.UncertainCall_REMAINING_EFFECT {
			list = append(list, listing{c.TaskId, c.IdempotencyKey})
		}
	}
	return list
}

func (o methodOutcome) taskName(id string) string {
	tasks := o.executions[o.id].Tasks
	if i := slices.IndexFunc(tasks, func(t *apiv1.Task) bool { return t.Id == id }); i >= 0 {
		return tasks[i].Name
	}
	return ""
}
