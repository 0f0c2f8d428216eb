package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

const (
	// MaxFunctionTasks limits the tasks of one function's execution, including all attempts.
	MaxFunctionTasks = 1_000_000
	// maxLocalLeases leaves half of an entry's lease numbers to its offers. Further steps go through their queues.
	maxLocalLeases = maxLeaseOrdinal / 2
	// maxCallPlans limits the cache of the plans that calls share.
	maxCallPlans = 4096
	// maxCallWait is longer than any real wait, and keeps deadlines from overflowing.
	maxCallWait Millis = 1 << 45
)

// Call is a call that a function makes for the first time.
type Call struct {
	Ref    string // unique within the execution
	Kind   def.CallKind
	Name   string
	Digest uint64 // the SDK's hash of the arguments
	Input  []byte
	// Local asks to lease the first attempt of a step to the function's worker in the same entry.
	Local bool
	// Compensation marks a call that cancellation does not interrupt.
	Compensation bool
	Version      int32 // of a child or a detached execution; 0 is the highest
	// Millis is the duration of a sleep or the timeout of a signal, and Until is the same as a deadline.
	// For a child or a detached execution, Millis is the start delay.
	Millis, Until Millis
	// Shielded exempts the call from an ordinary cancellation. Interrupted records it as canceled without starting it.
	Shielded, Interrupted bool
	// CompensatedBy names the step or definition that undoes this step or child, with the same input.
	CompensatedBy string
	// Replaces is set in a registration. It is the reference name of a call whose CompensatedBy no longer applies.
	Replaces string
	// Delta replaces Input; see View.EncodeDeltas.
	Delta *Delta
	// PlainHash is the hash of the input before its secrets were encrypted, or 0 if it has none.
	PlainHash uint64
	// Key is the idempotency key of a started execution, the deduplication key of a signal, the id of a callback's handle,
	// or the key of a step or a task.
	Key string
	// Repeats is the reference name of an earlier step or task with the same name and key.
	Repeats  string
	Conflict KeyConflict
	// Domain routes a step, a task or a compensation to the workers of one domain.
	Domain string
	// Child is set in a registration whose Name is a definition.
	Child bool
	// Request is the task that a reply ends, and Rejects makes that task fail.
	Request TaskID
	Rejects bool
	// Validated means that the worker accepts or rejects the body of a callback.
	Validated bool
	// Inline means that the body of the step is a closure in the function's code.
	Inline bool
	Branch Branch
	// Strict means that the function must stall instead of guessing which work the call is.
	Strict bool
	// MayRepeat is the reference name of an unused call that may be the same work. The new call is then parked.
	MayRepeat string
	// MovedValue means that such a call may have received a UUID or a result that belongs to another call.
	MovedValue bool
	// Own and OwnCompensation mean that the worker serves the steps Name and CompensatedBy, and does not share them.
	Own, OwnCompensation bool
}

// StartsExecution reports whether the call starts a child or a detached execution.
func (c *Call) StartsExecution() bool { return c.Kind == def.CallChild || c.Kind == def.CallStart }

func (c *Call) fields(f *store.Codec) {
	store.Str(f, 1, &c.Ref)
	store.Num(f, 2, &c.Kind)
	store.Str(f, 3, &c.Name)
	store.Num(f, 4, &c.Digest)
	f.Bytes(5, &c.Input)
	f.Flag(6, &c.Local)
	f.Flag(7, &c.Compensation)
	store.Signed(f, 8, &c.Version)
	store.Signed(f, 9, &c.Millis)
	store.Signed(f, 10, &c.Until)
	f.Flag(11, &c.Shielded)
	f.Flag(12, &c.Interrupted)
	store.Str(f, 13, &c.CompensatedBy)
	store.Str(f, 14, &c.Replaces)
	store.Optional(f, 15, &c.Delta, (*Delta).fields)
	store.Num(f, 40, &c.PlainHash)
	store.Str(f, 41, &c.Key)
	store.Str(f, 42, &c.Domain)
	f.Flag(43, &c.Child)
	taskID(f, 44, &c.Request)
	f.Flag(45, &c.Rejects)
	f.Flag(46, &c.Validated)
	f.Flag(80, &c.Inline)
	store.Str(f, 90, &c.MayRepeat)
	f.Flag(91, &c.MovedValue)
	branchFields(f, &c.Branch)
	f.Flag(105, &c.Strict)
	store.Str(f, 120, &c.Repeats)
	store.Num(f, 121, &c.Conflict)
	f.Flag(160, &c.Own)
	f.Flag(161, &c.OwnCompensation)
}

