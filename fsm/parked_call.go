package fsm

import (
	"cmp"
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A parked call waits for an operator instead of failing. Its newest attempt is open and stalled, but is in no queue
// and has no timer, permit or journal entry. Cancellations, drops and stops treat it like any attempt without a worker.
//
// Parked calls are unrelated to placeParked and the table parked, which belong to executions that wait for admission.

// callsCanBeParked is the State version from which calls are parked.
const callsCanBeParked = Repairs

// parkingRole is the part that an attempt has in the parking of its call. The numbers are stored.
type parkingRole uint8

const (
	noParking      parkingRole = iota
	unusableResult             // the body has returned a result that cannot be stored, so no retry may follow
	parkedAttempt              // the attempt is parked, or has ended without being resumed
	heldAttempt                // the attempt is held, or has ended without being released
	linkedAttempt              // the attempt gets the outcome of another call
)

func (t *task) parkingFields(f *store.Codec) {
	if t.rare == nil && f.Has(113) {
		t.rare = &rareState{}
	}
	if t.rare != nil {
		store.Num(f, 113, &t.rare.parking)
	}
}

func (t *task) parkingRole() parkingRole {
	if t.rare == nil {
		return noParking
	}
	return t.rare.parking
}

func (t *task) isParkedCall() bool { return t.parkingRole() == parkedAttempt && t.open() }

// parkedClass separates the parked calls that one selection must not mix. The numbers are stored.
type parkedClass uint8

const (
	parkedFailure parkedClass = iota
	parkedRepeat
	parkedKeyConflict // a possible repeat that cannot run as new work
	parkedClasses
)

func (s *State) parkedClassOf(t *task) parkedClass {
	switch x := s.callOf(t).call.repeat(); {
	case !x.prevented():
		return parkedFailure
	case x.keyTaken:
		return parkedKeyConflict
	}
	return parkedRepeat
}

// parkedCallKey indexes the parked attempts. Each has two rows: one with its step and definition, and one without.
// Every selection is therefore one range of the table, which can be counted without a scan.
type parkedCallKey struct {
	step, definition string
	task             TaskID
	class            parkedClass
}

func compareParkedCalls(a, b parkedCallKey) int {
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(a.step, b.step), cmp.Compare(a.definition, b.definition), a.task.Compare(b.task))
}

func (k *parkedCallKey) fields(f *store.Codec) { parkedCallFields(f, k, new(uint64)) }

// parkedCallFields stores a row. sequence is the value of State.nextTie when the call was parked.
func parkedCallFields(f *store.Codec, k *parkedCallKey, sequence *uint64) {
	store.Str(f, 1, &k.step)
	store.Str(f, 2, &k.definition)
	taskID(f, 3, &k.task)
	store.Num(f, 4, sequence)
	store.Num(f, 5, &k.class)
}

// parkedCallKeys returns the keys of a parked attempt that is listed as stalled.
func (s *State) parkedCallKeys(t *task) [2]parkedCallKey {
	definition, _ := s.stalled.Get(t.id)
	class := s.parkedClassOf(t)
	return [...]parkedCallKey{{task: t.id, class: class}, {s.callOf(t).call.name, definition, t.id, class}}
}

// parkedCallRange includes from and excludes to.
type parkedCallRange struct{ from, to parkedCallKey }

func parkedCallsOf(id ExecID, step, definition string) parkedCallRange {
	from := parkedCallKey{step: step, definition: definition, task: TaskID{Exec: id}}
	to := from
	to.task.Serial = math.MaxUint32
	return parkedCallRange{from, to}
}

func (x parkedCallRange) inClass(class parkedClass) parkedCallRange {
	x.from.class, x.to.class = class, class
	return x
}

func (s *State) countParkedCalls(x parkedCallRange) int {
	return s.parkedCalls.Rank(x.to) - s.parkedCalls.Rank(x.from)
}

// parkedCallCount returns the number of parked calls of an execution.
func (s *State) parkedCallCount(e *execution) (calls int) {
	if e.status.Terminal() {
		return 0
	}
	for class := range parkedClasses {
		calls += s.countParkedCalls(parkedCallsOf(e.id, "", "").inClass(class))
	}
	return calls
}

