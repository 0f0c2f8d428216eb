package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Revival is the progress of the sweep that brings an execution back after a verb. The
// execution shows as running at once; its records are put in order in quanta, phase by
// phase, and only then does the flow go on.
type Revival struct {
	Mode   RevivalMode
	Phase  RevivalPhase
	Next   uint32 // serial to go on with
	End    uint32 // records from it on were made by the sweep
	Target uint32 // rerun: serial to run again; jump: number of the step
	Given  bool   // Input is that of the target
	Input  Data
	Undone []Undone   // rerun: what is taken back, as long as records of it are there; never changed
	Call   *CallRerun // rerun of a function, instead of Undone

	Marks *effects.Marks // the decisions of a function's retry; immutable

	Pending, Queued bool         // see RevivalPending and RevivalQueued
	Child           types.ExecID // the child that waits for the admission of this execution
}

// Partial reports whether a rerun is deleting some of the hidden range, and keeping the rest.
func (v *Revival) Partial() bool { return len(v.Undone) > 0 || v.Call != nil && v.Phase == PhaseDelete }

// RevivalMode is what the sweep is for. Stored.
type RevivalMode uint8

const (
	ReviveRestart RevivalMode = 1 + iota // begin anew
	ReviveRetry                          // further attempts of what did not succeed
	ReviveRerun                          // again from one record
	ReviveBelow                          // a child goes on, and with it what its end had canceled
	ReviveJump                           // cancel what is open and go on elsewhere
	ReviveUpgrade                        // go on by another version of the definition
)

// RevivalPhase is what the sweep does now. Stored.
type RevivalPhase uint8

const (
	PhaseDelete   RevivalPhase = 1 + iota // take hidden records away
	PhaseMark                             // open joins and loops again
	PhaseCount                            // counters from the records
	PhaseOpen                             // further attempts
	PhaseFill                             // what had been cut short
	PhaseCancel                           // jump: what is open
	PhaseSkip                             // jump: steps between
	PhaseOvertake                         // upgrade: steps before what has run
)

func (v *Revival) fields(f *store.Codec) {
	store.Num(f, 1, &v.Mode)
	store.Num(f, 2, &v.Phase)
	store.Num(f, 3, &v.Next)
	store.Num(f, 4, &v.End)
	store.Num(f, 5, &v.Target)
	f.Flag(6, &v.Given)
	DataField(f, 7, &v.Input)
	store.List(f, 8, &v.Undone, (*Undone).fields)
	store.Optional(f, 9, &v.Call, (*CallRerun).fields)
	f.Flag(30, &v.Pending)
	f.Flag(31, &v.Queued)
	command.ExecIDField(f, 32, &v.Child)
	store.Optional(f, 106, &v.Marks, retryMarkFields)
}

// Uncounted reports whether a revival has yet to recompute the task counters of e.
func (e *Execution) Uncounted() bool {
	return e.Sweep == SweepReviving && (e.Revival.Phase <= PhaseCount || e.Revival.Phase == PhaseOvertake)
}

// RunsAgain says whether a record is the target of a rerun, which is made anew.
func (e *Execution) RunsAgain(t *Task) bool {
	return e.Sweep == SweepReviving && e.Revival.Mode == ReviveRerun && t.ID.Serial == e.Revival.Target
}

// RevivalPending reports whether e was revived and has not passed dispatch.AdmitRevival.
func (e *Execution) RevivalPending() bool { return e.Sweep == SweepReviving && e.Revival.Pending }

// RevivalQueued reports whether the revival of e is suspended.
func (e *Execution) RevivalQueued() bool { return e.Sweep == SweepReviving && e.Revival.Queued }

// Undone is what a rerun takes back in one scope: in one iteration of a loop or the root
// list, of the plan or of a fragment.
type Undone struct {
	Fragment, Loop, Iteration uint32
	Record                    uint32 // of the scope: the one that runs again, or has that inside
	Steps                     []byte // a bit for each node that follows; never changed
}

func (u *Undone) fields(f *store.Codec) {
	store.Num(f, 1, &u.Fragment)
	store.Num(f, 2, &u.Loop)
	store.Num(f, 3, &u.Iteration)
	store.Num(f, 4, &u.Record)
	f.Bytes(5, &u.Steps)
}

func (u *Undone) has(node int32) bool {
	return int(node)/8 < len(u.Steps) && u.Steps[node/8]&(1<<(node%8)) != 0
}

// Around is the record that another is inside of: the loop or the dynamic fork that is
// closest.
func (s *State) Around(e *Execution, t *Task, at NodeRef) (*Task, bool) {
	if at.Fragment != 0 {
		if fork := s.TaskAt(e, at.Fragment); fork.Loop == t.Loop {
			return fork, true
		}
	}
	if t.Loop == 0 {
		return nil, false
	}
	return s.TaskAt(e, t.Loop), true
}

