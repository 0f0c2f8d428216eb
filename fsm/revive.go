package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
)

// revival is the progress of the sweep that brings an execution back after a verb. The
// execution shows as running at once; its records are put in order in quanta, phase by
// phase, and only then does the flow go on.
type revival struct {
	mode   revivalMode
	phase  revivalPhase
	next   uint32 // serial to go on with
	end    uint32 // records from it on were made by the sweep
	target uint32 // rerun: serial to run again; jump: number of the step
	given  bool   // input is that of the target
	input  Data
	undone []undone   // rerun: what is taken back, as long as records of it are there; never changed
	call   *callRerun // rerun of a function, instead of undone

	marks *effects.Marks // the decisions of a function's retry; immutable

	pending, queued bool   // see revivalPending and revivalQueued
	child           ExecID // the child that waits for the admission of this execution
}

// partial reports whether a rerun is deleting some of the hidden range, and keeping the rest.
func (v *revival) partial() bool { return len(v.undone) > 0 || v.call != nil && v.phase == phaseDelete }

// revivalMode is what the sweep is for. Stored.
type revivalMode uint8

const (
	reviveRestart revivalMode = 1 + iota // begin anew
	reviveRetry                          // further attempts of what did not succeed
	reviveRerun                          // again from one record
	reviveBelow                          // a child goes on, and with it what its end had canceled
	reviveJump                           // cancel what is open and go on elsewhere
	reviveUpgrade                        // go on by another version of the definition
)

// revivalPhase is what the sweep does now. Stored.
type revivalPhase uint8

const (
	phaseDelete   revivalPhase = 1 + iota // take hidden records away
	phaseMark                             // open joins and loops again
	phaseCount                            // counters from the records
	phaseOpen                             // further attempts
	phaseFill                             // what had been cut short
	phaseCancel                           // jump: what is open
	phaseSkip                             // jump: steps between
	phaseOvertake                         // upgrade: steps before what has run
)

func (v *revival) fields(f *store.Codec) {
	store.Num(f, 1, &v.mode)
	store.Num(f, 2, &v.phase)
	store.Num(f, 3, &v.next)
	store.Num(f, 4, &v.end)
	store.Num(f, 5, &v.target)
	f.Flag(6, &v.given)
	data(f, 7, &v.input)
	store.List(f, 8, &v.undone, (*undone).fields)
	store.Optional(f, 9, &v.call, (*callRerun).fields)
	f.Flag(30, &v.pending)
	f.Flag(31, &v.queued)
	execID(f, 32, &v.child)
	store.Optional(f, 106, &v.marks, retryMarkFields)
}

// uncounted says whether the counters of an execution are not valid: its records are being
// put in order and have not been recounted. Nothing may end one then.
func (s *State) uncounted(id ExecID) bool {
	e, ok := s.executions.Get(id)
	return ok && e.uncounted()
}

func (e *execution) uncounted() bool {
	return e.sweep == sweepReviving && (e.revival.phase <= phaseCount || e.revival.phase == phaseOvertake)
}

// revive makes an execution that has ended run again, for every reader at once, and
// lets the sweep follow.
func (s *State) revive(e *execution, mode revivalMode, phase revivalPhase) *execution {
	e = s.executions.Mut(s.settleFailure(e))
	s.takeFaults(e)
	pending := e.status.Terminal() && s.since(uniformAdmission)
	s.moveStatus(e, Running)
	s.countChild(e)
	s.countUnresolved(e)
	if e.retainFrom = 0; s.since(oneKeyRule) && s.keyConflict(e) == nil {
		s.reclaimKey(e)
	}
	e.updated, e.endTime, e.endIndex = s.now, 0, 0
	e.reason, e.failedTask, e.output, e.ended, e.before = "", 0, Data{}, false, 0
	e.begun, e.turn, e.terminatesChildren = 0, 0, false
	if x := e.function; x != nil && mode != reviveRestart {
		x.withdrawCancellation()
	}
	s.link(e, func(l *links) { l.failureError, l.repairApproved = "", false })
	s.trackRun(e.linked().schedule, e.id)
	s.countRevival(e, mode)
	e.lastRetried = s.now
	if mode == reviveRestart {
		e.lastRetried = 0
		s.clearStartDelay(e)
	}
	s.armExecution(e)
	e.sweep = sweepReviving
	e.revival = &revival{mode: mode, phase: phase, next: 1, end: e.nextSerial, pending: pending}
	s.scratch.soon = append(s.scratch.soon, item{kind: itemRevive, exec: e.id})
	return e
}

