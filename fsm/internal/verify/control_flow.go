package verify

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifyStructure recounts joins and loops.
func verifyStructure(s *state.State, e *state.Execution, c *recounted) error {
	for _, serial := range sortedSerials(c.byStep) {
		t := s.TaskAt(e, serial)
		if t.Place == state.PlaceParked {
			continue
		}
		n := s.NodeOf(e, t.Node)
		switch n.Kind {
		case def.DoWhile:
			if t.Loops.Open != c.loops[serial] {
				return state.InvariantError(t.ID.String(), ": open is ", command.Itoa(int64(t.Loops.Open)), ", recounted ", command.Itoa(int64(c.loops[serial])))
			}
		case def.Join:
			if t.Open() {
				if err := verifyJoin(s, e, t, n); err != nil {
					return err
				}
			}
		}
		latest, ok := s.Latest.Get(state.LatestKey{Exec: e.ID, Ref: t.Ref})
		if !ok || latest < serial && !flow.InLaterIteration(s.TaskAt(e, latest), t) {
			return state.InvariantError(t.ID.String(), ": is newer than the latest of ", t.Ref)
		}
	}
	return nil
}

func sortedSerials(m map[stepKey]uint32) []uint32 {
	out := make([]uint32, 0, len(m))
	for _, serial := range m { // order does not matter: sorted below
		out = append(out, serial)
	}
	slices.Sort(out)
	return out
}

func verifyJoin(s *state.State, e *state.Execution, t *state.Task, n *def.Node) error {
	var want state.JoinState
	if t.Fork != 0 {
		return verifyForked(s, e, t)
	}
	for _, number := range n.JoinOn {
		m := s.NodeOf(e, t.Node.At(number))
		x, ok := s.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration)
		if !ok || !x.Settled {
			want.Pending++
			continue
		}
		flow.AddJoinMember(&want, x, m.Permissive)
	}
	if want != t.Join {
		return state.InvariantError(t.ID.String(), ": join counts differ from a recount, pending ", command.Itoa(int64(t.Join.Pending)), " and ", command.Itoa(int64(want.Pending)))
	}
	return nil
}

// verifyForked recounts the JOIN of a dynamic fork, by the names of the members.
func verifyForked(s *state.State, e *state.Execution, t *state.Task) error {
	m := s.MembersOf(e, t.Fork)
	want := state.JoinState{}
	for i := range m.Len() {
		x, ok := s.RecordOf(e, m.Ref(i), t.Loop, t.Iteration)
		if !ok || !x.Settled {
			want.Pending++
			continue
		}
		flow.AddJoinMember(&want, x, m.Plan.Nodes[m.Node(i)].Permissive)
	}
	if want != t.Join {
		return state.InvariantError(t.ID.String(), ": join counts differ from a recount, pending ", command.Itoa(int64(t.Join.Pending)), " and ", command.Itoa(int64(want.Pending)))
	}
	return nil
}

// verifyFork checks what a record has to do with dynamic forks: members are those of
// their fork's list, and what is reserved for members that are not made is free.
func verifyFork(s *state.State, e *state.Execution, t *state.Task, n *def.Node) error {
	id := t.ID.String()
	if t.Member != 0 {
		f := s.Base(e, t.Node)
		m := s.MembersOf(e, f.Fragment)
		if i := int(t.Member) - 1; i >= m.Len() || m.Ref(i) != t.Ref || m.Node(i) != f.Node {
			return state.InvariantError(id, ": is no member of its fork")
		}
	}
	if t.Width == 0 {
		return nil
	}
	switch m := s.MembersOf(e, t.ID.Serial); {
	case n.Kind != def.DynamicFork || int(t.Width) != m.Len() || t.Done > t.Width:
		return state.InvariantError(id, ": has other members than its fork")
	case t.First != 0 && (t.First <= t.ID.Serial || t.First+t.Width >= e.NextSerial):
		return state.InvariantError(id, ": reserves numbers that are not its own")
	}
	if t.Done == t.Width {
		return nil
	}
	if e.Status == types.Running && e.Sweep == state.SweepNone && !e.Compensating() && !expands(s, t) {
		return state.InvariantError(id, ": lacks members and nothing will make them")
	}
	if t.First == 0 {
		return nil
	}
	for x := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: t.First + t.Done}) {
		if x.Exec == e.ID && x.Serial < t.First+t.Width {
			return state.InvariantError(id, ": what it reserves is taken by ", x.String())
		}
		break
	}
	return nil
}

// expands says whether an item of the agenda makes the members that a fork lacks.
func expands(s *state.State, t *state.Task) bool {
	for _, i := range s.Agenda.All() {
		if i.Kind == state.ItemExpand && i.Exec == t.ID.Exec && i.Serial == t.ID.Serial {
			return true
		}
	}
	return false
}
