package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A deletion hides an execution from all readers immediately. Purge then removes its rows in batches.

// DeleteExecution takes an execution away: from every reader now, from the tables in
// the sweep behind it. One that runs is terminated first, so that its parent hears and
// its children end.
func DeleteExecution(s *state.State, c *command.DeleteExecution) (command.Result, *command.Rejection) {
	return repair.ApplyCommand(s, c)
}

// StartPendingFailureWorkflow starts a postponed failure workflow before its execution is deleted.
func StartPendingFailureWorkflow(s *state.State, c *state.Change) {
	c.E = flow.SettleFailureWorkflow(s, c.E)
}

// TerminateBeforeDelete terminates an open execution if the deletion is forced, and otherwise rejects it. It also makes
// c.E mutable.
func TerminateBeforeDelete(s *state.State, c *state.Change) *command.Rejection {
	e := c.E
	if !e.Status.Terminal() {
		if !c.Body.(*command.DeleteExecution).Force {
			return command.Reject(command.Conflict, "execution ", e.ID.String(), " is ", e.Status.String(), "; terminate it first, or force the deletion").
				InConductor("Cannot archive workflow: ", e.ID.String(), " with status: ", e.Status.String())
		}
		r := flow.Enter(s, e)
		flow.End(s, r, types.Terminated, "", state.Ending{Asked: true, Immediate: true})
		flow.Leave(s, r)
	}
	e, _ = s.Executions.Get(c.ID)
	c.E = s.Executions.Mut(e)
	return nil
}

// DeleteCopy deletes an execution that is only in the archive.
func DeleteCopy(s *state.State, id types.ExecID) (command.Result, *command.Rejection) {
	c, rej := provenCopy(s, id)
	if rej != nil {
		return command.Result{}, rej
	}
	removeCopy(s, c)
	dispatch.FreeIdempotencyKey(s, c.KeyTerm)
	s.Emit(command.Event{Kind: command.ExecutionDeleted, Exec: id})
	return command.Result{Exec: id}, nil
}

// BeginDeletion hides an execution from every reader. Its purge begins when nothing else is
// sweeping it.
func BeginDeletion(s *state.State, e *state.Execution) {
	conceal(s, e)
	dispatch.FreeIdempotencyKey(s, copyOf(s, e, 0).KeyTerm)
	s.Emit(command.Event{Kind: command.ExecutionDeleted, Exec: e.ID, Status: e.Status})
	flow.RedoFaultedWork(s, e)
	if e.Sweep == state.SweepNone {
		flow.BeginPurge(s, e)
	}
}

// conceal takes all rows away by which an execution is found.
func conceal(s *state.State, e *state.Execution) {
	e.Gone = true
	s.SetDormant(e, 0)
	dispatch.UnindexExecution(s, e)
	flow.UnindexKey(s, e)
}
