package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// findOrDeleteArchived finds the execution in State. If it is archived or already being deleted, the change finishes here.
func findOrDeleteArchived(s *state.State, c *state.Change) (rej *command.Rejection) {
	if e, ok := s.Find(c.ID); ok {
		c.E = s.Changing(e)
		return nil
	}
	c.Done = true
	x, hidden := s.Executions.Get(c.ID)
	switch left := s.Scratch.Outside.Left; {
	case hidden && x.Faulted: // nobody can resume it
		flow.RedoFaultedWork(s, s.Executions.Mut(x))
	case !hidden && left != 0 && s.Since(command.HistoryManifest):
		c.Result, rej = archive.DeleteCopy(s, c.ID)
	case !hidden && left != 0 && s.Since(command.Version3):
		c.Result = forgetOutside(s, c.ID, left)
	default:
		rej = state.NoExecution(c.ID)
	}
	return rej
}

// forgetOutside is archive.DeleteCopy before command.HistoryManifest. Whoever brings it back after this has
// read it before, and comes too late.
func forgetOutside(s *state.State, id types.ExecID, left uint64) command.Result {
	recall := &command.Command{RequestID: archive.RecallID(id, left, 1), Body: &command.RecallExecution{Exec: id}}
	remember(s, recall, command.Result{Exec: id})
	s.Out.Back = append(s.Out.Back, id)
	s.LastLeft = s.Index
	s.Emit(command.Event{Kind: command.ExecutionDeleted, Exec: id})
	return command.Result{Exec: id}
}
