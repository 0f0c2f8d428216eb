package fsm

// When a child runs again, its ancestors resume in the same log entry. Otherwise the child could finish before its parent
// resumes, and the parent would wait forever.

// ancestorChange holds the fields of a change that control the revival of ancestors.
type ancestorChange struct {
	completedToo bool // completed ancestors resume too
	level        int  // the distance from the repaired execution
}

func refuseUndoneAncestor(s *State, c *change) *Rejection { return s.refusedByAncestor(c.e) }
func refuseCompensable(s *State, c *change) *Rejection    { return s.refuseCompensableChild(c.e) }

// reviveParent applies opReviveParent if the parent depends on the result of the execution.
func reviveParent(s *State, c *change) *Rejection {
	p, t := s.dependentParent(c.e)
	if p == nil {
		return nil
	}
	next := c.ancestor
	next.level++
	_, rej := s.applyChange(change{op: opReviveParent, e: p, from: t, ancestor: next})
	return rej
}

// dependentParent returns the parent whose outcome depends on e, and its finished task for e. Otherwise it returns nil.
func (s *State) dependentParent(e *execution) (*execution, *task) {
	t, ok := s.findTask(e.parent)
	if !ok || t.child != e.id || t.retried || t.open() {
		return nil, nil
	}
	p := s.execOf(t)
	if s.nodeOf(p, t.node).Optional || !s.current(p, t) || t.id.Serial < p.jumped {
		return nil, nil
	}
	return p, t
}

// checkParentCompensations refuses a parent that has undone its work, and leaves a finished compensation closed.
func checkParentCompensations(s *State, c *change) *Rejection {
	p, t := c.e, c.from
	if !p.isCompensation(t) {
		return s.refusedByCompensation(p, c.phrase())
	}
	c.done = t.passedOn || p.status.Terminal() || t.rareState().compensation > runningRow && s.since(interruptedCompensationsStayClosed)
	return nil
}

// reopenInOpenParent finishes the change for an open parent. The child's task reopens unless the parent has processed its result.
func reopenInOpenParent(s *State, c *change) {
	c.done = !c.e.status.Terminal()
	if c.done && !c.from.passedOn {
		s.reopenUnjudged(c.e, c.from)
	}
}

// keepParentOutcome leaves a function finished, because its code has used the child's result. A retry also leaves a
// completed parent finished.
func keepParentOutcome(_ *State, c *change) {
	c.done = c.e.keepsOutcome(c.ancestor.completedToo)
}

func (e *execution) keepsOutcome(completedToo bool) bool {
	return e.function != nil || e.status == Completed && !completedToo
}

func beginParentRevival(s *State, c *change) {
	t := c.from
	c.e = s.revive(c.e, reviveBelow, phaseMark)
	s.emit(Event{Kind: ExecutionRevived, Exec: c.e.id, Serial: t.id.Serial, Ref: t.ref, Status: Running})
	s.openAgain(c.e, t, t.retry)
	c.done = c.ancestor.level == MaxDepth
}
