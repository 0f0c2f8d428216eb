package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// An execution with compensations does not end when it fails, times out or is canceled. It stores that outcome and
// stops its flow. Once the work in its tree has ended (compensation_barrier.go), it runs the recorded compensations
// one at a time, newest first, and then ends with the stored outcome. compensation_log.go records them.

// compensationSuffix follows the reference name of a JSON step in that of its compensation.
const compensationSuffix = "_compensation"

// saga is the part of an execution that only one with compensations has.
type saga struct {
	// last is the highest number of a recorded compensation, and bytes is the size of all rows.
	last  uint32
	bytes uint64
	// obsolete means that a restart is deleting the recorded compensations.
	obsolete bool
	// first is the serial of the first compensation task, or 0. All later tasks are compensations too.
	first  uint32
	failed uint32 // the number of compensations that have failed permanently

	// The outcome that the execution ends with. status is 0 unless it is compensating.
	status                 Status
	reason                 string
	output                 Data
	fixed, asked, canceled bool

	skipped, held uint32 // see compensation_rows.go
	failedRows    uint32 // the number of rows that failed compensations have received so far
	unresolved    uint32 // the number of rows that CompensateExecution would run
	// repairing means that CompensateExecution has started the sequence. repeats counts the failed rows that it has yet to run.
	repairing bool
	repeats   uint32
	// firstOrphan is the lowest number of a row that matchOrphan may need, or 0.
	firstOrphan uint32

	barrierOnly bool           // the execution has no compensation to run when it ends
	revoked     []revokedLease // never changed in place
}

func (x *saga) fields(f *store.Codec) {
	store.Num(f, 1, &x.last)
	store.Num(f, 2, &x.bytes)
	f.Flag(3, &x.obsolete)
	store.Num(f, 4, &x.first)
	store.Num(f, 5, &x.failed)
	store.Num(f, 6, &x.status)
	store.Str(f, 7, &x.reason)
	data(f, 8, &x.output)
	f.Flag(9, &x.fixed)
	f.Flag(10, &x.asked)
	f.Flag(11, &x.canceled)
	store.Num(f, 20, &x.skipped)
	store.Num(f, 21, &x.held)
	store.Num(f, 22, &x.failedRows)
	store.Num(f, 23, &x.unresolved)
	f.Flag(24, &x.repairing)
	store.Num(f, 25, &x.repeats)
	f.Flag(26, &x.barrierOnly)
	store.List(f, 27, &x.revoked, (*revokedLease).fields)
	store.Num(f, 28, &x.firstOrphan)
}

// mutSaga returns the saga state of an execution that the caller may change, and creates it if necessary.
func (e *execution) mutSaga() *saga {
	e.mutBarrier().barrierOnly = false
	return e.saga
}

// compensating reports whether e has stopped its flow and will end after its compensations.
func (e *execution) compensating() bool { return e.saga != nil && e.saga.status != 0 }

// compensated reports whether a compensation of e has started since its last restart.
func (e *execution) compensated() bool { return e.saga != nil && e.saga.first != 0 }

// isCompensation reports whether t is an attempt of a JSON step's compensation.
func (e *execution) isCompensation(t *task) bool {
	return e.compensated() && t.id.Serial >= e.saga.first
}

// stopped reports whether t is a step that a compensating execution cancels. A step that has a worker or a child
// continues, so that its compensation knows the result.
func (e *execution) stopped(t *task) bool {
	return e.compensating() && !e.isCompensation(t) && (t.place != placeLeased || t.job != jobNone) && t.child.IsZero()
}

// hasCompensations reports whether e must compensate before it ends without success.
func (s *State) hasCompensations(e *execution) bool {
	return e.saga != nil && !e.saga.barrierOnly || s.planOf(e).Compensates && s.since(StepOptions)
}

// deferEnd reports whether the execution must compensate before it ends, and starts that.
func (s *State) deferEnd(r *run, status Status, reason string, how ending) bool {
	e := r.e
	if !s.hasCompensations(e) && !e.compensating() && (status == Completed || !s.drains(e) && !s.keepsPermit(e)) {
		return false
	}
	s.recordEnded(r)
	switch {
	case how.immediate, how.compensated:
		return false
	case e.compensating(): // the first outcome counts
		return true
	case e.parkedTask != 0, e.openAll == 0 && e.sweep == sweepNone && s.pendingCompensations(e) == 0 && !s.atBarrier(e):
		return false
	}
	if status == Completed {
		if _, reason = s.outputOf(e, how); reason == "" {
			return false
		}
		status, how = Failed, ending{output: &Data{}, fixed: true}
	}
	if s.hasCompensations(e) {
		e.mutSaga()
	}
	x := e.mutBarrier()
	x.status, x.reason, x.fixed, x.asked, x.canceled = status, cut(reason), how.fixed, how.asked, how.canceled
	if how.output != nil {
		x.output = *how.output
	} else if r.p.Output == nil { // the last task will be a compensation
		x.output, _ = s.outputOf(e, how)
	}
	s.disarmExecution(e)
	s.questions.Drop(TaskID{Exec: e.id})
	r.stop = true
	s.emit(Event{Kind: ExecutionCompensating, Exec: e.id, Status: e.status, Reason: x.reason})
	s.scratch.soon = append(s.scratch.soon, item{kind: itemCancel, exec: e.id, done: 1})
	return true
}

