//go:build unix

package ledger_test

import (
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// callID identifies a call of a function, or a step of a JSON workflow.
type callID struct{ execution, ref string }

func (q request) callID() callID { return callID{q.Execution, q.Ref} }

func (e *evidence) attempts(id callID) []*apiv1.Task {
	return slices.DeleteFunc(slices.Clone(e.executions[id.execution].GetTasks()), func(t *apiv1.Task) bool { return t.Ref != id.ref })
}

// ancestry returns an execution and its ancestors, innermost first, without the root.
func (e *evidence) ancestry(id string) (list []*apiv1.GetExecutionResponse) {
	for ; id != e.root && e.executions[id] != nil; id = e.parents[id] {
		list = append(list, e.executions[id])
	}
	return list
}

// applyPlan records what an accepted operation may repeat. The executions must be as they were before the operation.
func (e *evidence) applyPlan(op operation, plan *apiv1.RepairPlan) {
	for i, p := range e.payments {
		if i < op.kept && !e.inUnfinishedChild(op, p) || p == op.supplied || !e.mayReplace(op, p.Execution) && !e.methodMayRepeat(p) {
			continue
		}
		p.earlierRun = true
		for _, id := range p.calls {
			if g := e.newKeyGroup(plan, id); g != nil && (g.NeedsConfirmation && plan.NeedsConfirmation || e.seemsUndone(p)) {
				p.repeatable, e.taken["planned repeat"] = true, 1
			}
		}
	}
	for id, x := range e.executions {
		for _, t := range x.Tasks {
			if e.group(plan, apiv1.RepairGroup_AFTER_FAILURE, t).GetNeedsConfirmation() && plan.NeedsConfirmation {
				e.afterFailure = append(e.afterFailure, callID{id, t.Ref})
			}
		}
	}
	if !op.isRetry() {
		e.corrected = ""
	}
	if op.with == "task-input" {
		e.corrected = op.from
	}
	if op.with != "" {
		e.taken["rerun with "+op.with] = 1
	}
}

// group returns the group of a plan that names a task with an action, or nil. A large group lists only some of its calls.
func (e *evidence) group(plan *apiv1.RepairPlan, action apiv1.RepairGroup_Action, t *apiv1.Task) *apiv1.RepairGroup {
	for _, g := range plan.GetGroups() {
		listed := slices.ContainsFunc(g.Calls, func(c *apiv1.PlannedCall) bool { return c.TaskId == t.Id })
		counted := int(g.Count) > len(g.Calls) && g.Name == t.Name && g.Definition == e.executions[t.ExecutionId].Execution.Definition
		if g.Action == action && (listed || counted) {
			return g
		}
	}
	return nil
}

// newKeyGroup returns the group that gives a new key to a call, or else to the nearest child that contains the call.
func (e *evidence) newKeyGroup(plan *apiv1.RepairPlan, id callID) *apiv1.RepairGroup {
	tasks := e.attempts(id)
	for _, child := range e.ancestry(id.execution) {
		for _, t := range e.executions[e.parents[child.Execution.Id]].GetTasks() {
			if t.ChildId == child.Execution.Id {
				tasks = append(tasks, t)
			}
		}
	}
	for _, t := range tasks {
		if g := e.group(plan, apiv1.RepairGroup_NEW_KEY, t); g != nil {
			return g
		}
	}
	return nil
}

// mustBeRepairable reports whether the root has failed, and no execution was canceled or has run a compensation.
func (e *evidence) mustBeRepairable() bool {
	return e.executions[e.root].Execution.Status == apiv1.Execution_FAILED && len(e.refundKeys)+len(e.rejectedKeys) == 0 &&
		e.taken["cancel"]+e.taken["force"] == 0 && e.fault != "restore"
}

// listedAsUnknown reports whether the execution of a payment shows that its outcome is unknown.
func (e *evidence) listedAsUnknown(p *payment) bool {
	return slices.ContainsFunc(e.executions[p.Execution].GetExecution().GetUncertainCalls(), func(c *apiv1.UncertainCall) bool {
		return c.Kind == apiv1.UncertainCall_UNKNOWN_OUTCOME && c.IdempotencyKey == p.Key
	})
}

// checkUnknownOutcome requires a function to list a payment if no attempt has reported the bank's final answer.
func (e *evidence) checkUnknownOutcome(p *payment) *violation {
	var attempts []*apiv1.Task
	for _, id := range p.calls {
		attempts = append(attempts, e.attempts(id)...)
	}
	answered := slices.ContainsFunc(attempts, func(t *apiv1.Task) bool {
		return t.Status == apiv1.Task_COMPLETED || t.Status == apiv1.Task_FAILED_WITH_TERMINAL_ERROR
	})
	switch {
	case e.listedAsUnknown(p):
		e.taken["unknown outcome"] = 1
	case !answered && len(attempts) > 0 && !e.json && !p.earlierRun && len(p.refunds) == 0 && !slices.Contains(e.late, p.Item):
		return violated("unlisted unknown outcome", "%s was made, but its execution has no result and does not list it", p)
	}
	return nil
}

// checkNewInput requires that a payment on the path of the result has the input of the last rerun.
func (e *evidence) checkNewInput(p *payment) *violation {
	corrected := func(other *payment) bool { return other.node.ID == p.node.ID && other.Nonce == correction }
	if e.taken["rerun with input"] > 0 && p.Execution == e.root && !p.node.UUID && p.Nonce != correction ||
		e.corrected == p.node.ID && !slices.ContainsFunc(e.payments, corrected) {
		return violated("ignored input", "%s has the nonce %q, want %q", p, p.Nonce, correction)
	}
	return nil
}
