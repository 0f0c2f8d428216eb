package state

import (
	"cmp"
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CallsCanBeParked is the State version from which calls are parked.
const CallsCanBeParked = command.Repairs

// ParkingRole is the part that an attempt has in the parking of its call. The numbers are stored.
type ParkingRole uint8

// The values of ParkingRole.
const (
	NoParking      ParkingRole = iota
	UnusableResult             // the body has returned a result that cannot be stored, so no retry may follow
	ParkedAttempt              // the attempt is parked, or has ended without being resumed
	HeldAttempt                // the attempt is held, or has ended without being released
	LinkedAttempt              // the attempt gets the outcome of another call
)

func (t *Task) parkingFields(f *store.Codec) {
	if t.Rare == nil && f.Has(113) {
		t.Rare = &RareState{}
	}
	if t.Rare != nil {
		store.Num(f, 113, &t.Rare.Parking)
	}
}

// ParkingRole returns the attempt's role, which it keeps after it has ended.
func (t *Task) ParkingRole() ParkingRole {
	if t.Rare == nil {
		return NoParking
	}
	return t.Rare.Parking
}

// IsParkedCall reports whether t is open and waits for an operator.
func (t *Task) IsParkedCall() bool { return t.ParkingRole() == ParkedAttempt && t.Open() }

// parkedClass separates the parked calls that one selection must not mix. The numbers are stored.
type parkedClass uint8

// The classes of parked calls.
const (
	ParkedFailure parkedClass = iota
	ParkedRepeat
	ParkedKeyConflict // a possible repeat that cannot run as new work
	parkedClasses
)

// ParkedClassOf returns the class of a parked attempt.
func (s *State) ParkedClassOf(t *Task) parkedClass {
	switch x := s.CallOf(t).Call.Repeat(); {
	case !x.Prevented() && !s.CallOf(t).Call.Options().JoinIsParked:
		return ParkedFailure
	case x.KeyTaken:
		return ParkedKeyConflict
	}
	return ParkedRepeat
}

// ParkedCallKey indexes the parked attempts. Each has two rows: one with its step and definition, and one without.
// Every selection is therefore one range of the table, which can be counted without a scan.
type ParkedCallKey struct {
	Step, Definition string
	Task             types.TaskID
	class            parkedClass
}

// CompareParkedCalls orders keys by class, step, definition and task.
func CompareParkedCalls(a, b ParkedCallKey) int {
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.Step, b.Step), cmp.Compare(a.Definition, b.Definition), a.Task.Compare(b.Task))
}

func (k *ParkedCallKey) fields(f *store.Codec) { parkedCallFields(f, k, new(uint64)) }

// parkedCallFields stores a row. sequence is the value of State.NextTie when the call was parked.
func parkedCallFields(f *store.Codec, k *ParkedCallKey, sequence *uint64) {
	store.Str(f, 1, &k.Step)
	store.Str(f, 2, &k.Definition)
	command.TaskIDField(f, 3, &k.Task)
	store.Num(f, 4, sequence)
	store.Num(f, 5, &k.class)
}

// ParkedCallKeys returns the keys of a parked attempt that is listed as stalled.
func (s *State) ParkedCallKeys(t *Task) [2]ParkedCallKey {
	definition, _ := s.Stalled.Get(t.ID)
	class := s.ParkedClassOf(t)
	return [...]ParkedCallKey{{Task: t.ID, class: class}, {s.CallOf(t).Call.Name, definition, t.ID, class}}
}

// ParkedCallRange includes From and excludes To.
type ParkedCallRange struct{ From, To ParkedCallKey }

// ParkedCallsOf returns the range of one execution's rows with a step and a definition. Both are empty to select all
// steps.
func ParkedCallsOf(id types.ExecID, step, definition string) ParkedCallRange {
	from := ParkedCallKey{Step: step, Definition: definition, Task: types.TaskID{Exec: id}}
	to := from
	to.Task.Serial = math.MaxUint32
	return ParkedCallRange{from, to}
}

// InClass returns the same range in another class.
func (x ParkedCallRange) InClass(class parkedClass) ParkedCallRange {
	x.From.class, x.To.class = class, class
	return x
}

