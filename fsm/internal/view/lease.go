package view

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Runs reports whether a lease may still finish its task, as far as v knows: of a lease
// that was given after it v knows nothing, and the zero View knows of none.
func (v View) Runs(id types.TaskID, lease command.Lease) bool {
	if v.of == nil || !v.HasSeen(lease) {
		return true
	}
	t, ok := StateOf(v).FindTask(id)
	return ok && t.Lease == lease && !StateOf(v).ExecOf(t).Over(t)
}

// HasSeen reports whether the View includes the entry that may have granted a lease.
//
//go:noinline
func (v View) HasSeen(lease command.Lease) bool { return leaseIndex(lease) <= StateOf(v).Index }

// CheckFunctionLease rejects a lease that is not the current lease of a function, an inline step or a replay job in one of the queues.
func (v View) CheckFunctionLease(id types.TaskID, lease command.Lease, queues []command.Queue) *command.Rejection {
	s := StateOf(v)
	t, ok := s.FindTask(id)
	if !ok {
		return state.NoTask(id)
	}
	e := s.ExecOf(t)
	if q, ok := s.Queues.Get(t.Queue); !ok || !slices.Contains(queues, q.Name) || !e.IsFunctionTask(t) && !s.IsInlineStep(e, t) && !e.IsReplayJob() {
		return command.Reject(command.Conflict, "task ", id.String(), " is not a function or an inline step in one of this worker's queues")
	}
	if t.Lease != lease || lease == 0 || e.Over(t) {
		return dispatch.StaleLease(e, t, lease)
	}
	return nil
}

// HeldAt gives the leases in all namespaces that were granted to slots of one start of a node: the slot, the task and the
// lease of each.
//
//go:noinline
func (v View) HeldAt(node types.NodeID, boot uint32) iter.Seq[command.Leased] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.Leased) bool) bool {
		for k, lease := range s.Leases.From(state.LeaseKey{Node: node, Boot: boot}) {
			if k.Node != node || k.Boot != boot {
				break
			}
			if t, ok := s.Tasks.Get(k.Task); ok && !yield(command.Leased{Slot: t.Holder, Task: k.Task, Lease: lease}) {
				return false
			}
		}
		return true
	})
}

// HeldElsewhere gives the leases in all namespaces that workers have by other nodes than one, or by earlier
// starts of it: the worker, the task and the lease of each. It leaves out local steps, whose holder is
// the slot of their function and says nothing about the worker's current node.
//
//go:noinline
func (v View) HeldElsewhere(node types.NodeID, boot uint32) iter.Seq[command.Leased] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.Leased) bool) bool {
		for k, lease := range s.Leases.All() {
			if k.Node == node && k.Boot == boot {
				continue
			}
			if t, ok := s.Tasks.Get(k.Task); ok && !t.Local && !yield(command.Leased{Worker: t.Worker, Task: k.Task, Lease: lease}) {
				return false
			}
		}
		return true
	})
}

// LocalSteps returns the local steps that were leased under a function's lease and are still leased. Only the fields
// Task, Lease, Ref and ResponseMillis are set. ok is false if the lease is known to have ended, or if its task is not a function.
//
//go:noinline
func (v View) LocalSteps(id types.TaskID, lease command.Lease) (steps []command.Leased, ok bool) {
	if v.of == nil || !v.HasSeen(lease) {
		return nil, true
	}
	s := StateOf(v)
	fn, ok := s.FindTask(id)
	if !ok || fn.Lease != lease || !s.ExecOf(fn).IsFunctionTask(fn) {
		return nil, false
	}
	e, first := s.ExecOf(fn), state.LeaseKey{Node: fn.Holder.Node, Boot: fn.Holder.Boot, Task: types.TaskID{Exec: id.Exec}}
	for k := range s.Leases.From(first) {
		if k.Node != first.Node || k.Boot != first.Boot || k.Task.Exec != id.Exec {
			break
		}
		if t, _ := s.Tasks.Get(k.Task); t.Local && t.Holder == fn.Holder {
			steps = append(steps, command.Leased{Task: t.ID, Lease: t.Lease, Ref: render.VisibleRef(s, t),
				ResponseMillis: t.RenewalTime(build.TypeOfTask(s, t, s.NodeOf(e, t.Node)))})
		}
	}
	return steps, true
}

// ShortLeases returns the short leases in all namespaces that were last renewed before a time. Only the fields Worker, Task and
// Lease are set.
//
//go:noinline
func (v View) ShortLeases(renewedBefore types.Millis) iter.Seq[command.Leased] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.Leased) bool) bool {
		for k, lease := range s.Leases.All() {
			t, _ := s.Tasks.Get(k.Task)
			if t.ShortLease == 0 || max(t.Updated, t.Granted) >= renewedBefore || s.ExecOf(t).Over(t) {
				continue
			}
			if !yield(command.Leased{Worker: t.Worker, Task: t.ID, Lease: lease}) {
				return false
			}
		}
		return true
	})
}

// QueuesWithReturnedTasks selects the queues that may hold a ready task which a worker has returned, and which has a
// poll timeout. The result is empty before command.ReturnsRestartPollTimeouts.
//
//go:noinline
func (v View) QueuesWithReturnedTasks(worker string, among []command.Queue) (queues []command.Queue) {
	for _, q := range StateOf(v).Queues.All() {
		if q.Ready > 0 && q.ReturnIndex(worker) >= 0 && slices.Contains(among, q.Name) {
			queues = append(queues, q.Name)
		}
	}
	return queues
}

// leaseIndex returns the index of the entry that granted a lease.
func leaseIndex(lease command.Lease) uint64 { return uint64(lease) >> 14 & state.MaxLeaseIndex }
