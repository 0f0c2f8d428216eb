package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// A CHILD call can declare a definition as its compensation, which runs only if the child completes. If the call ends
// before its child, the row is recorded anyway, so that the parent's barrier waits for the child. The child deletes
// the row if it then ends without success.

// admitChildCompensation rejects a declared compensation that involves a request. A request can take effect without
// completing, so its status does not show whether it must be undone.
func (s *State) admitChildCompensation(c *Call) *Rejection {
	if c.Kind != def.CallChild {
		return nil
	}
	for _, name := range [...]string{c.Name, c.CompensatedBy} {
		if p := s.planNamed(name, 0); p != nil && p.RequestTo != "" {
			return badField("calls.compensated_by", "is not allowed with the request ", quote(name), "; register the compensation separately")
		}
	}
	return nil
}

// needsUndoRow reports whether the call of t declares a compensation for child that is not recorded yet.
func (s *State) needsUndoRow(t *task, child *execution) bool {
	c := &s.callOf(t).call
	return c.compensatedBy != "" && !c.replaced && child.parent == t.id && child.options().undoRow == 0 &&
		(child.status == Completed || !child.status.Terminal())
}

// recordChildCompensation records the declared compensation of a CHILD attempt that has ended, once for each child.
func (s *State) recordChildCompensation(e *execution, t *task) {
	child, ok := s.executions.Get(t.child)
	if !ok || !s.needsUndoRow(t, child) {
		return
	}
	f := s.callOf(t)
	s.addRowOf(e, t, compensationCall{name: f.call.compensatedBy, digest: f.call.digest, source: f.id.Serial, key: s.idempotencyKey(t).String(), child: true})
	if child.gone {
		return
	}
	s.changeOptions(s.executions.Mut(s.changing(child)), func(o *startOptions) { o.undoRow, o.undoPending = e.saga.last, child.status != Completed })
}

// markCompensable marks the new child of a call that declares a compensation.
func (s *State) markCompensable(e *execution, t *task, child *execution) {
	if e.isCall(t) && s.callOf(t).call.compensatedBy != "" {
		s.changeOptions(child, func(o *startOptions) { o.compensable = true })
	}
}

// refuseCompensableChild rejects running such a child again without its parent, which would not undo the new effect.
func (s *State) refuseCompensableChild(e *execution) *Rejection {
	if !e.options().compensable || s.parentOf(e) == nil {
		return nil
	}
	return reject(Conflict, "cannot run child ", e.id.String(), " again by itself, because its parent could not compensate it; retry or rerun the parent ", e.parent.Exec.String())
}

// settleUndoRow runs when a child ends. It deletes a compensation that was recorded early, unless the child has completed.
func (s *State) settleUndoRow(child *execution) {
	before := child.options()
	if !before.undoPending {
		return
	}
	s.changeOptions(child, func(o *startOptions) {
		if o.undoPending = false; child.status != Completed {
			o.undoRow = 0
		}
	})
	p := s.parentOf(child)
	if p == nil || child.status == Completed {
		return
	}
	if row, ok := s.compensations.Get(p.rowKey(before.undoRow)); ok {
		p = s.executions.Mut(s.changing(p))
		s.dropCompensation(p, p.rowKey(before.undoRow), row)
		s.relistFailures(p)
		s.recheckBarrier(p)
	}
}

// relistFailures updates the count and the list of failed compensations after a row was deleted.
func (s *State) relistFailures(e *execution) {
	if !e.status.Terminal() {
		s.countUnresolved(e)
		return
	}
	if e.status != Completed {
		e.output = withoutFailureList(e.output)
	}
	if e.sweep == sweepNone { // otherwise the end of the cleanup lists them
		s.reportFailures(e)
	}
}

// isCompensatingChild reports whether the server has made the call to run a definition as a compensation.
func (c *callInfo) isCompensatingChild() bool { return c.kind == def.CallChild && c.undoes != 0 }

// noteCompensatingChild stores the child of the running compensation in its row. A repeat of a failed function keeps
// the idempotency keys of its steps, unless that function has undone them.
func (s *State) noteCompensatingChild(e *execution, t *task) {
	row, ok := s.compensations.Get(e.rowKey(runningRow))
	if !ok || !row.call.child || t.child.IsZero() {
		return
	}
	if child, ok := s.executions.Get(t.child); ok && (child.function == nil || child.compensated()) {
		row.call.generation++
	}
	row.call.earlier = t.child
	s.compensations.Put(e.rowKey(runningRow), row)
}

// retryCompensatingChild schedules another attempt after a deadlock or a full queue, and reports whether it did. It
// never repeats a child that is still running or may have left an effect, or whose deadlock is permanent.
func (s *State) retryCompensatingChild(r *run, t *task, n *def.Node) bool {
	object, _ := expr.Get(t.output.bytes(), "error")
	errorType := (&request{in: object}).text("type")
	if t.status.Successful() || errorType != callDeadlock && errorType != callExhausted {
		return false
	}
	if child, ok := s.executions.Get(t.child); ok && (!child.status.Terminal() || child.requestLinks().read || s.leftEffects(child) || s.lockedAbove(r.e, child)) {
		return false
	}
	tt := def.DefaultStep.ForCompensation()
	if !s.hasAttemptLeft(r.e, t, n, tt) {
		return false
	}
	s.noteCompensatingChild(r.e, t)
	s.retryTask(r, t, n, tt)
	return true
}