// CountParkedCalls returns the number of rows in a range, without a scan.
func (s *State) CountParkedCalls(x ParkedCallRange) int {
	return s.ParkedCalls.Rank(x.To) - s.ParkedCalls.Rank(x.From)
}

// ParkedCallCount returns the number of parked calls of an execution.
func (s *State) ParkedCallCount(e *Execution) (calls int) {
	if e.Status.Terminal() {
		return 0
	}
	for class := range parkedClasses {
		calls += s.CountParkedCalls(ParkedCallsOf(e.ID, "", "").InClass(class))
	}
	return calls
}

func (s *State) unlistParkedCall(t *Task) {
	if t.IsParkedCall() {
		for _, k := range s.ParkedCallKeys(t) {
			s.ParkedCalls.Drop(k)
		}
	}
}

// IsHeld reports whether t is open and starts only after a replay has reached its call.
func (t *Task) IsHeld() bool { return t.ParkingRole() == HeldAttempt && t.Open() }

// IsLinked reports whether t is open and waits for the outcome of another call.
func (t *Task) IsLinked() bool { return t.ParkingRole() == LinkedAttempt && t.Open() }

// IsInactive reports whether t is open and is parked, held or linked.
func (t *Task) IsInactive() bool { return t.ParkingRole() >= ParkedAttempt && t.Open() }

// AttemptBeforeHold returns t, or the last earlier attempt that was not held if t has never started.
func (s *State) AttemptBeforeHold(e *Execution, t *Task) *Task {
	for t.ParkingRole() == HeldAttempt && t.Status != types.TaskStatusCompleted && t.RetriedOf != 0 {
		t = s.TaskAt(e, t.RetriedOf)
	}
	return t
}

// RepeatDecision is an operator's decision about a possible repeat. The numbers are stored.
type RepeatDecision uint8

// The values of RepeatDecision.
const (
	RepeatUndecided RepeatDecision = 1 + iota
	RepeatNewWork
	RepeatSameWork
	RepeatFailed // a retry makes the call undecided again
	RepeatCompleted
)

// PossibleRepeat holds the fields of a possible repeat, and of the original call that an operator has named for it.
type PossibleRepeat struct {
	Of, SameAs string // the reference names from the SDK and from the operator
	ClaimedBy  uint32 // in the original: the id of the call that gets its outcome
	Decision   RepeatDecision
	MovedValue bool // as in Call
	KeyTaken   bool // a call with other arguments has the same step key
}

func (x *PossibleRepeat) fields(f *store.Codec) {
	store.Str(f, 90, &x.Of)
	store.Str(f, 91, &x.SameAs)
	store.Num(f, 92, &x.ClaimedBy)
	store.Num(f, 93, &x.Decision)
	f.Flag(94, &x.MovedValue)
	f.Flag(95, &x.KeyTaken)
}

// Prevented reports whether the call is a possible repeat that may not run.
func (x PossibleRepeat) Prevented() bool { return x.Decision != 0 && x.Decision != RepeatNewWork }

// Repeat returns the call's PossibleRepeat, or the zero value.
func (c *CallInfo) Repeat() PossibleRepeat {
	if c.Optional == nil {
		return PossibleRepeat{}
	}
	return c.Optional.Repeat
}

// ParkedResolution is the background job of a command.ResolveParked. It is never changed in place.
type ParkedResolution struct {
	Action    command.ParkedAction
	Remaining ParkedCallRange
	// Newest is the highest selected sequence number. It excludes a resumed call that is parked again.
	Newest       uint64
	Result       Data
	SameAs       string
	Intervention Intervention
	RecordedIn   types.ExecID // the last execution that has received the intervention
	AcceptsJoin  bool         // the operator has resumed a parked join without NewWork
}

func (j *ParkedResolution) fields(f *store.Codec) {
	store.Num(f, 1, &j.Action)
	f.Message(2, j.Remaining.From.fields)
	f.Message(3, j.Remaining.To.fields)
	store.Num(f, 4, &j.Newest)
	DataField(f, 5, &j.Result)
	f.Message(6, j.Intervention.Fields)
	command.ExecIDField(f, 7, &j.RecordedIn)
	store.Str(f, 8, &j.SameAs)
	f.Flag(185, &j.AcceptsJoin)
}
