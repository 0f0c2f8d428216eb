package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A restored execution may have completed in the lost history, and none can advance while all queues are paused. Its time
// limit would then refund finished work, and the timeout of a step would run a fallback. Forward-only executions
// therefore get time to catch up after both events.

const (
	// CatchUpTime is how long time limits stay held after a restored cluster has started, or all queues were resumed.
	CatchUpTime types.Millis = 10 * 60_000
	// heldUntilFirstTerm is the State.TimeLimitsHeldUntil of a restore that no node has started yet.
	heldUntilFirstTerm types.Millis = -1
)

// HoldTimeLimitsForRestore holds the time limits until the restored cluster has run for CatchUpTime. It changes every
// namespace, so its command must not be rejected afterwards.
func HoldTimeLimitsForRestore(s *state.State) {
	if s.Since(command.ForwardOnly) {
		for _, x := range s.AllNamespaces() {
			x.TimeLimitsHeldUntil = heldUntilFirstTerm
		}
	}
}

// beginCatchUp holds the time limits for CatchUpTime from now.
func beginCatchUp(s *state.State) {
	if s.Since(command.ForwardOnly) {
		s.TimeLimitsHeldUntil = s.Now + CatchUpTime
	}
}

// PostponeTimeLimit sets the timer of an execution again if its time limit is held, and reports whether it did. The caller
// may change e.
func PostponeTimeLimit(s *state.State, e *state.Execution) bool {
	until := endOfHold(s)
	if !e.ForwardOnly() || until <= s.Now {
		return false
	}
	e.Due = NextDue(s, until)
	s.Due.Put(e.Due, state.Owner{Kind: OwnerExecution, Task: types.TaskID{Exec: e.ID}})
	return true
}

// endOfHold returns the earliest time at which a held time limit can expire.
func endOfHold(s *state.State) types.Millis {
	if s.DispatchPaused || s.TimeLimitsHeldUntil == heldUntilFirstTerm {
		return s.Now + CatchUpTime
	}
	return s.TimeLimitsHeldUntil
}

// holdStepTimeout postpones a timeout of a forward-only step that was scheduled before the catch-up time began. Leases
// expire as usual.
func holdStepTimeout(s *state.State, t *state.Task, d Deadline) types.Millis {
	until := endOfHold(s)
	isTimeout := d.What == DueTotal || d.What == DueAttempt || d.What == DuePoll
	if until <= d.At || !isTimeout || t.Queue == 0 || t.Scheduled > until-CatchUpTime || !s.ExecOf(t).ForwardOnly() {
		return d.At
	}
	return until
}
