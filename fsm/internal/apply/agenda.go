package apply

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RunAgenda runs the agenda, the queue of background work, until the entry's work budget is spent. Each item may spend
// one state.Quantum. An unfinished item moves to the end of the queue, where it and the items that it added wait for
// the next entry.
func RunAgenda(s *state.State) {
	stop := uint64(1<<64 - 1)
	for s.Scratch.Work > 0 {
		n, i, ok := s.Agenda.Min()
		if !ok || n >= stop {
			return
		}
		s.Agenda.Remove(i)
		before := s.NextItem
		budget := min(state.Quantum, s.Scratch.Work)
		s.Scratch.Steps = budget
		if RunItem(s, *i) {
			stop = min(stop, before+1)
		}
		flow.RunSoon(s)
		s.Scratch.Work -= max(1, budget-s.Scratch.Steps)
	}
}

// RunItem runs one quantum of an agenda item, and reports whether work is left. If the item panics, RunItem rolls back
// its changes and quarantines it.
func RunItem(s *state.State, i state.Item) (again bool) {
	_, fault := s.Guarded(func() *command.Rejection {
		again = doItem(s, i)
		return nil
	})
	if fault {
		flow.QuarantineItem(s, i)
		return false
	}
	return again
}

// expandMore creates the next batch of a fork's tasks, and reports whether more are left.
func expandMore(s *state.State, e *state.Execution, i state.Item) (again bool) {
	switch {
	case e.Compensating():
		return false
	case e.Status == types.Running:
	case e.Status == types.Paused: // a paused execution makes no records
		s.Held.Put(state.HeldKey{Exec: e.ID, List: state.HeldExpand, Serial: i.Serial}, state.None{})
		return false
	default:
		return false
	}
	t, ok := s.FindTask(types.TaskID{Exec: e.ID, Serial: i.Serial})
	if !ok || repair.Uncounted(s, e.ID) {
		return false
	}
	n := s.NodeOf(e, t.Node)
	if !flow.HasUnexpandedBranches(t, n) {
		return false
	}
	r := flow.Enter(s, e)
	if n.Kind == def.DynamicFork {
		flow.ExpandMembers(s, r, t, 0)
	} else {
		flow.ExpandFork(s, r, s.Tasks.Mut(t), n, 0)
	}
	again = !r.Stop && flow.HasUnexpandedBranches(s.TaskAt(r.E, i.Serial), n)
	flow.Leave(s, r)
	return again
}

// closeMore closes the next batch of a finished execution's tasks, and reports whether more are left.
func closeMore(s *state.State, e *state.Execution, i state.Item) (again bool) {
	if e.Sweep != state.SweepClosing {
		return false
	}
	e = s.Executions.Mut(e)
	next, done := flow.CloseRecords(s, e, i.Serial)
	if !done {
		i.Serial = next
		s.Push(i)
		return true
	}
	return false
}
