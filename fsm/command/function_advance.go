package command

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxAdvanceCalls limits the calls, and the drops, of one AdvanceFunction.
const MaxAdvanceCalls = 256

// FunctionProtocol is the newest version of the function protocol. In a command, 0 means version 1.
const FunctionProtocol = 2

// AdvanceFunction records the progress of a leased function. It applies Done, Calls, Drops, Interrupts, Notes and
// Then in that order, and is safe to repeat. While the execution is paused, it applies only Done and suspends the
// function. Result.Advance has the response.
type AdvanceFunction struct {
	Task  types.TaskID
	Lease Lease
	// Known is the journal number up to which the worker has all results.
	Known uint32
	// Done completes a local step whose result the function has already used, so it must become entry Known+1.
	Done  *StepResult
	Calls []Call
	Drops []string // reference names of calls whose results the function will not use
	Then  Then
	// Payload is the output for ThenReturn and ThenFail, and the new input for ThenContinue.
	Payload []byte
	Reason  string // ThenFail
	Cause   string // ThenFail: the reference name of the call that caused the failure, if any
	// StepLease requests short leases for the steps that are leased locally.
	StepLease LeaseRequest

	// Protocol is the version of the function protocol. The remaining fields require version 2.
	Protocol   uint32
	Interrupts []string // reference names of calls to interrupt as a cancellation does
	Notes      []CallNote
	// Partial means that the function may have made calls that the report does not contain.
	Partial    bool
	OnContinue OnContinue
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
	// Pins has the secrets that the worker received with the lease. It requires ReferenceKey.
	Pins []PinnedSecret
	// Unhandled names the failed calls besides Cause whose errors no code has handled.
	Unhandled []string
	// EntityState replaces the state of a method's entity with ThenReturn, and DeleteEntity deletes it.
	EntityState  []byte
	DeleteEntity bool
	// Rules, Strict and CodeOrder are the options of the function's code.
	Rules             FunctionRules
	Strict, CodeOrder bool
	// InputRejected means, with ThenFail, that the function's body has not run because its input does not fit.
	InputRejected bool
	// Clock is the time that the code has read after Done, or else at the beginning of its round. It may be 0.
	Clock types.Millis
}

// HasLargeArguments reports whether EncodeDeltas would examine any call of the report.
func (c *AdvanceFunction) HasLargeArguments() bool {
	return c.AnyCall((*Call).HasLargeArguments)
}

// InputBytes returns the total size of the full inputs of valid calls.
func (c *AdvanceFunction) InputBytes() (n int64) {
	for i := range c.Calls {
		n += int64(c.Calls[i].InputSize())
	}
	return n
}

// ChangesEntity reports whether the command replaces or deletes the state of an entity.
func (c *AdvanceFunction) ChangesEntity() bool { return len(c.EntityState) > 0 || c.DeleteEntity }

// AnyCall reports whether a call satisfies a condition. Unlike slices.ContainsFunc, it does not copy the calls.
func (c *AdvanceFunction) AnyCall(condition func(*Call) bool) bool {
	for i := range c.Calls {
		if condition(&c.Calls[i]) {
			return true
		}
	}
	return false
}

// Clone returns a copy whose payloads can be replaced.
func (c *AdvanceFunction) Clone() *AdvanceFunction {
	d := *c
	d.Calls = slices.Clone(c.Calls)
	if c.Done != nil {
		done := *c.Done
		d.Done = &done
	}
	return &d
}

// HasAnnotations reports whether the report has fields that an SDK sends without checking for the State version Repairs.
func (c *AdvanceFunction) HasAnnotations() bool {
	return c.Rules != RulesUnspecified || c.InputRejected || c.AnyCall((*Call).hasAnnotations)
}

// OmitAnnotations removes those fields, so that older nodes can read the report. Its calls then have unknown branches.
func (c *AdvanceFunction) OmitAnnotations() {
	c.Rules, c.InputRejected = RulesUnspecified, false
	for i := range c.Calls {
		c.Calls[i].Branch, c.Calls[i].Strict = types.Branch{}, false
		c.Calls[i].Own, c.Calls[i].OwnCompensation = false, false
	}
}

