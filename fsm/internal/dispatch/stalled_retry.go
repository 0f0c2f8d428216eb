package dispatch

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A forward-only call is retried for a day, so an outage of one provider can keep all workers busy. The retries of
// stalled calls therefore wait in their own lanes, which an offer can exclude, and have no head start in their queue.

// stalledRetriesYield is the State version from which the rules in this file apply.
const stalledRetriesYield = command.Version20

// isForwardRetry reports whether t repeats a call of a forward-only function.
func isForwardRetry(s *state.State, t *state.Task) bool {
	if t.Retry == 0 || t.Job != state.JobNone {
		return false
	}
	e := s.ExecOf(t)
	return e.ForwardOnly() && e.IsCall(t)
}

// IsStalledRetry reports whether t repeats a call of a forward-only function that is stalled, or that was parked. An
// operator may retry parked calls before their provider has recovered.
func IsStalledRetry(s *state.State, t *state.Task) bool {
	return isForwardRetry(s, t) && s.Since(stalledRetriesYield) && (t.Stalls() > 0 || s.CallOf(t).Call.ResumedRetry != 0)
}

// StalledRetryJitter returns the milliseconds to add to the delay, in seconds, of the next attempt t of a stalled call.
// Pawl's default backoff is shortened by up to a tenth, so that calls which have failed together spread out. A backoff or
// a jitter that the step states, and a delay that the provider has requested, keep their meaning.
func StalledRetryJitter(s *state.State, e *state.Execution, t *state.Task, tt *def.TaskType, delay int64) types.Millis {
	states := func(field string) bool {
		value, ok := expr.Get(tt.Source, field)
		return ok && expr.KindOf(value) != expr.Null
	}
	if !s.Since(stalledRetriesYield) || tt.BackoffJitter > 0 || states("retryLogic") || states("maxRetryDelaySeconds") {
		return DrawJitter(t.ID, tt.BackoffJitter)
	}
	shortest := max(RequestedDelay(s, e, t), int64(tt.RetryDelay), int64(state.MinStallBackoff/1000))
	// The attempts of a stalled call share one task, so its id alone would repeat the same jitter.
	attempt := types.TaskID{Exec: t.ID.Exec, Serial: t.ID.Serial + t.Retry}
	return -DrawJitter(attempt, int32(min(delay*100, (delay-shortest)*1000, math.MaxInt32)))
}
