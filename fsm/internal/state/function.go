package state

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// FunctionState is the part of an execution that only a function has.
type FunctionState struct {
	// Entries is the highest journal number that a call has received.
	Entries uint32
	// RetryBase is the retry count that the function's task had when it last made a call. Only later failures
	// count against its retries.
	RetryBase uint32
	// Cause is the serial of the task whose failure the function did not handle, or 0.
	Cause uint32
	// CancelBelow is 0 unless the execution is canceled. Calls with a lower id were made before the cancellation.
	CancelBelow uint32
	// Interrupted means that the cancellation has interrupted a call or has a record, so later calls run normally.
	Interrupted  bool
	CancelReason string
	// CancelEntry is the journal number of the newest cancellation record. Repeats counts the requests after the first.
	CancelEntry, Repeats uint32

	// Protocol2 means that the most recent report used protocol 2, and Pinned that all further reports must.
	Protocol2, Pinned bool
	// Strict means that the most recent report came from a strict function.
	Strict bool
	// Rules are those of the first report. RulesDiffer means that the most recent report selected other rules.
	Rules       command.FunctionRules
	RulesDiffer bool
	Forward     *ForwardRound // nil while it has only zero values
	// StrictCalls means that the function or a descendant has made a strict call.
	StrictCalls bool
	// DroppedEffects means that the function has dropped an effect in a known branch.
	DroppedEffects bool
	// ReorderedResults means that a call has received NoteReordered.
	ReorderedResults bool
	// MessageOrder is that of the first report. UnorderedWorker means that the most recent worker knows only CodeOrder.
	MessageOrder    MessageOrder
	UnorderedWorker bool
	// WorkerSaga is the id of the first compensation that a protocol 1 worker called before a protocol 2 worker took over.
	WorkerSaga uint32
	// WorkerCompensated means that a worker has called a compensation itself. A rerun may have deleted that call.
	WorkerCompensated bool
	// LastEffect is the journal number of the newest result of an effect. The code has acted on the results up to Acted.
	LastEffect, Acted uint32
	// FairLocal counts the steps with a fair policy since the last one that had to be queued; see dispatch.endsTurn.
	FairLocal uint32
	// Dropped counts the attempts that stayed open after their drop and that the flow has not finished.
	Dropped uint32
	// HeldFrom is a lower bound for the serials of the held attempts, or 0 if there are none.
	HeldFrom uint32
	// OverdueFrom is the first serial of the repair that has resumed an overdue sleep, or 0 if no sleep is overdue.
	OverdueFrom uint32
	// Corrections is never changed in place. It may refer to deleted calls.
	Corrections []Correction
	// Stop is set while the function is stopping. Stopped stays set afterwards, and StopAnnounced means that it has a record.
	Stop                   *FunctionStop
	Stopped, StopAnnounced bool
	// These lists are never changed in place.
	Unconfirmed      []uint32 // ascending ids of calls
	Skipped          []uint32 // ascending ids of completed calls whose results no code has received
	Unhandled        []uint32 // ascending serials of the failed tasks besides Cause
	ChangedArguments []string // reference names
	Secrets          []command.PinnedSecret
	InputOrigins     []uint32 // hashes of field declarations; see build.RecordInputOrigins
	CurrentOrigins   []uint32 // the InputOrigins that were deployed when the input was first stored; see build.isNewInput
	// Application is the named application whose workers run the function, or 0. That application may have been deleted.
	Application command.CallerID
	Missing     *MissingCompensationList // nil if it would be empty
}

