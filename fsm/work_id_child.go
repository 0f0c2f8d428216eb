package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/def"
)

// The retry of a function starts its failed children again from the beginning. If all effects of the earlier child still
// stand, the new child gets the same identity, so providers deduplicate them. Otherwise it is new work.

// calledChildWork returns the identity of the child that an attempt of a function's call is about to start.
func (s *State) calledChildWork(e *execution, t *task) WorkID {
	c := &s.fragments.Mut(s.callOf(t)).call
	if before, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); ok {
		if child, ok := s.find(before.child); ok {
			c.childIntact = s.effectsStand(child)
		}
		if !c.childIntact {
			c.childGeneration++
		}
	}
	c.childIntact = false
	return e.work().derive(workOfChild, s.idempotencyKey(t).String(), uint64(c.childGeneration))
}

// noteChildEnd remembers whether the effects of a function's child stand, because the child may be archived before a retry.
func (s *State) noteChildEnd(e *execution, t *task, child *execution) {
	if e.isCall(t) && s.since(KeysSurviveRestores) {
		s.fragments.Mut(s.callOf(t)).call.childIntact = s.effectsStand(child)
	}
}

// effectsStand reports whether e has ended, and nothing can have undone an effect of e or its descendants.
func (s *State) effectsStand(e *execution) bool {
	switch {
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
		cleansUp := c.compensation || c.shielded || c.after >= firstFailure
		if c.kind.HasEffect() && !c.unstarted && (cleansUp || c.kind == def.CallStart || c.kind == def.CallChild && (!c.childIntact || c.childGeneration > 0)) {
			return false
		}
	}
	// A function that has raised its own error may have undone its work before that.
	return scanned <= maxRetryScan && (e.status != Failed || e.function.cause != 0)
}

// refuseChildRetry rejects the retry of a function that would start a child again, although the earlier child still has
// effects to undo.
func (s *State) refuseChildRetry(e *execution, f *fragment) *Rejection {
	if f.call.kind != def.CallChild || !s.since(KeysSurviveRestores) {
		return nil
	}
	t := s.newestAttempt(e, f)
	child, ok := s.find(t.child)
	if !ok || child.status == Completed || child.failedCompensations() == 0 {
		return nil
	}
	return reject(Conflict, "cannot retry execution ", e.id.String(), ": its child ", quote(t.ref), " has effects that are not undone, ",
		"and a new child would repeat them; first run `pawl execution compensate ", child.id.String(), "`")
}
