package repair

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// A rerun takes back what follows from its record in the definition, and nothing else: what
// a branch beside it has done stays done, whenever that was. A join that waits for what is
// taken back is open again, and what came behind it follows.

// following lists the scopes around a record, from its own outwards, each with the steps
// that follow from it.
func following(s *state.State, e *state.Execution, t *state.Task) []state.Undone {
	var all []state.Undone
	at := s.Base(e, t.Node)
	from := at.Node // the step of the scope that is passed again
	for {
		p := s.PlanFor(e, at)
		w := follower{nodes: p.Nodes, seen: make([]bool, len(p.Nodes)), marks: make([]byte, (len(p.Nodes)+7)/8)}
		w.walk(from)
		all = append(all, state.Undone{Fragment: at.Fragment, Loop: t.Loop, Iteration: t.Iteration, Record: t.ID.Serial, Steps: w.marks})
		around, ok := s.Around(e, t, at)
		if !ok {
			return all
		}
		inner := at
		t, at = around, s.Base(e, around.Node)
		if from = at.Node; inner.Fragment != 0 && around.ID.Serial == inner.Fragment {
			from = def.None
			for _, member := range p.Members {
				if w.seen[member] { // the fork's join waits for it
					from = s.NodeOf(e, at).JoinOf
					break
				}
			}
		}
	}
}

// follower finds the steps of a plan or fragment that follow from one of them.
type follower struct {
	nodes []def.Node
	marks []byte  // a bit for each that follows
	seen  []bool  // those that the flow passes again: joins that are only open again, too
	todo  []int32 // of those
}

func (w *follower) walk(number int32) {
	w.pass(number)
	for len(w.todo) > 0 {
		n := &w.nodes[w.todo[len(w.todo)-1]]
		w.todo = w.todo[:len(w.todo)-1]
		w.mark(n.Next)
		if n.Kind == def.Switch || n.Kind == def.Fork { // a loop's body is in a scope of its own
			for _, head := range n.Heads {
				w.mark(head)
			}
		}
		for _, join := range n.Joiners {
			w.pass(join)
		}
	}
}

func (w *follower) mark(number int32) {
	if number >= 0 {
		w.marks[number/8] |= 1 << (number % 8)
		w.pass(number)
	}
}

func (w *follower) pass(number int32) {
	if number >= 0 && !w.seen[number] {
		w.seen[number] = true
		w.todo = append(w.todo, number)
	}
}

// lastFollowing lists a quantum of the records that the rerun of an execution takes back,
// newest first: what is inside a record is newer. It tells below which serial there may be more.
func lastFollowing(s *state.State, e *state.Execution) (list []*state.Task, below uint32, more bool) {
	cost := 0
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: e.HideTo}) {
		if id.Exec != e.ID || id.Serial < e.HideFrom {
			break
		}
		if cost > 0 && cost >= min(state.Quantum, s.Scratch.Steps) {
			return list, id.Serial + 1, true
		}
		cost++
		if s.Follows(e, t) {
			list = append(list, t)
			cost += stream.LogLines(s, id)
		}
	}
	s.Spend(cost - len(list))
	return list, 0, false
}
