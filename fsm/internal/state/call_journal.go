package state

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecordedCall is the current state of a call.
type RecordedCall struct {
	ID           uint32 // the serial of the first attempt
	Ref, Name    string
	Kind         def.CallKind
	Outcome      CallOutcome
	Compensation bool
	Inline       bool
	Entry        uint32 // the journal number; 0 for open and dropped calls, values and state changes
	Digest       uint64
	Output       []byte // read only
	Reason       string
	// CompensatedBy is as in Call. The flags mean that the call has these notes.
	CompensatedBy             string
	ChangedArguments, Cleanup bool
	// Retried means that a retry has withdrawn a failure of the call. AfterFailure means that the call may depend on such
	// a failure, and Handler that the code need not make it again. A rerun sets the first two as well; see
	// repair.markKeptCall.
	Retried, AfterFailure, Handler bool
	// Orphaned means that a retried failure may have prevented the call that follows this value, or a rerun has deleted it.
	Orphaned bool
	// Held means that the call runs only after NoteReached.
	Held bool
	// Undecided means that no operator has resolved this possible repeat. SameAs names the call whose outcome it gets.
	Undecided bool
	SameAs    string
	// Unvalidated means that the worker must accept or reject the result.
	Unvalidated bool
	// UnknownOutcome means that the call has ended without a result, but may have had its effect.
	UnknownOutcome bool
	// Refused means that the strict call did not join an execution with another input.
	Refused bool
	Key     string // of a step, a task or a refused call
	// Request is the request that the call has received or answered.
	Request types.TaskID
	Branch  []types.BranchLevel // read only
	Strict  bool
	// Arrival is the inbox number of the received message, and DeliverAt is from NoteReordered. Both may be 0.
	Arrival, DeliverAt uint32
	Overtaken          bool         // as in CallInfo
	Ended, Clock       types.Millis // only in a forward-only function; Clock is as in ForwardCall
	// The remaining fields are set only in a forward-only function. The histories are JSON objects, or empty.
	ResultHistory string
	// KeepsSignal means that the wait has timed out although it keeps a signal that the code could not read.
	KeepsSignal bool
	// NotHappened means that an operator has recorded that the step had no effect, so the code may correct its arguments.
	NotHappened   bool
	EarlierError  string // as in ForwardCall
	AfterNewField bool   // as in ForwardCall
	// Input, ChildKey and ArgumentHistories are set only on request. The last maps each step that may still receive Input to its history.
	Input                       []byte // read only
	ChildKey, ArgumentHistories string
}

// CallOutcome is the state of a call as its function sees it.
type CallOutcome uint8

// The outcomes of a call.
const (
	CallOpen CallOutcome = iota
	CallCompleted
	CallFailed
	CallTimedOut
	CallCanceled // the cancellation of the execution interrupted it
	CallDropped  // the function dropped it, or the execution ended first
)

// CallResult is a new journal entry of a function that is leased to a worker.
type CallResult struct {
	Function types.TaskID
	Queue    command.Queue
	Worker   string
	Entry    uint32
	// Call is nil if the output is large or has encrypted references. The worker then reads it.
	Call *RecordedCall
}

// OutcomeOf returns the outcome of a call whose newest attempt is t.
func OutcomeOf(e *Execution, c *CallInfo, t *Task) CallOutcome {
	switch {
	case c.Dropped:
		return CallDropped
	case !t.PassedOn && !e.Status.Terminal():
		return CallOpen
	case t.Entry == 0 && !c.Kind.Immediate() && (c.Undoes == 0 || !t.PassedOn):
		return CallDropped
	case t.Status.Successful():
		return CallCompleted
	case t.Status == types.TaskStatusTimedOut:
		return CallTimedOut
	case t.Status == types.TaskStatusCanceled:
		return CallCanceled
	}
	return CallFailed
}

// Facts returns the call in the form that package effects analyses.
func (f *Fragment) Facts() effects.Call {
	c := &f.Call
	return effects.Call{
		ID: f.ID.Serial, After: c.After, Name: c.Name, Kind: c.Kind, Branch: c.Branch, Unseen: c.Unseen,
		Unstarted: c.Unstarted || c.Refused || c.Reused || c.Repeat().Prevented() || c.Options().Staged, Staged: c.Options().Staged,
		Shielded: c.Shielded, UsesModel: c.IsModelCall() || c.ChildUsedModel, Received: c.Signal != 0,
		Compensation: c.Compensation, Targeted: c.CompensatedKey != "", Undoes: c.Undoes,
		Strict: c.Strict || c.StrictChild, FirstFailure: c.FirstFailure, AfterFailure: c.AfterFailure, PossibleRepeat: c.Repeat().Decision != 0,
		Digest: c.Digest, Key: c.RecordedKey(), Repeats: c.Options().Repeats,
		Declares: c.CompensatedBy != "", Recorded: c.Row != 0, Overridden: c.Replaced,
		ChildLeftEffects: c.ChildLeftEffects, ChildIntact: c.ChildIntact && c.ChildGeneration == 0,
	}
}

