package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// An outage must not use up a timeout that nobody could meet. The relative timeout of a forward-only function's wait is
// therefore held like a time limit. That of a callback also stands still while its URL cannot be sent.

// OutagesPostponeWaits is the State version from which new waits record whether their timeout is relative.
const OutagesPostponeWaits = command.Version20

// No event tells a callback that its sender has ended, so its timer fires repeatedly while the timeout stands still. The
// interval is the remaining timeout, or an eighth of the delay so far within these limits if that is longer.
const (
	minRecheckDelay types.Millis = 1000
	maxRecheckDelay types.Millis = 3_600_000
)

// WaitDeadline returns the time at which the wait t times out, or 0. If a step keeps that timeout from running, it also
// returns that step's newest attempt, and the time is that of the next check.
func WaitDeadline(s *state.State, t *state.Task) (at types.Millis, sender *state.Task) {
	e := s.ExecOf(t)
	if at = s.OptionsOfTask(e, t).Forward.RelativeDeadline; at == 0 || t.Ready == 0 {
		return t.Ready, nil
	}
	original, counted := at, types.Millis(0) // The time up to counted has been added to at.
	for _, id := range s.CallOf(t).Call.Received().Senders {
		last := s.NewestAttemptOf(e, id)
		from, to := max(counted, s.TaskAt(e, id).FirstScheduled), endOfSendDelay(s, e, last)
		if from >= at {
			break
		}
		if to > from {
			at, counted = at+to-from, to
		}
		if awaitsRetry(s, e, last) || last.Open() && (last.Retry > 0 || last.Place != state.PlaceLeased) {
			return max(at, s.Now+min(max((at-original)/8, minRecheckDelay), maxRecheckDelay)), last
		}
	}
	if until := endOfHold(s); s.TaskAt(e, t.Node.Fragment).FirstScheduled <= until-CatchUpTime {
		at = max(at, until)
	}
	return max(at, t.Ready), nil
}

// endOfSendDelay returns the time until which the call of t has been undispatched, retrying or parked.
func endOfSendDelay(s *state.State, e *state.Execution, t *state.Task) types.Millis {
	switch {
	case awaitsRetry(s, e, t):
		return s.Now
	case t.Retry == 0 && t.Start != 0 && (t.Place == state.PlaceLeased || !t.Open()):
		return t.Start
	case t.Open():
		return s.Now
	}
	return t.End
}

// awaitsRetry reports whether t has failed without ending its call. A paused execution creates the next attempt only when
// it is resumed.
func awaitsRetry(s *state.State, e *state.Execution, t *state.Task) bool {
	return state.IsPendingFailure(t) && state.OutcomeOf(e, &s.CallOf(t).Call, t) == state.CallOpen
}
