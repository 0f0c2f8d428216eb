package fsm

import (
	"cmp"
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/store"
)

// Each entity has a FIFO queue of its open calls, and only the first call can hold the lock. The lock is not a limit
// (quota.go), because limits lend their permits, skip paused executions, and admit compensations above their concurrency.
//
// A step whose lease is revoked may still be running. It gets a row in entityLeases, which blocks the next call until
// the worker reports or the lease would have expired. That row outlives the deletion or the restart of its execution.

const (
	// MaxEntityWaiters is the number of waiting calls at which an entity refuses the calls of clients.
	MaxEntityWaiters = 10_000
	// fullEntityRetry is the time that such a client should wait.
	fullEntityRetry Millis = 1000
)

// ownerEntity owns the timer of a revoked lease, or that of a deadlock search if the task has serial 0.
const ownerEntity ownerKind = 16

type entityQueueKey struct {
	entity entityID
	turn   uint64
}

type queuedCall struct {
	exec   ExecID
	search dueKey // the timer that repeats an incomplete deadlock search or a delivery from the outbox, or zero
}

func compareEntityQueue(a, b entityQueueKey) int {
	return cmp.Or(cmp.Compare(a.entity, b.entity), cmp.Compare(a.turn, b.turn))
}

func entityQueueFields(f *store.Codec, k *entityQueueKey, c *queuedCall) {
	store.Str(f, 1, &k.entity)
	store.Num(f, 2, &k.turn)
	execID(f, 3, &c.exec)
	store.Signed(f, 4, &c.search.at)
	store.Num(f, 5, &c.search.tie)
}

type entityLeaseKey struct {
	entity entityID
	task   TaskID
}

func compareEntityLease(a, b entityLeaseKey) int {
	return cmp.Or(cmp.Compare(a.entity, b.entity), a.task.Compare(b.task))
}

func entityLeaseFields(f *store.Codec, k *entityLeaseKey, expires *dueKey) {
	store.Str(f, 1, &k.entity)
	taskID(f, 2, &k.task)
	store.Signed(f, 3, &expires.at)
	store.Num(f, 4, &expires.tie)
}

// LeaseHint replaces Leased.Hints of a task that is already leased.
type LeaseHint struct {
	Task  TaskID
	Hints []Queue
}

func (m *methodCall) queueKey() entityQueueKey { return entityQueueKey{m.entity, m.turn} }

func (e *execution) inEntityQueue() bool  { return e.method != nil && e.method.turn != 0 }
func (e *execution) holdsEntity() bool    { return e.method != nil && e.method.holds }
func (e *execution) waitsForEntity() bool { return e.inEntityQueue() && !e.method.holds }

// queuedAfter returns the first call of an entity whose turn is above the given one.
func (s *State) queuedAfter(id entityID, turn uint64) (*execution, bool) {
	for k, c := range s.entityQueues.From(entityQueueKey{id, turn + 1}) {
		if k.entity == id {
			return s.executions.Get(c.exec)
		}
		break
	}
	return nil, false
}

func (s *State) lockHolder(id entityID) (*execution, bool) {
	e, ok := s.queuedAfter(id, 0)
	return e, ok && e.method.holds
}

// queuedBefore counts the calls before a position, including the holder.
func (s *State) queuedBefore(k entityQueueKey) int {
	return s.entityQueues.Rank(k) - s.entityQueues.Rank(entityQueueKey{entity: k.entity})
}

func (s *State) entityQueueLength(id entityID) int {
	return s.queuedBefore(entityQueueKey{id, math.MaxUint64})
}

// joinEntityQueue appends the call of a method to its entity's queue, unless it is there or is delayed. It ignores delayed
// calls and other executions, and returns the problem of an invalid key. The caller must be allowed to change e.
func (s *State) joinEntityQueue(e *execution) *Rejection {
	if e.inEntityQueue() || e.delayed() {
		return nil
	}
	entityType := s.entityTypeOf(s.planOf(e))
	if entityType == "" {
		e.method = nil // a restart may have replaced the definition
		return nil
	}
	key, rej := entityKeyOf(e.input.bytes())
	if rej != nil {
		return rej
	}
	if e.method == nil {
		e.method = &methodCall{entity: newEntityID(entityType, key)}
	}
	m := e.method
	_, queued := s.queuedAfter(m.entity, 0)
	_, _, blocked := s.blockingLease(m.entity)
	s.nextTie++
	m.turn, m.holds, m.waited = s.nextTie, !queued && !blocked, queued
	s.entityQueues.Put(m.queueKey(), queuedCall{exec: e.id})
	return nil
}

// awaitEntity runs when a call starts to wait for the lock. The hint lets the entry that ends the holder lease this call.
func (s *State) awaitEntity(e *execution) {
	s.suspectEntityDeadlock(e)
	if !e.parent.IsZero() || len(e.joiners) > 0 { // the cycle may include the permit of a policy
		s.suspectDeadlockAbove(e.id)
	}
	if holder, ok := s.lockHolder(e.method.entity); ok && s.queuedBefore(e.method.queueKey()) == 1 {
		if fn, ok := s.functionTask(holder); ok && fn.place == placeLeased {
			s.out.Hints = append(s.out.Hints, LeaseHint{Task: fn.id, Hints: s.hints(e, s.planOf(e).Reach)})
		} else if ok && s.nextWorkerCheck(holder, fn) != 0 { // It has no timer if it became ready in an earlier State version.
			s.arm(s.tasks.Mut(fn))
		}
	}
}

