package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Entities checks that the queues match their calls, and that exactly the first call of each holds the lock.
func Entities(s *state.State) error {
	var previous state.EntityID
	for k, c := range s.EntityQueues.All() {
		e, ok := s.Executions.Get(c.Exec)
		_, _, blocked := s.BlockingLease(k.Entity)
		switch isFirst := k.Entity != previous; {
		case !ok || e.Method == nil || e.Method.QueueKey() != k:
			return state.InvariantError("the queue of ", string(k.Entity), " has a row without a call")
		case e.Method.Holds && !isFirst:
			return state.InvariantError("execution ", e.ID.String(), ": holds a lock, and is not first in its queue")
		case !e.Method.Holds && isFirst && !blocked:
			return state.InvariantError("execution ", e.ID.String(), ": waits for a free lock")
		case c.Search.At != 0 && !s.Due.Has(c.Search):
			return state.InvariantError("execution ", e.ID.String(), ": its deadlock search has no timer")
		}
		previous = k.Entity
	}
	for k, due := range s.EntityLeases.All() {
		if !s.Due.Has(due) {
			return state.InvariantError("the revoked lease of ", k.Task.String(), " blocks an entity without a timer")
		}
	}
	return entityStates(s)
}

// entityStates checks the stored states, and their counts by state version.
func entityStates(s *state.State) error {
	counts := map[command.TypeVersion]int64{}
	for id, x := range s.Entities.All() {
		entityType, _ := id.Split()
		if x.State.Size() == 0 || x.Revision == 0 || !s.EntityTypes.Has(entityType) {
			return state.InvariantError("entity ", string(id), " has no state, no revision or no type")
		}
		if x.Version != 0 {
			counts[command.TypeVersion{Type: entityType, Version: x.Version}]++
		}
	}
	listed := 0
	for name, x := range s.EntityTypes.All() {
		for _, c := range x.History.Counts {
			if listed++; c.Count == 0 || c.Count != counts[command.TypeVersion{Type: name, Version: c.Version}] {
				return state.InvariantError("entity type ", name, " has a wrong count for state version ", command.Itoa(int64(c.Version)))
			}
		}
	}
	if listed != len(counts) {
		return state.InvariantError("the state version of an entity is missing from the counts of its type")
	}
	return nil
}

// verifyMethod checks that a call runs only under its lock, and that it releases the lock.
func verifyMethod(s *state.State, e *state.Execution) error {
	switch m := e.Method; {
	case m == nil:
	case m.Turn != 0 && !s.EntityQueues.Has(m.QueueKey()), m.Turn == 0 && (m.Holds || !e.Status.Terminal()):
		return state.InvariantError("is missing from the queue of its entity")
	case e.Status.Terminal() && (m.Turn != 0 && e.Sweep == state.SweepNone || m.Deletes || m.State.Size() > 0):
		return state.InvariantError("has ended, and still has a position in a queue or an uncommitted state")
	case e.HasStagedCalls() && !m.Holds:
		return state.InvariantError("has released its lock before its outbox was empty")
	case e.WaitsForEntity() && e.OpenAll > 0 && e.ParkedTask == 0:
		return state.InvariantError("has open tasks without the lock of its entity")
	case m.Holds && e.ParkedTask != 0 && flow.MayRun(s, e) && !hasItem(s, e, state.ItemAdmit):
		return state.InvariantError("holds the lock of its entity, and nothing will start it")
	}
	return nil
}

// ownsEntityTimer reports whether a revoked lease or a queued call refers to a timer.
func ownsEntityTimer(s *state.State, k state.DueKey, o state.Owner) bool {
	if e, ok := s.Executions.Get(o.Task.Exec); ok && o.Task.Serial == 0 && e.InEntityQueue() {
		c, _ := s.EntityQueues.Get(e.Method.QueueKey())
		return c.Search == k
	}
	due, _ := s.EntityLeases.Get(state.EntityLeaseKey{Entity: state.EntityID(o.Limit), Task: o.Task})
	return due == k
}

// verifyStaged checks that the outbox of a method will begin or discard a staged execution.
func verifyStaged(s *state.State, e *state.Execution) error {
	if !e.IsStaged() || e.Status.Terminal() {
		return nil
	}
	t, ok := s.Tasks.Get(e.Options().StagedBy)
	if !ok || !e.Delayed() || e.Due.At != 0 || !s.ExecOf(t).HasStagedCalls() || !s.CallOf(t).Call.Options().Staged {
		return state.InvariantError("is staged, but has begun or is in no outbox")
	}
	return nil
}
