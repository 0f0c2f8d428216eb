package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// makeFork makes the fork, the heads of its branches and the join behind them.
func makeFork(s *state.State, r *state.Run, t *state.Task, n *def.Node, depth int) {
	t.Start, t.Updated, t.End = s.Now, s.Now, s.Now
	t.Status, t.PassedOn, t.Settled = types.TaskStatusCompleted, true, true
	if failure := evaluateInput(s, r, t, n, &state.AdHocOther); failure != "" {
		t.Status, t.PassedOn, t.Settled, t.Reason = types.TaskStatusFailed, false, false, command.Truncate(failure)
		t = InsertTask(s, r, t)
		s.Bad.Put(t.ID, state.None{})
		r.Fin = state.AddSorted(r.Fin, t.ID.Serial)
		return
	}
	t = InsertTask(s, r, t)
	EmitTask(s, command.TaskCompleted, t)
	settleFork(s, r, t, n)
	ExpandFork(s, r, t, n, depth)
}

// settleFork counts the fork itself in joins that name it, which is odd but legal.
func settleFork(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if len(n.Joiners) > 0 || t.Member != 0 {
		t = s.Tasks.Mut(t)
		t.Settled = false
		SettleTask(s, r, t)
	}
}

// expandQuantum is the number of branches that one step of a fork begins.
const expandQuantum = 1024

// ExpandFork begins further branches; the join is made behind the last. A fork up to the
// quantum is complete in the step that makes it, unless its inputs fill the entry.
func ExpandFork(s *state.State, r *state.Run, t *state.Task, n *def.Node, depth int) {
	first := t.Done == 0
	to := min(len(n.Heads), int(t.Done)+expandQuantum)
	for i := int(t.Done); i < to; i++ {
		makeAt(s, r, t.Node.At(n.Heads[i]), t.Loop, t.Iteration, depth+1)
		if s.EntryIsFull() && !r.Stop {
			to = i + 1
		}
	}
	t = s.Tasks.Mut(t)
	if to < len(n.Heads) {
		t.Done = uint32(to)
		if first {
			CountInScope(s, r, t, 1) // branches that are not there yet keep the scope from ending
		}
		s.Push(state.Item{Kind: state.ItemExpand, Exec: r.E.ID, Serial: t.ID.Serial})
		return
	}
	if t.Done = 0; !first {
		CountInScope(s, r, t, -1)
		if t.Loop != 0 {
			r.Loops = state.AddSorted(r.Loops, t.Loop)
		}
	}
	if n.JoinOf != def.None { // a fork that is a member of a fragment has none
		MakeJoin(s, r, t.Node.At(n.JoinOf), t.Loop, t.Iteration)
	}
}

// HasUnexpandedBranches says whether branches of a fork have not been begun.
func HasUnexpandedBranches(t *state.Task, n *def.Node) bool {
	if n.Kind == def.DynamicFork {
		return t.Done < t.Width
	}
	return n.Kind == def.Fork && t.Done > 0
}

// makeDynamicFork makes a dynamic fork: its FORK record, its JOIN, and as many members
// as one step may begin. Bad input ends the execution, and nothing is made.
func makeDynamicFork(s *state.State, r *state.Run, t *state.Task, n *def.Node, depth int) {
	if n.JoinOf == def.None {
		End(s, r, types.Failed, "Dynamic join definition is not followed by a join task.  Check the workflow definition.", state.Ending{})
		return
	}
	if failure := evaluateInput(s, r, t, n, &state.AdHocOther); failure != "" {
		End(s, r, types.Failed, failure, state.Ending{})
		return
	}
	f := &state.Fragment{ID: t.ID, Prefixed: otherForks(s, r.E, t, n)}
	m, failure := forked(s, r.E, s.PlanFor(r.E, t.Node), n, t.Ref, t.Input.Bytes(), f.Prefixed)
	s.Spend(len(t.Input.Bytes()) / state.PayloadUnit)
	if failure == "" {
		failure = adoptOptions(s, r.E, m.Plan)
	}
	if failure != "" {
		End(s, r, types.Failed, failure, state.Ending{})
		return
	}
	if i := takenName(s, r, t, m); i >= 0 {
		duplicateName(s, r, &m.Plan.Nodes[m.Node(i)], m.Ref(i))
		return
	}
	f.Compiled, f.Members = m.Plan, m
	t.Start, t.Updated, t.End = s.Now, s.Now, s.Now
	t.Status, t.PassedOn, t.Settled = types.TaskStatusCompleted, true, true
	t.Width = uint32(m.Len())
	t.First, t.FirstSeq = r.E.NextSerial, r.E.NextSeq
	r.E.NextSerial += t.Width + 1
	r.E.NextSeq += t.Width + 1
	t = InsertTask(s, r, t)
	s.Fragments.Insert(f)
	EmitTask(s, command.TaskCompleted, t)
	settleFork(s, r, t, n)
	makeStep(s, r, step{node: t.Node.At(n.JoinOf), loop: t.Loop, iteration: t.Iteration,
		serial: t.First + t.Width, seq: t.FirstSeq + t.Width}, depth+1)
	ExpandMembers(s, r, t, depth)
}

