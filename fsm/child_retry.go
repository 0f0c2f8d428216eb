package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// If a parent or its child is a function, a new attempt of the parent's task resumes the existing child. A call
// therefore has one child at a time, in whatever order the executions of a tree are retried. Only a child that may have
// undone its work is replaced, and an operator's retry needs confirmation if the replacement would repeat an effect.

// retriesResumeChildren is the State version from which these rules apply. work_id_child.go has the earlier ones.
const retriesResumeChildren = Version14

// resumableChild returns the child of t, if the rules of this file apply to it.
func (s *State) resumableChild(e *execution, t *task) (*execution, bool) {
	if t.child.IsZero() || !s.since(retriesResumeChildren) {
		return nil, false
	}
	c, ok := s.find(t.child)
	return c, ok && (c.parent == t.id || s.joinedOwnChild(e, t, c)) &&
		(e.function != nil || c.function != nil || c.requestLinks().read) && !s.isUndoTask(e, t)
}

// joinedOwnChild reports whether t has failed because it joined, by its key, the child of an earlier call that has failed or
// that the same function has dropped. That child keeps the key, so a retry can succeed only by resuming it.
func (s *State) joinedOwnChild(e *execution, t *task, c *execution) bool {
	if !s.since(Repairs) || !e.isCall(t) || t.open() || c.parent.Exec != e.id || !c.status.Terminal() || c.status == Completed {
		return false
	}
	first, ok := s.findTask(c.parent)
	return ok && !first.open() && !first.retried && (s.callOf(first).call.dropped || first.entry != 0 && first.entry <= s.callOf(t).call.after) && !s.mayHaveUndone(c)
}

// isFormerChild reports whether c is an unsuccessful child with the input of t, whose own call a restart or a rerun of e has
// deleted. Nothing else can repair that child, and joining it would only deliver its old error.
func (s *State) isFormerChild(e, c *execution, t *task) bool {
	_, called := s.findTask(c.parent)
	return s.since(Repairs) && !called && c.parent.Exec == e.id && c.parent.Serial < e.linked().repeatedBelow &&
		c.status.Terminal() && c.status != Completed && !c.requestLinks().read && s.startedWith(c, t.input.bytes())
}

// mayHaveUndone reports whether a child that has ended without success may have undone some of its work.
func (s *State) mayHaveUndone(c *execution) bool {
	return c.undoStarted() || s.refuseUndoneFunction(c, true) != nil
}

// replaceable reports whether a child cannot be resumed, and has left no effect that a new child would repeat
// without confirmation. A child with a released key is replaced too, because another execution may have that key now.
func (s *State) replaceable(c *execution) bool {
	if c.hasReleasedKey() {
		return true
	}
	return c.status.Terminal() && c.status != Completed && s.mayHaveUndone(c) && (c.linked().repairApproved || !s.leftEffects(c))
}

// replaceableIfConfirmed reports whether a confirmed plan may replace a child that has left effects. A child whose only
// obstacle is its failure workflow can still be retried by itself, so it is not replaced.
func (s *State) replaceableIfConfirmed(c *execution) bool {
	return s.since(Repairs) && c.sweep != sweepReviving && c.failedCompensations() == 0 && !c.requestLinks().read &&
		!s.retriableAlone(c) && !s.scanLimitReached(c)
}

func (s *State) retriableAlone(c *execution) bool {
	return !c.compensated() && !c.options().compensable && s.refuseUndoneFunction(c, false) == nil
}

// resumesWithParent reports whether a retry of the parent of c would resume c.
func (s *State) resumesWithParent(c *execution) bool {
	t, ok := s.findTask(c.parent)
	if !ok || t.child != c.id || c.undoStarted() {
		return false
	}
	p := s.execOf(t)
	return p.status.Terminal() && p.status != Completed && !p.compensated() && s.repeatedByRetry(p, t)
}

// repeatedByRetry reports whether a retry of e gives the unsuccessful task t a new attempt.
func (s *State) repeatedByRetry(e *execution, t *task) bool {
	if !e.isCall(t) {
		return s.mayTry(e, t)
	}
	c := &s.callOf(t).call
	return !t.retried && !c.dropped && (failedYet(t) || e.function.failedBy(t) || c.interrupted && t.status == TaskStatusCanceled || s.unhandledChild(e, t))
}

// unhandledChild reports whether t is a failed child after which its function has done nothing. The function may have
// wrapped the error, or failed because of a parallel call.
func (s *State) unhandledChild(e *execution, t *task) bool {
	if t.child.IsZero() || t.entry == 0 || t.status.Successful() || !s.since(retriesResumeChildren) {
		return false
	}
	c := &s.callOf(t).call
	return c.kind == def.CallChild && !c.compensation && !s.calledAfter(e, t)
}

