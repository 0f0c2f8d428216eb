package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Fragment is steps that an execution has besides those of its plan: the members of a
// dynamic fork, what a DYNAMIC step was resolved to, a function's call, or a compensation. The steps themselves are not
// stored: they follow from the record that brings them.
type Fragment struct {
	store.Meta
	ID       types.TaskID // of the record that brings it
	Prefixed bool         // dynamic fork: made-up names have the fork's before them
	Name     string       // DYNAMIC: the task it was resolved to
	Of       NodeRef      // DYNAMIC: the step itself
	Call     CallInfo
	// Compensation is the source of a compensation's step.
	Compensation Data

	Compiled *def.Plan
	Members  *def.Members // of a dynamic fork
}

// Key returns the id of the task that added the fragment.
func (f *Fragment) Key() types.TaskID { return f.ID }

// Fields encodes or decodes the fragment, without its compiled steps.
func (x *Fragment) Fields(f *store.Codec) {
	command.TaskIDField(f, 1, &x.ID)
	f.Flag(3, &x.Prefixed)
	store.Str(f, 4, &x.Name)
	store.Num(f, 5, &x.Of.Fragment)
	store.Num(f, 6, &x.Of.Node)
	if f.Has(7) || !f.Reading() && x.Call.Kind != 0 {
		f.Message(7, x.Call.Fields)
	}
	DataField(f, 8, &x.Compensation)
}

// PlanFor is the plan or fragment that a step belongs to.
func (s *State) PlanFor(e *Execution, ref NodeRef) *def.Plan {
	if ref.Fragment == 0 {
		return s.PlanOf(e)
	}
	f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: ref.Fragment})
	if !ok {
		panic("fsm: record without its fragment")
	}
	return f.Compiled
}

// NodeOf is the step that a record is an attempt at.
func (s *State) NodeOf(e *Execution, ref NodeRef) *def.Node {
	return &s.PlanFor(e, ref).Nodes[ref.Node]
}

// Base is the step in its list that a record stands at: for what a DYNAMIC step was
// resolved to, the DYNAMIC step.
func (s *State) Base(e *Execution, ref NodeRef) NodeRef {
	if ref.Fragment == 0 {
		return ref
	}
	if f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: ref.Fragment}); ok && f.Name != "" {
		return f.Of
	}
	return ref
}

// MembersOf is the fragment of the dynamic fork whose FORK record has a serial.
func (s *State) MembersOf(e *Execution, fork uint32) *def.Members {
	f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: fork})
	if !ok || f.Members == nil {
		panic("fsm: dynamic fork without its members")
	}
	return f.Members
}

// ForkOf is the FORK record of the dynamic fork that a record is a member of.
func (s *State) ForkOf(e *Execution, t *Task) *Task { return s.TaskAt(e, s.Base(e, t.Node).Fragment) }
