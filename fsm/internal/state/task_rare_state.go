package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RareState holds the fields that few tasks have, so that a task stays within its allocation size class.
// It is never changed in place. Every task that a policy limits has one, so its lists are pointers, which keeps it within 128 bytes.
type RareState struct {
	Assigned    *Assignment // HUMAN: as the last verb left it, nil before one
	Superseded  *[]string   // workers that had the task before a rerun and never reported on it
	Key         KeyOrigin
	Items       *LoopItems   // DO_WHILE: nil unless it iterates over a list
	Limits      TaskLimits   // set only while the task is ready, leased or awaited
	UnblockedAt types.Millis // the last restart of the poll timeout, by a change of the limits or by a returned lease
	// reservations is never changed in place.
	reservations *[]Reservation
	// Compensation is the number of the compensation that this attempt or an earlier one has recorded.
	Compensation uint32
	Stalls       uint32 // see Task.Stalls
	Returns      uint32 // the leases of this attempt that were returned before the step began
	Spared       Sparing
	// ExactTimeout means that the attempt's delay does not extend its timeout.
	ExactTimeout bool
	Lost         bool // the attempt timed out because its short lease expired
	Parking      ParkingRole
	// ForwardOnlyBelow is set if the attempt has a forward-only descendant; see dispatch.MarkAncestors.
	ForwardOnlyBelow bool
	progress         *Progress
	Edit             *InputEdit
}

// Empty reports whether no field is set.
func (r *RareState) Empty() bool {
	return !r.Lost && !r.ForwardOnlyBelow && r.Edit == nil && r.Assigned == nil && r.Superseded == nil && r.Key == KeyOrigin{} && r.Items == nil && r.Limits == "" && r.Spared == Sparing{} &&
		r.Compensation == 0 && r.Stalls == 0 && r.Returns == 0 && r.Parking == NoParking && !r.ExactTimeout && r.UnblockedAt == 0 && r.progress == nil && r.reservations == nil
}

// RareState returns a copy of the task's rare state, or the zero value.
func (t *Task) RareState() RareState {
	if t.Rare == nil {
		return RareState{}
	}
	return *t.Rare
}

// ChangeRare replaces the rare state of a task that the caller may change.
func (t *Task) ChangeRare(change func(*RareState)) {
	rare := t.RareState()
	change(&rare)
	if t.Rare = &rare; rare.Empty() {
		t.Rare = nil
	}
}

// KeyOrigin is the stored part of a TaskKey. It is zero for an ordinary first attempt, which stores nothing.
type KeyOrigin struct {
	First  uint32 // serial of the first attempt; 0 for the task itself
	Round  uint32 // the round of the execution in which a first attempt was made; see lineage
	Suffix uint64
	Work   command.WorkID // of a later attempt
}

// Assignment is the position of a HUMAN task in the list of assignments in its input. It is immutable.
type Assignment struct {
	N     uint32 // index of the current assignment, from 0
	Since types.Millis
	Given bool // User replaces the assignee in the input
	User  string
}

func (a *Assignment) fields(f *store.Codec) {
	store.Num(f, 1, &a.N)
	store.Signed(f, 2, &a.Since)
	f.Flag(3, &a.Given)
	store.Str(f, 4, &a.User)
}

// AssignmentAt returns the assignment in effect at a time. The last assignment stays in effect after its end.
func (t *Task) AssignmentAt(h *def.HumanTask, now types.Millis) Assignment {
	a := Assignment{Since: t.Start}
	if assigned := t.RareState().Assigned; assigned != nil {
		a = *assigned
	}
	for end := a.End(h); end != 0 && end <= now && !a.Last(h); end = a.End(h) {
		a = Assignment{N: a.N + 1, Since: end}
	}
	return a
}

// Last reports whether no further assignment follows.
func (a *Assignment) Last(h *def.HumanTask) bool { return int(a.N)+1 >= len(h.Assignments) }

// End returns the time at which the assignment expires, or 0 for never.
func (a *Assignment) End(h *def.HumanTask) types.Millis {
	if int(a.N) >= len(h.Assignments) || h.Assignments[a.N].Millis == 0 {
		return 0
	}
	return a.Since + types.Millis(h.Assignments[a.N].Millis)
}

// InputEdit marks an attempt whose input an operator has provided. It is immutable.
type InputEdit struct {
	// Source is the InputSource at the time of the baseline, or 0 if there is no baseline yet.
	Source uint64
	// Baseline has the sorted hashes of the fields that inputParameters gave. It is empty if there were too many.
	Baseline []uint64
}

func (x *InputEdit) fields(f *store.Codec) {
	store.Num(f, 1, &x.Source)
	store.Each(f, 2, &x.Baseline, store.Num)
}

// returnFields continues the fields of a task with its returned leases and its forward-only mark.
func (t *Task) returnFields(f *store.Codec) {
	if t.Rare == nil && (f.Has(147) || f.Has(210)) {
		t.Rare = &RareState{}
	}
	if t.Rare != nil {
		store.Num(f, 147, &t.Rare.Returns)
		f.Flag(210, &t.Rare.ForwardOnlyBelow)
	}
}

func (t *Task) editedInputFields(f *store.Codec) {
	if t.Rare == nil && f.Has(130) {
		t.Rare = &RareState{}
	}
	if t.Rare != nil {
		store.Optional(f, 130, &t.Rare.Edit, (*InputEdit).fields)
	}
}

// HasEditedInput reports whether an operator has provided the attempt's input.
func (t *Task) HasEditedInput() bool { return t.Rare != nil && t.Rare.Edit != nil }

// InputSource returns a hash of the data that set-variables and upgrade can change. It is never 0.
func (e *Execution) InputSource() uint64 {
	return Splitmix64(Splitmix64(Splitmix64(uint64(e.Plan))^e.Variables.Sum)^e.Input.Sum) | 1
}