// stopStep cancels an open step of a compensating execution, or asks its child to stop.
func (s *State) stopStep(r *run, t *task) {
	if !t.open() || r.e.isCompensation(t) || t.place == placeLeased && t.job == jobNone || s.cancelChild(t, r.e.cancelReason()) {
		return
	}
	if c, ok := s.find(t.child); ok && c.parent == t.id && c.status == Completed { // its result is still on the agenda
		s.scratch.soon = append(s.scratch.soon, item{kind: itemReport, exec: c.id})
		return
	}
	if !s.awaitsJoined(r.e, t) {
		s.interrupt(r, t)
	}
}

// compensate replaces the flow in a run of a compensating execution.
func (s *State) compensate(r *run) {
	r.joins, r.loops = r.joins[:0], r.loops[:0]
	r.batch, r.fin = r.e.onlyCompensations(r.batch), r.e.onlyCompensations(r.fin)
	r.as, r.given, r.stop = nil, 0, false
	if e := r.e; e.status == Paused && e.sweep == sweepNone && !e.faulted && e.openAll == 0 && !e.compensated() && s.pendingCompensations(e) == 0 && !s.atBarrier(e) {
		s.endCompensated(r) // it has nothing to schedule, so it need not wait for a resume
	}
	for s.mayRun(r.e) {
		switch {
		case r.idle() && (r.e.openAll > 0 || s.holds(r.e)):
			return
		case s.scratch.steps <= 0:
			r.e.advancing = true
			s.push(item{kind: itemAdvance, exec: r.e.id})
		case len(r.batch) > 0:
			s.executeBatch(r)
		case len(r.fin) > 0:
			s.each(r, &r.fin, s.finishCompensation)
		case s.waitAtBarrier(r.e):
			return
		case !s.startCompensation(r):
			s.endCompensated(r)
		}
	}
}

func (s *State) endCompensated(r *run) {
	x := *r.e.saga
	s.end(r, x.status, x.reason, ending{output: &x.output, fixed: x.fixed, asked: x.asked, compensated: true})
}

// onlyCompensations removes the serials of steps from an ascending list.
func (e *execution) onlyCompensations(list []uint32) []uint32 {
	steps := 0
	for steps < len(list) && (!e.compensated() || list[steps] < e.saga.first) {
		steps++
	}
	return list[:copy(list, list[steps:])]
}

// startCompensation schedules the newest recorded compensation, and reports whether there was one.
func (s *State) startCompensation(r *run) bool {
	c, ok := s.takeCompensation(r.e)
	if !ok {
		return false
	}
	if s.skipDuplicate(r.e, c) {
		return true
	}
	if !r.e.compensated() {
		r.e.saga.first = r.e.nextSerial
	}
	if c.attempt != nil {
		r.as = &attempt{key: c.attempt.key}
		if failed, ok := s.tasks.Get(TaskID{Exec: r.e.id, Serial: c.attempt.serial}); ok && failed.hasProgress() && s.idempotencyKey(failed) == c.attempt.key {
			r.as.progress = failed.progress()
		}
	}
	if c.cacheName != "" { // a later step must not use the result of undone work
		s.forgetOutput(cacheKey{name: c.cacheName, key: c.cacheKey})
	}
	if c.call.name != "" {
		s.startFunctionCompensation(r, c)
		return true
	}
	f := s.compensationFragment(r.e, c.step)
	n := &f.compiled.Nodes[0]
	t := s.newTask(r, nodeRef{fragment: f.id.Serial}, n, 0, 0)
	t.ref = s.compensationRef(r, c.ref)
	failure := c.failure
	if failure == "" {
		failure = s.setCompensationInput(r, t, n, c.input)
	}
	if failure != "" {
		t = s.store(r, t)
		s.scope(r, t, 1)
		s.failNew(r, t, failure)
		return true
	}
	r.given = t.id.Serial
	s.addTask(r, t, n)
	return true
}