// cutRevival is the end of an execution whose counters do not stand: what is deleted
// goes, the rest is counted, and then swept as after any end.
func (s *State) cutRevival(e *execution) {
	e.revival.mode, e.revival.next = reviveBelow, 1
	if e.revival.phase != phaseDelete {
		e.revival.phase = phaseCount
	}
}

// reviveMore does one quantum of the sweep, or several while the budget lasts.
func (s *State) reviveMore(e *execution, i item) (again bool) {
	for e.sweep == sweepReviving && !e.revival.queued {
		if s.scratch.steps <= 0 {
			s.push(i)
			return true
		}
		e = s.executions.Mut(e)
		s.revivePhase(e)
		e, _ = s.executions.Get(i.exec)
	}
	return false
}

func (s *State) revivePhase(e *execution) {
	v := e.revival
	if v.pending && !e.uncounted() && !s.admitRevival(e) {
		v.queued = true
		return
	}
	if e.compensating() && !e.uncounted() && v.phase != phaseCancel { // the remaining phases continue the flow
		r := s.enter(e)
		r.stop = true
		s.revived(r)
		return
	}
	switch v.phase {
	case phaseDelete:
		switch p, _ := s.plans.Get(e.plan); {
		case e.saga != nil && e.saga.obsolete && s.deleteCompensations(e):
		case s.deleteHidden(e):
		case v.mode == reviveRerun && p.over != 0: // steps that an upgrade skipped may be among them
			s.nextPhase(e, phaseOvertake)
		default:
			s.nextPhase(e, phaseMark)
		}
	case phaseMark:
		s.walkPhase(e, phaseCount, func(r *run, t *task) { s.mark(r.e, t) })
	case phaseOvertake:
		s.overtake(e)
	case phaseCount:
		if v.next == 1 {
			e.open, e.openAll, e.permBad, e.ended = 0, 0, 0, false
		}
		s.walkPhase(e, afterCount(e), func(r *run, t *task) { s.recount(r.e, t) })
	case phaseOpen:
		s.walkPhase(e, phaseFill, s.reopen)
	case phaseFill:
		s.walkPhase(e, 0, s.refill)
	case phaseCancel, phaseSkip:
		s.jumpPhase(e)
	}
}

// afterCount is the phase that follows the recount. A paused execution makes no records: it
// is filled when it is resumed.
func afterCount(e *execution) revivalPhase {
	switch {
	case e.revival.mode != reviveUpgrade:
		return phaseOpen
	case e.status == Paused:
		return 0
	}
	return phaseFill
}

func (s *State) nextPhase(e *execution, phase revivalPhase) {
	if e.revival.mode == reviveRestart {
		phase = phaseFill
	}
	if e.status.Terminal() { // it ended meanwhile
		if phase > phaseCount {
			s.closeAfter(e)
			return
		}
		phase = phaseCount
	}
	if v := e.revival; v.phase == phaseMark && v.mode == reviveRerun && v.target < e.jumped {
		e.jumped = 0 // what the jump left behind is open again
	}
	e.revival.phase, e.revival.next = phase, 1
}

