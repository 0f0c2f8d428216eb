package dispatch

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RecordedEntityState returns the state with which a call has begun, or nil.
func RecordedEntityState(s *state.State, e *state.Execution) []byte {
	if e.Method != nil {
		if t, ok := s.LatestOf(e, def.EntityRef); ok {
			return t.Output.Bytes()
		}
	}
	return nil
}

// completeMethodLease adds the state and the queue of the next call to the lease of a method.
func completeMethodLease(s *state.State, e *state.Execution, l *command.Leased) {
	if next, ok := s.QueuedAfter(e.Method.Entity, e.Method.Turn); ok {
		l.Hints = QueueHints(s, next, s.PlanOf(next).Reach)
	} else if e.Method.Waited { // the key is contended, so another call may be about to commit
		l.Hints = []command.Queue{l.Queue}
	}
	if l.Replay {
		return
	}
	if l.EntityState = RecordedEntityState(s, e); expr.HasEncrypted(l.EntityState) { // a read of the calls decrypts it
		l.EntityState, l.Replay = nil, true
	}
}

// RegisteredEntityType returns EntityTypeOf the highest version of a name, and whether the name is registered.
func RegisteredEntityType(s *state.State, name string) (entity string, registered bool) {
	d, ok := build.LookupDefinition(s, name, 0)
	if !ok {
		return "", false
	}
	p, _ := s.Plans.Get(d.Plan)
	return s.EntityTypeOf(p.Compiled), true
}

// IsMethodName reports whether the highest registered version of a name is a method of an entity.
func IsMethodName(s *state.State, name string) bool {
	entity, _ := RegisteredEntityType(s, name)
	return entity != ""
}

// unservedMethodsStall is the State version from which a call is listed as stalled if it holds the lock of its entity
// and no worker serves its method.
const unservedMethodsStall = command.Version18

// maxWorkerCheckInterval limits the interval between checks. The interval doubles, so that a backlog needs few timers.
const maxWorkerCheckInterval types.Millis = 300_000

// NextWorkerCheck returns the time at which function.CheckMethodWorkers must run for t, or 0.
func NextWorkerCheck(s *state.State, e *state.Execution, t *state.Task) types.Millis {
	if !e.HoldsEntity() || t.Place != state.PlaceReady || !e.IsFunctionTask(t) || t.Stalls() > 0 || !s.Since(unservedMethodsStall) {
		return 0
	}
	return s.Now + min(max(state.ActiveFor, s.Now-t.Ready), maxWorkerCheckInterval)
}

// clearUnservedStall runs when a worker leases the task of a method. The caller may change t.
func clearUnservedStall(s *state.State, t *state.Task) {
	if t.Stalls() > 0 && strings.HasPrefix(t.Reason, state.UnservedPrefix) && s.Since(unservedMethodsStall) {
		t.Reason = ""
		s.ClearStall(t)
	}
}

// JoinEntityQueue appends the call of a method to its entity's queue, unless it is there or is delayed. It ignores delayed
// calls and other executions, and returns the problem of an invalid key. The caller must be allowed to change e.
func JoinEntityQueue(s *state.State, e *state.Execution) *command.Rejection {
	if e.InEntityQueue() || e.Delayed() {
		return nil
	}
	entityType := s.EntityTypeOf(s.PlanOf(e))
	if entityType == "" {
		e.Method = nil // a restart may have replaced the definition
		return nil
	}
	key, rej := state.EntityKeyOf(e.Input.Bytes())
	if rej != nil {
		return rej
	}
	if e.Method == nil {
		e.Method = &state.MethodCall{Entity: state.NewEntityID(entityType, key)}
	}
	m := e.Method
	_, queued := s.QueuedAfter(m.Entity, 0)
	_, _, blocked := s.BlockingLease(m.Entity)
	s.NextTie++
	m.Turn, m.Holds, m.Waited = s.NextTie, !queued && !blocked, queued
	s.EntityQueues.Put(m.QueueKey(), state.QueuedCall{Exec: e.ID})
	return nil
}
