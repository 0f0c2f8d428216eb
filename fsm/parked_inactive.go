package fsm

import "github.com/pawlhq/pawl/fsm/def"

// An inactive attempt is parked, held or linked. It is open, but is in no queue and has no timer, permit or lease.

func (t *task) isInactive() bool { return t.parkingRole() >= parkedAttempt && t.open() }

// addInactive adds an attempt whose input is set, without starting it.
func (s *State) addInactive(r *run, t *task, n *def.Node, role parkingRole) *task {
	if r.given = 0; byWorker(t, n) {
		s.placeWorker(r, t, n, s.typeOf(n), 0, 0) // The queue decides which workers may read the task.
	}
	t.status, t.place, t.ready = TaskStatusScheduled, placeWaiting, 0
	t.changeRare(func(x *rareState) { x.parking = role })
	t = s.store(r, t)
	s.scope(r, t, 1)
	return t
}

// activate starts an inactive attempt and its timeouts.
func (s *State) activate(r *run, t *task) {
	t = s.tasks.Mut(t)
	s.clearStall(t)
	s.leavePlace(t)
	t.changeRare(func(x *rareState) { x.parking = noParking })
	t.scheduled, t.firstScheduled = s.now, s.now
	n := s.nodeOf(r.e, t.node)
	if byWorker(t, n) {
		s.placeWorker(r, t, n, s.typeOf(n), 0, 0)
		s.enterPlace(t)
		s.emitTask(TaskReady, t)
		return
	}
	s.delayOther(t, n, 0, 0)
	if s.enterPlace(t); t.status == TaskStatusInProgress {
		t.updated = s.now
		s.tell(def.OnStart, t)
	}
	s.emitTask(TaskProgressed, t)
	r.batch = addSorted(r.batch, t.id.Serial)
}

// refuseInactiveUpdate rejects an UpdateTask for an inactive attempt. An ordinary parked call accepts a final outcome.
func (s *State) refuseInactiveUpdate(t *task, c *UpdateTask) *Rejection {
	switch {
	case !t.isInactive():
	case !t.isParkedCall():
		return reject(Conflict, "task ", t.id.String(), " cannot be updated: ", t.reason)
	case s.parkedClassOf(t) != parkedFailure, c.ExtendLease, c.Status == TaskStatusInProgress, c.Status == TaskStatusFailed:
		return reject(Conflict, "task ", t.id.String(), " is parked; use `pawl task parked resume`, `fail` or `complete`")
	}
	return nil
}

// verifyInactive checks that a call has not started without permission, and that a linked attempt will end.
func (s *State) verifyInactive(e *execution, t *task) error {
	switch x := s.callOf(t).call.repeat(); {
	case t.isInactive() && (t.place != placeWaiting || t.due.at != 0 || t.limits() != "" || t.last != 0 || t.job != jobNone):
		return broken(t.id.String(), ": is inactive, but is queued or has a timer, a permit or a lease")
	case x.prevented() && (t.open() && !t.isInactive() || t.last != 0 || !t.child.IsZero()):
		return broken(t.id.String(), ": is a possible repeat, and has started without being declared new work")
	case t.isLinked() && !e.over(t):
		if original, ok := s.latestOf(e, x.sameAs); !ok || original.passedOn || s.callOf(original).call.repeat().claimedBy != t.node.fragment {
			return broken(t.id.String(), ": waits for a call that will not end it")
		}
	}
	return nil
}
