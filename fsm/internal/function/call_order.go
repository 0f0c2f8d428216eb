package function

import (
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The calls of a function reach each target in call order. A target is an entity, or an execution with a key or an id.
// An archive lookup, a schema check or the agenda can hold up a call, so the table CallOrder has a FIFO queue for each
// caller and target. Calls to different targets do not wait for each other.

// ReleaseCaller releases the row of the call that has created an execution.
func ReleaseCaller(s *state.State, e *state.Execution) {
	if k := e.Options().Caller; !k.Task.IsZero() {
		flow.ChangeOptions(s, s.Executions.Mut(e), func(o *state.StartOptions) { o.Caller = state.CallOrderKey{} })
		flow.ReleaseCallOrder(s, k)
	}
}

// StartNextCall handles state.ItemCallDelivered.
func StartNextCall(s *state.State, i state.Item) (again bool) {
	k := state.CallOrderKey{Task: types.TaskID{Exec: i.Exec, Serial: i.Serial}, Target: i.Message}
	s.Spend(1)
	s.CallOrder.Drop(k)
	next, progress := s.FirstCallTo(k)
	if progress != state.CallQueued {
		return false
	}
	s.CallOrder.Put(next, state.CallActive)
	if t, ok := s.FindTask(next.Task); ok && !s.ExecOf(t).Over(t) {
		r := flow.Enter(s, s.ExecOf(t))
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
		flow.Leave(s, r)
	}
	return false
}