func (c *Call) validate() *Rejection {
	switch {
	case c.Kind < def.CallStep || c.Kind > def.CallSend || c.Kind == def.CallCancellation:
		return badField("calls.kind", "must be STEP, TASK, CHILD, START, SLEEP, SIGNAL, VALUE, STATE, COMPENSATION, REQUEST, REPLY, CALLBACK or SEND")
	case c.Ref == def.FunctionRef:
		return badField("calls.ref", "must not be ", def.FunctionRef)
	case c.Kind == def.CallTask && !def.Callable(c.Name):
		return badField("calls.name", "a function cannot call a task of type ", quote(cut(c.Name)), "; allowed are task types of workers, ", def.CallableTypes)
	case (c.Kind == def.CallStep || c.Kind == def.CallCompensation && !c.Child) && reservedStep(c.Name):
		return badField("calls.name", "the step name ", quote(cut(c.Name)), " is reserved for the server")
	case c.CompensatedBy != "" && (c.Kind != def.CallStep && c.Kind != def.CallChild || c.Compensation):
		return badField("calls.compensated_by", "is allowed only for a STEP or a CHILD that is not a compensation")
	case c.CompensatedBy != "" && c.Kind == def.CallStep && reservedStep(c.CompensatedBy):
		return badField("calls.compensated_by", "the step name ", quote(cut(c.CompensatedBy)), " is reserved for the server")
	case c.Replaces != "" && c.Kind != def.CallCompensation:
		return badField("calls.replaces", "is allowed only for the kind COMPENSATION")
	case c.Version < 0:
		return badField("calls.version", "must be 0 for the latest, or above")
	case c.Millis < 0 || c.Millis > maxCallWait || c.Until < 0 || c.Until > maxCallWait:
		return badField("calls.millis", "the duration and the deadline must be from 0 to ", itoa(int64(maxCallWait)), " ms")
	}
	return first(checkName("calls.ref", c.Ref, true), checkName("calls.name", c.Name, true), checkObject("calls.input", c.Input),
		checkName("calls.compensated_by", c.CompensatedBy, false), checkName("calls.replaces", c.Replaces, false), c.validateDelta(), c.validateOptions(), c.validateReception(),
		c.validateInline(), c.validateBranch(), c.validateKeyOptions(), c.validateMayRepeat())
}

func reservedStep(name string) bool { return strings.HasPrefix(name, "$") || def.IsBuiltIn(name) }

// recordsCompensation reports whether the call registers or declares a compensation.
func (c *Call) recordsCompensation() bool {
	return c.Kind == def.CallCompensation || c.CompensatedBy != ""
}