// Delivered returns the highest journal number whose result the function has received.
func (c *AdvanceFunction) Delivered() uint32 {
	if c.Done != nil {
		return c.Known + 1
	}
	return c.Known
}

var featureMessageOrder = &Feature{Version19, "the code order of messages is unavailable until all nodes are upgraded"}

func (c *AdvanceFunction) feature() *Feature {
	if c.AnyCall(func(call *Call) bool {
		return call.Expected != "" || call.ReadOnly || call.AfterNewField || call.Corrects()
	}) {
		return featurePayloadFields
	}
	if c.Rules == Rules06 {
		return FeatureForwardOnly
	}
	if c.CodeOrder {
		return featureMessageOrder
	}
	if c.Strict || c.HasAnnotations() || c.AnyCall((*Call).usesKeyOptions) || c.AnyCall((*Call).IsPossibleRepeat) ||
		slices.ContainsFunc(c.Notes, func(n CallNote) bool { return n.Kind >= NoteReached || n.DeliverAt != 0 }) {
		return FeatureRepairs
	}
	if c.AnyCall((*Call).isInline) {
		return featureInlineSteps
	}
	if c.usesInteraction() {
		return FeatureInteraction
	}
	if c.AnyCall((*Call).HasDelta) {
		return featureSharedArguments
	}
	return functionFeature(c.Protocol != 0)
}

func (c *AdvanceFunction) growth() Growth {
	if len(c.Calls) > 0 || c.Then == ThenContinue {
		return AddsToWork
	}
	return FinishesWork
}

func (c *AdvanceFunction) tasks() taskRefs { return taskRefs{ID: c.Task, LocalStep: c.Done} }

// masks omits the data that a step or a replay of the function receives. EncryptPayloads protects that data.
func (c *AdvanceFunction) masks() (m MaskedFields) {
	if c.Then == ThenReturn || c.Then == ThenFail {
		m = MaskedFields{Output: &c.Payload, Failed: c.Then == ThenFail, Reason: &c.Reason}
	}
	m.Lease, m.Calls, m.Notes = c.Lease, c.Calls, c.Notes
	return m
}

func (c *AdvanceFunction) referenceKey() **ReferenceKey { return &c.ReferenceKey }

func (c *AdvanceFunction) payloads() payloadRefs {
	p := payloadRefs{first: &c.Payload, third: &c.EntityState, Calls: c.Calls, Large: "payload"}
	if c.Done != nil {
		p.second = &c.Done.Output
	}
	return p
}

func (c *AdvanceFunction) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Known)
	store.Optional(f, 4, &c.Done, (*StepResult).fields)
	store.List(f, 5, &c.Calls, (*Call).Fields)
	store.Each(f, 6, &c.Drops, store.Str)
	store.Num(f, 7, &c.Then)
	f.Bytes(8, &c.Payload)
	store.Str(f, 9, &c.Reason)
	store.Str(f, 10, &c.Cause)
	store.Num(f, 11, &c.StepLease.Millis)
	f.Flag(12, &c.StepLease.Overrides)
	store.Num(f, 13, &c.Protocol)
	store.Each(f, 14, &c.Interrupts, store.Str)
	store.List(f, 15, &c.Notes, (*CallNote).fields)
	f.Flag(16, &c.Partial)
	store.Num(f, 17, &c.OnContinue)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
	store.List(f, 41, &c.Pins, (*PinnedSecret).Fields)
	store.Each(f, 42, &c.Unhandled, store.Str)
	f.Bytes(43, &c.EntityState)
	f.Flag(44, &c.DeleteEntity)
	store.Num(f, 45, &c.Rules)
	f.Flag(46, &c.Strict)
	f.Flag(150, &c.InputRejected)
	f.Flag(174, &c.CodeOrder)
	store.Signed(f, 200, &c.Clock)
}