func (x *FunctionState) fields(f *store.Codec) {
	store.Num(f, 1, &x.Entries)
	store.Num(f, 2, &x.RetryBase)
	store.Num(f, 3, &x.Cause)
	store.Num(f, 4, &x.CancelBelow)
	f.Flag(5, &x.Interrupted)
	store.Str(f, 6, &x.CancelReason)
	store.Num(f, 7, &x.CancelEntry)
	store.Num(f, 8, &x.Repeats)
	f.Flag(9, &x.Protocol2)
	f.Flag(10, &x.Pinned)
	store.Num(f, 11, &x.WorkerSaga)
	store.Num(f, 12, &x.LastEffect)
	store.Num(f, 13, &x.Acted)
	store.Num(f, 14, &x.Dropped)
	store.Optional(f, 15, &x.Stop, (*FunctionStop).fields)
	f.Flag(16, &x.Stopped)
	f.Flag(17, &x.StopAnnounced)
	store.Each(f, 18, &x.Unconfirmed, store.Num)
	store.Each(f, 19, &x.ChangedArguments, store.Str)
	store.Each(f, 20, &x.Skipped, store.Num)
	store.List(f, 40, &x.Secrets, (*command.PinnedSecret).Fields)
	store.Num(f, 41, &x.FairLocal)
	store.Each(f, 42, &x.Unhandled, store.Num)
	f.Flag(43, &x.WorkerCompensated)
	f.Flag(44, &x.Strict)
	store.Num(f, 90, &x.HeldFrom)
	store.List(f, 91, &x.Corrections, (*Correction).fields)
	store.Num(f, 92, &x.OverdueFrom)
	store.Num(f, 120, &x.Rules)
	f.Flag(121, &x.RulesDiffer)
	f.Flag(122, &x.StrictCalls)
	f.Flag(123, &x.DroppedEffects)
	f.Flag(140, &x.ReorderedResults)
	store.Num(f, 174, &x.MessageOrder)
	f.Flag(175, &x.UnorderedWorker)
	store.Optional(f, 200, &x.Forward, (*ForwardRound).fields)
	store.Each(f, 300, &x.InputOrigins, store.Num)
	store.Each(f, 301, &x.CurrentOrigins, store.Num)
	store.Num(f, 310, &x.Application)
	store.Optional(f, 311, &x.Missing, (*MissingCompensationList).fields)
}

// MessageOrder selects the winner among waits whose messages are already in the inbox. The numbers are stored.
type MessageOrder uint8

// The values of MessageOrder.
const (
	OrderUnknown MessageOrder = iota
	ArrivalOrder              // the wait with the oldest message
	CodeOrder                 // the wait that the code made first
)

// IsFunctionTask reports whether t is an attempt of the function itself, and not of a call.
func (e *Execution) IsFunctionTask(t *Task) bool { return e.Function != nil && t.Node.Fragment == 0 }

// IsCall reports whether t is an attempt of a function's call.
func (e *Execution) IsCall(t *Task) bool { return e.Function != nil && t.Node.Fragment != 0 }

// FunctionTask returns the newest attempt of the function, if the execution has begun.
func (s *State) FunctionTask(e *Execution) (*Task, bool) { return s.LatestOf(e, def.FunctionRef) }

// RetryBase returns the number of earlier attempts that do not count against the retries of t.
func (e *Execution) RetryBase(t *Task) uint32 {
	base := uint32(t.RareState().Spared.Earlier)
	if e.IsFunctionTask(t) {
		base += e.Function.RetryBase
	}
	return min(base, t.Retry)
}

// IsStrictFunction reports whether e is a function whose most recent report was strict.
func (e *Execution) IsStrictFunction() bool { return e.Function != nil && e.Function.Strict }

// RulesAreStored is the State version from which an execution keeps the rules of its first report.
const RulesAreStored = command.Version18

// FollowedRules returns the rules of a function that has reported. If its reports predate RulesAreStored, the protocol
// identifies the release of its SDK.
func (x *FunctionState) FollowedRules() command.FunctionRules {
	switch {
	case x.Rules != command.RulesUnspecified:
		return x.Rules
	case x.Protocol2:
		return command.Rules04
	}
	return command.Rules03
}

// MustReadRules reports whether a worker must read the journal even if it is empty, because its code may select other rules.
func (x *FunctionState) MustReadRules() bool { return x.Rules == command.Rules03 || x.RulesDiffer }

// Correction identifies a corrected call, and the arguments that the code has passed to it.
type Correction struct {
	Call   uint32
	Digest uint64
}

func (c *Correction) fields(f *store.Codec) {
	store.Num(f, 1, &c.Call)
	store.Num(f, 2, &c.Digest)
}

// MaxListedCalls bounds the lists of calls that are stored in an execution.
const MaxListedCalls = 100

// ClearUnconfirmed removes a call from the list, because it gets a new attempt.
func (x *FunctionState) ClearUnconfirmed(id uint32) {
	x.Unconfirmed = WithoutSerial(slices.Clone(x.Unconfirmed), id)
}

// FailedBy reports whether the function has failed without handling the error of t.
func (x *FunctionState) FailedBy(t *Task) bool {
	_, listed := slices.BinarySearch(x.Unhandled, t.ID.Serial)
	return listed || t.ID.Serial == x.Cause
}

