package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// fire is the timer table: it deletes a due timer, and calls the function for its owner.
func fire(s *state.State, k state.DueKey, o state.Owner) {
	s.Due.Drop(k)
	switch o.Kind {
	case dispatch.OwnerLimit:
		dispatch.FireLimit(s, k, state.LimitKey(o.Limit))
	case state.OwnerEntity:
		function.FireEntityTimer(s, k, o)
	case dispatch.OwnerPolicy:
		dispatch.FirePolicy(s, o.Limit)
	case dispatch.OwnerSchedule:
		trigger.FireSchedule(s, o.Limit)
	case dispatch.OwnerExecution:
		if e, ok := s.Executions.Get(o.Task.Exec); ok {
			fireExecution(s, s.Executions.Mut(e), k, o)
		}
	default:
		fireTask(s, o.Task)
	}
}