// forked reads the members of a dynamic fork from its input.
func forked(s *state.State, e *state.Execution, p *def.Plan, n *def.Node, ref string, in []byte, prefixed bool) (*def.Members, string) {
	if !admin.UsesSecretMarkers(s, e) { // version 1 read all of it as templates
		return def.Forked(p, n, ref, in, prefixed)
	}
	return def.ForkedBySaid(p, n, ref, in, prefixed)
}

// adoptOptions prepares an execution for the members of a dynamic fork, or returns the first problem in their options.
func adoptOptions(s *state.State, e *state.Execution, members *def.Plan) (failure string) {
	switch problems := members.Options.Problems; {
	case !s.Since(command.StepOptions):
	case len(problems) > 0:
		return command.Join("a member of the dynamic fork is not valid: ", problems[0].Path, ": ", problems[0].Message)
	case members.Compensates:
		e.MutSaga()
	}
	return ""
}

// otherForks says whether a dynamic fork of another step is in the execution already;
// then the names that this one makes up have its own name before them.
func otherForks(s *state.State, e *state.Execution, t *state.Task, n *def.Node) bool {
	if t.Node.Fragment != 0 {
		return true
	}
	p := s.PlanOf(e)
	for _, number := range p.DynamicForks {
		if number == t.Node.Node {
			continue
		}
		if _, made := s.LatestOf(e, p.Nodes[number].Ref); made {
			return true
		}
	}
	return false
}

// takenName is the first member whose name, or the name of a step inside it, is that of
// another step, -1 when all are free.
func takenName(s *state.State, r *state.Run, t *state.Task, m *def.Members) int {
	s.Spend(m.Len() / 64)
	seen := make(map[string]struct{}, m.Len())
	for i := range m.Len() {
		ref := m.Ref(i)
		if _, twice := seen[ref]; twice || nameTaken(s, r.E, t, ref) {
			return i
		}
		seen[ref] = struct{}{}
	}
	owner := 0 // the member that a node belongs to
	for i := range m.Plan.Nodes {
		n := &m.Plan.Nodes[i]
		for owner+1 < len(m.Plan.Members) && int(m.Plan.Members[owner+1]) <= i {
			owner++
		}
		if int(m.Plan.Members[owner]) == i {
			continue // a member itself
		}
		if _, twice := seen[n.Ref]; twice || nameTaken(s, r.E, t, n.Ref) {
			return m.First(m.Plan.Members[owner])
		}
	}
	return -1
}

// nameTaken says whether a step has a name already that a new member of a fork is to
// get: a step of the definition, or one of another fork that has been made. Members of
// the same fork in another iteration have the same names.
func nameTaken(s *state.State, e *state.Execution, fork *state.Task, ref string) bool {
	for at := fork.Node; ; {
		if _, ok := s.PlanFor(e, at).ByRef[ref]; ok {
			return true
		}
		if at.Fragment == 0 {
			break
		}
		at = s.TaskAt(e, s.Base(e, at).Fragment).Node
	}
	x, ok := s.LatestOf(e, ref)
	if !ok {
		return false
	}
	if x.Loop == fork.Loop && x.Iteration == fork.Iteration || s.Base(e, x.Node).Fragment == 0 {
		return true
	}
	return !sameOrigin(s, e, s.ForkOf(e, x).Node, fork.Node)
}

// ExpandMembers makes further members. A fork up to the quantum is complete in the step
// that makes it, if that has units enough; the rest follows from the agenda.
func ExpandMembers(s *state.State, r *state.Run, t *state.Task, depth int) {
	m := s.MembersOf(r.E, t.ID.Serial)
	fork := t.ID.Serial
	from, to := t.Done, min(t.Width, t.Done+expandQuantum)
	for i := from; i < to; i++ {
		if i > from && s.Scratch.Steps <= 0 {
			to = i
			break
		}
		st := step{node: state.NodeRef{Fragment: fork, Node: m.Node(int(i))}, ref: m.Ref(int(i)), member: i + 1,
			loop: t.Loop, iteration: t.Iteration}
		if t.First != 0 {
			st.serial, st.seq = t.First+i, t.FirstSeq+i
		}
		makeStep(s, r, st, depth+1)
		if r.Stop { // a retry goes on with the member that could not be made
			if to = i; made(s, r.E, t, st.ref) {
				to++
			}
			break
		}
	}
	t = s.Tasks.Mut(s.TaskAt(r.E, fork))
	t.Done = to
	if to < t.Width && !r.Stop {
		s.Push(state.Item{Kind: state.ItemExpand, Exec: r.E.ID, Serial: fork})
	}
}

// made says whether a member of a dynamic fork has a record.
func made(s *state.State, e *state.Execution, fork *state.Task, ref string) bool {
	_, ok := s.RecordOf(e, ref, fork.Loop, fork.Iteration)
	return ok
}

// RefillMembers lets a dynamic fork make what it lacks: its JOIN, and the members that
// are gone or were never made.
func RefillMembers(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	MakeTask(s, r, t.Node.At(n.JoinOf), t.Loop, t.Iteration)
	t = s.Tasks.Mut(t)
	if r.E.Revival.Mode == state.ReviveRerun { // numbers go on behind what was kept
		t.First, t.FirstSeq, t.Done = 0, 0, 0
	}
	if t.Done < t.Width {
		ExpandMembers(s, r, t, 0)
	}
}
