package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/types"
)

// The rules in this file keep a new child from repeating the effects of the child that it replaces.
//
// An entity method cannot resume, because its state may have changed. Its replacement therefore inherits its identity, so
// equal steps get the same idempotency keys. The children of the replacement are new work, because the earlier
// ones may have compensated.

// replacementsAreGuarded is the State version from which these rules apply.
const replacementsAreGuarded = Version18

// keepsIdentity reports whether the confirmed replacement of the finished child c inherits its identity. It also returns
// the ascending ids of the calls that may have handled an error, which the plan must name.
func (s *State) keepsIdentity(c *execution) (handlers []uint32, keeps bool) {
	if !s.isMethod(c) || c.lineage().round > 0 || !s.since(replacementsAreGuarded) {
		return nil, false
	}
	r := effects.NothingUndone(s.historyOf(c), maxRetryScan, func(call effects.Call) { handlers = append(handlers, call.ID) })
	s.spend(r.Rows / effects.RowsPerUnit)
	return handlers, r.Answer == effects.Yes
}

// inheritIdentity applies keepsIdentity to x, the child that t is about to start. input is as in previousChild.
func (s *State) inheritIdentity(e *execution, t *task, x *execution, input []byte) {
	before := s.attemptWithChild(e, t)
	c, ok := s.resumableChild(e, before)
	if !ok || !c.linked().repairApproved {
		return
	}
	if _, keeps := s.keepsIdentity(c); !keeps {
		return
	}
	if e.isCall(t) || bytes.Equal(before.input.bytes(), input) {
		s.link(x, func(l *links) { l.work, l.predecessors = c.work(), c.lineage().predecessors+1 })
	}
	s.link(s.executions.Mut(s.changing(c)), func(l *links) { l.repairApproved = false })
}

// replaceApproved plans the replacement of c, a child that has left effects.
func (p *repairPlanner) replaceApproved(e *execution, t *task, c *execution, mode revivalMode) {
	remade := e.function == nil && mode != reviveRetry // State.remake deletes the task that refers to c.
	handlers, keeps := p.s.keepsIdentity(c)
	if remade || !keeps {
		p.replaceChild(e, t)
		return
	}
	p.add(types.RepairSameKey, e, t, true)
	p.Note("a method runs again on its entity's current state, so a step gets a new idempotency key if other state, input or time changes its step key or its arguments " +
		"(restart the method instead if one of its steps has undone another)")
	if len(handlers) > 0 {
		p.Note("a step whose error the method has caught runs again, and may succeed in addition to its fallback " +
			"(to avoid that, finish the work yourself, and rerun the caller from the method's call with `--result`)")
	}
	shuffled := false // Concurrent branches take the method's UUIDs in the order in which they happen to run.
	p.eachTask(c, func(call *task) {
		if x := &p.s.callOf(call).call; x.kind == def.CallValue && (x.name == "uuid" || x.name == "random") && len(x.branch.Path) > 0 {
			shuffled = true
			p.Note("the method's concurrent branches may swap their UUIDs and random numbers, which gives the later steps new idempotency keys " +
				"(to run nothing again, finish the work yourself, and rerun the caller from the method's call with `--result`)")
		}
		if _, found := slices.BinarySearch(handlers, call.node.fragment); found {
			p.add(types.RepairAfterFailure, c, call, true)
		}
		if isStepKind(p.s.callOf(call).call.kind) && p.s.isEffect(c, call) && !shuffled {
			if p.s.optionsOfTask(c, call).key != "" {
				p.Note("a step whose step key is unchanged keeps its idempotency key even if its arguments change, so its provider may ignore the new ones")
			}
			p.add(types.RepairSameKey, c, call, effects.Stands(call.facts(), p.s.dispatchFacts(c, call), false))
		} else {
			p.repeat(c, call, nil)
		}
	})
}

func (e *execution) isStrictFunction() bool { return e.function != nil && e.function.strict }

// retryNeedsPlan reports whether the failed attempt t gets no automatic retry. That is so if the parent or the child is strict,
// and the retry could start a new child that an operator would have to confirm.
func (s *State) retryNeedsPlan(e *execution, t *task) bool {
	c, ok := s.resumableChild(e, t)
	if !ok || !e.isStrictFunction() && !c.isStrictFunction() || !s.since(replacementsAreGuarded) {
		return false
	}
	if s.keepsPreviousChild(e, t) {
		return false
	}
	p := repairPlanner{s: s, left: maxRetryScan}
	p.replaceChild(e, t)
	s.spend((maxRetryScan - p.left) / effects.RowsPerUnit)
	return p.Finish("retry", e.id).NeedsConfirmation
}

// failForLostChild fails an attempt of a strict function if the child of an earlier attempt was deleted, and reports whether it did.
func (s *State) failForLostChild(r *run, t *task) bool {
	if !r.e.isStrictFunction() || s.isUndoTask(r.e, t) || !s.since(replacementsAreGuarded) {
		return false
	}
	before := s.attemptWithChild(r.e, t)
	if !s.lostChild(r.e, before) {
		return false
	}
	t.child = before.child // so that an operator's retry is refused
	s.failInline(r, t, TaskStatusFailedTerminal, join("the child ", lostChildReason(t)))
	return true
}
