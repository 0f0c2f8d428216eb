package fsm

import (
	"bytes"
	"math"

	"github.com/pawlhq/pawl/fsm/def"
)

// Before retriesResumeChildren, the retry of a function starts its failed children again from the beginning. If all
// effects of the earlier child still stand, the new child gets the same identity, so providers deduplicate them. If they
// were all undone, it is new work. In any other case the retry is refused. In later versions, a new child is always new work.

// calledChildWork returns the identity of the child that an attempt of a function's call is about to start.
func (s *State) calledChildWork(e *execution, t *task) WorkID {
	c := &s.fragments.Mut(s.callOf(t)).call
	if c.isCompensatingChild() {
		row, _ := s.compensations.Get(e.rowKey(runningRow))
		c.childGeneration = row.call.generation
	} else if before, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); ok {
		if child, ok := s.find(before.child); ok {
			c.childIntact = s.effectsStand(child)
		}
		if !c.childIntact || s.since(retriesResumeChildren) {
			c.childGeneration++
		}
	}
	// A terminated parent never learns how its child has ended, so assume the worst until noteChildEnd.
	c.childIntact, c.childLeftEffects = false, c.kind == def.CallChild
	return e.work().derive(workOfChild, s.idempotencyKey(t).String(), uint64(c.childGeneration))
}

// noteChildEnd remembers whether the effects of a function's child stand, because the child may be archived before a retry.
func (s *State) noteChildEnd(e *execution, t *task, child *execution) {
	if e.isCall(t) && s.since(KeysSurviveRestores) {
		c := &s.fragments.Mut(s.callOf(t)).call
		c.childIntact, c.childLeftEffects = s.effectsStand(child), s.leftEffects(child)
	}
}

// effectsStand reports whether e has ended, and nothing can have undone an effect of e or its descendants. It is
// also false if a repeat would have other arguments, because they may contain the time or the execution's id.
func (s *State) effectsStand(e *execution) bool {
	switch {
	case s.since(retriesResumeChildren): // the result is not used
		return false
	case e.function == nil, !e.status.Terminal(), e.sweep == sweepReviving, e.lineage().round > 0, e.compensated(), e.failedCompensations() > 0:
		return false
	case e.failing, !e.linked().failureWorkflow.IsZero():
		return false
	}
	firstFailure, scanned := uint32(math.MaxUint32), 0
	defer func() { s.spend(scanned / tasksReadPerUnit) }()
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if scanned++; id.Exec != e.id || scanned > maxRetryScan {
			break
		}
		if t := s.taskAt(e, id.Serial); t.entry != 0 && !t.retried {
			firstFailure = min(firstFailure, t.entry)
		}
	}
	for id, f := range s.fragments.From(TaskID{Exec: e.id}) {
		if scanned++; id.Exec != e.id || scanned > maxRetryScan {
			break
		}
		c := &f.call
		if c.kind == def.CallValue && c.name == "now" || e.status != Completed && s.passesOwnID(e, f) {
			return false
		}
		cleansUp := c.compensation || c.shielded || c.after >= firstFailure
		if c.kind.HasEffect() && !c.unstarted && (cleansUp || c.kind == def.CallStart || c.kind == def.CallChild && (!c.childIntact || c.childGeneration > 0)) {
			return false
		}
	}
	// A function that has raised its own error may have undone its work before that.
	return scanned <= maxRetryScan && (e.status != Failed || e.function.cause != 0)
}

// passesOwnID reports whether the arguments of a call may contain the id of its execution.
func (s *State) passesOwnID(e *execution, f *fragment) bool {
	input := s.taskAt(e, f.id.Serial).input
	return f.call.kind.HasEffect() && (input.fullSize() > largePayload || bytes.Contains(s.fullInput(e.id, input).given(), []byte(e.id.String())))
}

// leftEffects reports whether a function has completed an effect that no compensation has undone. A registered
// compensation does not name its effect, so one that has run counts for all effects.
func (s *State) leftEffects(e *execution) (left bool) {
	if e.failedCompensations() > 0 || e.requestLinks().read {
		return true
	}
	if e.function == nil || e.sweep == sweepReviving {
		return false
	}
	if e.status == Completed || e.lineage().round > 0 && s.since(retriesResumeChildren) { // the calls of earlier rounds are deleted
		return true
	}
	scanned := 0
	defer func() { s.spend(scanned / tasksReadPerUnit) }()
	for id, f := range s.fragments.Before(TaskID{Exec: e.id, Serial: math.MaxUint32}) {
		if scanned++; id.Exec != e.id || scanned > maxRetryScan {
			break
		}
		switch c := &f.call; {
		case c.compensation && c.compensatedKey == "":
			return false
		case c.kind == def.CallChild && c.compensatedBy != "" && s.newestAttempt(e, f).status != TaskStatusCompleted:
			left = left || s.childLeftEffects(e, f)
		case c.kind.HasEffect() && !c.compensation && c.compensatedBy == "":
			left = left || s.childLeftEffects(e, f) || s.newestAttempt(e, f).status == TaskStatusCompleted || s.uncertainInMethod(e, f)
		}
	}
	return left || scanned > maxRetryScan
}

// uncertainInMethod reports whether an unsuccessful step of a method, or of its descendant, may have had its effect. A
// method cannot be resumed, so a new call would repeat that step with a new idempotency key.
func (s *State) uncertainInMethod(e *execution, f *fragment) bool {
	for range s.methodsAbove(e) {
		t := s.newestAttempt(e, f)
		return f.call.kind <= def.CallTask && (t.retry > 0 || t.polls > 0 && t.status != TaskStatusFailedTerminal)
	}
	return false
}

// refuseChildRetry rejects the retry of a function if a new child would repeat an effect under a new key.
func (s *State) refuseChildRetry(e *execution, f *fragment) *Rejection {
	c := f.call
	if c.kind != def.CallChild || !s.since(KeysSurviveRestores) || s.since(retriesResumeChildren) {
		return nil
	}
	t := s.newestAttempt(e, f)
	if again := failedYet(t) || t.id.Serial == e.function.cause || c.interrupted && t.status == TaskStatusCanceled; !again {
		return nil
	}
	advice := join("if that is safe, run `pawl execution rerun ", e.id.String(), " --from ", t.id.String(), "`")
	if child, ok := s.find(t.child); ok {
		c.childIntact, c.childLeftEffects = s.effectsStand(child), s.leftEffects(child)
		if child.failedCompensations() > 0 {
			advice = join("first run `pawl execution compensate ", child.id.String(), "`")
		}
	}
	if c.childIntact || !c.childLeftEffects {
		return nil
	}
	return reject(Conflict, "cannot retry execution ", e.id.String(), ": its child ", quote(t.ref), " may have effects that are not undone, ",
		"and a new child would repeat them with new idempotency keys; ", advice)
}
