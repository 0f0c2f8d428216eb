package fsm

// A finished execution that runs again needs a permit before it gets new attempts. Its revival is suspended after
// the recount, when its counters are valid, and has no agenda item until wakeRevival. A tree is admitted from the top
// down, because the work of a child also counts against the limit of its parent.

// revivalPending reports whether e was revived and has not passed admitRevival.
func (e *execution) revivalPending() bool { return e.sweep == sweepReviving && e.revival.pending }

// revivalQueued reports whether the revival of e is suspended.
func (e *execution) revivalQueued() bool { return e.sweep == sweepReviving && e.revival.queued }

// queuedToRepeat reports whether the step of t gets a new attempt when e is admitted.
func (e *execution) queuedToRepeat(t *task) bool {
	return e.revivalQueued() && (failedYet(t) || e.runsAgain(t))
}

// admitRevival reports whether a pending revival may continue.
func (s *State) admitRevival(e *execution) bool {
	if !e.neverQueues() {
		if e.status == Paused || e.quotaState == quotaWaits {
			return false
		}
		if p := s.unadmittedParent(e); p != nil {
			s.executions.Mut(p).revival.child = e.id
			return false
		}
	}
	if e.quotaState != quotaHolds && !s.empty(e) && !s.admit(e) { // makeFirst admits an execution without tasks
		s.emit(Event{Kind: ExecutionParked, Exec: e.id})
		return false
	}
	s.endPendingRevival(e, e.canceling())
	return true
}

// unadmittedParent returns the parent that was revived together with e, if that parent may still have to wait.
func (s *State) unadmittedParent(e *execution) *execution {
	t, ok := s.findTask(e.parent)
	if !ok || t.child != e.id || !t.open() {
		return nil
	}
	p := s.execOf(t)
	if !p.revivalPending() || !p.revival.child.IsZero() && p.revival.child != e.id {
		return nil
	}
	if p.revivalQueued() || s.startLimitOf(p) != "" || s.unadmittedParent(p) != nil {
		return p
	}
	return nil
}

// awaitsParent reports whether the admission of its parent will wake e.
func (s *State) awaitsParent(e *execution) bool {
	p := s.parentOf(e)
	return p != nil && p.revivalPending() && p.revival.child == e.id
}

// endPendingRevival runs when e is admitted or stops. The child that waits for e continues or stops with it.
func (s *State) endPendingRevival(e *execution, stops bool) {
	if !e.revivalPending() {
		return
	}
	v := e.revival
	if c, ok := s.find(v.child); ok && c.revivalQueued() {
		i := item{kind: itemAdmit, exec: c.id}
		if stops {
			i.kind, i.reason = itemOrphan, "the parent execution was stopped while it was queued"
		}
		s.scratch.soon = append(s.scratch.soon, i)
	}
	v.pending, v.queued, v.child = false, false, ExecID{}
}

// replaceRerunTarget creates the new attempt of a rerun that ends while it is queued. The end cancels that attempt,
// so a later retry runs it instead of using the old result. It reports whether an invalid step has ended the execution.
func (s *State) replaceRerunTarget(r *run, how ending) (ended bool) {
	e, v := r.e, r.e.revival
	if !e.revivalPending() || v.mode != reviveRerun || v.phase != phaseOpen || e.compensating() {
		return false
	}
	var target *task
	switch {
	case e.function == nil:
		target = s.taskAt(e, v.target)
	case how.immediate && v.call != nil && s.since(RerunResults): // any other end lets the revival finish first
		target, _ = s.functionTask(e)
	default:
		return false
	}
	v.phase = phaseFill
	s.reopen(r, target)
	return e.status.Terminal()
}

// wakeRevival lets a suspended revival call admitRevival again.
func (s *State) wakeRevival(e *execution) {
	if e.revivalQueued() {
		s.executions.Mut(e).revival.queued = false
		s.scratch.soon = append(s.scratch.soon, item{kind: itemRevive, exec: e.id})
	}
}

// refusedWhileQueued rejects an operation that would change the tasks of a suspended revival.
func refusedWhileQueued(e *execution, operation string) *Rejection {
	if !e.revivalQueued() {
		return nil
	}
	return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " is queued to run again; `pawl execution why` shows the limit")
}
