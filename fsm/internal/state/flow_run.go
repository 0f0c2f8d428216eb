package state

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Run carries one execution forward. It goes in passes, as Conductor's evaluation
// does, so that records come out in the same order: records just made are executed,
// then those that became terminal are finished and make the next batch; when neither
// moves, joins whose members are all settled are judged, then loops whose iteration is
// over. Each list holds serials in ascending order; all are empty between commands.
type Run struct {
	E     *Execution
	P     *def.Plan
	Batch []uint32 // made and not yet executed
	Fin   []uint32 // terminal and not yet finished
	Joins []uint32 // their last member has settled
	Loops []uint32 // something inside has ended
	Ended []uint32 // terminal, and their compensations are not recorded yet
	Stop  bool     // the execution has ended, or has started to compensate
	As    *Attempt // how the next record is made, when not as a step's first
	Given uint32   // serial of the record whose input is not evaluated
}

// Reset clears the run, and keeps the capacity of its lists.
func (r *Run) Reset() {
	*r = Run{Batch: r.Batch[:0], Fin: r.Fin[:0], Joins: r.Joins[:0], Loops: r.Loops[:0], Ended: r.Ended[:0]}
}

// Idle reports whether the run has no task, join or loop left to process.
func (r *Run) Idle() bool { return len(r.Batch)+len(r.Fin)+len(r.Joins)+len(r.Loops) == 0 }

// NoteEnded remembers an attempt that has ended until its output is set, and flow.RecordCompensations records its compensation.
func (r *Run) NoteEnded(t *Task) {
	if r.P.Compensates || r.E.Saga != nil {
		r.Ended = append(r.Ended, t.ID.Serial)
	}
}

// AddSorted puts a serial into an ascending list without repeats.
func AddSorted(list []uint32, s uint32) []uint32 {
	if n := len(list); n == 0 || list[n-1] < s {
		return append(list, s)
	}
	i, found := slices.BinarySearch(list, s)
	if found {
		return list
	}
	return slices.Insert(list, i, s)
}

// WithoutSerial removes a serial from an ascending list, in place.
func WithoutSerial(list []uint32, serial uint32) []uint32 {
	if i, found := slices.BinarySearch(list, serial); found {
		return slices.Delete(list, i, i+1)
	}
	return list
}

// HeldKey identifies pending work of an execution's flow that is stored between entries.
type HeldKey struct {
	Exec   types.ExecID
	List   HeldList
	Serial uint32
}

// HeldList says which list of a run a held row belongs to. Stored.
type HeldList uint8

// The lists of the table Held.
const (
	HeldBatch HeldList = 1 + iota
	HeldFin
	HeldJoins
	HeldLoops
	HeldOverdue // timers to judge again when the execution is resumed
	HeldExpand  // forks and other steps with an item of their own, to go on with when the execution is resumed
	HeldItem    // kinds of other items at fault, to do again when the execution is resumed
	HeldAside   // tasks at fault taken out of their queues, until the execution is resumed
)

func compareHeld(a, b HeldKey) int {
	return cmp.Or(a.Exec.Compare(b.Exec), cmp.Compare(a.List, b.List), cmp.Compare(a.Serial, b.Serial))
}

func heldFields(f *store.Codec, k *HeldKey, _ *None) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Num(f, 2, &k.List)
	store.Num(f, 3, &k.Serial)
}

// Attempt says how a record is made that is not the first of its step: as a further
// attempt with a new number, or in the place of one that is taken away for it.
type Attempt struct {
	Rare        *RareState
	Key         command.TaskKey
	Serial, Seq uint32 // of the record that it takes the place of; 0: new numbers
	Retry       uint32
	RetriedOf   uint32
	Last        command.Lease // of the record in its place: leases go on ascending
	Name        string        // what the DYNAMIC step of the record in its place was resolved to
	Keep        bool          // Input is given and not evaluated
	Edit        *InputEdit
	Input       Data
	// Compensation is the number of the recorded compensation that the attempt replaces when it ends.
	Compensation uint32
	Progress     Progress // of the attempt that it continues
}

// ChildArgs holds the arguments with which a task starts or joins a child execution.
type ChildArgs struct {
	Input    Data
	Shown    []byte // what the record shows as its input
	Priority int32
	Domains  []command.Domain
	Key      string       // idempotency key
	Join     types.ExecID // the execution that has the key, when that is to be waited for
	Resumes  bool         // that execution has failed, and the task takes it over
	LookUp   bool         // the holder of the key must be looked up in the archive, and loaded, first
	Strategy command.Strategy
	Terminal bool // the failure must not be retried
	// AnyVersion means that the step names no version.
	AnyVersion bool
	// KeyIsUsed means that an execution has the key, and KeepsFailure that the task takes it over without resuming it.
	KeyIsUsed, KeepsFailure bool
	Replaces                command.WorkID // the work of the forward-only execution whose key the child takes, or zero
	Question                string         // the reason why the call is parked
}
