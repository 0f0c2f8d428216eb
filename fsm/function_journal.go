package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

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

// RecordedCall is the current state of a call, without its arguments.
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
	// a failure, and Handler that the code need not make it again. A rerun sets the first two as well; see markKeptCall.
	Retried, AfterFailure, Handler bool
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
	Request TaskID
	Branch  []BranchLevel // read only
	Strict  bool
	// Arrival is the inbox number of the received message, and DeliverAt is from NoteReordered. Both may be 0.
	Arrival, DeliverAt uint32
}

// CallResult is a new journal entry of a function that is leased to a worker.
type CallResult struct {
	Function TaskID
	Queue    Queue
	Worker   string
	Entry    uint32
	// Call is nil if the output is large or has encrypted references. The worker then reads it.
	Call *RecordedCall
}

// CallPage is a page of the calls of an execution, in the order in which they were made.
type CallPage struct {
	Entries uint32 // the highest journal number of the execution
	Calls   []RecordedCall
	Next    uint32        // the id at which the next page starts; 0 on the last page
	Rules   FunctionRules // unspecified until the function has reported
}

// CallQuery selects the calls of a function's execution.
type CallQuery struct {
	Exec       ExecID
	From       uint32 // the lowest id
	AboveEntry uint32 // if not 0, only calls with a higher journal number
	Masked     bool   // hide the definition's maskedFields and the encrypted references; see also DecryptCalls
	// Protocol is that of the worker which will replay the calls, or 0 for any other reader.
	Protocol uint32
	// OrderedInbox means that the worker follows RecordedCall.DeliverAt.
	OrderedInbox bool
}

const (
	// callPageBytes limits a page, unless its only call is larger.
	callPageBytes = 1 << 20
	// callOverhead is the approximate size of a call in a page, without its names and payload.
	callOverhead = 32
	// maxCallScan limits the calls that one page examines.
	maxCallScan = 1 << 15
)

// journal gives a call that has finished permanently the next journal number, and informs its function.
func (s *State) journal(r *run, t *task) {
	x := r.e.function
	x.entries++
	t = s.tasks.Mut(t)
	t.entry, t.passedOn, t.settled = x.entries, true, true
	s.noteResult(r.e, t)
	fn, _ := s.functionTask(r.e)
	if fn.place != placeLeased {
		s.wakeUnlessPaused(r, fn)
		return
	}
	q, _ := s.queues.Get(fn.queue)
	result := CallResult{Function: fn.id, Queue: q.name, Worker: fn.worker, Entry: t.entry}
	if t.output.size() <= largePayload && !expr.HasEncrypted(t.output.bytes()) {
		c := s.recordedCall(r.e, s.callOf(t), t)
		result.Call = &c
	}
	s.out.CallResults = append(s.out.CallResults, result)
}

// recordedCall describes a call by its newest attempt.
func (s *State) recordedCall(e *execution, f *fragment, t *task) RecordedCall {
	c := RecordedCall{
		ID: f.id.Serial, Ref: t.ref, Name: f.call.name, Kind: f.call.kind, Digest: f.call.digest,
		Retried: f.call.firstFailure != 0 || f.call.reordered, AfterFailure: f.call.afterFailure, Handler: f.call.handler,
		Compensation: f.call.compensation, Entry: t.entry, Outcome: outcomeOf(e, &f.call, t),
		CompensatedBy: f.call.compensatedBy, ChangedArguments: f.call.changedArguments, Cleanup: f.call.cleanup, Inline: f.call.inline,
		Branch: f.call.branch.Path, Strict: f.call.strict || f.call.strictChild, Key: f.call.recordedKey(), Refused: f.call.refused,
	}
	c.Held, c.Undecided, c.SameAs = c.Outcome == CallOpen && t.isHeld(), f.call.repeat().decision == repeatUndecided, f.call.repeat().sameAs
	if c.Outcome != CallOpen {
		c.Output, c.Reason = expr.OnlyEncrypted(t.output.bytes()), t.reason
		c.Request, c.Unvalidated = f.call.received().request, f.call.unvalidated(t)
		if c.Outcome == CallCompleted && (s.since(inboxIsOrdered) || e.function.reorderedResults) {
			c.Arrival = f.call.signal
		}
		if f.call.deliverAtFor == t.entry {
			c.DeliverAt = f.call.deliverAt
		}
		if c.SameAs != "" {
			f = s.callOf(s.originalOf(e, t))
		}
		c.UnknownOutcome = c.Outcome != CallCompleted && (f.call.isUncertain(UnknownOutcome) || f.call.options().partlyDone)
	}
	return c
}