// maxSharedFragments bounds the fragments that are compared with the step of a new compensation.
const maxSharedFragments = 16

// compensationFragment returns the fragment of a compensation's step. The compensations of a loop or a dynamic fork
// share one, which belongs to the first of their tasks.
func (s *State) compensationFragment(e *execution, step Data) *fragment {
	next, left := TaskID{Exec: e.id, Serial: e.nextSerial}, maxSharedFragments
	for id, f := range s.fragments.Before(next) {
		if left--; id.Exec != e.id || id.Serial < e.saga.first || left < 0 {
			break
		}
		if f.compensation.sum == step.sum && string(f.compensation.raw) == string(step.raw) {
			return f
		}
	}
	s.spend(1 + step.size()/compileUnit)
	f := &fragment{id: next, compensation: step, compiled: def.CompensationPlan(step.raw)}
	if f.compiled == nil {
		panic("fsm: a recorded compensation does not compile")
	}
	return s.fragments.Insert(f)
}

// compensationRef returns an unused reference name for the compensation of a step.
func (s *State) compensationRef(r *run, step string) string {
	for ref := join(step, compensationSuffix); ; ref = join(ref, "_", itoa(int64(r.e.nextSeq-1))) {
		if _, defined := r.p.ByRef[ref]; !defined && !s.latest.Has(latestKey{exec: r.e.id, ref: ref}) {
			return ref
		}
	}
}

// setCompensationInput gives a new task its recorded input, with the defaults of its task type. It returns the
// reason if the task cannot run.
func (s *State) setCompensationInput(r *run, t *task, n *def.Node, input Data) (failure string) {
	if n.Kind == def.Worker && s.unregistered(n) {
		return join("task type ", quote(n.Name), " is not registered")
	}
	recorded := *n
	var err error
	if recorded.Input, err = expr.ParseTemplateAt("", expr.Verbatim(input.bytes())); err != nil {
		return expressionFailure(err)
	}
	return s.evaluateInput(r, t, &recorded, s.typeOf(n))
}

// finishCompensation handles an attempt of a compensation that has ended. A permanent failure stops no other
// compensation.
func (s *State) finishCompensation(r *run, t *task) {
	s.spend(1)
	if s.retryIfAllowed(r, t) {
		return
	}
	t = s.tasks.Mut(t)
	t.passedOn, t.settled = true, true
	if !t.status.Successful() {
		r.e.saga.failed++
		s.emit(s.taskEvent(CompensationFailed, t))
	}
	if s.since(failedCompensationsAreKept) && !s.compensations.Has(r.e.rowKey(runningRow)) { // it started before the upgrade
		s.adoptFailures(r.e)
	}
	s.finishRunningRow(r.e, t)
	s.countUnresolved(r.e)
}

// closeSaga finishes the saga state of an execution that ends, and adds the failed compensations to its output.
func (s *State) closeSaga(e *execution) {
	if x := e.saga; e.compensating() {
		x.status, x.reason, x.output, x.repeats = 0, "", Data{}, 0
		x.fixed, x.asked, x.canceled, x.repairing = false, false, false, false
		if x.failed > 0 && !s.since(failedCompensationsAreKept) {
			s.listFailedTasks(e)
		}
		if t, ok := s.lastTask(e); ok {
			s.finishRunningRow(e, t)
		}
	}
	s.reportFailures(e)
}

// addToOutput adds a list to the output of an execution that has ended.
func (s *State) addToOutput(e *execution, key string, list []byte) {
	out, err := s.renderWithin(e, e.output)
	if err != nil || len(out)+len(list)+len(key)+len(`,"":`) > MaxPayload {
		out = []byte(emptyObject) // the tasks still have their outputs
	}
	e.output = raw(expr.SetKey(out, key, list))
}

// cancelOrphan lets a function, or a child with compensations, compensate after its parent has stopped waiting for it,
// and reports whether it does. The parent's cleanup does not wait for that. Only the termination of an ancestor skips it,
// unless e is a method that must finish.
func (s *State) cancelOrphan(e *execution, reason string) bool {
	compensates := s.hasCompensations(e) || e.compensating() || s.drains(e) ||
		e.function != nil && s.since(orphanedFunctionsAreCanceled) && !e.unclaimedRun()
	if !compensates || s.parentWasTerminated(e) && !s.mustFinish(e) {
		return false
	}
	s.releaseParent(s.executions.Mut(e))
	if e, _ = s.executions.Get(e.id); !e.canceling() {
		s.beginCancel(e, reason, ending{asked: true})
	}
	return true
}

func (s *State) parentWasTerminated(e *execution) bool {
	p, ok := s.executions.Get(e.parent.Exec)
	return ok && p.terminatesChildren
}