// Follows says whether the rerun of an execution takes a record back.
func (s *State) Follows(e *Execution, t *Task) bool {
	v := e.Revival
	switch {
	case v.Call != nil:
		return s.rerunDeletes(e, t)
	case t.ID.Serial == v.Target:
		return false
	case v.Target < e.Jumped && t.ID.Serial >= e.Jumped: // the jump is undone, and all that it led to
		return true
	}
	for inner := t; ; {
		at := s.Base(e, t.Node)
		for i := range v.Undone {
			u := &v.Undone[i]
			switch {
			case u.Fragment != at.Fragment || u.Loop != t.Loop:
				continue
			case u.Iteration != t.Iteration:
				return t.Iteration > u.Iteration
			case inner == t && t.Status == types.TaskStatusSkipped && t.ID.Serial < v.Target:
				return false // it was to be skipped before the flow came to the one that runs again
			}
			return u.has(at.Node) || t.ID.Serial > u.Record && t.Ref == s.TaskAt(e, u.Record).Ref // a later attempt
		}
		around, ok := s.Around(e, t, at)
		if !ok || around.ID.Serial == v.Target {
			return ok
		}
		t = around
	}
}

// CallRerun describes the rerun of a function from one of its calls. It is immutable.
type CallRerun struct {
	ID uint32 // the call
	// Completes keeps the call, and makes the revival's input its result. Otherwise all its attempts are deleted.
	Completes bool
	// Entry is the call's journal number. The calls that were made after that entry are deleted too.
	Entry uint32
	// Response is the journal number of the first model response that the rerun replaces, or 0.
	Response uint32
	// DiscardsMessages means that no signal or request of a deleted call returns to the inbox.
	DiscardsMessages bool
	// Again makes the call again with the revival's input. Without it, the function's code makes the call.
	Again *command.Call
	// Signal is the inbox number of the signal that Again replaces, or 0.
	Signal uint32
	// KeptEntries is the journal number up to which interruptions stay in effect.
	KeptEntries uint32
	// KeepsUnregistered and FirstEffect are from effects.Partition.
	KeepsUnregistered bool
	FirstEffect       uint32
	// Marks is as in effects.Rerun, and MarksBranches enables repair.markKeptCall.
	Marks         *effects.Marks
	MarksBranches bool
	// CanceledAt is the journal number of the first cancellation that the rerun withdraws after a clean-up, or 0.
	CanceledAt uint32
}

func (x *CallRerun) fields(f *store.Codec) {
	store.Num(f, 1, &x.ID)
	store.Num(f, 2, &x.Entry)
	store.Optional(f, 3, &x.Again, (*command.Call).Fields)
	store.Num(f, 4, &x.Signal)
	store.Num(f, 20, &x.KeptEntries)
	f.Flag(21, &x.KeepsUnregistered)
	store.Num(f, 22, &x.FirstEffect)
	f.Flag(80, &x.Completes)
	store.Num(f, 81, &x.Response)
	store.Optional(f, 98, &x.Marks, retryMarkFields)
	f.Flag(99, &x.MarksBranches)
	store.Num(f, 100, &x.CanceledAt)
	f.Flag(106, &x.DiscardsMessages)
}

// rerunDeletes reports whether the rerun of a function deletes a task.
func (s *State) rerunDeletes(e *Execution, t *Task) bool {
	x := e.Revival.Call
	return e.IsCall(t) && (x.Deletes(s.CallOf(t)) ||
		s.Since(UndoneWorkIsGuarded) && t.Node.Fragment > x.ID && s.CallOf(t).Call.Compensation)
}

func retryMarkFields(m *effects.Marks, f *store.Codec) {
	store.Num(f, 1, &m.From)
	f.Bytes(2, &m.Bits)
}

// Facts returns the rerun in the form that package effects analyses.
func (x *CallRerun) Facts() effects.Rerun {
	return effects.Rerun{Call: x.ID, Entry: x.Entry, KeepsCall: x.Completes, Marks: x.Marks}
}

// Deletes reports whether the rerun deletes a call because it may depend on the call that runs again.
func (x *CallRerun) Deletes(f *Fragment) bool {
	return x.Facts().Deletes(f.Facts())
}

// CompletesCallOf reports whether the rerun supplies the result of the call that t is an attempt of. x may be nil.
func (x *CallRerun) CompletesCallOf(t *Task) bool {
	return x != nil && x.Completes && t.Node.Fragment == x.ID
}
