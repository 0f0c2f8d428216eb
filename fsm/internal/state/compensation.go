package state

import (
	"cmp"
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecordedCompensation is a compensation that has not succeeded.
type RecordedCompensation struct {
	Ref     string // of the step that it undoes, with the suffix of the iteration
	Step    Data   // def.Compensation.Step
	Input   Data
	Failure string // the reason why the input could not be evaluated
	Call    CompensationCall
	Attempt *FailedAttempt // nil unless it has failed
	// CacheName and CacheKey identify the cached output of the step that it undoes, if any.
	CacheName, CacheKey string
	Orphan              orphanState
	Round               RoundOutcome
	Number              uint32 // the number that it had before it started, or 0; see flow.CompensationNumber
	Build               string // the build that runs its step, or ""; see build.RetainForCompensation
}

// CompensationKey orders the compensations of an execution by the time at which they were recorded.
type CompensationKey = types.TaskID

func compensationFields(f *store.Codec, k *CompensationKey, c *RecordedCompensation) {
	command.TaskIDField(f, 1, k)
	store.Str(f, 2, &c.Ref)
	DataField(f, 3, &c.Step)
	DataField(f, 4, &c.Input)
	store.Str(f, 5, &c.Failure)
	if f.Has(6) || !f.Reading() && c.Call != (CompensationCall{}) {
		f.Message(6, c.Call.fields)
	}
	store.Optional(f, 21, &c.Attempt, (*FailedAttempt).fields)
	store.Str(f, 22, &c.CacheName)
	store.Str(f, 23, &c.CacheKey)
	store.Num(f, 24, &c.Orphan)
	store.Num(f, 26, &c.Round)
	store.Num(f, 27, &c.Number)
	store.Str(f, 330, &c.Build)
}

// Size returns the bytes of the compensation's step and input.
func (c *RecordedCompensation) Size() uint64 { return uint64(c.Step.Size() + c.Input.Size()) }

// CompensationRow is a recorded compensation with its key, as the archive stores it.
type CompensationRow struct {
	Key CompensationKey
	RecordedCompensation
}

// Fields encodes or decodes the row.
func (c *CompensationRow) Fields(f *store.Codec) {
	compensationFields(f, &c.Key, &c.RecordedCompensation)
}

// CompensationCall is the part of a recorded compensation that only a function's has, except for Key.
type CompensationCall struct {
	Name   string // of the step to run; empty for a JSON step
	Digest uint64
	// Source is the id of the registration, or of the call that declares the compensation.
	Source uint32
	// Key is the idempotency key of the call or JSON step that declares the compensation.
	Key    string
	Domain string
	Own    bool // as in command.Call
	// Child means that Name is a definition, which runs as a child in that version.
	Child   bool
	Version int32
	// Earlier is the last child that has failed, and Generation identifies the work of the next; see flow.noteCompensatingChild.
	Earlier    types.ExecID
	Generation uint32
}

func (c *CompensationCall) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Num(f, 2, &c.Digest)
	store.Num(f, 3, &c.Source)
	store.Str(f, 4, &c.Key)
	store.Str(f, 70, &c.Domain)
	f.Flag(71, &c.Child)
	store.Signed(f, 72, &c.Version)
	command.ExecIDField(f, 73, &c.Earlier)
	store.Num(f, 74, &c.Generation)
	f.Flag(160, &c.Own)
}

// IsWorkerCompensation reports whether a protocol 1 worker made the call to undo an earlier one.
func (c *CallInfo) IsWorkerCompensation() bool { return c.Compensation && c.Undoes == 0 }

// FailedAttempt is the last attempt of a failed compensation. It outlives the task, and is immutable.
type FailedAttempt struct {
	Serial      uint32
	Ref, Reason string
	Key         command.TaskKey
}

func (a *FailedAttempt) fields(f *store.Codec) {
	store.Num(f, 1, &a.Serial)
	store.Str(f, 2, &a.Ref)
	store.Str(f, 3, &a.Reason)
	f.Message(4, a.Key.Fields)
}

// orphanState describes a row whose registration a rerun has deleted, although its effect may have been kept. It
// decides what happens if the replay makes an equal registration. The numbers are stored.
type orphanState uint8

// The states of a compensation after a rerun.
const (
	NotOrphaned orphanState = iota
	// OrphanOfKeptEffect follows no effect that the rerun repeats, so the new registration replaces it.
	OrphanOfKeptEffect
	// OrphanOfUnknownEffect follows both kept and repeated effects.
	OrphanOfUnknownEffect
	// PossibleDuplicate may undo the same effect as a newer registration. Only an operator runs it.
	PossibleDuplicate
)