func (c *AdvanceFunction) validate() *Rejection {
	switch size := PayloadsOf(c).Size(); {
	case len(c.Calls) > MaxAdvanceCalls || len(c.Drops) > MaxAdvanceCalls:
		return BadField("calls", "at most ", Itoa(MaxAdvanceCalls), " calls and as many drops are allowed in one report")
	case c.Then > ThenContinue:
		return BadField("then", "is not known")
	case c.Rules > Rules06:
		return BadField("rules", "must be V0_3, V0_4 or V0_6")
	case c.Rules == Rules06 && (!c.Strict || c.Protocol < FunctionProtocol):
		return BadField("rules", "V0_6 requires strict and protocol 2")
	case c.Clock < 0 || c.Clock > 0 && c.Rules != Rules06:
		return BadField("clock_millis", "must not be negative, and requires the rules V0_6")
	case size > MaxPayload:
		return RejectTooLarge("payload", size, MaxPayload)
	}
	if d := c.Done; d != nil {
		if rej := FirstRejection(checkTask("done.task", d.Task), checkLease(d.Lease), checkObject("done.output", d.Output)); rej != nil {
			return rej
		}
	}
	for i := range c.Calls {
		if rej := c.Calls[i].Validate(); rej != nil {
			return rej
		}
		if c.Calls[i].RaiseErrors && c.Rules != Rules06 {
			return BadField("calls.raise_errors", "requires the rules V0_6")
		}
		if (c.Calls[i].ReadOnly || c.Calls[i].Corrects()) && c.Rules != Rules06 {
			return BadField("calls", "read_only, and replaces in a STEP or a TASK, require the rules V0_6")
		}
		if c.Calls[i].Location != "" && c.Rules != Rules06 {
			return BadField("calls.location", "requires the rules V0_6")
		}
		if c.Calls[i].Local && c.Then != ThenRun {
			return BadField("calls.local", "cannot be set in a report that ends the function's lease")
		}
	}
	if c.InputBytes() > MaxPayload {
		return BadField(DeltaField, "the inputs must not exceed ", Itoa(MaxPayload), " bytes in total")
	}
	for _, ref := range c.Drops {
		if rej := CheckName("drops", ref, true); rej != nil {
			return rej
		}
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Payload),
		checkText("reason", c.Reason), CheckName("cause", c.Cause, false), checkUnhandled(c.Unhandled), c.validateProtocol(), c.validateEntity())
}

func (c *AdvanceFunction) validateEntity() *Rejection {
	switch {
	case c.ChangesEntity() && c.Then != ThenReturn:
		return BadField("entity_state", "is allowed only when the function returns")
	case len(c.EntityState) > 0 && c.DeleteEntity:
		return BadField("entity_state", "cannot be combined with delete_entity")
	}
	return checkObject("entity_state", c.EntityState)
}

// validateProtocol checks the fields that protocol 2 adds to a report.
func (c *AdvanceFunction) validateProtocol() *Rejection {
	used := len(c.Interrupts)+len(c.Notes) > 0 || c.Partial || c.OnContinue != HoldCompensations || c.AnyCall((*Call).needsProtocol2)
	switch {
	case used && c.Protocol < FunctionProtocol:
		return BadField("protocol", "must be 2, because the report uses a field or a call kind of that version")
	case len(c.Interrupts) > MaxAdvanceCalls || len(c.Notes) > MaxAdvanceCalls:
		return BadField("interrupts", "at most ", Itoa(MaxAdvanceCalls), " interrupts and as many notes are allowed in one report")
	case c.OnContinue > DiscardCompensations:
		return BadField("continue.compensations", "must be HOLD, KEEP or DISCARD")
	}
	for _, ref := range c.Interrupts {
		if rej := CheckName("interrupts", ref, true); rej != nil {
			return rej
		}
	}
	for i := range c.Notes {
		if rej := c.Notes[i].validate(); rej != nil {
			return rej
		}
	}
	return checkProtocol(c.Protocol)
}

// usesInteraction reports whether the report has a field or a kind that the State version Interaction introduced.
func (c *AdvanceFunction) usesInteraction() bool {
	return len(c.EntityState) > 0 || c.DeleteEntity || len(c.Unhandled) > 0 || c.AnyCall((*Call).usesInteraction) ||
		slices.ContainsFunc(c.Notes, func(n CallNote) bool { return n.Kind == NoteAccepted })
}

func checkProtocol(protocol uint32) *Rejection {
	if protocol > FunctionProtocol {
		return BadField("protocol", "is ", Itoa(int64(protocol)), ", but this server supports only 1 and 2; upgrade the servers first")
	}
	return nil
}

