package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

// A repair holds the new attempt of a call that the code may no longer make. The attempt is open, but starts only after
// a replay has sent NoteReached. It is unrelated to the table held, which has the pending work of the flow.

// retriesAreHeld is the State version from which attempts are held.
const retriesAreHeld = Version18

const heldReason = "the attempt starts only if the function's code reaches this call"

func (t *task) isHeld() bool { return t.parkingRole() == heldAttempt && t.open() }

// mustHold reports whether a repair holds the attempt that follows old.
func (s *State) mustHold(e *execution, old *task) bool {
	if !s.since(retriesAreHeld) || !e.isCall(old) {
		return false
	}
	// A child that is lost, running or completed is not started again.
	if c, ok := s.resumableChild(e, old); s.lostChild(e, old) || ok && (!c.status.Terminal() || c.status == Completed) {
		return false
	}
	c := &s.callOf(old).call
	return c.repeat().prevented() ||
		c.branch.Known && c.kind.HasEffect() && !c.compensation && (e.function.strict || c.afterFailure || old.parkingRole() == heldAttempt)
}

// holdCall adds a held attempt after old. The attempt takes over the finished child of old, so that the child stays in
// State and a later repair finds it.
func (s *State) holdCall(r *run, old *task) {
	child, hasChild := s.resumableChild(r.e, old)
	t, n := s.successorOf(r, old)
	if hasChild {
		t.child, s.executions.Mut(s.changing(child)).parent = child.id, t.id
	}
	t.reason = heldReason
	s.addInactive(r, t, n, heldAttempt)
	r.e.function.heldFrom = cmp.Or(r.e.function.heldFrom, t.id.Serial)
	if f := s.callOf(t); f.call.repeat().decision == repeatFailed {
		s.decideRepeat(f, repeatUndecided, "")
	}
}

// holdUnusedRepeat holds a possible repeat that new code no longer makes, so that an operator cannot run both it and its replacement.
func (s *State) holdUnusedRepeat(r *run, t *task) {
	if !t.isParkedCall() || s.parkedClassOf(t) == parkedFailure {
		return
	}
	t = s.tasks.Mut(t)
	s.clearStall(t)
	s.releaseCall(t)
	t.reason = heldReason
	t.changeRare(func(x *rareState) { x.parking = heldAttempt })
	r.e.function.heldFrom = min(cmp.Or(r.e.function.heldFrom, t.id.Serial), t.id.Serial)
	s.emitTask(TaskProgressed, t)
}

// releaseHeld applies NoteReached. It ignores an attempt that is not held.
func (s *State) releaseHeld(r *run, t *task) {
	switch x := s.callOf(t).call.repeat(); {
	case !t.isHeld():
	case s.mustInterrupt(r.e, t): // The background work of a cancellation has not reached the call yet.
		s.interruptCall(r, t, false)
	case x.decision == repeatSameWork:
		s.linkToOriginal(r, t, x.sameAs)
	case x.prevented():
		s.parkPossibleRepeat(r, t)
	default:
		t = s.tasks.Mut(t)
		if c, ok := s.executions.Get(t.child); ok && c.parent == t.id { // inheritChild decides whether t keeps it
			s.executions.Mut(c).parent.Serial = t.retriedOf
		}
		t.child, t.reason = ExecID{}, ""
		s.startUnlessDone(r, t)
		s.inheritChild(r, s.taskAt(r.e, t.retriedOf), t)
	}
}

// releaseDetached releases the reached calls that take effect even if the same report drops them.
func (s *State) releaseDetached(r *run, c *AdvanceFunction) {
	for _, n := range c.Notes {
		if n.Kind != NoteReached {
			continue
		}
		if t, ok := s.latestOf(r.e, n.Ref); ok && t.isHeld() && s.callOf(t).call.detached() {
			s.releaseHeld(r, t)
		}
	}
}

// startUnlessDone starts an inactive attempt, unless another call with its step key has completed in the meantime.
func (s *State) startUnlessDone(r *run, t *task) {
	if f := s.callOf(t); isStepKind(f.call.kind) && f.call.options().key != "" {
		if done := s.completedWithKey(r.e, f); done != nil {
			s.takeResult(r, s.tasks.Mut(t), done)
			return
		}
	}
	s.activate(r, t)
}

// attemptBeforeHold returns t, or the last earlier attempt that was not held if t has never started.
func (s *State) attemptBeforeHold(e *execution, t *task) *task {
	for t.parkingRole() == heldAttempt && t.status != TaskStatusCompleted && t.retriedOf != 0 {
		t = s.taskAt(e, t.retriedOf)
	}
	return t
}

// failedBeforeHold reports whether t has never started, and the function had received the error of the last dispatch.
func (s *State) failedBeforeHold(e *execution, t *task) bool {
	last := s.attemptBeforeHold(e, t)
	failed := last.status == TaskStatusFailed || last.status == TaskStatusFailedTerminal
	return last.id != t.id && failed && last.entry != 0 && s.mayHaveEffect(e, last) && s.nodeOf(e, t.node).Called != def.CallChild
}

// refuseUnreleasableWait rejects a suspension by a worker that cannot release the held calls of e. That worker then
// reports a stall. The caller may change e.
func (s *State) refuseUnreleasableWait(e *execution, c *AdvanceFunction) *Rejection {
	if e.function.heldFrom == 0 || c.Rules != RulesUnspecified {
		return nil
	}
	left := maxRetryScan
	for id, t := range s.tasks.From(TaskID{Exec: e.id, Serial: e.function.heldFrom}) {
		if id.Exec != e.id {
			break
		}
		if left--; t.isHeld() || left < 0 {
			return reject(Conflict, "a retry has held calls of execution ", e.id.String(), ", which an SDK of version 0.4.0 or earlier cannot start; upgrade this worker's SDK")
		}
	}
	e.function.heldFrom = 0
	return nil
}