// RoundOutcome says what a repair has done with the round of a compensation. The numbers are stored.
type RoundOutcome uint8

// saga is the part of an execution that only one with compensations has.
type saga struct {
	// Last is the highest number of a recorded compensation, and Bytes is the size of all rows.
	Last  uint32
	Bytes uint64
	// Obsolete means that a restart is deleting the recorded compensations.
	Obsolete bool
	// First is the serial of the first compensation task, or 0. All later tasks are compensations too.
	First  uint32
	Failed uint32 // the number of compensations that have failed permanently

	// The outcome that the execution ends with. Status is 0 unless it is compensating.
	Status                 types.Status
	Reason                 string
	Output                 Data
	Fixed, Asked, Canceled bool

	Skipped, Held uint32 // see fsm/internal/flow/compensation_table.go
	FailedRows    uint32 // the number of rows that failed compensations have received so far
	Unresolved    uint32 // the number of rows that CompensateExecution would run
	// Repairing means that CompensateExecution has started the sequence. Repeats counts the failed rows that it has yet to run.
	Repairing bool
	Repeats   uint32
	// Selective means that the sequence runs only the rows in Selected, which is never changed in place.
	Selective bool
	Selected  []uint32
	Dismissed bool // an operator has dismissed a compensation of the last round, so its work may be in effect
	// FirstOrphan is the lowest number of a row that function.matchOrphan may need, or 0.
	FirstOrphan uint32

	barrierOnly bool           // the execution has no compensation to run when it ends
	Revoked     []RevokedLease // never changed in place
}

func (x *saga) fields(f *store.Codec) {
	store.Num(f, 1, &x.Last)
	store.Num(f, 2, &x.Bytes)
	f.Flag(3, &x.Obsolete)
	store.Num(f, 4, &x.First)
	store.Num(f, 5, &x.Failed)
	store.Num(f, 6, &x.Status)
	store.Str(f, 7, &x.Reason)
	DataField(f, 8, &x.Output)
	f.Flag(9, &x.Fixed)
	f.Flag(10, &x.Asked)
	f.Flag(11, &x.Canceled)
	store.Num(f, 20, &x.Skipped)
	store.Num(f, 21, &x.Held)
	store.Num(f, 22, &x.FailedRows)
	store.Num(f, 23, &x.Unresolved)
	f.Flag(24, &x.Repairing)
	store.Num(f, 25, &x.Repeats)
	f.Flag(26, &x.barrierOnly)
	store.List(f, 27, &x.Revoked, (*RevokedLease).fields)
	store.Num(f, 28, &x.FirstOrphan)
	f.Flag(29, &x.Selective)
	store.Each(f, 30, &x.Selected, store.Num)
	f.Flag(31, &x.Dismissed)
}

// MutSaga returns the saga state of an execution that the caller may change, and creates it if necessary.
func (e *Execution) MutSaga() *saga {
	e.MutBarrier().barrierOnly = false
	return e.Saga
}

// MutBarrier is MutSaga for an execution that may have no compensations.
func (e *Execution) MutBarrier() *saga {
	if e.Saga == nil {
		e.Saga = &saga{barrierOnly: true}
	}
	return e.Saga
}

// CompensationsAwaitTree is the State version from which compensations wait for running descendants and revoked leases.
const CompensationsAwaitTree = command.Version13

// RevokedLease is the lease of an attempt that has ended, and that its worker may still be running.
type RevokedLease struct {
	Task    types.TaskID // zero for merged leases
	Expires types.Millis
}

func (l *RevokedLease) fields(f *store.Codec) {
	command.TaskIDField(f, 1, &l.Task)
	store.Signed(f, 2, &l.Expires)
}

// CompensationSuffix follows the reference name of a JSON step in that of its compensation.
const CompensationSuffix = "_compensation"

// Compensating reports whether e has stopped its flow and will end after its compensations.
func (e *Execution) Compensating() bool { return e.Saga != nil && e.Saga.Status != 0 }

// Compensated reports whether a compensation of e has started since its last restart.
func (e *Execution) Compensated() bool { return e.Saga != nil && e.Saga.First != 0 }

// IsCompensation reports whether t is an attempt of a JSON step's compensation.
func (e *Execution) IsCompensation(t *Task) bool {
	return e.Compensated() && t.ID.Serial >= e.Saga.First
}

