package fsm

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// An offer names one queue, but the limit of a policy can span several. The limit therefore reserves one permit for
// each other queue whose next task comes first and whose workers are polling. A lane that would take a reserved
// permit yields: the limit counts as full for that lane, until the limit changes or yieldTime has passed.
//
// A lane never yields to a lane that has yielded itself, so reservations cannot deadlock.

// limitsOrderQueues is the State version from which a policy's limit chooses its next task across queues.
const limitsOrderQueues = Version14

const (
	// PollLifetime is how long a queue counts as polled after one of its workers had a free slot. It covers the pause
	// between the requests of a polling worker.
	PollLifetime Millis = 5000
	// yieldTime is the interval at which a reservation is checked again. Its task can become blocked by another
	// limit, or lose its worker.
	yieldTime Millis = 500
	// maxReservingKeys limits the keys that reserve a permit for one lane. The permit of a key that is further back
	// would stay idle for too long.
	maxReservingKeys = 16
	// maxServedQueues limits limit.served. Queues that it no longer lists go first, by rank.
	maxServedQueues = 128
)

// Poll reports the last time at which a worker of a queue had a free slot.
type Poll struct {
	Queue Queue
	At    Millis
	// Caller is set, from OwnSteps on, if the poll applies to the own steps of that caller.
	Caller CallerID
}

func (p *Poll) fields(f *store.Codec) {
	store.Str(f, 1, &p.Queue)
	store.Signed(f, 2, &p.At)
	store.Num(f, 3, &p.Caller)
}

func (s *State) recordPoll(p Poll) {
	if q, ok := s.findQueue(p.Queue); ok && p.Caller != 0 {
		s.recordCallerPoll(q, p)
	} else if ok && s.since(limitsOrderQueues) && p.At > q.polled {
		s.queues.Mut(q).polled = min(p.At, s.now)
	}
}

// hasPolicyBacklog returns the value of QueueReady.PolicyBacklog.
func (s *State) hasPolicyBacklog(q *queue) bool {
	return s.since(limitsOrderQueues) && slices.ContainsFunc(q.lanes, func(l lane) bool {
		return s.taskScope(l.limit).revision != 0 || s.isCallerDown(&l) && s.limited(l.limit) // unservedLanes needs its polls
	})
}

// PolicyBacklogs returns the queues that have QueueReady.PolicyBacklog set, even if no task can be leased.
//
//go:noinline
func (v View) PolicyBacklogs() iter.Seq[QueueReady] {
	return func(yield func(QueueReady) bool) {
		for _, q := range stateOf(v).queues.All() {
			if stateOf(v).hasPolicyBacklog(q) && !yield(stateOf(v).readyToTell(q)) {
				return
			}
		}
	}
}

func (l *limit) hasYielded(queue queueID, lane uint32) bool {
	return slices.Contains(l.yielded, laneGroup(queue, lane))
}

// yieldPermit reports whether the next task of a queue must not be leased yet. It has then changed State, and the
// caller must pick a task again.
func (s *State) yieldPermit(t *task, o *Offer) bool {
	if t.limits() == "" || !s.since(limitsOrderQueues) {
		return false
	}
	for x := range t.limits().all() {
		l, _ := s.limits.Get(x.name)
		if l.waiting == 1 {
			continue
		}
		r := s.ruleOf(x.name)
		free := s.freeUnder(l, r).free
		if free <= 0 {
			continue
		}
		competitors := s.competitors(l, r.policy, t.queue, o)
		if len(competitors) < free {
			continue
		}
		for _, other := range competitors {
			if s.moveIfBlocked(other) { // the task after it may have all its permits
				return true
			}
		}
		if s.countAhead(l, x.fair, t, competitors) >= free {
			l = s.limits.Mut(l)
			l.yielded, l.yieldUntil = append(slices.Clip(l.yielded), laneGroup(t.queue, t.lane)), s.now+yieldTime
			s.offerWaitlists(l, r)
			return true
		}
	}
	return false
}

// competitors returns the next task of each polled lane that waits for a limit, except for the lanes that o can take.
func (s *State) competitors(l *limit, p *policy, own queueID, o *Offer) (tasks []*task) {
	competes := func(q *queue, in *lane) bool {
		return (q.id != own || !o.accepts(in)) && !q.paused && s.isLanePolled(q, in) && s.permitsOfLane(q, in) != 0
	}
	add := func(id TaskID) {
		if t, _ := s.tasks.Get(id); !s.execOf(t).over(t) && !s.hasStaleLimits(t) {
			tasks = append(tasks, t)
		}
	}
	if p.parsed.Key != nil {
		for i := range l.waitlists {
			x := &l.waitlists[i]
			if q, _ := s.queues.Get(x.queue); x.offered == 0 || !competes(q, q.lane(x.lane)) {
				continue
			}
			if front := s.frontOf(x); s.fronts.Rank(front)-s.fronts.Rank(groupStart(front.group)) < maxReservingKeys {
				add(front.task)
			}
		}
		return tasks
	}
	for _, name := range p.parsed.TaskTypes {
		for q, in := range s.lanesOf(name) {
			if !competes(q, &in) {
				continue
			}
			if k, ok := s.firstOfLane(q, in); ok {
				add(k.task)
			}
		}
	}
	return tasks
}

// countAhead returns the number of competitors that get a permit of a limit before t. They are ordered by rank, as
// in one queue. If the limit spans the keys of another fair policy, ranks would let the backlog of one key starve
// the other queues, so the least recently served queue goes first instead.
func (s *State) countAhead(l *limit, fair bool, t *task, competitors []*task) (n int) {
	turns := !fair && (t.hasFairKey() || slices.ContainsFunc(competitors, (*task).hasFairKey))
	for _, other := range competitors {
		ahead := compareOrder(orderKey{rank: other.rank, task: other.id}, orderKey{rank: t.rank, task: t.id}) < 0
		if theirs, own := slices.Index(l.served, other.queue), slices.Index(l.served, t.queue); turns && (theirs != own || other.queue == t.queue) {
			ahead = theirs < own
		}
		if ahead {
			n++
		}
	}
	return n
}

// recordTurn moves a queue that got a lease to the end of limit.served.
func (s *State) recordTurn(l *limit, queue queueID) {
	n := len(l.served)
	if l.waiting == 0 || n > 0 && l.served[n-1] == queue || !s.since(limitsOrderQueues) {
		return
	}
	recent := slices.Clone(l.served[max(0, n+1-maxServedQueues):])
	l.served = append(slices.DeleteFunc(recent, func(id queueID) bool { return id == queue }), queue)
}

func (t *task) hasFairKey() bool {
	home, _ := t.limits().home()
	return home.fair
}

// permitsOfLane returns lanePermits, or 0 if the lane has yielded at a limit without a key.
func (s *State) permitsOfLane(q *queue, in *lane) int {
	for _, name := range s.taskScope(in.limit).policies {
		if p := s.policyNamed(name).parsed; p.Key == nil {
			if l, ok := s.limits.Get(policyLimit(p, "")); ok && l.hasYielded(q.id, in.n) {
				return 0
			}
		}
	}
	return s.lanePermits(in.limit)
}
