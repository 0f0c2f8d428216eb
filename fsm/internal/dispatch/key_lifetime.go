package dispatch

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// KeyLifetime is how long after a step's first dispatch a retry is safe. Many providers forget an idempotency key after 24 hours.
const KeyLifetime types.Millis = 23 * 3_600_000

// EndOfDefaultRetries returns the time at which the step of a forward-only function is parked. It returns 0 if the step has
// its own limit, or no dispatched attempt has failed.
func EndOfDefaultRetries(s *state.State, t *state.Task, tt *def.TaskType) types.Millis {
	x := s.OptionsOfTask(s.ExecOf(t), t).Forward
	switch {
	case x.FirstDispatch == 0, x.RaiseErrors, tt.SetsRetryCount, tt.TotalTimeout > 0:
		return 0
	case t.FirstScheduled >= x.FirstDispatch+KeyLifetime: // An operator has continued the call after that time.
		return t.FirstScheduled + KeyLifetime
	}
	return x.FirstDispatch + KeyLifetime
}

// KeyMayBeForgotten reports whether the next attempt of the step t would be later than KeyLifetime after its first dispatch.
func KeyMayBeForgotten(s *state.State, t *state.Task) bool {
	x := s.OptionsOfTask(s.ExecOf(t), t).Forward
	return x.FirstDispatch != 0 && !x.ReadOnly && x.Verdict == 0 && max(s.Now, t.Ready) >= x.FirstDispatch+KeyLifetime
}
