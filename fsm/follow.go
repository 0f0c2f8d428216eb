package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A rerun takes back what follows from its record in the definition, and nothing else: what
// a branch beside it has done stays done, whenever that was. A join that waits for what is
// taken back is open again, and what came behind it follows.

// undone is what a rerun takes back in one scope: in one iteration of a loop or the root
// list, of the plan or of a fragment.
type undone struct {
	fragment, loop, iteration uint32
	record                    uint32 // of the scope: the one that runs again, or has that inside
	steps                     []byte // a bit for each node that follows; never changed
}

func (u *undone) fields(f *store.Codec) {
	store.Num(f, 1, &u.fragment)
	store.Num(f, 2, &u.loop)
	store.Num(f, 3, &u.iteration)
	store.Num(f, 4, &u.record)
	f.Bytes(5, &u.steps)
}

func (u *undone) has(node int32) bool {
	return int(node)/8 < len(u.steps) && u.steps[node/8]&(1<<(node%8)) != 0
}

// following lists the scopes around a record, from its own outwards, each with the steps
// that follow from it.
func (s *State) following(e *execution, t *task) []undone {
	var all []undone
	at := s.base(e, t.node)
	from := at.node // the step of the scope that is passed again
	for {
		p := s.planFor(e, at)
		w := follower{nodes: p.Nodes, seen: make([]bool, len(p.Nodes)), marks: make([]byte, (len(p.Nodes)+7)/8)}
		w.walk(from)
		all = append(all, undone{fragment: at.fragment, loop: t.loop, iteration: t.iteration, record: t.id.Serial, steps: w.marks})
		around, ok := s.around(e, t, at)
		if !ok {
			return all
		}
		inner := at
		t, at = around, s.base(e, around.node)
		if from = at.node; inner.fragment != 0 && around.id.Serial == inner.fragment {
			from = def.None
			for _, member := range p.Members {
				if w.seen[member] { // the fork's join waits for it
					from = s.nodeOf(e, at).JoinOf
					break
				}
			}
		}
	}
}

// around is the record that another is inside of: the loop or the dynamic fork that is
// closest.
func (s *State) around(e *execution, t *task, at nodeRef) (*task, bool) {
	if at.fragment != 0 {
		if fork := s.taskAt(e, at.fragment); fork.loop == t.loop {
			return fork, true
		}
	}
	if t.loop == 0 {
		return nil, false
	}
	return s.taskAt(e, t.loop), true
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

// follows says whether the rerun of an execution takes a record back.
func (s *State) follows(e *execution, t *task) bool {
	v := e.revival
	switch {
	case v.call != nil:
		return s.rerunDeletes(e, t)
	case t.id.Serial == v.target:
		return false
	case v.target < e.jumped && t.id.Serial >= e.jumped: // the jump is undone, and all that it led to
		return true
	}
	for inner := t; ; {
		at := s.base(e, t.node)
		for i := range v.undone {
			u := &v.undone[i]
			switch {
			case u.fragment != at.fragment || u.loop != t.loop:
				continue
			case u.iteration != t.iteration:
				return t.iteration > u.iteration
			case inner == t && t.status == TaskStatusSkipped && t.id.Serial < v.target:
				return false // it was to be skipped before the flow came to the one that runs again
			}
			return u.has(at.node) || t.id.Serial > u.record && t.ref == s.taskAt(e, u.record).ref // a later attempt
		}
		around, ok := s.around(e, t, at)
		if !ok || around.id.Serial == v.target {
			return ok
		}
		t = around
	}
}

// lastFollowing lists a quantum of the records that the rerun of an execution takes back,
// newest first: what is inside a record is newer. It tells below which serial there may be more.
func (s *State) lastFollowing(e *execution) (list []*task, below uint32, more bool) {
	cost := 0
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: e.hideTo}) {
		if id.Exec != e.id || id.Serial < e.hideFrom {
			break
		}
		if cost > 0 && cost >= min(quantum, s.scratch.steps) {
			return list, id.Serial + 1, true
		}
		cost++
		if s.follows(e, t) {
			list = append(list, t)
			cost += s.logLines(id)
		}
	}
	s.spend(cost - len(list))
	return list, 0, false
}
