package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// A canceled method loses its state change, but keeps the effects of its steps. The server therefore defers the cancellation
// of a strict method that has an irreversible effect. It delivers the cancellation only if the method then waits for a timer
// or a message, because such a wait could hold the lock indefinitely.

// strictMethodsAreAtomic is the State version from which this file and entity_outbox.go apply.
const strictMethodsAreAtomic = Version18

// runsStrictMethod reports whether e is an open call of a strict method that holds its lock.
func (s *State) runsStrictMethod(e *execution) bool {
	return e.holdsEntity() && e.isStrictFunction() && !e.status.Terminal() && s.since(strictMethodsAreAtomic)
}

func (e *execution) hasDeferredCancel() bool { return e.method != nil && e.method.deferredCancel != "" }

// mustFinish reports whether an ordinary cancellation of e would be deferred.
func (s *State) mustFinish(e *execution) bool {
	if !s.runsStrictMethod(e) || e.canceling() || s.waitsOnlyForEvents(e) || s.callerTimedOut(e) {
		return false
	}
	irreversible, cost := effects.Irreversible(s.historyOf(e), maxRetryScan)
	s.spend(cost)
	return irreversible.Possible()
}

// deferCancel stores the cancellation of a method that must finish, and reports whether it did.
func (s *State) deferCancel(e *execution, reason string) bool {
	if !s.mustFinish(e) {
		return false
	}
	e = s.executions.Mut(e)
	e.updated, e.method.deferredCancel = s.now, cut(cancelText(reason))
	return true
}

// recheckDeferredCancel runs after each report of a function.
func (s *State) recheckDeferredCancel(e *execution) {
	if e.hasDeferredCancel() && !e.canceling() && s.waitsOnlyForEvents(e) {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemCancel, exec: e.id, reason: e.method.deferredCancel})
	}
}

// withdrawDeferredCancel runs when a retried caller waits for its child e again.
func (s *State) withdrawDeferredCancel(e *execution) {
	if e.hasDeferredCancel() {
		s.executions.Mut(e).method.deferredCancel = ""
	}
}

// waitsOnlyForEvents reports whether a function has processed all results, and all its open calls are unshielded waits for
// timers or messages. A timer that races a step does not satisfy this, because the step will end by itself.
func (s *State) waitsOnlyForEvents(e *execution) bool {
	x := e.function
	calls := int(e.openAll) - 1 - int(x.dropped)
	if fn, ok := s.functionTask(e); !ok || !fn.open() || calls <= 0 || x.acted < x.entries || len(s.heldRows(e, heldFin, heldFin, 1)) > 0 {
		return false
	}
	left := maxRetryScan
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: math.MaxUint32}) {
		if left--; id.Exec != e.id || left < 0 || calls == 0 {
			break
		}
		if !t.open() || !e.isCall(t) || s.callOf(t).call.dropped {
			continue
		}
		if s.nodeOf(e, t.node).Kind != def.Wait || s.callOf(t).call.shielded {
			break
		}
		calls--
	}
	s.spend((maxRetryScan - left) / effects.RowsPerUnit)
	return calls == 0
}

// callerTimedOut reports whether the time limit of an ancestor, or of its task for the child, has expired. Such a limit does
// not apply to that ancestor's compensations.
func (s *State) callerTimedOut(e *execution) bool {
	for p := s.parentOf(e); p != nil && p.undoes == e.undoes; e, p = p, s.parentOf(p) {
		t, ok := s.findTask(e.parent)
		if ok && t.status == TaskStatusTimedOut || p.status == TimedOut || p.compensating() && p.saga.status == TimedOut {
			return true
		}
	}
	return false
}