// walkPhase gives f a quantum of the records that were there when the sweep began, and
// goes over to the next phase behind the last; phase 0 ends the sweep.
func (s *State) walkPhase(e *execution, then revivalPhase, f func(r *run, t *task)) {
	r := s.enter(e)
	e = r.e
	next, done := s.walkRecords(e, e.revival.next, func(t *task) {
		if !r.stop && t.id.Serial < e.revival.end {
			f(r, t)
		}
	})
	switch {
	case e.sweep != sweepReviving: // the execution ended
	case !done && next < e.revival.end:
		e.revival.next = next
	case then != 0:
		s.nextPhase(e, then)
	default:
		s.revived(r)
		return
	}
	s.leave(r)
}

// revived ends the sweep: the flow goes on.
func (s *State) revived(r *run) {
	e := r.e
	if e.sweep == sweepReviving && e.nextSerial == e.revival.end && s.empty(e) && !r.stop && !e.delayed() {
		if r.p.First == def.EndRoot {
			e.ended = true
		} else {
			s.makeFirst(r)
		}
	}
	if e.function != nil && !r.stop {
		e.function.cause, e.function.unhandled = 0, nil
		s.fireOverdueSleeps(e, false)
	}
	if !r.stop {
		s.hold(r) // with what the phases before have held: passes look at all of it
	}
	if e.sweep == sweepReviving {
		e.unfilled = e.revival.mode == reviveUpgrade && e.status == Paused
		e.sweep, e.revival, e.cutTo = sweepNone, nil, 0
	}
	s.leave(r)
	if s.mayRun(e) {
		s.goOn(e)
	}
}

// empty says whether an execution has no record.
func (s *State) empty(e *execution) bool {
	for id := range s.tasks.From(TaskID{Exec: e.id}) {
		return id.Exec != e.id
	}
	return true
}

// deleteHidden takes a quantum of the hidden records away. What counted them does so no
// longer, and children that run below them are told to end.
func (s *State) deleteHidden(e *execution) (more bool) {
	partly := e.revival.partial()
	var gone []*task
	to := e.hideTo
	if partly {
		gone, to, more = s.lastFollowing(e)
	} else {
		gone, more = s.lastRecords(e, e.hideFrom, e.hideTo)
	}
	for _, t := range gone {
		s.abandonRequest(e, t)
		if e.revival.call != nil {
			s.undoCall(e, t)
		} else if partly {
			s.askAgain(e, t)
		}
		if partly || e.hideFrom > 1 { // else nothing is left that could have counted it
			s.unsettle(e, t)
		}
		if old, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); ok && t.retriedOf != 0 {
			s.tasks.Mut(old).retried = false
		}
		if c, runs := s.runsBelow(t); runs && !c.canceling() {
			s.push(item{kind: itemOrphan, exec: c.id, reason: "Parent workflow has been run again without it"})
		}
		s.removeTask(e, t)
	}
	if e.hideTo = to; more || s.deleteArguments(e) {
		return true
	}
	e.hideFrom, e.hideTo = 0, 0
	if last, ok := s.lastTask(e); ok && partly {
		e.revival.undone, e.nextSeq = nil, last.seq+1
	}
	return false
}

// unsettle opens the joins and loops again that had counted a record as done.
func (s *State) unsettle(e *execution, t *task) {
	n := s.nodeOf(e, t.node)
	for _, number := range n.Joiners {
		j, ok := s.recordAt(e, s.base(e, t.node).at(number), t.loop, t.iteration)
		if ok && e.mayOpen(j) {
			s.openAgain(e, j, j.retry)
		}
	}
	if t.member != 0 {
		if j, ok := s.joinOf(e, t); ok && e.mayOpen(j) {
			s.openAgain(e, j, j.retry)
		}
	}
	if t.loop == 0 || s.hides(e, t.loop) {
		return
	}
	if l, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.loop}); ok && e.mayOpen(l) {
		s.openAgain(e, l, l.retry)
	}
}

// mayOpen says whether a join or loop has ended and is to be opened again for what it
// counted: not one that was skipped, or left behind by a jump, or is about to be made
// anew. One that did not succeed is opened anyway, and that may count as a retry.
func (e *execution) mayOpen(t *task) bool {
	return !t.open() && t.status != TaskStatusSkipped && !t.retried && !failedYet(t) && !e.runsAgain(t)
}