// maxUnhandled limits AdvanceFunction.Unhandled.
const maxUnhandled = 1000

func checkUnhandled(refs []string) *Rejection {
	if len(refs) > maxUnhandled {
		return BadField("fail.unhandled", "at most ", Itoa(maxUnhandled), " reference names are allowed")
	}
	for _, ref := range refs {
		if rej := CheckName("fail.unhandled", ref, true); rej != nil {
			return rej
		}
	}
	return nil
}

// StepResult is the successful result of a step, with the step's own lease.
type StepResult struct {
	Task   types.TaskID
	Lease  Lease
	Output []byte
}

func (x *StepResult) fields(f *store.Codec) {
	TaskIDField(f, 1, &x.Task)
	store.Num(f, 2, &x.Lease)
	f.Bytes(3, &x.Output)
}

// Then says how a function continues after an AdvanceFunction. The numbers are stored.
type Then uint8

// The values of Then.
const (
	ThenRun      Then = iota // the worker keeps the lease
	ThenSuspend              // release the lease, unless the journal has an entry that the worker does not know
	ThenReturn               // complete the execution
	ThenFail                 // fail the execution
	ThenCanceled             // terminate the execution after its cancellation
	ThenContinue             // delete all tasks and start again
)

// OnContinue says what happens to the recorded compensations when a function continues with new input. The numbers
// are stored.
type OnContinue uint8

// The values of OnContinue.
const (
	HoldCompensations    OnContinue = iota // they do not run, and are listed if the execution ends without success
	KeepCompensations                      // they stay registered
	DiscardCompensations                   // they are deleted
)

// FunctionRules selects the behaviour on which releases differ. The numbers are stored.
type FunctionRules uint8

// The values of FunctionRules.
const (
	RulesUnspecified FunctionRules = iota
	Rules03                        // a return cancels the open children, and every call without a key is new work
	Rules04                        // a return waits for the open children, and a call that equals a dropped call is its retry
	Rules06                        // forward-only: errors wait, and no operation deletes or repeats a call
)

// CallNote is a fact about a recorded call that a replay has found.
type CallNote struct {
	Ref    string
	Kind   NoteKind
	Reason string // NoteRejectedSignal: the field and the problem
	// DeliverAt is the journal number at which a result with NoteReordered is delivered.
	DeliverAt uint32
}

func (n *CallNote) fields(f *store.Codec) {
	store.Str(f, 1, &n.Ref)
	store.Num(f, 2, &n.Kind)
	store.Str(f, 3, &n.Reason)
	store.Num(f, 10, &n.DeliverAt)
}

func (n *CallNote) validate() *Rejection {
	if n.Kind < NoteChangedArguments || n.Kind > NoteReordered {
		return BadField("notes.kind", "must be CHANGED_ARGUMENTS, CLEANUP, REJECTED_SIGNAL, UNUSED, ACCEPTED, REACHED or REORDERED")
	}
	return FirstRejection(CheckName("notes.ref", n.Ref, true), checkText("notes.reason", n.Reason))
}

// NoteKind is the kind of a CallNote. The numbers are stored.
type NoteKind uint8

// The kinds of notes.
const (
	NoteChangedArguments NoteKind = 1 + iota // a call with other arguments has used the record
	NoteCleanup                              // the call may have run only because of a bug
	NoteRejectedSignal                       // the signal does not fit its type, so the call waits again
	NoteUnused                               // the code has not made the call
	NoteAccepted                             // the request or callback fits its type
	NoteReached                              // the code has made the held call
	NoteReordered                            // the SDK has changed the delivery of the result to keep messages in arrival order
)

// Advanced is the response to an AdvanceFunction.
type Advanced struct {
	Entries  uint32 // the highest journal number
	Released bool   // the function's lease has ended
	Receipts []CallReceipt
}

// CallReceipt confirms that a call is recorded.
type CallReceipt struct {
	ID      uint32 // the serial of the call's first attempt
	Warning string // for the worker's log; empty before NamedApplications
	// The remaining fields are set if that attempt is leased to the function's worker.
	Lease          Lease
	ResponseMillis types.Millis
	Key            string
	Context        SpanContext // as in Leased
}