// callInfo holds the fields that all attempts of a call share. It is stored in the fragment of the first attempt,
// whose serial is the call's id.
type callInfo struct {
	name   string
	digest uint64
	// signature is equal for equal effects of one round, and occurrence numbers them; see identifyCall.
	signature  uint64
	occurrence uint32
	// discarded means that the call had completed when the function dropped it.
	discarded bool
	// childLeftEffects means that the last child may have an effect that no compensation has undone.
	childLeftEffects bool
	// replacedEffects means that a confirmed plan has replaced an earlier child with such an effect.
	replacedEffects bool
	// childUsedModel means that the result of a child may depend on a model.
	childUsedModel bool
	// childIntact and childGeneration decide the identity of the next child; see calledChildWork.
	childIntact     bool
	childGeneration uint32
	unseen          uint32 // as in effects.Call
	uncertain       uint8  // has one bit for each Uncertainty
	// refused means that the strict call did not join an execution with another input, and reused that the keyed step got
	// the result of an earlier call. Neither has had an effect.
	refused, reused bool
	// strictChild means that the child or one of its descendants has made a strict call.
	strictChild bool
	keyRetired  bool // see retireStepKey
	reordered   bool // see markKeptCall
	// offeredLocally is Call.Local. It is stored only for an execution without a build in a cluster that has builds.
	offeredLocally bool
	// after is the highest journal number at the time of the call. The call may depend on these results.
	after   uint32
	version int32
	// signal is the inbox number of the signal that the call has received, or 0.
	signal       uint32
	kind         def.CallKind // 0 in other fragments
	compensation bool
	shielded     bool
	inline       bool
	strict       bool
	// interrupted means that the call gets no further attempt, and unstarted that it was canceled when it was made.
	// For a value, see markUnusedValues.
	interrupted, unstarted bool
	// dropped means that the function dropped the call while it was running, and the attempt stayed open.
	dropped                   bool
	changedArguments, cleanup bool // the call has these notes
	// replaced means that a registration has replaced compensatedBy.
	replaced bool
	// paired means that this compensation of a protocol 1 worker has replaced a registration.
	paired bool
	// own and ownCompensation are as in Call.
	own, ownCompensation bool
	// afterFailure, handler and firstFailure are set by a retry; see markCall.
	afterFailure, handler bool
	firstFailure          uint32
	// row is the number of the compensation that the call has recorded, or 0.
	row uint32
	// resumedRetry is the retry count of the parked attempt that was last resumed. Only later attempts use retries.
	resumedRetry uint32
	// deliverAt is from NoteReordered. It applies only to the result with the journal number deliverAtFor.
	deliverAt, deliverAtFor uint32
	// undoes and compensatedKey are set for a compensation that the server runs; see compensationCall.source and key.
	undoes         uint32
	compensatedKey string
	compensatedBy  string
	optional       *callOptions
	reception      *reception
	branch         Branch
}

func (c *callInfo) fields(f *store.Codec) {
	store.Num(f, 1, &c.kind)
	store.Str(f, 2, &c.name)
	store.Num(f, 3, &c.digest)
	store.Num(f, 4, &c.after)
	store.Signed(f, 5, &c.version)
	store.Num(f, 6, &c.signal)
	f.Flag(7, &c.compensation)
	f.Flag(8, &c.shielded)
	f.Flag(9, &c.interrupted)
	f.Flag(10, &c.unstarted)
	f.Flag(11, &c.dropped)
	f.Flag(12, &c.changedArguments)
	f.Flag(13, &c.cleanup)
	f.Flag(14, &c.replaced)
	f.Flag(15, &c.paired)
	store.Num(f, 16, &c.row)
	store.Num(f, 17, &c.undoes)
	store.Str(f, 18, &c.compensatedKey)
	store.Str(f, 19, &c.compensatedBy)
	store.Num(f, 30, &c.signature)
	store.Num(f, 31, &c.occurrence)
	f.Flag(32, &c.discarded)
	f.Flag(33, &c.childIntact)
	store.Num(f, 34, &c.childGeneration)
	f.Flag(35, &c.childLeftEffects)
	store.Optional(f, 70, &c.optional, (*callOptions).fields)
	store.Optional(f, 50, &c.reception, (*reception).fields)
	f.Flag(80, &c.inline)
	f.Flag(81, &c.childUsedModel)
	f.Flag(98, &c.reordered)
	branchFields(f, &c.branch)
	f.Flag(105, &c.strict)
	store.Num(f, 106, &c.firstFailure)
	f.Flag(107, &c.afterFailure)
	f.Flag(108, &c.handler)
	store.Num(f, 113, &c.resumedRetry)
	store.Num(f, 120, &c.uncertain)
	f.Flag(121, &c.refused)
	f.Flag(122, &c.reused)
	f.Flag(123, &c.strictChild)
	store.Num(f, 124, &c.unseen)
	f.Flag(125, &c.keyRetired)
	f.Flag(126, &c.replacedEffects)
	store.Num(f, 140, &c.deliverAt)
	store.Num(f, 141, &c.deliverAtFor)
	f.Flag(150, &c.offeredLocally)
	f.Flag(160, &c.own)
	f.Flag(161, &c.ownCompensation)
}

