package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// fragment is steps that an execution has besides those of its plan: the members of a
// dynamic fork, what a DYNAMIC step was resolved to, a function's call, or a compensation. The steps themselves are not
// stored: they follow from the record that brings them.
type fragment struct {
	store.Meta
	id       TaskID  // of the record that brings it
	prefixed bool    // dynamic fork: made-up names have the fork's before them
	name     string  // DYNAMIC: the task it was resolved to
	of       nodeRef // DYNAMIC: the step itself
	call     callInfo
	// compensation is the source of a compensation's step.
	compensation Data

	compiled *def.Plan
	members  *def.Members // of a dynamic fork
}

func (f *fragment) Key() TaskID { return f.id }
func (x *fragment) Fields(f *store.Codec) {
	taskID(f, 1, &x.id)
	f.Flag(3, &x.prefixed)
	store.Str(f, 4, &x.name)
	store.Num(f, 5, &x.of.fragment)
	store.Num(f, 6, &x.of.node)
	if f.Has(7) || !f.Reading() && x.call.kind != 0 {
		f.Message(7, x.call.fields)
	}
	data(f, 8, &x.compensation)
}

// deriveFragments makes the steps of all fragments again. One may be of a step in
// another, whose record is older and so comes before it.
func (s *State) deriveFragments() (err error) {
	s.fragments.Derive((*fragment).Fields, func(f *fragment) {
		if err == nil {
			err = s.deriveFragment(f)
		}
	})
	return err
}

func (s *State) deriveFragment(f *fragment) error {
	if f.call.kind != 0 {
		f.compiled = s.callPlan(&f.call)
		return nil
	}
	if f.compensation.size() > 0 {
		if f.compiled = def.CompensationPlan(f.compensation.raw); f.compiled == nil {
			return ErrCorrupt
		}
		return nil
	}
	t, ok := s.tasks.Get(f.id)
	e, found := s.executions.Get(f.id.Exec)
	if !ok || !found {
		return ErrCorrupt
	}
	at := t.node
	if f.name != "" {
		at = f.of
	}
	if at.fragment != 0 {
		if _, ok := s.fragments.Get(TaskID{Exec: f.id.Exec, Serial: at.fragment}); !ok {
			return ErrCorrupt
		}
	}
	p := s.planFor(e, at)
	if int(at.node) >= len(p.Nodes) {
		return ErrCorrupt
	}
	if n := &p.Nodes[at.node]; f.name != "" {
		f.compiled = def.Resolve(p, n, f.name)
	} else if f.members, _ = s.forked(e, p, n, t.ref, t.input.bytes(), f.prefixed); f.members != nil {
		f.compiled = f.members.Plan
	}
	if f.compiled == nil {
		return ErrCorrupt
	}
	return nil
}

// relink gives what a DYNAMIC step became the successors that the step has now: another
// version of the definition may have given it others.
func (s *State) relink(e *execution, t *task) {
	if t.node.fragment != t.id.Serial {
		return
	}
	if p, _ := s.plans.Get(e.plan); p.over == 0 {
		return
	}
	if f, ok := s.fragments.Get(t.id); ok && f.name != "" {
		f = s.fragments.Mut(f)
		f.compiled = def.Relink(f.compiled, s.nodeOf(e, f.of))
	}
}

// base is the step in its list that a record stands at: for what a DYNAMIC step was
// resolved to, the DYNAMIC step.
func (s *State) base(e *execution, ref nodeRef) nodeRef {
	if ref.fragment == 0 {
		return ref
	}
	if f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: ref.fragment}); ok && f.name != "" {
		return f.of
	}
	return ref
}

// membersOf is the fragment of the dynamic fork whose FORK record has a serial.
func (s *State) membersOf(e *execution, fork uint32) *def.Members {
	f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: fork})
	if !ok || f.members == nil {
		panic("fsm: dynamic fork without its members")
	}
	return f.members
}

// forkOf is the FORK record of the dynamic fork that a record is a member of.
func (s *State) forkOf(e *execution, t *task) *task { return s.taskAt(e, s.base(e, t.node).fragment) }

// recordAt is the newest record of a step in one iteration of one loop.
func (s *State) recordAt(e *execution, ref nodeRef, loop, iteration uint32) (*task, bool) {
	t, ok := s.recordOf(e, s.nodeOf(e, ref).Ref, loop, iteration)
	return t, ok && s.base(e, t.node) == ref
}

// maxOrigin bounds how deep dynamic forks are members of others.
const maxOrigin = MaxDepth

// sameOrigin says whether two steps are one in the text of the definition: members of
// the same dynamic fork made at different times are.
func (s *State) sameOrigin(e *execution, a, b nodeRef) bool {
	for range maxOrigin {
		a, b = s.base(e, a), s.base(e, b)
		switch {
		case a == b:
			return true
		case a.fragment == 0 || b.fragment == 0:
			return false
		}
		x, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: a.fragment})
		y, found := s.tasks.Get(TaskID{Exec: e.id, Serial: b.fragment})
		if !ok || !found {
			return false
		}
		a, b = x.node, y.node
	}
	return false
}

// clashes says whether the reference name of a step that is to be made is that of
// another one: then the two could not be told apart.
func (s *State) clashes(e *execution, st *step, x *task) bool {
	if x.loop == st.loop && x.iteration == st.iteration {
		return s.base(e, x.node) != s.base(e, st.node) || x.member != st.member
	}
	return !s.sameOrigin(e, x.node, st.node)
}

// duplicateName ends an execution because a step would have the name of another.
func (s *State) duplicateName(r *run, n *def.Node, ref string) {
	s.end(r, Failed, join("No dynamic tasks could be created for the Workflow: ", r.p.Name, ".", itoa(int64(r.p.Version)), "/",
		r.e.id.String(), ", Dynamic Fork Task: ", n.Name, "/", ref, " attempted to create a duplicate task reference name: ", ref), ending{})
}
