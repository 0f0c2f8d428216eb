package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// migration compares what an execution has done with a plan that is to succeed its own. It
// costs the number of steps, whatever the number of records.
type migration struct {
	s *State
	e *execution
	p *def.Plan
	// skips are the steps without a record that come before what has run.
	skips    []overtaken
	problems []Problem
	busy     bool // a fork is still beginning its branches
}

// overtaken is a step that the flow will not come to any more, in one scope.
type overtaken struct {
	node            int32
	loop, iteration uint32
}

func (s *State) migrate(e *execution, p *def.Plan) *migration {
	m := &migration{s: s, e: e, p: p}
	for number := range s.planOf(e).Nodes {
		if t, ran := s.latestOf(e, s.planOf(e).Nodes[number].Ref); ran {
			if why := m.moves(int32(number), t); why != "" {
				m.refuse(t.ref, why)
			}
		}
	}
	if len(m.problems) == 0 {
		m.list(p.First, def.None, 0, 0, false)
	}
	return m
}

// judge refuses what cannot go over, and outputs for steps that there are not.
func (m *migration) judge(outputs []byte) *Rejection {
	for ref := range expr.Members(outputs) {
		if _, ok := m.p.ByRef[ref]; !ok {
			m.refuse(ref, "an output was given for this step, but the new version does not have it")
		}
	}
	switch {
	case len(m.problems) == 0 && m.busy:
		return reject(Busy, "execution ", m.e.id.String(), " is still starting the branches of a fork; try again shortly").
			inVersion7("The workflow ", m.s.named(m.e), " has begun only some branches of a fork: ask again shortly")
	case len(m.problems) == 0:
		return nil
	}
	rej := reject(NotMigratable, "execution ", m.e.id.String(), " cannot be upgraded to version ", itoa(int64(m.p.Version))).
		inVersion7("The workflow ", m.s.named(m.e), " cannot go over to version ", itoa(int64(m.p.Version)))
	rej.Problems = m.problems
	return rej
}

// maxProblems bounds those that one migration names.
const maxProblems = 100

func (m *migration) refuse(ref string, why ...string) {
	if len(m.problems) < maxProblems {
		m.problems = append(m.problems, Problem{Path: ref, Message: join(why...)})
	}
}

// moves says why a step that has run cannot have its place in the plan, empty when it can.
// A step keeps its number, so places are compared by those.
func (m *migration) moves(number int32, newest *task) string {
	old, now := &m.s.planOf(m.e).Nodes[number], &m.p.Nodes[number]
	under := newest.open() || !newest.passedOn && !newest.retried
	switch {
	case now.Gone && under:
		return "is running, but the new version does not have this step"
	case now.Gone && old.Kind == def.DynamicFork:
		return "has started other steps, but the new version does not have this step"
	case now.Gone:
	case old.Kind != now.Kind && (under || !plain(old.Kind) || !plain(now.Kind)):
		return join("ran as ", old.Type, ", but is ", now.Type, " in the new version")
	case old.In != now.In || old.List != now.List:
		return join("ran ", m.place(m.s.planOf(m.e), old), ", but is ", m.place(m.p, now), " in the new version")
	case old.Kind == def.Dynamic && !bytes.Equal(old.Written, now.Written):
		return "is a DYNAMIC step that has already run, so the new version must not change it"
	case old.Kind == def.DynamicFork && !sameFork(old, now):
		return "is a dynamic fork that has already run, so the new version must keep its task parameters and its JOIN"
	}
	m.busy = m.busy || old.Kind == def.Fork && unexpanded(newest, old)
	return ""
}

// plain says whether a record of a kind stands for itself: nothing is inside it or waits
// for it by its kind.
func plain(k def.Kind) bool {
	switch k {
	case def.Switch, def.Fork, def.DynamicFork, def.Join, def.ExclusiveJoin, def.DoWhile, def.SubWorkflow, def.Dynamic:
		return false
	}
	return true
}

func sameFork(a, b *def.Node) bool {
	return a.TasksParam == b.TasksParam && a.InputsParam == b.InputsParam && a.LegacyParam == b.LegacyParam &&
		a.Optional == b.Optional && a.JoinOf == b.JoinOf
}

func (m *migration) place(p *def.Plan, n *def.Node) string {
	if n.In == def.None {
		return "at the top level"
	}
	in := join("inside ", p.Nodes[n.In].Ref)
	if n.List != "" {
		return join(in, ", case ", n.List[1:])
	}
	return in
}

// list goes over the steps from head up to stop, in one scope. past says that the flow is
// beyond the list. It reports whether the flow is in it.
func (m *migration) list(head, stop int32, loop, iteration uint32, past bool) (here bool) {
	var steps []int32
	last := -1 // the last that the flow has come to
	for number := head; number >= 0 && number != stop; number = m.p.Nodes[number].Next {
		if t, ok := m.record(number, loop, iteration); ok && came(t) {
			last = len(steps)
		}
		steps = append(steps, number)
	}
	for i, number := range steps {
		t, ok := m.record(number, loop, iteration)
		switch {
		case ok && i <= last:
			joined := past || i+1 < last || i+1 == last && m.over(steps[last], loop, iteration)
			here = m.step(number, t, past || i < last, joined)
			if here && i < last {
				m.refuse(t.ref, "is running, but the new version puts it before ", m.p.Nodes[steps[last]].Ref, ", which has already run")
			}
		case !ok && (i < last || past && !here):
			m.skips = append(m.skips, overtaken{node: number, loop: loop, iteration: iteration})
		}
	}
	return here
}

// came says whether the flow has come to a step for good: not if it is to be skipped when
// the flow comes, or if a jump has left it behind, which may yet lead there again.
func came(t *task) bool {
	if t.status == TaskStatusSkipped {
		return t.passedOn
	}
	return !t.behind()
}

func (m *migration) record(number int32, loop, iteration uint32) (*task, bool) {
	return m.s.recordOf(m.e, m.p.Nodes[number].Ref, loop, iteration)
}

func (m *migration) over(number int32, loop, iteration uint32) bool {
	t, ok := m.record(number, loop, iteration)
	return ok && !t.open()
}

// step goes over what is inside a step that the flow has come to, and reports whether the
// flow has not gone on from it. joined says that nothing waits any more for the branches
// that it has, when it is a fork.
func (m *migration) step(number int32, t *task, past, joined bool) (here bool) {
	n := &m.p.Nodes[number]
	switch {
	case t.open():
		if n.Kind == def.DoWhile && t.loops.cur > 0 {
			m.list(n.Heads[0], def.None, t.id.Serial, t.loops.cur, false)
		}
		return true
	case !t.passedOn:
		return !t.retried
	case t.status != TaskStatusCompleted:
	case n.Kind == def.Fork:
		for _, head := range n.Heads {
			m.list(head, def.None, t.loop, t.iteration, joined)
		}
	case n.Kind == def.Switch:
		return m.list(takenList(t, n), n.Next, t.loop, t.iteration, past)
	}
	return false
}