// callOf returns the fragment of the call that t is an attempt of.
func (s *State) callOf(t *task) *fragment {
	f, ok := s.fragments.Get(TaskID{Exec: t.id.Exec, Serial: t.node.fragment})
	if !ok || f.call.kind == 0 {
		panic("fsm: call without its fragment")
	}
	return f
}

// callNamed returns the newest attempt of the call that a field of a report refers to.
func (s *State) callNamed(e *execution, field, ref string) (*task, *Rejection) {
	t, ok := s.latestOf(e, ref)
	if !ok || !e.isCall(t) {
		return nil, badField(field, "execution ", e.id.String(), " has no call ", quote(ref))
	}
	s.spend(1)
	return t, nil
}

type callPlanKey struct {
	kind def.CallKind
	name string
}

// callPlan returns the plan of a call. A State shares it between calls; a View has no cache.
func (s *State) callPlan(c *callInfo) *def.Plan {
	key := callPlanKey{c.kind, c.name}
	p, ok := s.callPlans[key]
	if !ok {
		p = def.CallPlan(c.kind, c.name)
		if len(s.callPlans) == maxCallPlans {
			clear(s.callPlans)
		}
		if s.callPlans != nil {
			s.callPlans[key] = p
		}
	}
	c.name = p.Name // so that calls share one copy
	return p
}

// recordCalls makes the calls of an AdvanceFunction that do not exist yet.
func (s *State) recordCalls(r *run, fn *task, report *AdvanceFunction) ([]CallReceipt, *Rejection) {
	calls := report.Calls
	if len(calls) == 0 {
		return nil, nil
	}
	receipts, after := make([]CallReceipt, len(calls)), r.e.function.entries
	for i := range calls {
		c := &calls[i]
		t, exists := s.latestOf(r.e, c.Ref)
		if exists {
			if x := s.callOf(t).call; x.kind != c.Kind || x.name != c.Name || x.digest != c.Digest {
				return nil, reject(Conflict, "the reference name ", quote(c.Ref), " belongs to another call, ", quote(x.name))
			}
		} else if rej := first(s.admitCall(r.e, c), s.admitDelta(r.e, c.Delta), s.admitStepKey(r.e, c), s.admitPossibleRepeat(r.e, c)); rej != nil {
			return nil, rej
		} else {
			t = s.makeCall(r, c, after, fn, report)
			r.e.function.retryBase = fn.retry
		}
		receipts[i].ID = t.node.fragment
		if t.local && t.place == placeLeased && t.holder == fn.holder {
			receipts[i].Lease, receipts[i].Key = t.lease, s.idempotencyKey(t).String()
			receipts[i].Context = s.leaseContext(r.e, t)
			receipts[i].ResponseMillis = t.renewalTime(s.typeOfTask(t, s.nodeOf(r.e, t.node)))
		}
	}
	return receipts, nil
}

// admitCall rejects a new call that would exceed a limit of its execution.
func (s *State) admitCall(e *execution, c *Call) *Rejection {
	switch {
	case e.nextSeq > MaxFunctionTasks:
		return reject(Exhausted, "execution ", e.id.String(), " has reached the limit of ", itoa(MaxFunctionTasks), " tasks; a long loop must continue with new input")
	case c.Kind.ReadsInbox() && s.signalWaits(e.id) >= MaxMessages:
		return reject(Exhausted, "execution ", e.id.String(), " has reached the limit of ", itoa(MaxMessages), " open waits for signals")
	case c.recordsCompensation():
		return first(s.admitChildCompensation(c), s.admitCompensation(e, c))
	case c.Kind == def.CallSend:
		return s.admitSend(c)
	case c.Kind == def.CallState:
		if size := len(expr.Merge(e.variables.bytes(), raw(c.Input).bytes())); size > MaxVariables {
			return tooManyVariables(e, size)
		}
	}
	return nil
}

