package view

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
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

// HeldAt gives the leases that were granted to slots of one start of a node: the slot, the task and the
// lease of each.
//
//go:noinline
func (v View) HeldAt(node types.NodeID, boot uint32) iter.Seq[command.Leased] {
	return func(yield func(command.Leased) bool) {
		for k, lease := range StateOf(v).Leases.From(state.LeaseKey{Node: node, Boot: boot}) {
			if k.Node != node || k.Boot != boot {
				return
			}
			if t, ok := StateOf(v).Tasks.Get(k.Task); ok && !yield(command.Leased{Slot: t.Holder, Task: k.Task, Lease: lease}) {
				return
			}
		}
	}
}

// HeldElsewhere gives the leases that workers have by other nodes than one, or by earlier
// starts of it: the worker, the task and the lease of each. It leaves out local steps, whose holder is
// the slot of their function and says nothing about the worker's current node.
//
//go:noinline
func (v View) HeldElsewhere(node types.NodeID, boot uint32) iter.Seq[command.Leased] {
	return func(yield func(command.Leased) bool) {
		for k, lease := range StateOf(v).Leases.All() {
			if k.Node == node && k.Boot == boot {
				continue
			}
			if t, ok := StateOf(v).Tasks.Get(k.Task); ok && !t.Local && !yield(command.Leased{Worker: t.Worker, Task: k.Task, Lease: lease}) {
				return
			}
		}
	}
}

// ShortLeases returns the short leases that were last renewed before a time. Only the fields Worker, Task and
// Lease are set.
//
//go:noinline
func (v View) ShortLeases(renewedBefore types.Millis) iter.Seq[command.Leased] {
	return func(yield func(command.Leased) bool) {
		for k, lease := range StateOf(v).Leases.All() {
			t, _ := StateOf(v).Tasks.Get(k.Task)
			if t.ShortLease == 0 || max(t.Updated, t.Granted) >= renewedBefore || StateOf(v).ExecOf(t).Over(t) {
				continue
			}
			if !yield(command.Leased{Worker: t.Worker, Task: t.ID, Lease: lease}) {
				return
			}
		}
	}
}

// leaseIndex returns the index of the entry that granted a lease.
func leaseIndex(lease command.Lease) uint64 { return uint64(lease) >> 14 & state.MaxLeaseIndex }