// Stopped reports whether t is a step that a compensating execution cancels. A step that has a worker or a child
// continues, so that its compensation knows the result.
func (e *Execution) Stopped(t *Task) bool {
	return e.Compensating() && !e.IsCompensation(t) && (t.Place != PlaceLeased || t.Job != JobNone) && t.Child.IsZero()
}

// HasCompensations reports whether e must compensate before it ends without success.
func (s *State) HasCompensations(e *Execution) bool {
	return e.Saga != nil && !e.Saga.barrierOnly || s.PlanOf(e).Compensates && s.Since(command.StepOptions)
}

// OnlyCompensations removes the serials of steps from an ascending list.
func (e *Execution) OnlyCompensations(list []uint32) []uint32 {
	steps := 0
	for steps < len(list) && (!e.Compensated() || list[steps] < e.Saga.First) {
		steps++
	}
	return list[:copy(list, list[steps:])]
}

// RunningCompensation is the number of the row whose task exists. Failed rows have higher numbers, and all others lower
// ones.
const RunningCompensation uint32 = 1 << 31

// CompensationRange selects the compensations whose numbers are greater than Above and at most UpTo.
type CompensationRange struct{ Above, UpTo uint32 }

// PendingRange selects the compensations that the sequence runs for the first time.
func (x *saga) PendingRange() CompensationRange {
	if x.Repairing {
		return x.UnstartedRange(x.Status)
	}
	return CompensationRange{x.Held, x.Last}
}

// UnstartedRange selects the compensations that an execution with a status should have run, and has not started.
func (x *saga) UnstartedRange(status types.Status) CompensationRange {
	if x.Selective && x.Repairing { // the other rows stay listed meanwhile
		status = x.Status
	}
	switch {
	case !status.Terminal() || status == types.Completed:
		return CompensationRange{0, x.Skipped}
	case x.Obsolete:
		return CompensationRange{0, x.Held}
	}
	return CompensationRange{0, x.Last}
}

// CompensationKey returns the key of e's compensation with a number.
func (e *Execution) CompensationKey(number uint32) CompensationKey {
	return CompensationKey{Exec: e.ID, Serial: number}
}

// CountCompensations returns the number of e's compensations in a range.
func (s *State) CountCompensations(e *Execution, rows CompensationRange) int {
	return s.Compensations.Rank(e.CompensationKey(rows.UpTo+1)) - s.Compensations.Rank(e.CompensationKey(rows.Above+1))
}

// PendingCompensations counts the compensations that the sequence has yet to start.
func (s *State) PendingCompensations(e *Execution) int {
	if e.Saga == nil || e.Saga.Obsolete {
		return 0
	}
	if e.Saga.Selective {
		return len(e.Saga.Selected)
	}
	return int(e.Saga.Repeats) + s.CountCompensations(e, e.Saga.PendingRange())
}

// FailedRowOf returns the number of the failed compensation whose last attempt is t, if it has not run again.
func (s *State) FailedRowOf(e *Execution, t *Task) (number uint32, ok bool) {
	number = t.RareState().Compensation
	return number, number > RunningCompensation && s.Compensations.Has(e.CompensationKey(number))
}

// InheritCompensation lets a new attempt replace the compensation that an earlier attempt of its step has recorded.
func (t *Task) InheritCompensation(number uint32) {
	if rare := t.RareState(); number != 0 {
		rare.Compensation = number
		t.Rare = &rare
	}
}

// CompensationOf returns the compensation of a task's step, or nil, and the name by which its input refers to the task.
func (s *State) CompensationOf(e *Execution, t *Task) (*def.Compensation, string) {
	n := s.NodeOf(e, s.Base(e, t.Node))
	switch {
	case n.Kind == def.DynamicFork:
		return nil, ""
	case n.Compensation != nil || t.Member == 0 || !n.Kind.Compensable():
		return n.Compensation, t.Ref
	}
	fork := s.ForkOf(e, t)
	return s.NodeOf(e, fork.Node).Compensation, fork.Ref
}

// CompensationsOutlastOutages is the State version from which compensations wait for an open circuit breaker, and
// have their own default retries.
const CompensationsOutlastOutages = command.Version13

// IsUndoTask reports whether t is an attempt of a compensation, including one that a protocol 1 worker has called.
func (s *State) IsUndoTask(e *Execution, t *Task) bool {
	return e.IsCompensation(t) || e.IsCall(t) && s.CallOf(t).Call.Compensation
}

// IsUndoWork reports whether t is a compensation, or a task of a sub-workflow that is one.
func (s *State) IsUndoWork(e *Execution, t *Task) bool {
	return s.Since(CompensationsOutlastOutages) && (e.Undoes || s.IsUndoTask(e, t))
}

