package function

import (
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each entity has a FIFO queue of its open calls, and only the first call can hold the lock. The lock is not a
// concurrency limit, because limits lend their permits, skip paused executions, and admit compensations above their
// concurrency.
//
// A step whose lease is revoked may still be running. It gets a row in EntityLeases, which blocks the next call until
// the worker reports or the lease would have expired. That row outlives the deletion or the restart of its execution.

const (
	// MaxEntityWaiters is the number of waiting calls at which an entity refuses the calls of clients.
	MaxEntityWaiters = 10_000
	// fullEntityRetry is the time that such a client should wait.
	fullEntityRetry types.Millis = 1000
)

// EntityCallsBefore counts the calls before a position, including the holder.
func EntityCallsBefore(s *state.State, k state.EntityQueueKey) int {
	return s.EntityQueues.Rank(k) - s.EntityQueues.Rank(state.EntityQueueKey{Entity: k.Entity})
}

// EntityQueueLength returns the number of calls in an entity's queue, including the holder of the lock.
func EntityQueueLength(s *state.State, id state.EntityID) int {
	return EntityCallsBefore(s, state.EntityQueueKey{Entity: id, Turn: math.MaxUint64})
}

// awaitEntity runs when a call starts to wait for the lock. The hint lets the entry that ends the holder lease this call.
func awaitEntity(s *state.State, e *state.Execution) {
	flow.SuspectEntityDeadlock(s, e)
	if !e.Parent.IsZero() || len(e.Joiners) > 0 { // the cycle may include the permit of a policy
		dispatch.SuspectDeadlockAbove(s, e.ID)
	}
	if holder, ok := s.LockHolder(e.Method.Entity); ok && EntityCallsBefore(s, e.Method.QueueKey()) == 1 {
		if fn, ok := s.FunctionTask(holder); ok && fn.Place == state.PlaceLeased {
			s.Out.Hints = append(s.Out.Hints, state.LeaseHint{Task: fn.ID, Hints: dispatch.QueueHints(s, e, s.PlanOf(e).Reach)})
		} else if ok && dispatch.NextWorkerCheck(s, holder, fn) != 0 { // It has no timer if it became ready in an earlier State version.
			dispatch.ArmTask(s, s.Tasks.Mut(fn))
		}
	}
}

// FireEntityTimer handles a timer of state.OwnerEntity.
func FireEntityTimer(s *state.State, fired state.DueKey, o state.Owner) {
	switch k := (state.EntityLeaseKey{Entity: state.EntityID(o.Limit), Task: o.Task}); {
	case o.Task.Serial == 0:
		e, _ := s.Executions.Get(o.Task.Exec)
		s.EntityQueues.Put(e.Method.QueueKey(), state.QueuedCall{Exec: e.ID})
		flow.SuspectEntityDeadlock(s, e)
		flushOutboxSoon(s, e)
	default:
		if next, postponed := dispatch.PostponeTimer(s, fired, o); postponed { // the worker could not learn of the revocation during an outage
			s.EntityLeases.Put(k, next)
		} else {
			flow.UnblockEntity(s, k)
		}
	}
}

// PostponeEntityTimer repeats a timer whose handler has panicked, so that the entity does not stay blocked.
func PostponeEntityTimer(s *state.State, o state.Owner) {
	if o.Task.Serial != 0 {
		flow.BlockEntity(s, state.EntityLeaseKey{Entity: state.EntityID(o.Limit), Task: o.Task}, s.Now+dispatch.DeadlockRetry)
	} else if e, ok := s.Executions.Get(o.Task.Exec); ok && e.InEntityQueue() {
		s.EntityQueues.Put(e.Method.QueueKey(), state.QueuedCall{Exec: e.ID})
		repeatEntitySearch(s, e)
	}
}

// A call takes the lock even if no worker serves its method, for example if a deployment has removed the method of a timer.
// Such a call blocks its key, so it is listed as stalled until a worker leases it.

// WorkerRestartTime is the wait before a stall if no method of the entity type has a worker, as during a restart.
const WorkerRestartTime = 4 * state.ActiveFor

// CheckMethodWorkers stalls the ready task of a method if its queue has no worker. The caller may change t.
func CheckMethodWorkers(s *state.State, e *state.Execution, t *state.Task) {
	waited := s.Now - t.Ready
	if dispatch.NextWorkerCheck(s, e, t) == 0 || waited < state.ActiveFor {
		return
	}
	q, _ := s.Queues.Get(t.Queue)
	if q.Paused || q.Leased > 0 || s.RecentlyPolled(q) || waited < WorkerRestartTime && !hasEntityWorker(s, s.PlanOf(e).Entity) {
		return
	}
	t.ChangeRare(func(r *state.RareState) { r.Stalls++ })
	t.Reason = command.Truncate(command.Join(state.UnservedPrefix, command.Quote(string(q.Name)), ", and this call holds the lock of its entity; serve this version of the method, ",
		"or run `pawl execution cancel --force ", e.ID.String(), "`"))
	s.Stalled.Put(t.ID, s.PlanOf(e).Name)
}

// hasEntityWorker reports whether a worker without a domain serves the highest version of any method of an entity type.
func hasEntityWorker(s *state.State, entityType string) bool {
	x, _ := s.EntityTypes.Get(entityType)
	s.Spend(len(x.Methods) / state.TasksReadPerUnit)
	for _, method := range x.Methods {
		if p := render.PlanNamed(s, command.Join(entityType, ".", method), 0); p != nil {
			if q, ok := s.FindQueue(command.Queue(def.FunctionQueue(p.Name, p.Version))); ok && s.RecentlyPolled(q) {
				return true
			}
		}
	}
	return false
}
