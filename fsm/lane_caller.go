package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// The own steps of each caller have their own lane in the step's queue. An offer lists the callers of its worker, and
// dispatch skips the other lanes. The backlog of a program without workers therefore adds no cost to a dispatch.

// CallerReady is the part of a QueueReady that belongs to the own steps of one caller.
type CallerReady struct {
	Caller       CallerID
	Ready, Begun int
	First        int64
}

// accepts reports whether the offer's worker may run the tasks of a lane.
func (o *Offer) accepts(l *lane) bool {
	return l.caller == 0 || !o.Restricted || slices.Contains(o.Callers, l.caller)
}

// laneCaller returns the caller of a ready task's lane.
func (q *queue) laneCaller(t *task) CallerID {
	if t.lane == 0 {
		return 0
	}
	return q.lane(t.lane).caller
}

// readyByCaller returns the value of QueueReady.Callers.
func (s *State) readyByCaller(q *queue) (list []CallerReady) {
	for _, l := range q.lanes {
		if l.caller == 0 {
			continue
		}
		r := CallerReady{Caller: l.caller}
		if k, ok := s.firstOfLane(q, l); ok && !q.paused {
			r.Ready, r.First = s.leasableInLane(q, &l), k.rank
			r.Begun = min(r.Ready, int(l.ready-l.keyed), maxBegunScan) // A function has begun before it makes a call.
		}
		list = append(list, r)
	}
	return list
}

// callerPoll is the time of the latest Poll for one caller.
type callerPoll struct {
	caller CallerID
	at     Millis
}

func (p *callerPoll) fields(f *store.Codec) {
	store.Num(f, 1, &p.caller)
	store.Signed(f, 2, &p.at)
}

// recordCallerPoll stores a poll, and deletes the expired ones.
func (s *State) recordCallerPoll(q *queue, p Poll) {
	kept := slices.DeleteFunc(slices.Clone(q.callerPolls), func(x callerPoll) bool { return x.caller == p.Caller || s.now-x.at >= PollLifetime })
	s.queues.Mut(q).callerPolls = append(kept, callerPoll{p.Caller, min(p.At, s.now)})
}

// isLanePolled reports whether a worker that may run the tasks of a lane has recently had a free slot.
func (s *State) isLanePolled(q *queue, l *lane) bool {
	if l.caller == 0 {
		return q.polled != 0 && s.now-q.polled < PollLifetime
	}
	return slices.ContainsFunc(q.callerPolls, func(p callerPoll) bool { return p.caller == l.caller && s.now-p.at < PollLifetime })
}

// isCallerDown reports whether a lane has own steps, and no worker serves their function.
func (s *State) isCallerDown(l *lane) bool {
	if l.caller == 0 {
		return false
	}
	q, ok := s.queues.Get(l.functionQueue)
	return !ok || !s.recentlyPolled(q)
}

// unservedLanes returns the lanes of other callers than that of t whose tasks have no worker. They do not delay t.
func (s *State) unservedLanes(q *queue, t *task) (lanes []lane) {
	for _, l := range q.lanes {
		if s.isCallerDown(&l) && !s.isLanePolled(q, &l) && l.caller != s.requiredCaller(t, q) {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// hasBacklogFor reports whether q has ready tasks that a local attempt t must not overtake.
func (s *State) hasBacklogFor(q *queue, t *task) bool {
	ready := q.ready
	for _, l := range s.unservedLanes(q, t) {
		ready -= l.ready
	}
	return ready > 0
}

// leasableExcept returns leasable without the tasks of some lanes.
func (s *State) leasableExcept(q *queue, lanes []lane) int {
	n := s.leasable(q)
	for _, l := range lanes {
		n -= s.leasableInLane(q, &l)
	}
	return n
}

// waitingIn returns the number of tasks in some lanes of q that wait for the limit. It omits those that are on the
// waitlist of another limit.
func (l *limit) waitingIn(q *queue, lanes []lane, keyed bool) (n uint32) {
	for _, in := range lanes {
		if !keyed {
			n += in.ready
		} else if i := l.waitlistIndex(q.id, in.n); i >= 0 {
			n += l.waitlists[i].ready
		}
	}
	return n
}

// precedes orders the first tasks of two lanes. The lanes of one task type share its fair order.
func (s *State) precedes(q *queue, a, b readyKey) bool {
	if a.lane != 0 && b.lane != 0 && q.lane(a.lane).limit == q.lane(b.lane).limit {
		x, _, hasX := s.firstFront(q.id, a.lane)
		y, _, hasY := s.firstFront(q.id, b.lane)
		if hasX && hasY && x.tag != y.tag {
			return x.tag < y.tag
		}
	}
	return beforeInQueue(a, b)
}

// typeClock returns the highest clock among the lanes of a task type that an offer accepts.
func (q *queue) typeClock(taskType string, o *Offer) (clock uint64) {
	for _, l := range q.lanes {
		if l.limit == taskType && o.accepts(&l) {
			clock = max(clock, l.clock)
		}
	}
	return clock
}

// noteDispatch runs before an offer takes a ready task from its lane.
func (s *State) noteDispatch(e *execution, t *task, o *Offer) {
	if o.Restricted && !e.isFunctionTask(t) {
		if q := s.mutQueue(t.queue); q.laneCaller(t) == 0 {
			q.unrestrictedAt = s.now
		}
	}
	if t.hasFairKey() && s.since(OwnSteps) {
		s.shareFairTurn(t, o)
	}
}

// shareFairTurn counts the dispatch of t as a turn of its fair key in all lanes that the offer accepts. A key therefore
// gets no larger share if several functions call the step.
func (s *State) shareFairTurn(t *task, o *Offer) {
	q := s.mutQueue(t.queue)
	home, _ := t.limits().home()
	taskType := q.lane(t.lane).limit
	clock := max(q.typeClock(taskType, o), s.fairTag(t))
	for i := range q.lanes {
		in := &q.lanes[i]
		if in.limit != taskType || !o.accepts(in) {
			continue
		}
		if in.clock = clock; in.n != t.lane && s.limitOrUnused(home.name).waitlistIndex(q.id, in.n) >= 0 {
			edit := s.beginEdit(home.name, &task{queue: q.id, lane: in.n})
			s.nextTag(edit, false)
			s.endEdit(edit)
		}
	}
}
