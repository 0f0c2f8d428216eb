package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// MaxAdvanceCalls limits the calls, and the drops, of one AdvanceFunction.
const MaxAdvanceCalls = 256

// alwaysAdmittedCalls is the number of calls that a command may make although its entry has no budget left.
const alwaysAdmittedCalls = 8

// AdvanceFunction records the progress of a leased function. It applies Done, Calls, Drops, Interrupts, Notes and
// Then in that order, and is safe to repeat. While the execution is paused, it applies only Done and suspends the
// function. Result.Advance has the response.
type AdvanceFunction struct {
	Task  TaskID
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
	// Rules and Strict are the options of the function's code.
	Rules  FunctionRules
	Strict bool
	// InputRejected means, with ThenFail, that the function's body has not run because its input does not fit.
	InputRejected bool
}

// StepResult is the successful result of a step, with the step's own lease.
type StepResult struct {
	Task   TaskID
	Lease  Lease
	Output []byte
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

// Advanced is the response to an AdvanceFunction.
type Advanced struct {
	Entries  uint32 // the highest journal number
	Released bool   // the function's lease has ended
	Receipts []CallReceipt
}

// CallReceipt confirms that a call is recorded.
type CallReceipt struct {
	ID uint32 // the serial of the call's first attempt
	// The remaining fields are set if that attempt is leased to the function's worker.
	Lease          Lease
	ResponseMillis Millis
	Key            string
	Context        SpanContext // as in Leased
}

func (c *AdvanceFunction) tasks() taskRefs { return taskRefs{id: c.Task, localStep: c.Done} }

func (c *AdvanceFunction) growth() Growth {
	if len(c.Calls) > 0 || c.Then == ThenContinue {
		return AddsToWork
	}
	return FinishesWork
}

// masks omits the data that a step or a replay of the function receives. EncryptPayloads protects that data.
func (c *AdvanceFunction) masks() (m MaskedFields) {
	if c.Then == ThenReturn || c.Then == ThenFail {
		m = MaskedFields{Output: &c.Payload, Failed: c.Then == ThenFail, Reason: &c.Reason}
	}
	m.Lease, m.Calls, m.Notes = c.Lease, c.Calls, c.Notes
	return m
}

func (c *AdvanceFunction) payloads() payloadRefs {
	p := payloadRefs{first: &c.Payload, third: &c.EntityState, calls: c.Calls, large: "payload"}
	if c.Done != nil {
		p.second = &c.Done.Output
	}
	return p
}

func (c *AdvanceFunction) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Known)
	store.Optional(f, 4, &c.Done, (*StepResult).fields)
	store.List(f, 5, &c.Calls, (*Call).fields)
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
	store.List(f, 41, &c.Pins, (*PinnedSecret).fields)
	store.Each(f, 42, &c.Unhandled, store.Str)
	f.Bytes(43, &c.EntityState)
	f.Flag(44, &c.DeleteEntity)
	store.Num(f, 45, &c.Rules)
	f.Flag(46, &c.Strict)
	f.Flag(150, &c.InputRejected)
}

func (x *StepResult) fields(f *store.Codec) {
	taskID(f, 1, &x.Task)
	store.Num(f, 2, &x.Lease)
	f.Bytes(3, &x.Output)
}

func (c *AdvanceFunction) validate() *Rejection {
	switch size := payloadsOf(c).size(); {
	case len(c.Calls) > MaxAdvanceCalls || len(c.Drops) > MaxAdvanceCalls:
		return badField("calls", "at most ", itoa(MaxAdvanceCalls), " calls and as many drops are allowed in one report")
	case c.Then > ThenContinue:
		return badField("then", "is not known")
	case c.Rules > Rules04:
		return badField("rules", "must be V0_3 or V0_4")
	case size > MaxPayload:
		return tooLarge("payload", size, MaxPayload)
	}
	if d := c.Done; d != nil {
		if rej := first(checkTask("done.task", d.Task), checkLease(d.Lease), checkObject("done.output", d.Output)); rej != nil {
			return rej
		}
	}
	for i := range c.Calls {
		if rej := c.Calls[i].validate(); rej != nil {
			return rej
		}
		if c.Calls[i].Local && c.Then != ThenRun {
			return badField("calls.local", "cannot be set in a report that ends the function's lease")
		}
	}
	if c.inputBytes() > MaxPayload {
		return badField(deltaField, "the inputs must not exceed ", itoa(MaxPayload), " bytes in total")
	}
	for _, ref := range c.Drops {
		if rej := checkName("drops", ref, true); rej != nil {
			return rej
		}
	}
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Payload),
		checkText("reason", c.Reason), checkName("cause", c.Cause, false), checkUnhandled(c.Unhandled), c.validateProtocol(), c.validateEntity())
}