// refuseByChildren rejects the retry of the selected tasks of e if a descendant can be neither resumed nor replaced.
// It reads at most *left tasks. Such a descendant beyond that bound keeps its outcome, and fails its parent again.
func (s *State) refuseByChildren(e *execution, left *int, selected func(*task) bool) *Rejection {
	if !s.since(retriesResumeChildren) {
		return nil
	}
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if *left--; id.Exec != e.id || *left < 0 {
			break
		}
		t := s.taskAt(e, id.Serial)
		if t.child.IsZero() || !s.repeatedByRetry(e, t) || !selected(t) {
			continue
		}
		if rej := s.refuseByChild(e, t, left); rej != nil {
			return rej
		}
	}
	return nil
}

// refuseByChild is refuseByChildren for one task, which need not have a child.
func (s *State) refuseByChild(e *execution, t *task, left *int) *Rejection {
	refuse := func(why ...string) *Rejection {
		return reject(Conflict, "cannot continue execution ", e.id.String(), ": its child ", quote(t.ref), " ", join(why...))
	}
	c, ok := s.resumableChild(e, t)
	switch {
	case s.lostChild(e, t):
		rej := refuse(lostChildReason(t))
		if s.since(Interaction) { // the node loads the child if it has just been archived
			rej.Exec = t.child
		}
		return rej
	case !ok, c.status == Completed:
	case !c.status.Terminal():
		if c.canceling() {
			return refuse("is still stopping; wait until execution ", c.id.String(), " ends")
		}
	case c.requestLinks().read:
		return refuse("is a request that its function has read; if it is safe to send it again, run `pawl execution rerun ", e.id.String(), " --from ", t.id.String(), "`")
	case !s.mayHaveUndone(c):
		*left -= int(c.nextSerial)
		return s.refuseByChildren(c, left, anyFailed)
	case s.holdsOnlyEarlierRounds(c):
		return refuse("has earlier rounds that a new child would repeat; ", restartLastRoundAdvice(c), ", and then retry the parent")
	case c.failedCompensations() > 0:
		return refuse("has compensations that failed or did not run; first run `pawl execution compensate ", c.id.String(), "`", s.earlierRoundsAdvice(c))
	case s.scanLimitReached(c):
		return scanLimitRejection(c)
	case !s.leftEffects(c), s.replaceableIfConfirmed(c):
	case s.since(Repairs) && s.retriableAlone(c):
		return refuse("has started its failure workflow, which may have undone only some of its effects; ",
			"if it has undone none, first run `pawl execution retry ", c.id.String(), "`, and otherwise restart that child")
	default:
		advice := join("first run `pawl execution restart ", c.id.String(), "`")
		if c.lineage().round > 0 || c.options().compensable { // a restart is refused, or would repeat only the work since its last continuation
			advice = join("run `pawl execution rerun ", e.id.String(), " --from ", t.id.String(), "`")
		}
		problem := "may have undone only some of its effects"
		if s.isMethod(c) {
			problem = "is a method that cannot be resumed; its steps may have had effects"
		}
		return refuse(problem, ", and a new child would repeat them with new idempotency keys; if that is safe, ", advice)
	}
	return nil
}

// lostChild reports whether the child of a call is not in State, so that its effects are unknown.
func (s *State) lostChild(e *execution, t *task) bool {
	if t.child.IsZero() || !e.isCall(t) || !s.since(retriesResumeChildren) {
		return false
	}
	_, ok := s.find(t.child)
	return !ok
}

func lostChildReason(t *task) string {
	return join("was deleted or could not be loaded from the archive, so its effects are unknown; ",
		"if it is safe to repeat them, run `pawl execution rerun ", t.id.Exec.String(), " --from ", t.id.String(), "`")
}

// inheritChild gives the child of old to t, the attempt that an operator's retry has just added for the same call.
func (s *State) inheritChild(r *run, old, t *task) {
	c, ok := s.resumableChild(r.e, old)
	switch {
	case !t.open():
	case s.lostChild(r.e, old):
		r.batch = withoutSerial(r.batch, t.id.Serial)
		t = s.tasks.Mut(t)
		t.child = old.child // so that the next retry is refused
		s.failInline(r, t, TaskStatusFailedTerminal, join("the child ", lostChildReason(t)))
	case ok && !s.replaceable(c):
		r.batch = withoutSerial(r.batch, t.id.Serial)
		s.adoptChild(r.e, t, c)
	case ok && c.linked().repairApproved:
		s.fragments.Mut(s.callOf(t)).call.replacedEffects = true
	}
}

// resumesAutomatically reports whether an automatic retry of t keeps its child. A function that has raised its own
// error would only raise it again, so the retry policy gets a new child.
func (s *State) resumesAutomatically(e *execution, t *task) (*execution, bool) {
	c, ok := s.resumableChild(e, t)
	if !ok || !c.status.Terminal() || c.status == Failed && c.function != nil && c.function.cause == 0 {
		return nil, false
	}
	return c, !s.replaceable(c)
}

// awaitsAutomaticRetry reports whether the attempt after t is delayed, and may then resume the child of t.
func (s *State) awaitsAutomaticRetry(t *task) bool {
	e := s.execOf(t)
	_, ok := s.resumableChild(e, t)
	return ok && s.hasUnstartedRetry(e, t)
}

