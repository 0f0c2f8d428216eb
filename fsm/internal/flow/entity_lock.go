package flow

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each entity has a FIFO queue of its open calls, and only the first call can hold the lock. A step whose lease is
// revoked may still be running, so it blocks the next call until its worker reports or the lease expires.

// LeaveEntityQueue releases the lock or the position of a call, if it has one.
func LeaveEntityQueue(s *state.State, e *state.Execution) {
	if !e.InEntityQueue() {
		return
	}
	m := e.Method
	if c, _ := s.EntityQueues.Get(m.QueueKey()); c.Search.At != 0 {
		s.Due.Drop(c.Search)
	}
	s.EntityQueues.Drop(m.QueueKey())
	m.Turn, m.Holds = 0, false
	passLock(s, m.Entity)
}

// passLock gives a free lock to the first call. That call continues in a separate agenda item.
func passLock(s *state.State, id state.EntityID) {
	e, ok := s.QueuedAfter(id, 0)
	if _, _, blocked := s.BlockingLease(id); !ok || blocked || e.Method.Holds {
		return
	}
	e = s.Executions.Mut(e)
	e.Method.Holds = true
	RecheckBarrier(s, e)
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemAdmit, Exec: e.ID})
}

// methodsAbove returns the calls of methods among e and its ancestors, including those that are being deleted.
func methodsAbove(s *state.State, e *state.Execution) iter.Seq[*state.MethodCall] {
	return func(yield func(*state.MethodCall) bool) {
		for x, ok := e, true; ok; x, ok = s.Executions.Get(x.Parent.Exec) {
			if x.Method != nil && !yield(x.Method) {
				return
			}
		}
	}
}

// lockedAbove reports whether e or one of its ancestors holds the lock that a call needs.
func lockedAbove(s *state.State, e, call *state.Execution) bool {
	for m := range methodsAbove(s, e) {
		if m.Holds && call.Method != nil && m.Entity == call.Method.Entity {
			return true
		}
	}
	return false
}

// blockEntities runs before an attempt ends without its worker's report.
func blockEntities(s *state.State, e *state.Execution, t *state.Task) {
	if s.EntityQueues.Len() == 0 || t.Place != state.PlaceLeased || t.Job != state.JobNone || e.IsFunctionTask(t) {
		return
	}
	for m := range methodsAbove(s, e) {
		if expires := leaseExpiry(s, e, t); m.Holds && expires > s.Now {
			BlockEntity(s, state.EntityLeaseKey{Entity: m.Entity, Task: t.ID}, expires)
		}
	}
}

// BlockEntity keeps the next call from taking an entity's lock until the given time, or until UnblockEntity.
func BlockEntity(s *state.State, k state.EntityLeaseKey, until types.Millis) {
	if old, ok := s.EntityLeases.Get(k); ok {
		s.Due.Drop(old)
	}
	due := dispatch.NextDue(s, until)
	s.Due.Put(due, state.Owner{Kind: state.OwnerEntity, Task: k.Task, Limit: string(k.Entity)})
	s.EntityLeases.Put(k, due)
}

// unblockEntities runs when the worker of a revoked lease has finished. It reports whether the lease blocked an entity.
func unblockEntities(s *state.State, e *state.Execution, id types.TaskID) (blocked bool) {
	if s.EntityLeases.Len() == 0 {
		return false
	}
	for m := range methodsAbove(s, e) {
		blocked = UnblockEntity(s, state.EntityLeaseKey{Entity: m.Entity, Task: id}) || blocked
	}
	return blocked
}

// UnblockEntity removes a block, and passes the lock on if it is now free. It reports whether the block existed.
func UnblockEntity(s *state.State, k state.EntityLeaseKey) (blocked bool) {
	due, ok := s.EntityLeases.Get(k)
	if ok {
		s.Due.Drop(due)
		s.EntityLeases.Drop(k)
		passLock(s, k.Entity)
	}
	return ok
}

// lateReport handles a final report that would be rejected. If the lease of a finished execution blocks an entity, the
// report is acknowledged and its result is ignored, because a rejected command could not release the entity.
func lateReport(s *state.State, id types.TaskID, lease command.Lease, rej *command.Rejection) (command.Result, *command.Rejection) {
	if t, ok := s.FindTask(id); ok && t.Last == lease && s.ExecOf(t).Status.Terminal() && unblockEntities(s, s.ExecOf(t), id) {
		ReleaseRevokedLease(s, s.ExecOf(t), id)
		return command.Result{Exec: id.Exec, Task: id, Ignored: true}, nil
	}
	return command.Result{}, rej
}

// SuspectEntityDeadlock schedules a search after e has started to wait for a lock or for an existing execution.
func SuspectEntityDeadlock(s *state.State, e *state.Execution) {
	if s.EntityQueues.Len() > 1 && (e.HoldsEntity() || !e.Parent.IsZero() || len(e.Joiners) > 0) {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemEntityDeadlock, Exec: e.ID})
	}
}
