package repair

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// refill lets one record pass on again that had passed on to one which is gone, or
// whose end cut it short. What is there already is not made twice.
func refill(s *state.State, r *state.Run, t *state.Task) {
	if t.Retried || t.ID.Serial < r.E.Jumped { // nothing comes of what a jump left behind
		return
	}
	n := s.NodeOf(r.E, t.Node)
	if t.Open() {
		refillOpen(s, r, t, n)
		return
	}
	if !live(s, r.E, t) {
		return
	}
	switch {
	case n.Gone:
	case t.Status == types.TaskStatusSkipped:
		if t.PassedOn { // else the step before passes over it
			flow.PassOn(s, r, t, n)
		}
	case !t.PassedOn:
		r.Fin = state.AddSorted(r.Fin, t.ID.Serial)
	case n.Kind == def.DynamicFork:
		flow.RefillMembers(s, r, t, n)
	case n.Kind == def.Fork:
		refillFork(s, r, t, n)
	case n.Kind == def.Switch:
		if head, taken := takenHead(t, n); taken {
			flow.MakeTask(s, r, t.Node.At(head), t.Loop, t.Iteration)
			return
		}
		flow.PassOn(s, r, t, n)
	default:
		flow.PassOn(s, r, t, n)
	}
}

// refillOpen takes up joins and loops that are open again.
func refillOpen(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	dispatch.ArmTask(s, t)
	switch n.Kind {
	case def.Join:
		if t.Join.Pending == 0 {
			r.Joins = state.AddSorted(r.Joins, t.ID.Serial)
		}
	case def.ExclusiveJoin:
		r.Joins = state.AddSorted(r.Joins, t.ID.Serial)
	case def.DoWhile:
		if t.Loops.Cur == 0 {
			r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
			return
		}
		flow.MakeTask(s, r, t.Node.At(n.Heads[0]), t.ID.Serial, t.Loops.Cur)
		r.Loops = state.AddSorted(r.Loops, t.ID.Serial)
	}
}

// live says whether a record belongs to the root or to the iteration that is under way.
func live(s *state.State, e *state.Execution, t *state.Task) bool {
	if t.Loop == 0 {
		return true
	}
	l, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.Loop})
	return ok && l.Open() && l.Loops.Cur == t.Iteration
}

// current says whether no later iteration of a loop around a record has begun.
func current(s *state.State, e *state.Execution, t *state.Task) bool {
	for t.Loop != 0 {
		l, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.Loop})
		if !ok || l.Retried || l.Loops.Cur != t.Iteration {
			return false
		}
		t = l
	}
	return true
}

func refillFork(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	s.Spend(len(n.Heads) / 64)
	if flow.HasUnexpandedBranches(t, n) {
		s.Push(state.Item{Kind: state.ItemExpand, Exec: r.E.ID, Serial: t.ID.Serial})
		return
	}
	for _, head := range n.Heads {
		flow.MakeTask(s, r, t.Node.At(head), t.Loop, t.Iteration)
	}
	if n.JoinOf != def.None {
		flow.MakeJoin(s, r, t.Node.At(n.JoinOf), t.Loop, t.Iteration)
	}
}

// takenHead is the first step of the list that a SWITCH took.
func takenHead(t *state.Task, n *def.Node) (head int32, taken bool) {
	head = flow.TakenList(t, n)
	return head, head >= 0 && t.PassedOn
}