func outcomeOf(e *execution, c *callInfo, t *task) CallOutcome {
	switch {
	case c.dropped:
		return CallDropped
	case !t.passedOn && !e.status.Terminal():
		return CallOpen
	case t.entry == 0 && !c.kind.Immediate() && (c.undoes == 0 || !t.passedOn):
		return CallDropped
	case t.status.Successful():
		return CallCompleted
	case t.status == TaskStatusTimedOut:
		return CallTimedOut
	case t.status == TaskStatusCanceled:
		return CallCanceled
	}
	return CallFailed
}

// newestAttempt returns the newest attempt of a call.
func (s *State) newestAttempt(e *execution, f *fragment) *task {
	return s.newestAttemptOf(e, f.id.Serial)
}

func (s *State) newestAttemptOf(e *execution, call uint32) *task {
	t := s.taskAt(e, call)
	if t.retried {
		t, _ = s.latestOf(e, t.ref)
	}
	return t
}

// result reads only the fields that recordedCall needs. Most calls of a long function are packed.
func (t *task) result(f *store.Codec) {
	t.head(f)
	f.Flag(12, &t.passedOn)
	f.SkipTo(37)
	data(f, 37, &t.output)
	store.Str(f, 38, &t.reason)
	f.SkipTo(83)
	store.Num(f, 83, &t.entry)
}

// Calls returns a page of the calls of a function's execution.
func (v View) Calls(q CallQuery) (CallPage, *Rejection) {
	s := stateOf(v)
	e, ok := s.find(q.Exec)
	switch {
	case !ok:
		return CallPage{}, noExecution(q.Exec)
	case e.function == nil:
		return CallPage{}, reject(Conflict, "execution ", e.id.String(), " is not a function")
	case e.sweep == sweepReviving && !e.revivalQueued(): // the journal is complete only after the sweep
		return CallPage{}, busy(e)
	}
	if rej := first(refuseOldProtocol(e, q.Protocol), refuseUnorderedReplay(e, q)); rej != nil && q.Protocol != 0 {
		return CallPage{}, rej
	}
	page, size, scanned := CallPage{Entries: e.function.entries, Rules: s.knownRules(e)}, 0, 0
	attempt := store.Peek(s.tasks.Records, (*task).result)
	for id, f := range s.fragments.From(TaskID{Exec: e.id, Serial: q.From}) {
		if id.Exec != e.id {
			break
		}
		t := attempt(id)
		if t.retried {
			t = s.newestAttempt(e, f)
		}
		if q.AboveEntry == 0 || t.entry > q.AboveEntry {
			size += callOverhead + len(t.ref) + len(f.call.name) + len(f.call.recordedKey()) + len(t.reason) + t.output.size() + callOverhead*len(f.call.branch.Path)
		}
		if scanned++; scanned > maxCallScan || size > callPageBytes && len(page.Calls) > 0 {
			page.Next = id.Serial
			break
		}
		if q.AboveEntry != 0 && t.entry <= q.AboveEntry {
			continue
		}
		c := s.recordedCall(e, f, t)
		if q.Masked && c.Output != nil {
			c.Output = stateOf(v).masked(e, c.Output)
		}
		page.Calls = append(page.Calls, c)
	}
	return page, nil
}

// HasSeen reports whether the View includes the entry that may have granted a lease.
//
//go:noinline
func (v View) HasSeen(lease Lease) bool { return leaseIndex(lease) <= stateOf(v).index }

// leaseIndex returns the index of the entry that granted a lease.
func leaseIndex(lease Lease) uint64 { return uint64(lease) >> 14 & maxLeaseIndex }

// CheckFunctionLease rejects a lease that is not the current lease of a function, an inline step or a replay job in one of the queues.
func (v View) CheckFunctionLease(id TaskID, lease Lease, queues []Queue) *Rejection {
	s := stateOf(v)
	t, ok := s.findTask(id)
	if !ok {
		return noTask(id)
	}
	e := s.execOf(t)
	if q, ok := s.queues.Get(t.queue); !ok || !slices.Contains(queues, q.name) || !e.isFunctionTask(t) && !s.isInlineStep(e, t) && !e.isReplayJob() {
		return reject(Conflict, "task ", id.String(), " is not a function or an inline step in one of this worker's queues")
	}
	if t.lease != lease || lease == 0 || e.over(t) {
		return stale(e, t, lease)
	}
	return nil
}
