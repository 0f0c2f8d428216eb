//go:build unix

package ledger_test

import (
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file defines the only cases in which the oracle accepts a stall, a refused signal, an unconfirmed payment or a mismatched result.

// mayStall reports whether the deployments so far justify a stall.
func (e *evidence) mayStall() bool {
	for _, edit := range e.program.find(is("edit")) {
		forward := e.taken["mix"]+e.taken["rollback"] == 0
		switch {
		case edit.Kind == "bug":
			return e.taken["deploy"]+e.taken["mix"] > 0
		case e.switches == 0:
			return false
		case e.program.inside(edit.ID, concurrent):
			return true
		case edit.Kind == "guard":
			return !forward
		case edit.Kind == "amount" && e.registersEarlyAfter(edit):
			return true // No replay can tell whether that registration belongs to the edited payment.
		case edit.Kind == "amount":
			return len(edit.find(func(n *node) bool { return n.Step == "wire" || n.Undo != "" || n.UUID || n.Inline })) > 0 ||
				len(e.program.find(concurrent)) > 0
		}
	}
	return e.switches > 0
}

// registersEarlyAfter reports whether a payment that can follow an edit registers its refund before its own call.
func (e *evidence) registersEarlyAfter(edit *node) bool {
	found := e.program.find(func(n *node) bool { return n == edit || n.Undo == "before" })
	return found[len(found)-1] != edit || len(found) > 1 && e.program.inside(edit.ID, is("loop"))
}

// mayBeUnconfirmed reports whether something prevented the code from receiving the result of a payment.
func (e *evidence) mayBeUnconfirmed(p *payment) bool {
	switch {
	case e.program.inside(p.node.ID, losableRace):
		return true
	case e.switches > 0 && e.followsUnguardedEdit(p.node.ID):
		return true
	case e.has("force", "timeout") && e.mayStall():
		return true
	case e.hasAttempt(p, apiv1.Task_COMPLETED):
		return false
	}
	return p.replyLost || e.fault == "kill-workers" || e.hasAttempt(p, apiv1.Task_TIMED_OUT)
}

// followsUnguardedEdit reports whether a node is in or after an edit. The other version may end without reaching it.
func (e *evidence) followsUnguardedEdit(id string) bool {
	return unguardedEdit(e.program.find(func(n *node) bool { return n.ID == id || unguardedEdit(n) })[0])
}

func (e *evidence) hasAttempt(p *payment, status apiv1.Task_Status) bool {
	return slices.ContainsFunc(e.executions[p.Execution].GetTasks(), func(t *apiv1.Task) bool { return t.Ref == p.Ref && t.Status == status })
}

// ambiguousEdit reports whether an unguarded edit has moved a call to the position of another call of the same step.
// No replay can distinguish that from changed arguments. The execution must report the change, and the step must not
// be strict. A single deployment is not ambiguous if a wait separates the added or removed call from later calls.
func (e *evidence) ambiguousEdit() bool {
	if e.taken["ambiguous edit"] > 0 {
		return true
	}
	changed := e.executions[e.root].Execution.ChangedArguments
	edits := e.program.find(func(n *node) bool { return slices.Contains([]string{"remove", "insert", "swap"}, n.Kind) })
	if e.switches == 0 || len(edits) == 0 || len(changed) == 0 || slices.ContainsFunc(changed, func(ref string) bool { return nodeID(ref) == "wire" }) {
		return false
	}
	path := e.program.path(edits[0].ID)
	block := path[len(path)-2].Body
	later := block[slices.Index(block, edits[0])+1:]
	separated := len(later) > 0 && is("wait", "sleep")(later[0]) && !slices.ContainsFunc(path, concurrent)
	return !separated || e.switches > 1 || edits[0].Kind == "swap"
}

// waitWasInterrupted reports whether a wait may refuse its signal, although the driver has just seen it open.
// Its execution must have stopped since then. Only a time limit or a concurrent branch can cause that.
func (s scenario) waitWasInterrupted(id string, x *apiv1.Execution) bool {
	stopped := x.GetCompensating() || x.GetEnded() != nil
	return stopped && (s.has("timeout") || s.program.inside(id, concurrent))
}