// Facts returns the attempt in the form that package effects analyses.
func (t *Task) Facts() effects.Attempt {
	return effects.Attempt{ID: t.ID.Serial, Entry: t.Entry, Status: t.Status, Leased: t.Polls > 0, Retry: t.Retry > 0, Superseded: t.Retried}
}

// UncertainCallsAreListed is the State version from which an execution counts and lists its uncertain calls.
const UncertainCallsAreListed = command.Version18

// Uncertainty is the kind of an UncertainCall. The numbers are stored.
type Uncertainty uint8

// The values of Uncertainty.
const (
	UnknownOutcome Uncertainty = 1 + iota // it was dispatched, and the function received neither its result nor its terminal error
	AssumedRetry                          // it has no key, and got the idempotency key of an earlier, equal call
	DifferentInput                        // it has joined an execution with the same key and another input
	IgnoredRepeat                         // a sender has repeated a message to this execution with another body
	RefusedRepeat                         // as IgnoredRepeat, but the sender got an error
	UnreadCallback                        // the function has dropped a callback that had a body
)

// These values of Uncertainty have no flag in the call.
const (
	RemainingEffect Uncertainty = 10 + iota // a method made it and did not complete, so the entity's state does not reflect it
	Undelivered                             // it is a detached call that has completed without reaching its target or setting its timer
	DiscardedCall                           // a strict method detached it and did not complete
)

// UncertainCall is a call whose effect a person should check.
type UncertainCall struct {
	Kind      Uncertainty
	ID        uint32 // the serial of the first attempt, or 0 for a repeated start or signal
	Ref, Name string
	Key       string // the idempotency key of a step, or the key of a child
	// Exec is the method that made a RemainingEffect. Outcome is set for that kind, and for an Undelivered join of undone work.
	Exec    types.ExecID
	Outcome effects.Outcome
}

func (c *UncertainCall) fields(f *store.Codec) {
	store.Num(f, 1, &c.Kind)
	store.Num(f, 2, &c.ID)
	store.Str(f, 3, &c.Ref)
	store.Str(f, 4, &c.Name)
	store.Str(f, 5, &c.Key)
	command.ExecIDField(f, 10, &c.Exec)
	store.Num(f, 11, &c.Outcome)
}

// UncertainCalls summarizes the uncertain calls of an execution. It is read only.
type UncertainCalls struct {
	UnknownOutcomes, AssumedRetries, DifferentInputs uint32
	RemainingEffects, UndeliveredCalls               uint32
	// Newest has at most 100 calls, oldest first.
	Newest []UncertainCall
}

func (u *UncertainCalls) fields(f *store.Codec) {
	store.Num(f, 1, &u.UnknownOutcomes)
	store.Num(f, 2, &u.AssumedRetries)
	store.Num(f, 3, &u.DifferentInputs)
	store.List(f, 4, &u.Newest, (*UncertainCall).fields)
	store.Num(f, 10, &u.RemainingEffects)
	store.Num(f, 11, &u.UndeliveredCalls)
}

// Counter returns the counter for a kind. For a kind that is not counted, it returns an unused variable.
func (u *UncertainCalls) Counter(kind Uncertainty) *uint32 {
	switch kind {
	case UnknownOutcome:
		return &u.UnknownOutcomes
	case UnreadCallback, DiscardedCall: // they are only listed
		return new(uint32)
	case AssumedRetry:
		return &u.AssumedRetries
	case RemainingEffect:
		return &u.RemainingEffects
	case Undelivered:
		return &u.UndeliveredCalls
	}
	return &u.DifferentInputs
}

// UncertainCalls returns the summary of e's uncertain calls, or the zero value.
func (e *Execution) UncertainCalls() UncertainCalls {
	if e.Links == nil || e.Links.Uncertain == nil {
		return UncertainCalls{}
	}
	return *e.Links.Uncertain
}

// IsUncertain reports whether the call has the flag for a kind of uncertainty.
func (c *CallInfo) IsUncertain(kind Uncertainty) bool { return c.Uncertain>>kind&1 != 0 }
