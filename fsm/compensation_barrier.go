package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A compensation must not overtake the work that it undoes, wherever in the tree of executions that work runs:
//
//   - A descendant without compensations drains: it lets its running attempts finish before it ends.
//   - A parent counts its live children, including those whose task has ended or was deleted.
//   - An attempt that ends without its worker's report leaves a revoked lease, which lasts until it would have expired.
//
// The same barrier keeps an execution from releasing the permit of its policy too early.

// compensationsAwaitTree is the State version from which the barrier exists.
const compensationsAwaitTree = Version13

// maxRevokedLeases limits the revoked leases of one execution. Further ones are merged into the last.
const maxRevokedLeases = 16

// revokedLease is the lease of an attempt that has ended, and that its worker may still be running.
type revokedLease struct {
	task    TaskID // zero for merged leases
	expires Millis
}

func (l *revokedLease) fields(f *store.Codec) {
	taskID(f, 1, &l.task)
	store.Signed(f, 2, &l.expires)
}

// mutBarrier is mutSaga for an execution that may have no compensations.
func (e *execution) mutBarrier() *saga {
	if e.saga == nil {
		e.saga = &saga{barrierOnly: true}
	}
	return e.saga
}

// parentOf returns the parent of an execution, or nil if it has none in State.
func (s *State) parentOf(e *execution) *execution {
	if e.parent.IsZero() {
		return nil
	}
	if p, ok := s.find(e.parent.Exec); ok {
		return p
	}
	return nil
}

// keepsPermit reports whether e must keep the permit of its policy until all work in its tree has ended.
func (s *State) keepsPermit(e *execution) bool {
	if e.quotaState != quotaHolds || !e.quota.ofPolicy() || !s.since(compensationsAwaitTree) {
		return false
	}
	r := s.ruleOf(e.quota)
	return r.policy != nil && r.concurrency >= 0 && (r.policy.parsed.OnLimit == def.OnLimitCancelRunning || e.liveChildren > 0)
}

// hasBarrier reports whether e may have to wait for its tree. A function can register a compensation at any time.
func (s *State) hasBarrier(e *execution) bool {
	return e.function != nil || s.hasCompensations(e) || s.keepsPermit(e)
}

// drains reports whether a JSON execution waits for its running attempts and children before it ends without success.
func (s *State) drains(e *execution) bool {
	if e.function != nil || !s.since(compensationsAwaitTree) {
		return false
	}
	for ; e != nil; e = s.parentOf(e) {
		if !e.status.Terminal() && s.hasBarrier(e) {
			return true
		}
	}
	return false
}

// atBarrier reports whether e must wait for a live child, a revoked lease or its entity's lock before it compensates or ends.
func (s *State) atBarrier(e *execution) bool {
	busy := e.liveChildren > 0 || e.waitsForEntity() || s.lastRevoked(e).expires > s.now
	return busy && (s.pendingCompensations(e) > 0 || s.keepsPermit(e))
}

// lastRevoked returns the revoked lease that expires last, or the zero value. An outage extends it, because the
// worker cannot learn of the revocation meanwhile.
func (s *State) lastRevoked(e *execution) (last revokedLease) {
	if e.saga == nil {
		return last
	}
	for _, l := range e.saga.revoked {
		if l.expires = s.afterGrace(l.expires); l.expires > last.expires {
			last = l
		}
	}
	return last
}

// waitAtBarrier reports whether a compensating execution must wait, and sets its timer for the revoked leases.
func (s *State) waitAtBarrier(e *execution) bool {
	s.disarmExecution(e)
	if !s.atBarrier(e) {
		return false
	}
	if e.liveChildren > 0 && s.since(deadlocksIncludeBarriers) {
		s.suspectDeadlockAbove(e.id)
	}
	if at := s.lastRevoked(e).expires; at > s.now {
		e.due = s.nextDue(at)
		s.due.Put(e.due, owner{kind: ownerExecution, task: TaskID{Exec: e.id}})
	}
	return true
}

// recheckBarrier continues an execution that may be waiting at its barrier.
func (s *State) recheckBarrier(e *execution) {
	if e.compensating() && e.openAll == 0 && !e.advancing {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemAdvance, exec: e.id})
	}
}

// countChild adds an execution that starts or runs again to the live children of its parent.
func (s *State) countChild(e *execution) {
	if p := s.parentOf(e); p != nil && !p.status.Terminal() && !e.live && s.since(compensationsAwaitTree) {
		s.executions.Mut(e).live = true
		s.executions.Mut(p).liveChildren++
	}
}

