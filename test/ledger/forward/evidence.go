package forward

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// timeLimit is the time limit of the function "timed".
const timeLimit = time.Hour

// evidence is the input of the oracle: the scenario, the ledger, the public status, and the operator's commands.
type evidence struct {
	scenario
	account
	executions []*execution
	// commands counts the commands that the cluster has accepted, or may have accepted.
	commands map[command]int
	// linkedAt is the time at which the partner first had the callback URL.
	linkedAt time.Time
	// answeredAt has the time at which the partner has answered each timed wait, also if the answer was refused.
	answeredAt map[*node]time.Time
	// finalCancels has the progress of each execution at its first final cancellation, by its id.
	finalCancels map[string]progress
	// tillCount is the final state of the scenario's entity.
	tillCount int
}

// progress has the tasks of an execution and the number of the bank's requests at one time.
type progress struct {
	tasks    []*apiv1.Task
	requests int
}

// command is an action of the operator. Its target is the id of a statement, or an idempotency key.
type command struct{ action, target string }

// execution is the last observed state of an execution.
type execution struct {
	*apiv1.Execution
	tasks []*apiv1.Task
	input input
	// block is the program of the current round.
	block *node
	// listsEffects is set if "why" reports remaining effects or unknown outcomes at the end.
	listsEffects bool
}

func (x *execution) completed() bool { return x.Status == apiv1.Execution_COMPLETED }

// round identifies a round of an execution.
type round struct {
	block   *node
	attempt int
}

func (x *execution) round() round { return round{x.block, x.input.Attempt} }

// isRefund reports whether the execution is the compensation of a child.
func (x *execution) isRefund() bool { return x.Definition == "reverse" }

func (x *execution) task(id string) *apiv1.Task {
	return last(x.tasks, func(t *apiv1.Task) bool { return t.Id == id })
}

// childOf returns the id of the last child of a task's call. The task of a parked call has no child of its own.
func (x *execution) childOf(task *apiv1.Task) string {
	return last(x.tasks, func(t *apiv1.Task) bool { return t.Ref == task.GetRef() && t.ChildId != "" }).GetChildId()
}

func (e *evidence) execution(id string) *execution {
	return last(e.executions, func(x *execution) bool { return x.Id == id })
}

// anyExecution reports whether the statement call has started a matching execution.
func (e *evidence) anyExecution(call *node, match func(*execution) bool) bool {
	return slices.ContainsFunc(e.executions, func(x *execution) bool { return x.block.function() == call && !x.isRefund() && match(x) })
}

// statementOf returns the step or the child that a task runs or compensates. It returns nil for other tasks.
func (e *evidence) statementOf(t *apiv1.Task) *node {
	var in struct {
		input
		Item          string
		WorkflowInput input
	}
	if json.Unmarshal([]byte(t.GetInput()), &in) != nil || t.Ref == "$function" {
		return nil
	}
	if block := cmp.Or(in.Program, in.WorkflowInput.Program); block != nil {
		return e.nodes[block.ID].function()
	}
	return e.nodes[in.Item]
}

func (e *evidence) did(action, target string) bool { return e.commands[command{action, target}] > 0 }

// reaches reports whether a condition holds for a call, or for a statement that waits for it.
func reaches(call *node, condition func(*node) bool) bool {
	n := call.enclosing(func(n *node) bool { return condition(n) || n.Op == "detach" })
	return n != nil && condition(n)
}

func (e *evidence) terminated(call *node) bool {
	return reaches(call, func(n *node) bool { return e.did("terminate", n.ID) })
}

// canceled reports whether the operator or a time limit has stopped a call.
func (e *evidence) canceled(call *node) bool {
	return reaches(call, func(n *node) bool {
		return e.did("cancel", n.ID) || n.Name == "timed" && e.anyExecution(n, func(x *execution) bool {
			return !x.completed() && x.Ended.AsTime().Sub(x.Created.AsTime()) >= timeLimit
		})
	})
}

// interrupted reports whether a decision outside of a call may have stopped it.
func (e *evidence) interrupted(call *node) bool { return e.canceled(call) || reaches(call, is("race")) }

// mayUndo reports whether a decision allows an execution to end without success and to compensate.
func (e *evidence) mayUndo(x *execution) bool {
	return x.Definition == "classic" || e.interrupted(x.block.function()) || e.mayRaise(x.block)
}

// mayRaise reports whether a decision allows a statement to raise an error.
func (e *evidence) mayRaise(n *node) bool {
	switch {
	case n.Op == "reject" || n.Raise || e.did("error", n.ID):
		return true
	case n.Op == "pay":
		return slices.ContainsFunc(e.declined, func(q request) bool { return q.Item == n.ID })
	case isTimedWait(n) && e.timedOutTruly(n):
		return true
	case is("child", "method")(n):
		return e.canceled(n) || e.mayRaise(n.Body[0])
	case is("loop", "dun")(n):
		return n.Body[0].Op == "race" || e.mayRaise(n.Body[0].Body[0])
	case is("catch", "detach")(n):
		return false
	}
	return slices.ContainsFunc(n.Body, e.mayRaise)
}
