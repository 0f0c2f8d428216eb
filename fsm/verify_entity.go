package fsm

// verifyEntities checks that the queues match their calls, and that exactly the first call of each holds the lock.
func (s *State) verifyEntities() error {
	var previous entityID
	for k, c := range s.entityQueues.All() {
		e, ok := s.executions.Get(c.exec)
		_, _, blocked := s.blockingLease(k.entity)
		switch isFirst := k.entity != previous; {
		case !ok || e.method == nil || e.method.queueKey() != k:
			return broken("the queue of ", string(k.entity), " has a row without a call")
		case e.method.holds && !isFirst:
			return broken("execution ", e.id.String(), ": holds a lock, and is not first in its queue")
		case !e.method.holds && isFirst && !blocked:
			return broken("execution ", e.id.String(), ": waits for a free lock")
		case c.search.at != 0 && !s.due.Has(c.search):
			return broken("execution ", e.id.String(), ": its deadlock search has no timer")
		}
		previous = k.entity
	}
	for k, due := range s.entityLeases.All() {
		if !s.due.Has(due) {
			return broken("the revoked lease of ", k.task.String(), " blocks an entity without a timer")
		}
	}
	for id, x := range s.entities.All() {
		if entityType, _ := id.split(); x.state.size() == 0 || x.revision == 0 || !s.entityTypes.Has(entityType) {
			return broken("entity ", string(id), " has no state, no revision or no type")
		}
	}
	return nil
}

// verifyMethod checks that a call runs only under its lock, and that it releases the lock.
func (s *State) verifyMethod(e *execution) error {
	switch m := e.method; {
	case m == nil:
	case m.turn != 0 && !s.entityQueues.Has(m.queueKey()), m.turn == 0 && (m.holds || !e.status.Terminal()):
		return broken("is missing from the queue of its entity")
	case e.status.Terminal() && (m.turn != 0 && e.sweep == sweepNone || m.deletes || m.state.size() > 0):
		return broken("has ended, and still has a position in a queue or an uncommitted state")
	case e.hasStagedCalls() && !m.holds:
		return broken("has released its lock before its outbox was empty")
	case e.waitsForEntity() && e.openAll > 0 && e.parkedTask == 0:
		return broken("has open tasks without the lock of its entity")
	case m.holds && e.parkedTask != 0 && s.mayRun(e) && !s.hasItem(e, itemAdmit):
		return broken("holds the lock of its entity, and nothing will start it")
	}
	return nil
}

// ownsEntityTimer reports whether a revoked lease or a queued call refers to a timer.
func (s *State) ownsEntityTimer(k dueKey, o owner) bool {
	if e, ok := s.executions.Get(o.task.Exec); ok && o.task.Serial == 0 && e.inEntityQueue() {
		c, _ := s.entityQueues.Get(e.method.queueKey())
		return c.search == k
	}
	due, _ := s.entityLeases.Get(entityLeaseKey{entityID(o.limit), o.task})
	return due == k
}
