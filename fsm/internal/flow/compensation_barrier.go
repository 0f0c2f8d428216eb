package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A compensation must not overtake the work that it undoes, wherever in the tree of executions that work runs:
//
//   - A descendant without compensations drains: it lets its running attempts finish before it ends.
//   - A parent counts its live children, including those whose task has ended or was deleted.
//   - An attempt that ends without its worker's report leaves a revoked lease, which lasts until it would have expired.
//
// The same barrier keeps an execution from releasing the permit of its policy too early.

// maxRevokedLeases limits the revoked leases of one execution. Further ones are merged into the last.
const maxRevokedLeases = 16

// hasBarrier reports whether e may have to wait for its tree. A function can register a compensation at any time.
func hasBarrier(s *state.State, e *state.Execution) bool {
	return e.Function != nil || s.HasCompensations(e) || dispatch.KeepsPermit(s, e)
}

// Drains reports whether a JSON execution waits for its running attempts and children before it ends without success.
func Drains(s *state.State, e *state.Execution) bool {
	if e.Function != nil || !s.Since(state.CompensationsAwaitTree) {
		return false
	}
	for ; e != nil; e = s.ParentOf(e) {
		if !e.Status.Terminal() && hasBarrier(s, e) {
			return true
		}
	}
	return false
}

// waitAtBarrier reports whether a compensating execution must wait, and sets its timer for the revoked leases.
func waitAtBarrier(s *state.State, e *state.Execution) bool {
	dispatch.DisarmExecution(s, e)
	if !dispatch.AtBarrier(s, e) {
		return false
	}
	if e.LiveChildren > 0 && s.Since(dispatch.DeadlocksIncludeBarriers) {
		dispatch.SuspectDeadlockAbove(s, e.ID)
	}
	if at := dispatch.LastRevoked(s, e).Expires; at > s.Now {
		e.Due = dispatch.NextDue(s, at)
		s.Due.Put(e.Due, state.Owner{Kind: dispatch.OwnerExecution, Task: types.TaskID{Exec: e.ID}})
	}
	return true
}

// RecheckBarrier continues an execution that may be waiting at its barrier.
func RecheckBarrier(s *state.State, e *state.Execution) {
	if e.Compensating() && e.OpenAll == 0 && !e.Advancing {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemAdvance, Exec: e.ID})
	}
}

// CountChild adds an execution that starts or runs again to the live children of its parent.
func CountChild(s *state.State, e *state.Execution) {
	if p := s.ParentOf(e); p != nil && !p.Status.Terminal() && !e.Live && s.Since(state.CompensationsAwaitTree) {
		s.Executions.Mut(e).Live = true
		s.Executions.Mut(p).LiveChildren++
	}
}

// uncountChild removes an execution from the live children of its parent once its whole tree has ended, or it is
// deleted. That may also finish the trees of its ancestors.
func uncountChild(s *state.State, e *state.Execution) {
	for e.Live && (e.Sweep == state.SweepPurging || e.Status.Terminal() && e.Sweep == state.SweepNone && e.LiveChildren == 0) {
		s.Executions.Mut(e).Live = false
		p, ok := s.Executions.Get(e.Parent.Exec)
		if !ok {
			return
		}
		e = s.Executions.Mut(p)
		if e.LiveChildren = state.AddCount(e.LiveChildren, -1); e.LiveChildren > 0 {
			return
		}
		RecheckBarrier(s, e)
		if e.Status.Terminal() && e.Sweep == state.SweepNone && e.Dormant == 0 && !e.Gone { // the child has delayed its archiving
			s.SetDormant(e, s.Now)
		}
	}
}

// updateBarriers runs before an attempt ends with a status.
func updateBarriers(s *state.State, e *state.Execution, t *state.Task, status types.TaskStatus) {
	overruled := t.Unfenced && t.ShortLease != 0 // a worker with a short lease always reports with that lease
	if status == types.TaskStatusTimedOut || status == types.TaskStatusCanceled || overruled {
		RevokeLease(s, e, t)
	}
	if status != types.TaskStatusCompleted || t.RetriedOf == 0 {
		return
	}
	// An operator has stopped the earlier attempt, and its work has now completed under the same idempotency key.
	if earlier, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); ok && earlier.Status == types.TaskStatusCanceled {
		ReleaseRevokedLease(s, e, earlier.ID)
	}
}

// RevokeLease runs before an attempt ends without its worker's report. It adds the lease to the barriers of the
// attempt's execution and of its ancestors.
func RevokeLease(s *state.State, e *state.Execution, t *state.Task) {
	blockEntities(s, e, t)
	if t.Place != state.PlaceLeased || t.Job != state.JobNone || e.IsFunctionTask(t) || s.IsUndoTask(e, t) && !e.ForwardOnly() || !s.Since(state.CompensationsAwaitTree) {
		return
	}
	lease := state.RevokedLease{Task: t.ID, Expires: leaseExpiry(s, e, t)}
	for ; e != nil && lease.Expires > s.Now; e = s.ParentOf(e) {
		if e.Loaded() || !hasBarrier(s, e) {
			continue
		}
		x := s.Executions.Mut(e).MutBarrier()
		x.Revoked = slices.DeleteFunc(slices.Clone(x.Revoked), func(l state.RevokedLease) bool { return l.Expires <= s.Now })
		if n := len(x.Revoked); n == maxRevokedLeases {
			x.Revoked[n-1] = state.RevokedLease{Expires: max(x.Revoked[n-1].Expires, lease.Expires)}
		} else {
			x.Revoked = append(x.Revoked, lease)
		}
	}
}

// leaseExpiry returns the time at which a lease expires without a renewal, or 0 if it has no such limit.
func leaseExpiry(s *state.State, e *state.Execution, t *state.Task) (at types.Millis) {
	n := s.NodeOf(e, t.Node)
	list, length := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	for _, d := range list[:length] {
		if (d.What == dispatch.DueLease || d.What == dispatch.DueShortLease || d.What == dispatch.DueResponse) && (at == 0 || d.At < at) {
			at = d.At
		}
	}
	return at
}

// ReleaseRevokedLease removes the lease of an attempt from all barriers, because its worker has finished.
func ReleaseRevokedLease(s *state.State, e *state.Execution, id types.TaskID) {
	if unblockEntities(s, e, id) {
		e, _ = s.Executions.Get(e.ID) // it may have received the lock
	}
	ofTask := func(l state.RevokedLease) bool { return l.Task == id }
	for ; e != nil; e = s.ParentOf(e) {
		if e.Saga != nil && !e.Loaded() && slices.ContainsFunc(e.Saga.Revoked, ofTask) {
			e = s.Executions.Mut(e)
			e.Saga.Revoked = slices.DeleteFunc(slices.Clone(e.Saga.Revoked), ofTask)
			RecheckBarrier(s, e)
		}
	}
}

// awaitsJoined reports whether t has joined an execution by its idempotency key, and has a compensation. That
// execution is not a child and cannot be canceled, so the compensation waits for its end.
func awaitsJoined(s *state.State, e *state.Execution, t *state.Task) bool {
	joined, ok := s.Find(t.Child)
	if !ok || joined.Parent == t.ID || e.Function != nil || !s.Since(state.CompensationsAwaitTree) {
		return false
	}
	c, _ := s.CompensationOf(e, t)
	return c != nil && !c.OnlyIfCompleted
}
