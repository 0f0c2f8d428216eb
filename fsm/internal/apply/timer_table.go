package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// fire is the timer table: it deletes a due timer, and calls the function for the kind of its owner. A task has one
// timer for all its deadlines, so fire handles the first one in the task's list that has passed.
func fire(s *state.State, k state.DueKey, o state.Owner) {
	s.Due.Drop(k)
	switch o.Kind {
	case dispatch.OwnerLimit:
		dispatch.FireLimit(s, k, state.LimitKey(o.Limit))
		return
	case state.OwnerEntity:
		function.FireEntityTimer(s, k, o)
		return
	case dispatch.OwnerPolicy:
		dispatch.FirePolicy(s, o.Limit)
		return
	case dispatch.OwnerSchedule:
		trigger.FireSchedule(s, o.Limit)
		return
	case dispatch.OwnerExecution:
		if e, ok := s.Executions.Get(o.Task.Exec); ok {
			fireExecution(s, s.Executions.Mut(e), k, o)
		}
		return
	}
	t, ok := s.Tasks.Get(o.Task)
	if !ok {
		return
	}
	t = s.Tasks.Mut(t)
	t.Due = state.DueKey{}
	e := s.ExecOf(t)
	if e.Over(t) {
		return
	}
	n := s.NodeOf(e, t.Node)
	list, count := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	for _, d := range list[:count] {
		if d.At > s.Now {
			continue
		}
		if d.What == dispatch.DueLease || (d.What == dispatch.DueResponse || d.What == dispatch.DueShortLease) && e.Status != types.Paused {
			s.Out.Expired++
		}
		switch {
		case d.What == dispatch.DueReady:
			flow.FireReady(s, e, t, n)
		case d.What == dispatch.DueLease && t.Grants < state.MaxTries:
			flow.TakeBackLease(s, t)
		case d.What == dispatch.DueLease && t.Job != state.JobNone:
			flow.LoseJob(s, e, t)
		case e.Status == types.Paused: // judged when the execution is resumed
			s.Held.Put(state.HeldKey{Exec: e.ID, List: state.HeldOverdue, Serial: t.ID.Serial}, state.None{})
		default:
			timeOut(s, e, t, n, d.What)
		}
		return
	}
	function.CheckMethodWorkers(s, e, t)
	dispatch.ArmTask(s, t)
}