// anyCall reports whether a call satisfies a condition. Unlike slices.ContainsFunc, it does not copy the calls.
func (c *AdvanceFunction) anyCall(condition func(*Call) bool) bool {
	for i := range c.Calls {
		if condition(&c.Calls[i]) {
			return true
		}
	}
	return false
}

// clone returns a copy whose payloads can be replaced.
func (c *AdvanceFunction) clone() *AdvanceFunction {
	d := *c
	d.Calls = slices.Clone(c.Calls)
	if c.Done != nil {
		done := *c.Done
		d.Done = &done
	}
	return &d
}

func (s *State) doAdvanceFunction(c *AdvanceFunction) (Result, *Rejection) {
	if f := selectedFeature(c); f != featureFunctions && !s.since(f.Since) {
		return Result{}, f.Unavailable()
	}
	fn, finished, rej := s.fenced(c.Task, c.Lease)
	if rej != nil {
		return Result{}, rej
	}
	e := s.execOf(fn)
	res := Result{Exec: e.id, Task: fn.id, Advance: &Advanced{}}
	switch {
	case !e.isFunctionTask(fn):
		return Result{}, reject(Conflict, "task ", c.Task.String(), " is not a function")
	case c.changesEntity() && e.method == nil:
		return Result{}, badField("entity_state", "is allowed only for a method of an entity")
	case finished:
		res.Repeated, res.Index, res.Advance = true, fn.doneIndex, &Advanced{Entries: e.function.entries, Released: true}
		return res, nil
	case e.sweep != sweepNone:
		return Result{}, busy(e)
	case len(c.Calls)+len(c.Drops)+len(c.Interrupts)+len(c.Notes) > max(alwaysAdmittedCalls, s.scratch.steps):
		return Result{}, reject(Busy, "the server is recording too many calls at once; try again shortly")
	}
	if rej := refuseOldProtocol(e, c.Protocol); rej != nil {
		return Result{}, rej
	}
	e = s.executions.Mut(e)
	if rej := s.answerRequests(e, c); rej != nil {
		return Result{}, rej
	}
	r := s.enter(e)
	e.function.pinSecrets(c.Pins)
	fn = s.noteProgress(e, fn, c)
	if rej := s.completeLocal(r, c); rej != nil {
		return Result{}, rej
	}
	if e.status == Paused {
		s.suspend(fn)
		r.batch = addSorted(r.batch, fn.id.Serial) // held until the execution is resumed, which wakes the function
		s.leave(r)
		*res.Advance = Advanced{Entries: e.function.entries, Released: true}
		return res, nil
	}
	s.rearmCancellation(e, c.Drops)
	s.adoptRules(e, c)
	s.adoptProtocol(r, c)
	if res.Advance.Receipts, rej = s.recordCalls(r, fn, c); rej != nil {
		return Result{}, rej
	}
	if rej := s.changeCalls(r, c); rej != nil {
		return Result{}, rej
	}
	s.leave(r)
	s.journalReceivedMessages(e, c)
	s.recheckDeferredCancel(e)
	if res.Advance.Entries = e.function.entries; !c.Partial && e.function.entries == c.delivered() {
		s.fireOverdueSleeps(e, true)
	}
	if after := s.taskAt(e, c.Task.Serial); !after.open() { // a stop was waiting only for this report
		after = s.tasks.Mut(after)
		after.doneLease, after.doneIndex, res.Advance.Released = c.Lease, s.index, true
	} else if c.Then != ThenRun {
		res.Advance.Released, rej = s.afterAdvance(e, c)
	}
	return res, rej
}

