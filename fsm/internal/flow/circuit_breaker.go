package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// FailAtOpenCircuit fails the fail-fast tasks that wait at the open circuit of the item's limit. It reports whether it
// has run out of budget and queued the item again.
func FailAtOpenCircuit(s *state.State, i state.Item) (again bool) {
	k := state.LimitKey(i.Cursor)
	for {
		id, found := dispatch.FirstFailFast(s, k)
		l, _ := s.Limits.Get(k)
		if !found || !dispatch.FailsNow(s, l, dispatch.RuleOf(s, k).Policy) {
			return false
		}
		if s.Scratch.Steps <= 0 {
			s.Push(i)
			return true
		}
		s.Spend(1)
		if _, fault := s.Guarded(func() *command.Rejection { failCircuitOpen(s, id, k); return nil }); fault {
			dispatch.SetAside(s, id)
		}
	}
}

func failCircuitOpen(s *state.State, id types.TaskID, k state.LimitKey) {
	t, _ := s.Tasks.Get(id)
	e := s.ExecOf(t)
	if e.Over(t) {
		dispatch.SkipEnded(s, t)
		return
	}
	r := Enter(s, e)
	t = EndTask(s, r, t, types.TaskStatusFailedTerminal, command.Join(state.CircuitOpen, ": the circuit of ", dispatch.DescribeLimit(s, k), " is open"))
	EmitTask(s, command.TaskFailed, t)
	Leave(s, r)
}
