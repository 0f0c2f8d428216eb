package repair

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func migrate(s *state.State, e *state.Execution, p *def.Plan) *state.Migration {
	m := &state.Migration{S: s, E: e, P: p}
	for number := range s.PlanOf(e).Nodes {
		if t, ran := s.LatestOf(e, s.PlanOf(e).Nodes[number].Ref); ran {
			if why := moves(m, int32(number), t); why != "" {
				refuse(m, t.Ref, why)
			}
		}
	}
	if len(m.Problems) == 0 {
		list(m, p.First, def.None, 0, 0, false)
	}
	return m
}

// judge refuses what cannot go over, and outputs for steps that there are not.
func judge(m *state.Migration, outputs []byte) *command.Rejection {
	for ref := range expr.Members(outputs) {
		if _, ok := m.P.ByRef[ref]; !ok {
			refuse(m, ref, "an output was given for this step, but the new version does not have it")
		}
	}
	switch {
	case len(m.Problems) == 0 && m.Busy:
		return command.Reject(command.Busy, "execution ", m.E.ID.String(), " is still starting the branches of a fork; try again shortly").
			InVersion7("The workflow ", flow.ConductorName(m.S, m.E), " has begun only some branches of a fork: ask again shortly")
	case len(m.Problems) == 0:
		return nil
	}
	rej := command.Reject(command.NotMigratable, "execution ", m.E.ID.String(), " cannot be upgraded to version ", command.Itoa(int64(m.P.Version))).
		InVersion7("The workflow ", flow.ConductorName(m.S, m.E), " cannot go over to version ", command.Itoa(int64(m.P.Version)))
	rej.Problems = m.Problems
	return rej
}

// maxProblems bounds those that one migration names.
const maxProblems = 100

func refuse(m *state.Migration, ref string, why ...string) {
	if len(m.Problems) < maxProblems {
		m.Problems = append(m.Problems, command.Problem{Path: ref, Message: command.Join(why...)})
	}
}

// moves says why a step that has run cannot have its place in the plan, empty when it can.
// A step keeps its number, so places are compared by those.
func moves(m *state.Migration, number int32, newest *state.Task) string {
	old, now := &m.S.PlanOf(m.E).Nodes[number], &m.P.Nodes[number]
	under := newest.Open() || !newest.PassedOn && !newest.Retried
	switch {
	case now.Gone && under:
		return "is running, but the new version does not have this step"
	case now.Gone && old.Kind == def.DynamicFork:
		return "has started other steps, but the new version does not have this step"
	case now.Gone:
	case old.Kind != now.Kind && (under || !plain(old.Kind) || !plain(now.Kind)):
		return command.Join("ran as ", old.Type, ", but is ", now.Type, " in the new version")
	case old.In != now.In || old.List != now.List:
		return command.Join("ran ", place(m, m.S.PlanOf(m.E), old), ", but is ", place(m, m.P, now), " in the new version")
	case old.Kind == def.Dynamic && !bytes.Equal(old.Written, now.Written):
		return "is a DYNAMIC step that has already run, so the new version must not change it"
	case old.Kind == def.DynamicFork && !sameFork(old, now):
		return "is a dynamic fork that has already run, so the new version must keep its task parameters and its JOIN"
	}
	m.Busy = m.Busy || old.Kind == def.Fork && flow.HasUnexpandedBranches(newest, old)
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

func place(m *state.Migration, p *def.Plan, n *def.Node) string {
	if n.In == def.None {
		return "at the top level"
	}
	in := command.Join("inside ", p.Nodes[n.In].Ref)
	if n.List != "" {
		return command.Join(in, ", case ", n.List[1:])
	}
	return in
}

// list goes over the steps from head up to stop, in one scope. past says that the flow is
// beyond the list. It reports whether the flow is in it.
func list(m *state.Migration, head, stop int32, loop, iteration uint32, past bool) (here bool) {
	var steps []int32
	last := -1 // the last that the flow has come to
	for number := head; number >= 0 && number != stop; number = m.P.Nodes[number].Next {
		if t, ok := record(m, number, loop, iteration); ok && came(t) {
			last = len(steps)
		}
		steps = append(steps, number)
	}
	for i, number := range steps {
		t, ok := record(m, number, loop, iteration)
		switch {
		case ok && i <= last:
			joined := past || i+1 < last || i+1 == last && over(m, steps[last], loop, iteration)
			here = step(m, number, t, past || i < last, joined)
			if here && i < last {
				refuse(m, t.Ref, "is running, but the new version puts it before ", m.P.Nodes[steps[last]].Ref, ", which has already run")
			}
		case !ok && (i < last || past && !here):
			m.Skips = append(m.Skips, state.Overtaken{Node: number, Loop: loop, Iteration: iteration})
		}
	}
	return here
}

// came says whether the flow has come to a step for good: not if it is to be skipped when
// the flow comes, or if a jump has left it behind, which may yet lead there again.
func came(t *state.Task) bool {
	if t.Status == types.TaskStatusSkipped {
		return t.PassedOn
	}
	return !t.Behind()
}

func record(m *state.Migration, number int32, loop, iteration uint32) (*state.Task, bool) {
	return m.S.RecordOf(m.E, m.P.Nodes[number].Ref, loop, iteration)
}

func over(m *state.Migration, number int32, loop, iteration uint32) bool {
	t, ok := record(m, number, loop, iteration)
	return ok && !t.Open()
}

// step goes over what is inside a step that the flow has come to, and reports whether the
// flow has not gone on from it. joined says that nothing waits any more for the branches
// that it has, when it is a fork.
func step(m *state.Migration, number int32, t *state.Task, past, joined bool) (here bool) {
	n := &m.P.Nodes[number]
	switch {
	case t.Open():
		if n.Kind == def.DoWhile && t.Loops.Cur > 0 {
			list(m, n.Heads[0], def.None, t.ID.Serial, t.Loops.Cur, false)
		}
		return true
	case !t.PassedOn:
		return !t.Retried
	case t.Status != types.TaskStatusCompleted:
	case n.Kind == def.Fork:
		for _, head := range n.Heads {
			list(m, head, def.None, t.Loop, t.Iteration, joined)
		}
	case n.Kind == def.Switch:
		return list(m, flow.TakenList(t, n), n.Next, t.Loop, t.Iteration, past)
	}
	return false
}

// overtake makes a quantum of the records of steps that come before what has run.
func overtake(s *state.State, e *state.Execution) {
	r := flow.Enter(s, e)
	e = r.E
	m := migrate(s, e, r.P)
	for i, at := range m.Skips {
		if i == state.Quantum {
			break
		}
		t := skipped(s, r, at.Node, at.Loop, at.Iteration)
		t.PassedOn, t.Settled = true, true // joins are counted anew after this
		if out, ok := expr.Get(e.Revival.Input.Bytes(), t.Ref); ok && e.Revival.Mode == state.ReviveUpgrade {
			t.Output = state.RawData(out)
		}
	}
	switch {
	case len(m.Skips) > state.Quantum:
	case e.Revival.Mode == state.ReviveRerun:
		nextPhase(s, e, state.PhaseMark)
	default:
		nextPhase(s, e, state.PhaseCount)
	}
	flow.Leave(s, r)
}