// leaveEntityQueue releases the lock or the position of a call, if it has one.
func (s *State) leaveEntityQueue(e *execution) {
	if !e.inEntityQueue() {
		return
	}
	m := e.method
	if c, _ := s.entityQueues.Get(m.queueKey()); c.search.at != 0 {
		s.due.Drop(c.search)
	}
	s.entityQueues.Drop(m.queueKey())
	m.turn, m.holds = 0, false
	s.passLock(m.entity)
}

// passLock gives a free lock to the first call. That call continues in a separate agenda item.
func (s *State) passLock(id entityID) {
	e, ok := s.queuedAfter(id, 0)
	if _, _, blocked := s.blockingLease(id); !ok || blocked || e.method.holds {
		return
	}
	e = s.executions.Mut(e)
	e.method.holds = true
	s.recheckBarrier(e)
	s.scratch.soon = append(s.scratch.soon, item{kind: itemAdmit, exec: e.id})
}

// blockingLease returns a revoked lease that keeps the next call from taking the lock.
func (s *State) blockingLease(id entityID) (task TaskID, expires Millis, ok bool) {
	for k, due := range s.entityLeases.From(entityLeaseKey{entity: id}) {
		return k.task, due.at, k.entity == id
	}
	return TaskID{}, 0, false
}

// methodsAbove returns the calls of methods among e and its ancestors, including those that are being deleted.
func (s *State) methodsAbove(e *execution) iter.Seq[*methodCall] {
	return func(yield func(*methodCall) bool) {
		for x, ok := e, true; ok; x, ok = s.executions.Get(x.parent.Exec) {
			if x.method != nil && !yield(x.method) {
				return
			}
		}
	}
}

// lockedAbove reports whether e or one of its ancestors holds the lock that a call needs.
func (s *State) lockedAbove(e, call *execution) bool {
	for m := range s.methodsAbove(e) {
		if m.holds && call.method != nil && m.entity == call.method.entity {
			return true
		}
	}
	return false
}

// blockEntities runs before an attempt ends without its worker's report.
func (s *State) blockEntities(e *execution, t *task) {
	if s.entityQueues.Len() == 0 || t.place != placeLeased || t.job != jobNone || e.isFunctionTask(t) {
		return
	}
	for m := range s.methodsAbove(e) {
		if expires := s.leaseExpiry(e, t); m.holds && expires > s.now {
			s.blockEntity(entityLeaseKey{m.entity, t.id}, expires)
		}
	}
}

func (s *State) blockEntity(k entityLeaseKey, until Millis) {
	if old, ok := s.entityLeases.Get(k); ok {
		s.due.Drop(old)
	}
	due := s.nextDue(until)
	s.due.Put(due, owner{kind: ownerEntity, task: k.task, limit: string(k.entity)})
	s.entityLeases.Put(k, due)
}

// unblockEntities runs when the worker of a revoked lease has finished. It reports whether the lease blocked an entity.
func (s *State) unblockEntities(e *execution, id TaskID) (blocked bool) {
	if s.entityLeases.Len() == 0 {
		return false
	}
	for m := range s.methodsAbove(e) {
		blocked = s.unblockEntity(entityLeaseKey{m.entity, id}) || blocked
	}
	return blocked
}

func (s *State) unblockEntity(k entityLeaseKey) (blocked bool) {
	due, ok := s.entityLeases.Get(k)
	if ok {
		s.due.Drop(due)
		s.entityLeases.Drop(k)
		s.passLock(k.entity)
	}
	return ok
}

// lateReport handles a final report that would be rejected. If the lease of a finished execution blocks an entity, the
// report is acknowledged and its result is ignored, because a rejected command could not release the entity.
func (s *State) lateReport(id TaskID, lease Lease, rej *Rejection) (Result, *Rejection) {
	if t, ok := s.findTask(id); ok && t.last == lease && s.execOf(t).status.Terminal() && s.unblockEntities(s.execOf(t), id) {
		s.releaseRevokedLease(s.execOf(t), id)
		return Result{Exec: id.Exec, Task: id, Ignored: true}, nil
	}
	return Result{}, rej
}

// fireEntity handles a timer of ownerEntity.
func (s *State) fireEntity(fired dueKey, o owner) {
	switch k := (entityLeaseKey{entityID(o.limit), o.task}); {
	case o.task.Serial == 0:
		e, _ := s.executions.Get(o.task.Exec)
		s.entityQueues.Put(e.method.queueKey(), queuedCall{exec: e.id})
		s.suspectEntityDeadlock(e)
		s.flushOutboxSoon(e)
	default:
		if next, postponed := s.postponeTimer(fired, o); postponed { // the worker could not learn of the revocation during an outage
			s.entityLeases.Put(k, next)
		} else {
			s.unblockEntity(k)
		}
	}
}

// postponeEntityTimer repeats a timer whose handler has panicked, so that the entity does not stay blocked.
func (s *State) postponeEntityTimer(o owner) {
	if o.task.Serial != 0 {
		s.blockEntity(entityLeaseKey{entityID(o.limit), o.task}, s.now+deadlockRetry)
	} else if e, ok := s.executions.Get(o.task.Exec); ok && e.inEntityQueue() {
		s.entityQueues.Put(e.method.queueKey(), queuedCall{exec: e.id})
		s.repeatEntitySearch(e)
	}
}