// uncountChild removes an execution from the live children of its parent once its whole tree has ended, or it is
// deleted. That may also finish the trees of its ancestors.
func (s *State) uncountChild(e *execution) {
	for e.live && (e.sweep == sweepPurging || e.status.Terminal() && e.sweep == sweepNone && e.liveChildren == 0) {
		s.executions.Mut(e).live = false
		p, ok := s.executions.Get(e.parent.Exec)
		if !ok {
			return
		}
		e = s.executions.Mut(p)
		if e.liveChildren = count(e.liveChildren, -1); e.liveChildren > 0 {
			return
		}
		s.recheckBarrier(e)
		if e.status.Terminal() && e.sweep == sweepNone && e.dormant == 0 && !e.gone { // the child has delayed its archiving
			s.rests(e, s.now)
		}
	}
}

// updateBarriers runs before an attempt ends with a status.
func (s *State) updateBarriers(e *execution, t *task, status TaskStatus) {
	overruled := t.unfenced && t.shortLease != 0 // a worker with a short lease always reports with that lease
	if status == TaskStatusTimedOut || status == TaskStatusCanceled || overruled {
		s.revokeLease(e, t)
	}
	if status != TaskStatusCompleted || t.retriedOf == 0 {
		return
	}
	// An operator has stopped the earlier attempt, and its work has now completed under the same idempotency key.
	if earlier, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); ok && earlier.status == TaskStatusCanceled {
		s.releaseRevokedLease(e, earlier.id)
	}
}

// revokeLease runs before an attempt ends without its worker's report. It adds the lease to the barriers of the
// attempt's execution and of its ancestors.
func (s *State) revokeLease(e *execution, t *task) {
	s.blockEntities(e, t)
	if t.place != placeLeased || t.job != jobNone || e.isFunctionTask(t) || s.isUndoTask(e, t) || !s.since(compensationsAwaitTree) {
		return
	}
	lease := revokedLease{task: t.id, expires: s.leaseExpiry(e, t)}
	for ; e != nil && lease.expires > s.now; e = s.parentOf(e) {
		if e.loaded() || !s.hasBarrier(e) {
			continue
		}
		x := s.executions.Mut(e).mutBarrier()
		x.revoked = slices.DeleteFunc(slices.Clone(x.revoked), func(l revokedLease) bool { return l.expires <= s.now })
		if n := len(x.revoked); n == maxRevokedLeases {
			x.revoked[n-1] = revokedLease{expires: max(x.revoked[n-1].expires, lease.expires)}
		} else {
			x.revoked = append(x.revoked, lease)
		}
	}
}

// leaseExpiry returns the time at which a lease expires without a renewal, or 0 if it has no such limit.
func (s *State) leaseExpiry(e *execution, t *task) (at Millis) {
	n := s.nodeOf(e, t.node)
	list, length := s.deadlines(t, n, s.typeOfTask(t, n))
	for _, d := range list[:length] {
		if (d.what == dueLease || d.what == dueShortLease || d.what == dueResponse) && (at == 0 || d.at < at) {
			at = d.at
		}
	}
	return at
}

// releaseRevokedLease removes the lease of an attempt from all barriers, because its worker has finished.
func (s *State) releaseRevokedLease(e *execution, id TaskID) {
	if s.unblockEntities(e, id) {
		e, _ = s.executions.Get(e.id) // it may have received the lock
	}
	ofTask := func(l revokedLease) bool { return l.task == id }
	for ; e != nil; e = s.parentOf(e) {
		if e.saga != nil && !e.loaded() && slices.ContainsFunc(e.saga.revoked, ofTask) {
			e = s.executions.Mut(e)
			e.saga.revoked = slices.DeleteFunc(slices.Clone(e.saga.revoked), ofTask)
			s.recheckBarrier(e)
		}
	}
}

// awaitsJoined reports whether t has joined an execution by its idempotency key, and has a compensation. That
// execution is not a child and cannot be canceled, so the compensation waits for its end.
func (s *State) awaitsJoined(e *execution, t *task) bool {
	joined, ok := s.find(t.child)
	if !ok || joined.parent == t.id || e.function != nil || !s.since(compensationsAwaitTree) {
		return false
	}
	c, _ := s.compensationOf(e, t)
	return c != nil && !c.OnlyIfCompleted
}
