package fsm

import (
	"bytes"
	"math"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// Before retriesResumeChildren, the retry of a function starts its failed children again from the beginning. If all
// effects of the earlier child still stand, the new child gets the same identity, so providers deduplicate them. If they
// were all undone, it is new work. In any other case the retry is refused. In later versions, a new child is new work,
// except in child_replacement.go.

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
	return e.work().derive(workOfChild, s.idempotencyKey(t).String(), uint64(e.lineage().predecessors)<<32|uint64(c.childGeneration))
}

// noteChildEnd remembers whether the effects of a function's child stand, because the child may be archived before a retry.
func (s *State) noteChildEnd(e *execution, t *task, child *execution) {
	if e.isCall(t) && s.since(KeysSurviveRestores) {
		c := &s.fragments.Mut(s.callOf(t)).call
		c.childIntact, c.childLeftEffects = s.effectsStand(child), s.leftEffects(child)
		o := c.options()
		if partly := e.function.strict && c.childLeftEffects && child.function != nil && child.status != Completed; partly != o.partlyDone {
			o.partlyDone = partly
			c.optional = o.orNil()
		}
	}
}

// effectsStand reports whether e has ended, and nothing can have undone an effect of e or its descendants. It is
// also false if a repeat would have other arguments, because they may contain the time or the execution's id.
func (s *State) effectsStand(e *execution) bool {
	if s.since(retriesResumeChildren) || e.lineage().round > 0 { // later versions do not use the result
		return false
	}
	h := &effectHistory{s, e}
	r := effects.Intact(h, h.failures, h.passesOwnID, maxRetryScan)
	s.spend(r.Rows / effects.RowsPerUnit)
	return r.Answer == effects.Yes
}

// passesOwnID reports whether the arguments of a call may contain the id of its execution.
func (h *effectHistory) passesOwnID(call uint32) bool {
	input := h.s.taskAt(h.e, call).input
	return input.fullSize() > largePayload || bytes.Contains(h.s.fullInput(h.e.id, input).given(), []byte(h.e.id.String()))
}

// leftEffects reports whether a function may have had an effect that no compensation has undone.
func (s *State) leftEffects(e *execution) bool {
	if a, decided := s.executionFacts(e).Left(); decided {
		return a.Possible()
	}
	r, cost := effects.Left(s.historyOf(e), maxRetryScan, s.scratch.steps+maxRetryScan)
	s.spend(cost)
	return r.Possible()
}

// refuseChildRetries applies refuseChildRetry to the newest n calls of a function.
func (s *State) refuseChildRetries(e *execution, n int) *Rejection {
	if !s.since(KeysSurviveRestores) || s.since(retriesResumeChildren) {
		return nil
	}
	for id, f := range s.fragments.Before(TaskID{Exec: e.id, Serial: math.MaxUint32}) {
		if n--; id.Exec != e.id || n < 0 {
			break
		}
		if rej := s.refuseChildRetry(e, f); rej != nil {
			return rej
		}
	}
	return nil
}

// refuseChildRetry rejects the retry of a function if a new child would repeat an effect under a new key.
func (s *State) refuseChildRetry(e *execution, f *fragment) *Rejection {
	c := f.call
	if c.kind != def.CallChild {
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
			advice = join("first run `pawl execution compensate ", child.id.String(), "`", s.earlierRoundsAdvice(child))
		}
	}
	if c.childIntact || !c.childLeftEffects {
		return nil
	}
	return reject(Conflict, "cannot retry execution ", e.id.String(), ": its child ", quote(t.ref), " may have effects that are not undone, ",
		"and a new child would repeat them with new idempotency keys; ", advice)
}