// IsCompensatingChild reports whether the server has made the call to run a definition as a compensation.
func (c *CallInfo) IsCompensatingChild() bool { return c.Kind == def.CallChild && c.Undoes != 0 }

// UndoneWorkIsGuarded is the State version from which no operation on a function or a tree of executions continues work
// that a compensation has undone, or erases the record of a compensation.
const UndoneWorkIsGuarded = command.Version13

// UndoStarted reports whether the server has started a compensation or the failure workflow of e.
func (e *Execution) UndoStarted() bool { return e.Compensated() || e.StartedFailureWorkflow() }

// StartedFailureWorkflow reports whether the failure workflow of e has started or is about to start.
func (e *Execution) StartedFailureWorkflow() bool {
	return e.Failing || !e.Linked().FailureWorkflow.IsZero()
}

// EarlierRoundsUndone reports whether compensations may have undone an earlier round. Before flow.EarlierRoundsNeedAChoice,
// that is known only from the choice of the last continuation.
func (e *Execution) EarlierRoundsUndone() bool {
	l := e.Linked()
	return l.UndidEarlier || e.Compensated() && (l.KeptEarlier || l.HeldEarlier && e.FailedCompensations() == 0)
}

// CompensationsFrom returns the lowest id that a compensation of a function can have.
func (e *Execution) CompensationsFrom() uint32 {
	switch x := e.Function; {
	case !x.Protocol2, x.WorkerSaga != 0, x.WorkerCompensated: // the worker may have called a compensation at any time
		return 0
	case e.Compensated():
		return e.Saga.First
	}
	return math.MaxUint32
}

// FailedCompensations returns the number of compensations that have failed permanently or did not run.
func (e *Execution) FailedCompensations() int {
	switch x := e.Saga; {
	case x == nil:
		return 0
	case x.FailedRows == 0: // failures before command.FailedCompensationsAreKept have no rows
		return int(x.Unresolved + x.Failed)
	default:
		return int(x.Unresolved)
	}
}

// AppendFailure appends the element of a row to the list of failed compensations, without its closing brace.
func (e *Execution) AppendFailure(list []byte, c *CompensationRow) []byte {
	if a := c.Attempt; a != nil {
		list = AppendFailureStart(list, a.Ref, types.TaskID{Exec: e.ID, Serial: a.Serial}, a.Reason)
		list = expr.AppendString(append(list, `,"idempotencyKey":`...), a.Key.String())
	} else {
		list = AppendFailureStart(list, c.taskRef(), types.TaskID{}, e.NotRunReason(c))
	}
	if name := c.TaskType(); name != "" {
		list = expr.AppendString(append(list, `,"name":`...), name)
	}
	return list
}

// NotRunReason explains why a listed compensation has not started.
func (e *Execution) NotRunReason(c *CompensationRow) string {
	switch {
	case c.Orphan == PossibleDuplicate:
		return "not run: a rerun has registered it again; it is needed only if the rerun also repeated its step"
	case c.Key.Serial <= e.Saga.Skipped:
		return "not run: it belongs to a run before a restart"
	case c.Key.Serial <= e.Saga.Held:
		return HeldCompensationReason
	}
	return "not run: the execution was terminated"
}

// AppendFailureStart appends an element to the JSON list of failed compensations, without its closing brace.
func AppendFailureStart(list []byte, ref string, id types.TaskID, reason string) []byte {
	if len(list) > 0 {
		list = append(list, ',')
	}
	list = expr.AppendString(append(list, `{"taskReferenceName":`...), ref)
	if !id.IsZero() {
		list = expr.AppendString(append(list, `,"taskId":`...), id.String())
	}
	return expr.AppendString(append(list, `,"reason":`...), reason)
}

// taskRef returns the reference name under which a compensation that has not started is listed.
func (c *RecordedCompensation) taskRef() string {
	if c.Step.Size() == 0 {
		return c.Ref
	}
	return command.Join(c.Ref, CompensationSuffix)
}

// TaskType returns the name of a compensation's step, or "" for a built-in task without one.
func (c *RecordedCompensation) TaskType() string {
	value, _ := expr.Get(c.Step.Bytes(), "name")
	name, _ := expr.Unquote(value)
	return cmp.Or(name, c.Call.Name)
}

// HeldCompensationReason is the reason with which the output of an execution lists a compensation of an earlier round.
const HeldCompensationReason = "not run: the function has continued with new input since its registration"
