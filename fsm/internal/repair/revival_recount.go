package repair

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// recount adds one record to the counters of its execution, in the order in which the
// records were made. It works from the records alone, apart from the code that moves
// the counters step by step, and apart from Verify.
func recount(s *state.State, e *state.Execution, t *state.Task) {
	flow.RelinkDynamicTask(s, e, t)
	n := s.NodeOf(e, t.Node)
	if newest, ok := s.Latest.Get(state.LatestKey{Exec: e.ID, Ref: t.Ref}); !ok || newest < t.ID.Serial {
		flow.NoteLatest(s, t)
	}
	if n.Kind == def.DoWhile {
		t = s.Tasks.Mut(t)
		t.Loops.Open, t.Loops.Ended = 0, false
		if t.Loops.Cur > 0 && e.Revival.Mode == state.ReviveRerun {
			t.Loops.Cur = t.Loops.Kept + 1
		}
	}
	if n.Kind == def.Join && t.Open() {
		t = s.Tasks.Mut(t)
		recountJoin(s, e, t, n)
	}
	if t.Open() {
		e.OpenAll++
	}
	if n.Permissive && !n.Optional && t.PassedOn && t.Settled && !t.Retried && t.Status.Terminal() && !t.Status.Successful() {
		e.PermBad++
	}
	recountScope(s, e, t, n)
}

// recountScope counts a record in the scope that it belongs to.
func recountScope(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	stands := t.Open() || n.Kind == def.Fork && flow.HasUnexpandedBranches(t, n)
	last := t.PassedOn && !t.Retried && (n.Next == def.EndRoot || n.Next == def.EndIteration) && passesOn(s, t, n)
	if t.Loop == 0 {
		if stands {
			e.Open++
		}
		e.Ended = e.Ended || last
		return
	}
	l, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.Loop})
	if !ok {
		panic("fsm: record without its loop")
	}
	l = s.Tasks.Mut(l)
	if t.Iteration > l.Loops.Cur {
		l.Loops.Cur, l.Loops.Ended = t.Iteration, false
	}
	if stands {
		l.Loops.Open++
	}
	if last && t.Iteration == l.Loops.Cur {
		l.Loops.Ended = true
	}
}

// passesOn says whether a record itself goes on to the next step of its list: a fork
// does so through its join, a switch through the list that it took, and one that was
// skipped when the flow passes over it again.
func passesOn(s *state.State, t *state.Task, n *def.Node) bool {
	if t.Status == types.TaskStatusSkipped {
		return false
	}
	switch n.Kind {
	case def.Fork, def.DynamicFork:
		return false
	case def.Switch:
		_, taken := takenHead(t, n)
		return !taken
	}
	return true
}

func recountJoin(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	t.Join = state.JoinState{}
	if t.Fork != 0 {
		t.Join = flow.RecountForked(s, e, s.TaskAt(e, t.Fork))
		return
	}
	for _, number := range n.JoinOn {
		m := s.NodeOf(e, t.Node.At(number))
		if x, ok := s.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration); ok && x.Settled {
			flow.AddJoinMember(&t.Join, x, m.Permissive)
		} else {
			t.Join.Pending++
		}
	}
	s.Spend(len(n.JoinOn) / 64)
}