// makeCall makes the first attempt of a call. fn is the leased function, which only a local call needs.
func (s *State) makeCall(r *run, c *Call, after uint32, fn *task, report *AdvanceFunction) *task {
	c, corrected := s.applyCorrections(r.e, c)
	input := raw(c.Input)
	t, n := s.newReportedCall(r, c, input, after, report)
	if corrected {
		s.markCorrected(r.e, t)
	}
	if c.recordsCompensation() {
		r.e.mutSaga()
		r.e.function.pinned = true
	}
	if c.Compensation && s.since(unknownIsNotSafe) {
		r.e.function.workerCompensated = true
	}
	if r.e.function.protocol2 && c.isTrueGuard() {
		r.e.function.pinned = true
	}
	s.spend(c.inputSize() / payloadUnit)
	if c.Delta != nil {
		t.input = s.storeDelta(r.e, c.Delta)
	} else {
		s.setCallInput(t, c, input)
	}
	if c.Kind == def.CallCompensation {
		s.registerCompensation(r.e, t, c)
	}
	if c.Kind == def.CallStep || c.Kind == def.CallTask {
		s.inheritFairness(r.e, n.Name)
	}
	switch {
	case c.Kind.Immediate():
		return s.completeImmediate(r, t, c.Kind)
	case s.interruptsNewCall(r.e, c, report):
		return s.interruptNewCall(r, t)
	case s.parksNewCall(r, c, t), c.hasStepKey() && s.reuseResult(r, t):
		return t
	case c.Local && c.Domain == "" && c.Kind == def.CallStep && s.leaseLocally(r, t, n, fn, report.StepLease):
		return t
	}
	s.addCall(r, t, n)
	return t
}

// newReportedCall is newCall for a call that the function's code has made.
func (s *State) newReportedCall(r *run, c *Call, input Data, after uint32, report *AdvanceFunction) (*task, *def.Node) {
	info := callInfo{
		kind: c.Kind, name: c.Name, digest: c.Digest, after: after, version: c.Version, compensation: c.Compensation,
		shielded: c.Shielded, inline: c.Inline, compensatedBy: c.CompensatedBy, optional: s.optionsOfCall(c), reception: newReception(c),
		branch: c.Branch, strict: c.Strict, own: c.Own, ownCompensation: c.OwnCompensation,
	}
	info.offeredLocally = c.Local && c.Kind == def.CallStep && s.hasBuilds() && usesPlainQueues(r.e.build())
	if c.Branch.Known {
		info.unseen = after - min(after, report.delivered())
	}
	origin := callOrigin{identity: c.identity(input), drops: report.Drops}
	if c.hasStepKey() {
		origin.repeats = s.repeatedCall(r.e, c)
	}
	t, n := s.newCall(r, info, c.Ref, origin)
	if f := origin.repeats; f != nil && !s.taskAt(r.e, f.id.Serial).derivesKey { // its key predates KeysSurviveRestores
		s.setKey(t, s.idempotencyKey(s.taskAt(r.e, f.id.Serial)))
	}
	if c.Strict && c.Kind.HasEffect() {
		s.noteStrictCall(r.e)
	}
	if c.Key == "" && s.callOf(t).call.options().repeats != 0 && !c.isPossibleRepeat() && !s.interruptsNewCall(r.e, c, report) {
		s.markUncertain(r.e, t, AssumedRetry)
	}
	return t, n
}

// newCall inserts the fragment of a call, and returns its first attempt, which is in no table yet.
func (s *State) newCall(r *run, c callInfo, ref string, origin callOrigin) (*task, *def.Node) {
	f := &fragment{call: c}
	f.id, f.compiled = TaskID{Exec: r.e.id, Serial: r.e.nextSerial}, s.callPlan(&f.call)
	s.identifyCall(r.e, f, origin)
	if c.isModelCall() {
		s.noteModelUse(r.e)
	}
	s.fragments.Insert(f)
	n := &f.compiled.Nodes[0]
	t := s.newTask(r, nodeRef{fragment: f.id.Serial}, n, 0, 0)
	if ref != t.ref {
		t.ref = ref
	}
	return t, n
}