// hasUnstartedRetry reports whether the newest attempt of the step of t has no child.
func (s *State) hasUnstartedRetry(e *execution, t *task) bool {
	next, ok := s.recordOf(e, t.ref, t.loop, t.iteration)
	return ok && next.child.IsZero()
}

// previousChild returns the child that an earlier attempt has left for t to resume. It skips the attempts that ended
// during their retry delay. input is that of t, which a JSON workflow evaluates again; other input is other work.
func (s *State) previousChild(e *execution, t *task, input []byte) (*execution, bool) {
	for n := 0; n < maxRetryScan && t.retriedOf != 0 && s.since(retriesResumeChildren); n++ {
		var ok bool
		if t, ok = s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); !ok {
			break
		}
		if !t.child.IsZero() {
			c, ok := s.resumesAutomatically(e, t)
			return c, ok && (e.isCall(t) || bytes.Equal(t.input.bytes(), input))
		}
	}
	return nil, false
}

// adoptChild lets a new attempt wait for the child of an earlier one.
func (s *State) adoptChild(e *execution, t *task, c *execution) {
	c = s.executions.Mut(s.changing(c))
	c.parent = t.id
	s.awaitChild(e, t, c)
	switch {
	case !c.status.Terminal():
		s.countChild(c)
		s.withdrawDeferredCancel(c)
	case c.status == Completed:
		s.push(item{kind: itemReport, exec: c.id})
	default:
		s.push(item{kind: itemRetry, exec: c.id})
	}
	if e.isCall(t) { // a terminated parent never learns how its child has ended
		s.fragments.Mut(s.callOf(t)).call.childLeftEffects = true
	}
}

// refuseBulkRetry skips a child whose failure was handled, because a search for failed executions finds it too.
func (s *State) refuseBulkRetry(id ExecID) *Rejection {
	if e, rej := s.idle(id); rej == nil && e.status.Terminal() && e.status != Completed {
		if why := s.unusedResult(e); why != "" {
			return reject(Conflict, why, "; if that is safe, run `pawl execution retry ", e.id.String(), "`")
		}
	}
	return nil
}

// unusedResult explains why no retry of a function above e would use a new result of e, or returns "". That function may
// have done the work in another way, for example with a second payment provider.
func (s *State) unusedResult(e *execution) string {
	for c, p := e, s.parentOf(e); p != nil && s.since(retriesResumeChildren); c, p = p, s.parentOf(p) {
		t, ok := s.findTask(c.parent)
		if ok && t.parkingRole() == heldAttempt && t.status != TaskStatusCompleted {
			return join("function ", p.id.String(), " resumes execution ", e.id.String(), " only if its code reaches that call, so running it now may repeat an effect")
		}
		if ok && (t.open() || s.isUndoTask(p, t)) {
			break
		}
		if p.function != nil && (!ok || p.status == Completed || p.function.interrupted || !s.repeatedByRetry(p, t) || t.entry != 0 && s.reactedTo(p, t)) {
			return join("function ", p.id.String(), " has already handled the outcome of execution ", e.id.String(),
				", so running it again may repeat an effect")
		}
	}
	return ""
}

// calledAfter reports whether a function may have started an effect or a wait after it received the result of t.
func (s *State) calledAfter(e *execution, t *task) bool {
	return effects.CalledAfter(s.historyOf(e), t.entry, maxRepeatScan).Possible()
}

// reactedTo is like calledAfter, but ignores the calls that are independent of t.
func (s *State) reactedTo(e *execution, t *task) bool {
	return effects.ReactedTo(s.historyOf(e), s.callOf(t).facts(), t.entry, maxRepeatScan).Possible()
}

// noteRepeat is called before a restart or a rerun of e deletes tasks. The caller must be allowed to change e.
func (s *State) noteRepeat(e *execution) {
	if s.since(retriesResumeChildren) {
		s.link(e, func(l *links) { l.repeatedBelow = e.nextSerial })
	}
}

// refuseReplacedChild rejects running a child again after its parent p has repeated its work with another child.
func (s *State) refuseReplacedChild(child, p *execution) *Rejection {
	replaced := child.parent.Serial < p.linked().repeatedBelow // a continuation deletes tasks too, but repeats nothing
	if holder, _ := s.keys.Get(startKey{name: s.planOf(child).Name, key: child.indexedKey()}); holder == child.id && p.function != nil && s.since(Repairs) {
		replaced = false // A new call with its key joins it.
	}
	if t, ok := s.findTask(child.parent); ok {
		replaced = (t.retried || t.child != child.id) && !s.isUndoTask(p, t)
	}
	if !replaced || !s.since(retriesResumeChildren) {
		return nil
	}
	return reject(Conflict, "cannot continue child ", child.id.String(), ": its parent ", p.id.String(), " has replaced it with a new attempt")
}