// UnhandledAfter reports whether t is an unhandled failure that followed the call of a rerun. It would fail the
// function again, and each further rerun would repeat the later calls. With known branches, the marks of the rerun decide instead.
func (x *FunctionState) UnhandledAfter(rerun *CallRerun, t *Task) bool {
	if rerun != nil && rerun.Marks != nil {
		return rerun.Marks.Has(t.Node.Fragment, effects.RunsAgain)
	}
	return rerun != nil && len(x.Unhandled) > 0 && t.Entry > rerun.Entry && x.FailedBy(t)
}

// PinSecrets keeps the first value of each secret.
func (x *FunctionState) PinSecrets(pins []command.PinnedSecret) {
	for _, p := range pins {
		if _, pinned := x.PinnedSecret(p.Name); !pinned {
			x.Secrets = append(slices.Clip(x.Secrets), p)
		}
	}
}

// PinnedSecret returns the reference that the function has pinned for a secret.
func (x *FunctionState) PinnedSecret(name string) (reference string, ok bool) {
	for _, p := range x.Secrets {
		if p.Name == name {
			return p.Reference, true
		}
	}
	return "", false
}

// FunctionStop is the outcome of a function that is stopping. It is immutable.
type FunctionStop struct {
	Status       types.Status
	Reason       string
	Output       Data
	FailedTask   uint32
	Fixed, Asked bool // as in Ending
	// Forced means that the server stops the function, which did not end by itself.
	Forced bool
}

func (x *FunctionStop) fields(f *store.Codec) {
	store.Num(f, 1, &x.Status)
	store.Str(f, 2, &x.Reason)
	DataField(f, 3, &x.Output)
	store.Num(f, 4, &x.FailedTask)
	f.Flag(5, &x.Fixed)
	f.Flag(6, &x.Asked)
	f.Flag(7, &x.Forced)
}

// Stopping reports whether e is a function whose outcome is fixed, and whose compensations have not started.
func (e *Execution) Stopping() bool { return e.Function != nil && e.Function.Stop != nil }

// Canceling reports whether e is a function that was asked to stop, or a JSON execution that is compensating.
func (e *Execution) Canceling() bool {
	return e.Function != nil && e.Function.CancelBelow != 0 || e.Stopping() || e.Compensating()
}

// Canceled reports whether e is still running although it was asked to stop.
func (e *Execution) Canceled() bool {
	return !e.Status.Terminal() && (e.Function != nil && e.Function.CancelBelow != 0 || e.Compensating() && e.Saga.Canceled)
}

// CancelReason returns the reason that a canceling execution gives to its tasks and children.
func (e *Execution) CancelReason() string {
	switch x := e.Function; {
	case e.Stopping():
		return CancelText(x.Stop.Reason)
	case x != nil && x.CancelBelow == 0 && x.Protocol2:
		return "the function is ending and has interrupted the call"
	case x != nil:
		return CancelText(x.CancelReason)
	case e.Saga.Canceled:
		return e.Saga.Reason
	}
	return command.Truncate(command.Join("execution ", e.ID.String(), " is compensating: ", e.Saga.Reason))
}

// CancelText returns reason, or the default reason of a cancellation if it is empty.
func CancelText(reason string) string { return cmp.Or(reason, "the execution was canceled") }

// Interruptible reports whether t is an attempt of a call that is being interrupted.
func (s *State) Interruptible(e *Execution, t *Task) bool {
	if !e.IsCall(t) {
		return false
	}
	switch x, c := e.Function, &s.CallOf(t).Call; {
	case c.Compensation:
		return false
	case c.Detached() && x.Protocol2 && (t.Stalls() == 0 || !e.ForwardOnly()):
		return x.Stop != nil && (x.Stop.Forced || t.IsInactive())
	default:
		return x.Stop != nil || c.Interrupted || c.Dropped || t.Node.Fragment < x.CancelBelow && !c.Shielded
	}
}

// MustInterrupt reports whether t is an open attempt that no worker runs and that may not continue. A linked
// attempt ends with its original instead.
func (s *State) MustInterrupt(e *Execution, t *Task) bool {
	return t.Open() && !t.LeasedToWorker() && !t.IsLinked() && s.Interruptible(e, t) && !s.recoversOutcome(e, t)
}

// recoversOutcome reports whether t repeats an attempt whose lease was lost. A first cancellation lets it run, because
// the function can register a compensation only if it learns the outcome.
func (s *State) recoversOutcome(e *Execution, t *Task) bool {
	x, c := e.Function, &s.CallOf(t).Call
	if !x.Protocol2 || x.Stop != nil || x.Repeats > 0 || c.Dropped || c.CompensatedBy != "" || t.Last != 0 && !t.Returned || t.IsInactive() {
		return false
	}
	before, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf})
	return ok && before.LeaseExpired()
}