// setCallInput gives the first attempt of a call its input, and the deadline of a wait.
func (s *State) setCallInput(t *task, c *Call, input Data) {
	switch c.Kind {
	case def.CallValue:
		t.output = input
	case def.CallStart:
		b := expr.AppendString([]byte(`{"startWorkflow":{"name":`), c.Name)
		b = appendInt(append(b, `,"version":`...), int64(c.Version))
		if c.Key != "" {
			b = expr.AppendString(append(b, `,"idempotencyStrategy":`...), c.Conflict.strategyName())
			b = expr.AppendString(append(b, `,"idempotencyKey":`...), c.Key)
		}
		t.input = raw(append(append(append(b, `,"input":`...), input.bytes()...), "}}"...))
	case def.CallSleep, def.CallSignal, def.CallRequest, def.CallCallback:
		if t.ready = c.Until; t.ready == 0 && (c.Millis != 0 || c.Kind == def.CallSleep) {
			t.ready = s.now + c.Millis
		}
		if t.ready != 0 {
			t.input = untilInput(t.ready)
		}
	default:
		t.input = input
	}
}

// untilInput returns the input that shows the deadline of a wait.
func untilInput(at Millis) Data {
	return raw(append(def.AppendInstant([]byte(`{"until":"`), int64(at)), `"}`...))
}

// addCall adds an attempt whose input is set, and starts it like any other task.
func (s *State) addCall(r *run, t *task, n *def.Node) {
	r.given = t.id.Serial
	s.addTask(r, t, n)
	if n.Called.ReadsInbox() {
		s.awaitSignal(r, t)
	}
}

// completeImmediate records a call that ends when it is made.
func (s *State) completeImmediate(r *run, t *task, kind def.CallKind) *task {
	if kind == def.CallState {
		r.e.variables = raw(expr.Merge(r.e.variables.bytes(), t.input.bytes()))
	}
	t.status, t.start, t.updated, t.end = TaskStatusCompleted, s.now, s.now, s.now
	t.passedOn, t.settled = true, true
	t = s.store(r, t)
	s.emitTask(TaskCompleted, t)
	return t
}

// leaseLocally adds a step's first attempt and leases it to the function's worker, without a queue or an offer.
// It returns false, and adds nothing, if the step must wait or needs the checks of a normal dispatch.
func (s *State) leaseLocally(r *run, t *task, n *def.Node, fn *task, lease LeaseRequest) bool {
	tt := s.typeOf(n)
	if tt.InputSchema != nil || tt.OutputSchema != nil || len(tt.RuntimeMetadata) > 0 || s.scratch.leases >= maxLocalLeases {
		return false
	}
	q, _ := s.queues.Get(s.queueFor(r.e, t, n, tt))
	own, _ := s.queues.Get(fn.queue)
	domain := own.name[:strings.LastIndexByte(string(own.name), ':')+1]
	switch {
	case q.paused, len(q.name) != len(domain)+len(n.Name) || q.name[:len(domain)] != domain:
		return false
	case len(s.scratch.queuePatterns) > 0 && !access.MatchAny(s.scratch.queuePatterns, string(q.name)):
		return false
	case (tt.ConcurrentLimit > 0 || tt.RateLimit > 0) && (s.hasBacklogFor(q, t) || s.typePermits(n.Name).Free == 0):
		return false
	case !s.passesPolicies(r.e, t, fn, q, n.Name):
		return false
	}
	t.status, t.queue, t.ready = TaskStatusScheduled, q.id, s.now
	t = s.store(r, t)
	s.scope(r, t, 1)
	s.startLease(r.e, t, Offer{Slot: fn.holder, Queue: q.name, Worker: fn.worker, Lease: lease})
	t.local = true
	return true
}

// closeCall ends an open attempt permanently. The flow does not visit it, so it gets no retry and no journal entry.
func (s *State) closeCall(r *run, t *task, status TaskStatus, reason string) *task {
	t = s.endTask(r, t, status, reason)
	r.fin = withoutSerial(r.fin, t.id.Serial)
	t.passedOn, t.settled = true, true
	s.emitTask(reportKind(status), t)
	return t
}

func withoutSerial(list []uint32, serial uint32) []uint32 {
	if i, found := slices.BinarySearch(list, serial); found {
		return slices.Delete(list, i, i+1)
	}
	return list
}

const droppedReason = "the function no longer waits for this call"

