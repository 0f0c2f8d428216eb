package function

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// continueWith deletes all tasks of a function and starts it again. Its variables, unread signals and a
// cancellation that it has not received remain. Only dropped calls may be open.
func continueWith(s *state.State, e *state.Execution, fn *state.Task, c *command.AdvanceFunction) {
	s.MustApplyChange(state.Change{Op: state.OpContinue, Body: c, E: e, From: fn, Input: c.Payload})
}

// AwaitDroppedCalls suspends the function until its dropped calls have ended, because a kept compensation must not
// overtake them, and a forward-only function must record their outcomes. The replay then continues again.
func AwaitDroppedCalls(s *state.State, c *state.Change) {
	waits := c.E.ForwardOnly() || ContinueChoice(c.E, c.Body.(*command.AdvanceFunction)) == command.KeepCompensations
	if n := c.E.Function.Dropped; n > 0 && waits || n > command.MaxAdvanceCalls {
		suspend(s, c.From)
		c.Done = true
	}
}

// CloseRound cancels the dropped calls of a function that continues with new input, and completes the function's task.
func CloseRound(s *state.State, c *state.Change) {
	r := flow.Enter(s, c.E)
	closeDropped(s, r)
	fn := s.Tasks.Mut(c.From)
	fn.DoneLease, fn.DoneIndex = fn.Lease, s.Index
	CloseCall(s, r, fn, types.TaskStatusCompleted, "")
	flow.Leave(s, r)
}

// closeDropped cancels the attempts that stayed open after their drop.
func closeDropped(s *state.State, r *state.Run) {
	var open []*state.Task
	for id, f := range s.Fragments.Before(types.TaskID{Exec: r.E.ID, Serial: math.MaxUint32}) {
		if id.Exec != r.E.ID || len(open) == int(r.E.Function.Dropped) {
			break
		}
		if f.Call.Dropped && s.NewestAttempt(r.E, f).Open() {
			open = append(open, s.NewestAttempt(r.E, f))
		}
	}
	for _, t := range open {
		CloseCall(s, r, t, types.TaskStatusCanceled, droppedReason)
	}
}
