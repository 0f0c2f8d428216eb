package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// ItemRetryNow ends the retry delays of an execution from serial on. Its cursor is ResetCallbacks.TaskType.
const ItemRetryNow state.ItemKind = 85

// ResetCallbacks ends the start delay of an execution, or schedules EndDelays for its delayed tasks.
func ResetCallbacks(s *state.State, c *command.ResetCallbacks) (command.Result, *command.Rejection) {
	if c.RetriesOnly && !s.Since(command.RetryNow) {
		return command.Result{}, command.FeatureRetryNow.Unavailable()
	}
	e, rej := flow.IdleExecution(s, c.Exec)
	if rej != nil {
		return command.Result{}, rej
	}
	if e.Status.Terminal() {
		return command.Result{}, command.Reject(command.Conflict, "execution ", e.ID.String(), " is ", e.Status.String(), " and has no delayed tasks").
			InConductor("Workflow is in terminal state. Status = ", e.Status.String())
	}
	if e.Delayed() && !c.RetriesOnly {
		function.EndStartDelay(s, s.Executions.Mut(e))
		return command.Result{Exec: e.ID}, nil
	}
	i := state.Item{Kind: state.ItemCallbacks, Exec: e.ID, Serial: 1}
	if c.RetriesOnly {
		i.Kind, i.Cursor = ItemRetryNow, c.TaskType
	}
	s.Scratch.Soon = append(s.Scratch.Soon, i)
	return command.Result{Exec: e.ID}, nil
}

// EndDelays ends the delays that the agenda item selects, for one batch of tasks. It reports whether tasks remain.
func EndDelays(s *state.State, e *state.Execution, i state.Item) (again bool) {
	next, done := function.WalkRecords(s, e, i.Serial, func(t *state.Task) {
		switch {
		case t.Place != state.PlaceDelayed || e.Over(t):
		case i.Kind == state.ItemCallbacks:
			if t.Queue != 0 && t.Callback != 0 {
				function.EndDelay(s, t)
			}
		case (t.InRetryDelay() || s.Stalled.Has(t.ID)) && (i.Cursor == "" || i.Cursor == s.NodeOf(e, t.Node).Name):
			function.EndDelay(s, t)
		}
	})
	if !done {
		i.Serial = next
		s.Push(i)
	}
	return !done
}
