package fsm

import "github.com/pawlhq/pawl/fsm/store"

// A function that ends without success first stops. Its outcome is fixed, its calls are interrupted, and it waits for
// its running attempts and its children. If the server stops it, the code also gets a grace period in which to register
// the compensations of the last results. The sequence in compensation.go then starts, with no task open.

// stopGrace is the time that a stopped function has to end after its last call has ended. It covers the expiry of a
// lost worker's lease and one replay.
const stopGrace Millis = 30_000

// itemForce stops an execution without its consent. With done set, it stops its children from serial on.
const itemForce itemKind = 71

// functionStop is the outcome of a function that is stopping. It is immutable.
type functionStop struct {
	status       Status
	reason       string
	output       Data
	failedTask   uint32
	fixed, asked bool // as in ending
	// forced means that the server stops the function, which did not end by itself.
	forced bool
}

func (x *functionStop) fields(f *store.Codec) {
	store.Num(f, 1, &x.status)
	store.Str(f, 2, &x.reason)
	data(f, 3, &x.output)
	store.Num(f, 4, &x.failedTask)
	f.Flag(5, &x.fixed)
	f.Flag(6, &x.asked)
	f.Flag(7, &x.forced)
}

// stopping reports whether e is a function whose outcome is fixed, and whose compensations have not started.
func (e *execution) stopping() bool { return e.function != nil && e.function.stop != nil }

// stopsBeforeEnd reports whether e is a function that may have work to wait for or to undo.
func (s *State) stopsBeforeEnd(e *execution) bool {
	return e.function != nil && s.since(FunctionSagas) && e.parkedTask == 0 && !e.compensating() && (s.hasCompensations(e) || s.needsReplay(e))
}

// deferFunctionEnd reports whether a function must stop before it ends, and starts that.
func (s *State) deferFunctionEnd(r *run, status Status, reason string, how ending) bool {
	e, x := r.e, r.e.function
	switch {
	case x == nil, how.compensated:
		return false
	case how.immediate, how.stopped:
		x.stop = nil
		return false
	case x.stop != nil: // the first outcome counts
		return true
	case status == Completed && e.saga == nil, !s.stopsBeforeEnd(e):
		return false
	}
	if status == Completed {
		if _, reason = s.outputOf(e, how); reason == "" {
			return false
		}
		status, how = Failed, ending{output: &Data{}, fixed: true}
	}
	fn, begun := s.functionTask(e)
	forced := !begun || fn.open() || fn.status.Retriable()
	if !forced && !x.protocol2 && !s.hasCompensations(e) && !s.keepsPermit(e) { // the worker has run the compensations
		return false
	}
	x.stop = &functionStop{status: status, reason: cut(reason), failedTask: e.failedTask, fixed: how.fixed, asked: how.asked, forced: forced}
	if x.stopped = true; how.output != nil {
		x.stop.output = *how.output
	}
	s.disarmExecution(e)
	s.questions.Drop(TaskID{Exec: e.id})
	s.announceCancellation(r)
	s.interruptCallsSoon(e)
	return true
}

// continueStop runs at the end of each run of a stopping function. It ends the stop once nothing is left to wait for.
func (s *State) continueStop(r *run) {
	e := r.e
	if e.sweep != sweepNone || e.faulted || len(r.fin) > 0 || len(s.heldRows(e, heldFin, heldFin, 1)) > 0 {
		return
	}
	fn, begun := s.functionTask(e)
	running := begun && fn.open()
	switch x := e.function; {
	case e.parkedTask != 0:
	case e.openAll > 1, e.openAll == 1 && !running:
		s.disarmExecution(e)
		return
	case running && (!x.protocol2 || x.acted < x.lastEffect):
		s.startGrace(e, fn)
		return
	case running:
		s.closeFunctionTask(r, fn)
	}
	stop := e.function.stop
	s.pairWorkerCompensations(e)
	e.failedTask = stop.failedTask
	s.end(r, stop.status, stop.reason, ending{output: &stop.output, fixed: stop.fixed, asked: stop.asked, stopped: true})
}

// startGrace starts the grace period, unless it is running. A function that waits for a retry runs at once.
func (s *State) startGrace(e *execution, fn *task) {
	if e.due.at != 0 || e.status == Paused {
		return
	}
	e.due = s.nextDue(s.now + stopGrace)
	s.due.Put(e.due, owner{kind: ownerExecution, task: TaskID{Exec: e.id}})
	if fn.place == placeDelayed {
		s.endDelay(fn)
	}
}