// dropCall cancels a call whose result the function will not use.
func (s *State) dropCall(r *run, ref string) *Rejection {
	t, rej := s.callNamed(r.e, "drops", ref)
	if rej != nil {
		return rej
	}
	s.dropLink(r, t)
	t = s.taskAt(r.e, t.id.Serial)
	if s.noteOutcome(r.e, t, false); s.dropEffect(r, t) {
		return nil
	}
	if t = s.dropCallback(r, t); t.open() {
		s.cancelChild(t, droppedReason)
		s.closeCall(r, t, TaskStatusCanceled, droppedReason)
		return nil
	}
	if !t.passedOn { // it has ended, and the flow has not reached it yet
		r.fin = withoutSerial(r.fin, t.id.Serial)
		s.held.Drop(heldKey{exec: r.e.id, list: heldFin, serial: t.id.Serial})
		t = s.tasks.Mut(t)
		t.passedOn, t.settled = true, true
	}
	if c := &s.callOf(t).call; !c.received().replied && s.returnSignal(r.e, t) {
		t = s.tasks.Mut(t)
		t.status, t.reason, t.output, t.entry = TaskStatusCanceled, droppedReason, Data{}, 0
		s.bad.Put(t.id, none{})
		s.emitTask(TaskCanceled, t)
		s.deliverSignal(r, c.inboxFilter())
	}
	return nil
}

// finishCall handles an attempt that has ended: it schedules a retry, or gives the call its journal entry.
func (s *State) finishCall(r *run, t *task) {
	switch x := r.e.function; {
	case x.dropped > 0 && s.callOf(t).call.dropped:
		s.finishDropped(r, t)
		return
	case x.stop != nil && x.stop.failedTask == t.id.Serial: // its timeout has stopped the function
		x.cause = t.id.Serial
		s.journalWithLinked(r, t)
		return
	}
	if !s.retryIfAllowed(r, t) {
		s.journalWithLinked(r, t)
		return
	}
	if next := s.taskAt(r.e, r.e.nextSerial-1); s.mustInterrupt(r.e, next) {
		s.interrupt(r, next)
	}
}

// retryIfAllowed schedules or parks another attempt of a call or a compensation that has ended, and reports whether it did.
func (s *State) retryIfAllowed(r *run, t *task) bool {
	n := s.nodeOf(r.e, t.node)
	if n.Called == def.CallChild && s.callOf(t).call.isCompensatingChild() {
		return s.retryCompensatingChild(r, t, n)
	}
	tt := s.retrySettings(r.e, t, n)
	switch {
	case t.status.Retriable() && t.parkingRole() == noParking && !s.totalUsedUp(t, tt) && s.hasAttemptLeft(r.e, t, n, tt) && !s.callbacks.retryNeedsPlan(s, r.e, t):
		s.retryTask(r, t, n, tt)
	case s.mustParkCall(r.e, t, n, tt):
		s.parkCall(r, t)
	default:
		return false
	}
	return true
}

// childOfCall returns the plan and the arguments of a function's child. The child gets exactly the call's input.
func (s *State) childOfCall(e *execution, t *task) (*plan, childArgs, string) {
	c := s.callOf(t).call
	d, ok := s.lookupInDomains(c.name, c.version, e.domains)
	if !ok {
		return nil, childArgs{}, s.notRegistered(c.name, c.version)
	}
	p, _ := s.plans.Get(d.plan)
	a := childArgs{input: t.input, shown: t.input.given(), priority: int32(e.priority), domains: e.domains, key: c.options().key, anyVersion: c.version == 0}
	if c.compensatedBy != "" && s.planNamed(c.compensatedBy, 0) == nil {
		return nil, a, join("the child was not started, because it could not be compensated: ", s.notRegistered(c.compensatedBy, 0))
	}
	if x, ok := s.find(c.options().earlier); ok && (x.status == Completed || !x.status.Terminal()) { // an operator has retried it
		a.join = x.id
	}
	if a.key != "" {
		if errorType, message := s.resolveChildKey(e, t, p.compiled, &a); errorType != "" {
			a.terminal = errorType == callAlreadyExists || s.callOf(t).call.refused
			return nil, a, t.setCallError(errorType, message)
		}
	}
	return p, a, ""
}
