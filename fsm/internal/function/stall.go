package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A task stalls when its code cannot continue: a function fails without deciding its outcome, or a worker reports
// that its code does not fit a function or one of its calls. The open attempt then has a row in the stalled table
// until it makes progress. Only the first failures create new attempts. Later ones requeue the open attempt, so a
// stall can last indefinitely without growing State.

// noteProgress ends the stall of a function that makes a call, suspends or ends. It returns the function's task.
// The caller may change e.
func noteProgress(s *state.State, e *state.Execution, fn *state.Task, c *command.AdvanceFunction) *state.Task {
	if fn.Stalls() == 0 || c.Partial || len(c.Calls) == 0 && c.Then == command.ThenRun {
		return fn
	}
	// A new call raises RetryBase above the spared attempts, which must not be subtracted a second time.
	e.Function.RetryBase = e.RetryBase(fn)
	fn = s.Tasks.Mut(fn)
	fn.ChangeRare(func(r *state.RareState) { r.Spared = state.Sparing{} })
	s.ClearStall(fn)
	return fn
}

// StallError returns the error object that belongs to the stall reason of an execution, or nil.
func StallError(s *state.State, e *state.Execution) []byte {
	t, ok := s.StalledTask(e)
	if !ok {
		return nil
	}
	if object := TaskError(s, t); string(object) != state.EmptyObject {
		return object
	}
	return nil
}

// TaskError returns the error object that belongs to the reason of an open attempt, or {}.
func TaskError(s *state.State, t *state.Task) []byte {
	if object := s.FullStallError(t); object != nil {
		return object
	}
	if failed, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: t.RetriedOf}); ok && failed.Reason == t.Reason {
		return flow.ErrorOf(s.FullOutput(failed))
	}
	return []byte(state.EmptyObject)
}