// changeCalls applies Drops, Interrupts and Notes.
func (s *State) changeCalls(r *run, c *AdvanceFunction) *Rejection {
	s.releaseDetached(r, c)
	for _, ref := range c.Drops {
		if rej := s.dropCall(r, ref); rej != nil {
			return rej
		}
	}
	for _, ref := range c.Interrupts {
		if rej := s.requestInterrupt(r, ref); rej != nil {
			return rej
		}
	}
	for i := range c.Notes {
		if rej := s.applyNote(r, &c.Notes[i], c); rej != nil {
			return rej
		}
	}
	return nil
}

// completeLocal applies Done.
func (s *State) completeLocal(r *run, c *AdvanceFunction) *Rejection {
	if c.Done == nil {
		return nil
	}
	if c.Done.Task.Exec != r.e.id {
		return badField("done.task", "must belong to the function's execution")
	}
	t, finished, rej := s.fenced(c.Done.Task, c.Done.Lease)
	switch {
	case rej != nil: // StaleLease would tell the worker that it has lost the function
		return reject(Conflict, rej.Message)
	case finished && t.status == TaskStatusCompleted && t.entry == c.Known+1:
		return nil
	case finished || r.e.function.entries != c.Known || t.local && s.callOf(t).call.dropped:
		return reject(Conflict, "the result of task ", t.id.String(), " cannot become journal entry ", itoa(int64(c.Known)+1), "; report it separately")
	case !t.local || s.typeOf(s.nodeOf(r.e, t.node)).OutputSchema != nil:
		return reject(Conflict, "task ", t.id.String(), " is not a local step, or its output has a schema; report it separately")
	}
	t = s.tasks.Mut(t)
	t.doneLease, t.doneIndex, t.output = t.lease, s.index, raw(c.Done.Output)
	t = s.closeCall(r, t, TaskStatusCompleted, "")
	r.e.function.entries++
	t.entry = r.e.function.entries
	s.noteResult(r.e, t)
	s.recordEnded(r) // its declared compensation precedes the registrations of this report
	return nil
}

// continueAwaitsDeferredWork is the State version from which deferred work on ended calls only delays ThenContinue.
const continueAwaitsDeferredWork = Version18

// afterAdvance applies Then, and reports whether the function's lease has ended. The caller may change e.
func (s *State) afterAdvance(e *execution, c *AdvanceFunction) (released bool, rej *Rejection) {
	fn := s.taskAt(e, c.Task.Serial)
	if c.Then == ThenReturn || c.Then == ThenContinue {
		end, refused := s.refusedSuccess(e, c.Then)
		if !refused {
			end, refused = e.stageEntityChange(c)
		}
		if refused {
			_, rej = s.report(fn, end)
			return true, rej
		}
	}
	hasOpenCalls := e.open > 1+e.function.dropped
	waits := hasOpenCalls || s.holds(e)
	end := report{status: TaskStatusCompleted, output: c.Payload}
	switch c.Then {
	case ThenSuspend:
		if e.function.entries != c.delivered() {
			return false, nil
		}
		if !waits {
			return false, reject(Conflict, "cannot suspend the function: it has no open call that would wake it")
		}
		if rej := s.refuseUnreleasableWait(e, c); rej != nil {
			return false, rej
		}
		s.suspend(fn)
		return true, nil
	case ThenContinue:
		if waits && !hasOpenCalls && s.since(continueAwaitsDeferredWork) {
			return false, reject(Busy, "the server is still processing the function's calls; try again shortly")
		}
		if waits {
			return false, reject(Conflict, "cannot continue the function with new input while it has open calls; drop them first")
		}
		if rej := s.refuseUndecidedRound(e, c); rej != nil {
			return false, rej
		}
		s.continueWith(e, fn, c)
		return true, nil
	case ThenFail:
		end.status, end.reason = TaskStatusFailedTerminal, c.Reason
		s.noteUnhandled(e, c)
		if c.InputRejected && !s.needsReplay(e) {
			s.noteRefusal(e.id)
		}
	case ThenCanceled:
		end.status, end.reason = TaskStatusCanceled, cancelText(e.function.cancelReason)
	}
	_, rej = s.report(fn, end)
	return true, rej
}