// failUnusableResult ends an attempt whose body has returned a result that cannot be stored.
func (s *State) failUnusableResult(t *task, p report) (Result, *Rejection) {
	s.clearStall(t)
	e := s.execOf(t)
	t = s.tasks.Mut(s.taskAt(e, t.id.Serial))
	p.status, p.neutral = TaskStatusFailedTerminal, true
	if e.function.followedRules() != Rules03 {
		p.status = TaskStatusFailed
		t.changeRare(func(r *rareState) { r.parking = unusableResult })
	}
	return s.report(t, p)
}

// mustParkCall reports whether the call of an ended attempt is parked, given that it gets no retry.
func (s *State) mustParkCall(e *execution, t *task, n *def.Node, tt *def.TaskType) bool {
	if role := t.parkingRole(); role != noParking {
		return role == unusableResult
	}
	return tt.Park && s.since(callsCanBeParked) && e.isCall(t) && byWorker(t, n) &&
		(t.status.Retriable() || t.refusedByBreaker()) && !s.interruptible(e, t)
}

// refusedByBreaker reports whether an open circuit has failed the attempt. That is no answer from the step.
func (t *task) refusedByBreaker() bool {
	return t.status == TaskStatusFailedTerminal && t.doneIndex == 0 && strings.HasPrefix(t.reason, CircuitOpen)
}

// parkCall adds a parked attempt after a failed one.
func (s *State) parkCall(r *run, failed *task) {
	t, n := s.successorOf(r, failed)
	t.reason = failed.reason
	s.listParkedCall(r, s.addInactive(r, t, n, parkedAttempt))
}

// listParkedCall marks an inactive attempt as parked and stalled. The caller must be allowed to change t.
func (s *State) listParkedCall(r *run, t *task) {
	t.changeRare(func(x *rareState) { x.parking, x.stalls = parkedAttempt, 1 })
	s.stalled.Put(t.id, r.p.Name)
	s.nextTie++
	for _, k := range s.parkedCallKeys(t) {
		s.parkedCalls.Put(k, s.nextTie)
	}
}

func (s *State) unlistParkedCall(t *task) {
	if t.isParkedCall() {
		for _, k := range s.parkedCallKeys(t) {
			s.parkedCalls.Drop(k)
		}
	}
}

// resumeParkedCall queues a parked attempt, and resets the call's retries and total timeout.
func (s *State) resumeParkedCall(r *run, t *task) {
	s.fragments.Mut(s.callOf(t)).call.resumedRetry = t.retry
	s.activate(r, t)
}

// failParkedCall ends a parked attempt with the outcome of the previous attempt.
func (s *State) failParkedCall(r *run, t *task) {
	failed := s.taskAt(r.e, t.retriedOf)
	status := failed.status
	if failed.parkingRole() == unusableResult { // noteResult then lists the call as unconfirmed
		status = TaskStatusFailedTerminal
	}
	s.endParkedCall(r, t, status, raw(failed.output.given()), failed.reason)
}

func (s *State) endParkedCall(r *run, t *task, status TaskStatus, output Data, reason string) {
	t = s.tasks.Mut(t)
	t.output, t.unfenced, t.doneIndex = output, true, s.index
	s.spend(output.size() / payloadUnit)
	kind := endOfTask(status)
	if status == TaskStatusTimedOut || status == TaskStatusCanceled {
		kind = reportKind(status)
	}
	s.emitTask(kind, s.endTask(r, t, status, reason))
}

// retriesUsed returns the number of earlier attempts that count against the retries of t.
func (s *State) retriesUsed(e *execution, t *task) uint32 {
	used := t.retry - e.retryBase(t)
	if e.isCall(t) {
		used -= min(used, s.callOf(t).call.resumedRetry)
	}
	return used
}

func (s *State) verifyParkedCalls() error {
	rows := 0
	for id := range s.stalled.All() {
		t, ok := s.tasks.Get(id)
		if !ok || !t.isParkedCall() {
			continue
		}
		for _, k := range s.parkedCallKeys(t) {
			if rows++; !s.parkedCalls.Has(k) {
				return broken(id.String(), ": is a parked call without its index row")
			}
		}
	}
	resolving := false
	for _, i := range s.agenda.All() {
		resolving = resolving || i.kind == itemResolveParked
	}
	if rows != s.parkedCalls.Len() || resolving != (s.parkedResolution != nil) {
		return broken("the index of parked calls has extra rows, or their background job does not match the agenda")
	}
	return nil
}