// openAgain makes a join, a loop or a child's record that had ended open again in its
// place. Counters follow with the recount.
func (s *State) openAgain(e *execution, t *task, retry uint32) {
	s.spend(1)
	t = s.tasks.Mut(t)
	t.status, t.place, t.retry = TaskStatusInProgress, placeWaiting, retry
	t.start, t.updated, t.end = s.now, s.now, 0
	t.reason = ""
	t.passedOn = false
	t.settled = false
	t.unfenced = false
	t.retried = false
	if v := t.loops.verdict; (v == verdictYes || v == verdictNo) && s.since(reopenedLoopsAskAgain) {
		t.loops.verdict = verdictNone
	}
	t.doneLease, t.doneIndex = 0, 0
	s.bad.Drop(t.id)
	if !t.child.IsZero() {
		s.waits.Put(t.id, none{})
	}
	if c, runs := s.runsBelow(t); runs {
		c = s.executions.Mut(c)
		s.countChild(c)
		s.withdrawDeferredCancel(c)
	}
	s.emitTask(TaskReopened, t)
	s.unsettle(e, t)
}

// runsAgain says whether a record is the target of a rerun, which is made anew.
func (e *execution) runsAgain(t *task) bool {
	return e.sweep == sweepReviving && e.revival.mode == reviveRerun && t.id.Serial == e.revival.target
}

// failedYet says whether a record did not succeed and nothing has come of it: no
// further attempt replaced it, and the flow has not passed it.
func failedYet(t *task) bool {
	return t.status.Terminal() && !t.status.Successful() && !t.retried && !t.passedOn
}

// mark opens joins and loops again that did not succeed.
func (s *State) mark(e *execution, t *task) {
	if e.function != nil {
		s.markCall(e, t)
		s.markKeptCall(e, t)
		return
	}
	if e.revival.mode == reviveRerun && e.revival.target < e.jumped && t.retried && t.status == TaskStatusCanceled {
		if x, ok := s.recordOf(e, t.ref, t.loop, t.iteration); ok && x.id == t.id {
			t = s.tasks.Mut(t) // the jump that left it behind is undone
			t.retried = false
		}
	}
	k := s.nodeOf(e, t.node).Kind
	if k == def.Terminate && t.passedOn {
		t = s.tasks.Mut(t)
		t.settled = false // it is done again
	}
	if e.runsAgain(t) {
		return
	}
	if s.tolerated(e, t) {
		s.reconsider(e, t)
	} else if !failedYet(t) {
		return
	}
	switch k {
	case def.Join, def.ExclusiveJoin, def.DoWhile:
		retry := t.retry
		if e.revival.mode != reviveRerun && (t.status != TaskStatusCanceled || k == def.ExclusiveJoin) { // Conductor goes on with the others
			retry++
		}
		s.openAgain(e, t, retry)
	}
}

// reopen gives one record that did not succeed a further attempt, or itself another.
func (s *State) reopen(r *run, t *task) {
	v := r.e.revival
	if r.e.function != nil {
		s.reopenInFunction(r, t)
		return
	}
	if r.e.runsAgain(t) {
		input := t.input
		if v.given {
			input = v.input
		}
		s.remake(r, t, t.retry, input)
		return
	}
	n := s.nodeOf(r.e, t.node)
	_, resumable := s.resumableChild(r.e, t)
	switch {
	case t.status == TaskStatusSkipped && t.passedOn && s.live(r.e, t):
		t = s.tasks.Mut(t)
		t.passedOn = false // the step before passes over it again, if the flow comes there
	case n.Kind == def.Terminate && t.passedOn:
		s.remake(r, t, t.retry, t.input)
	case t.open():
		s.arm(t) // its time began before the counters stood
	case !failedYet(t) && !reconsidered(t):
	case s.since(uniformAdmission) && s.held.Has(heldKey{exec: r.e.id, list: heldFin, serial: t.id.Serial}): // it failed during this revival
	case resumable && s.goOnBelow(r, t):
	case v.mode == reviveRetry && n.Kind != def.Fork:
		s.tryAgain(r, t)
	case n.Kind == def.SubWorkflow && s.goOnBelow(r, t):
	case v.mode == reviveRerun:
		s.remake(r, t, t.retry, t.input)
	default:
		s.remake(r, t, t.retry+1, t.input)
	}
}