// endGrace continues a stop without the function's code. A paused function gets a new grace period when it is resumed.
func (s *State) endGrace(e *execution, k dueKey, o owner) {
	if next, postponed := s.postponeTimer(k, o); postponed { // an outage may have held up the code
		e.due = next
		return
	}
	r := s.enter(e)
	if fn, begun := s.functionTask(r.e); begun && fn.open() && r.e.status != Paused {
		s.closeFunctionTask(r, fn)
	}
	s.leave(r)
}

// closeFunctionTask cancels the open task of a stopping function. A retry of the execution gives it a new attempt.
func (s *State) closeFunctionTask(r *run, fn *task) {
	s.interrupt(r, fn)
	r.fin = withoutSerial(r.fin, fn.id.Serial)
}

// finishStoppedAttempt handles an attempt of a stopping function that has ended. It is retried only if another worker
// may succeed, after a lost lease or a code mismatch.
func (s *State) finishStoppedAttempt(r *run, fn *task) {
	if fn.status == TaskStatusTimedOut || fn.rareState().spared.role == isSpared {
		s.retryIfAllowed(r, fn)
	}
}

// forceCancel cancels an execution and its descendants, and lets none of their functions ignore that.
func (s *State) forceCancel(e *execution, reason string, how ending) {
	s.scratch.soon = append(s.scratch.soon, item{kind: itemForce, exec: e.id, done: 1, reason: cut(reason)})
	if e.stopping() || e.compensating() {
		return
	}
	r := s.enter(e)
	if x := r.e.function; s.stopsBeforeEnd(r.e) {
		x.cancelBelow, x.cancelReason, x.interrupted = r.e.nextSerial, cut(reason), true
	}
	how.canceled = true
	s.end(r, Terminated, cancelText(reason), how)
	s.leave(r)
}

// forceMore does one quantum of itemForce.
func (s *State) forceMore(e *execution, i item) (again bool) {
	switch {
	case i.done == 0 && !e.status.Terminal():
		s.forceCancel(e, i.reason, ending{asked: true})
		return false
	case e.gone, e.status == Completed, !e.status.Terminal() && !e.canceling():
		return false
	}
	next, done := s.walkRecords(e, i.serial, func(t *task) {
		if c, runs := s.runsBelow(t); runs && !e.isCompensation(t) {
			s.scratch.soon = append(s.scratch.soon, item{kind: itemForce, exec: c.id, reason: i.reason})
		}
	})
	if !done {
		i.serial, i.done = next, 1
		s.push(i)
	}
	return !done
}

// refusedSuccess returns the end of a function that may neither return nor continue, and whether e is such a function.
func (s *State) refusedSuccess(e *execution, then Then) (report, bool) {
	x := e.function
	switch undoing := s.resumesWorkerSaga(e); {
	case x.stop != nil, undoing && x.cancelBelow != 0,
		x.protocol2 && s.abandoned(e) && (then == ThenContinue || s.pendingCompensations(e) > 0):
		return report{status: TaskStatusCanceled, reason: e.cancelReason()}, true
	case undoing:
		return report{status: TaskStatusFailedTerminal, reason: "the function cannot succeed, because an earlier run has started its compensations"}, true
	}
	return report{}, false
}

// abandoned reports whether e is a canceled child whose parent will not use its result.
func (s *State) abandoned(e *execution) bool {
	if e.parent.IsZero() || e.function.cancelBelow == 0 {
		return false
	}
	t, ok := s.findTask(e.parent)
	if !ok || t.child != e.id {
		return true
	}
	p := s.execOf(t)
	return p.over(t) || p.stopping() || p.compensating() && !p.isCompensation(t) || p.isCall(t) && s.callOf(t).call.dropped ||
		s.interruptible(p, t) && !s.sawInterruption(e)
}

// sawInterruption reports whether a cancellation has interrupted a call of e. A function that returns after that has
// chosen its result. Otherwise the request came during its last step.
func (s *State) sawInterruption(e *execution) bool {
	left := maxRetryScan
	for id := range s.bad.Before(TaskID{Exec: e.id, Serial: e.nextSerial}) {
		if left--; id.Exec != e.id || left < 0 {
			break
		}
		if t := s.taskAt(e, id.Serial); t.status == TaskStatusCanceled && t.entry != 0 {
			return true
		}
	}
	return false
}