// goOnBelow lets the child of a record go on instead of starting another one.
func (s *State) goOnBelow(r *run, t *task) bool {
	c, ok := s.find(t.child)
	if !ok || c.parent != t.id {
		return false
	}
	if _, resumable := s.resumableChild(r.e, t); resumable && s.replaceable(c) || !resumable && s.mustBeReplaced(c) {
		return false
	}
	s.openAgain(r.e, t, t.retry)
	s.scope(r, t, 1)
	t, _ = s.tasks.Get(t.id)
	s.arm(t)
	kind := itemRetry
	if c.status == Completed {
		kind = itemReport // its end was not heard
	}
	s.push(item{kind: kind, exec: c.id})
	return true
}

// retryChild lets an execution go on whose parent does, if that still waits for it.
func (s *State) retryChild(e *execution, i item) (again bool) {
	t, ok := s.findTask(e.parent)
	switch {
	case e.gone || !e.status.Terminal() || e.status == Completed:
	case !ok || t.child != e.id || t.isHeld() || s.execOf(t).over(t):
	case e.sweep != sweepNone:
		s.push(i)
		return true
	default:
		switch _, rej := s.applyChange(change{op: opReviveChild, e: e, from: t}); {
		case rej == nil:
		case s.scanLimitReached(e): // the next entry can finish the check
			s.push(i)
			return true
		default: // its parent sees it fail again
			s.push(item{kind: itemReport, exec: e.id})
		}
	}
	return false
}

func checkChildResumable(s *State, c *change) *Rejection {
	resumes := s.mayResumeWithParent(c.e, c.from)
	if resumes && c.e.function != nil && s.since(Repairs) {
		r := s.analyzeRetry(c.e, retryChange{})
		s.spend(r.Rows / effects.RowsPerUnit)
		c.retry.marks, resumes = &r.Marks, !r.PassesHandler || c.e.linked().repairApproved
	}
	if resumes {
		return nil
	}
	return reject(Conflict, "child ", c.e.id.String(), " cannot resume with its parent")
}

func beginChildRevival(s *State, c *change) {
	s.emit(Event{Kind: ExecutionRetried, Exec: c.e.id, Status: Running})
	mode := reviveBelow
	if c.e.function != nil && s.since(retriesResumeChildren) { // it keeps its round, from which its keys and values derive
		mode = reviveRetry
	}
	c.e = s.revive(c.e, mode, phaseMark)
	c.e.revival.marks = c.retry.marks
}

// mayResumeWithParent reports whether the finished child e of the open task t can run again.
func (s *State) mayResumeWithParent(e *execution, t *task) bool {
	p := s.execOf(t)
	if _, resumable := s.resumableChild(p, t); resumable {
		return !s.mayHaveUndone(e) && !p.compensating() && !s.interruptible(p, t)
	}
	return s.refuseUndoneFunction(e, false) == nil && !e.compensated()
}

// reopenUnjudged opens the record of a child again in a parent whose flow has not come to the
// failure of the child yet.
func (s *State) reopenUnjudged(p *execution, t *task) {
	s.held.Drop(heldKey{exec: p.id, list: heldFin, serial: t.id.Serial})
	r := s.enter(p)
	s.openAgain(r.e, t, t.retry)
	s.scope(r, t, 1)
	t, _ = s.tasks.Get(t.id)
	s.arm(t)
	s.leave(r)
}
