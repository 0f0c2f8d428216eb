package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// maxLanes bounds the types that have a lane in one queue; tasks of further types wait
// in the first lane. A type with a policy always gets a lane.
const maxLanes = 256

// postpone is how long a blocked task of a type without a lane is put off.
const postpone Millis = 1000

// lane is the ready tasks of one type in a queue that several types share, as steps of
// a type that is built in do: a type that has reached its limit does not hold up the
// others behind it. Lane 0 holds the tasks that count against no limit.
// A type with a policy also has a lane in a queue of its own, and the own steps of each caller have a separate lane.
type lane struct {
	n     uint32
	limit string // the type
	ready uint32
	// keyed is the number of its ready tasks on waitlists, and offered is the sum of waitlist.offered.
	keyed, offered uint32
	clock          uint64 // the highest tag that was served
	// caller is set for own steps. functionQueue is the queue of the function that has added the newest one.
	caller        CallerID
	functionQueue queueID
}

func (l *lane) fields(f *store.Codec) {
	store.Num(f, 1, &l.n)
	store.Str(f, 2, &l.limit)
	store.Num(f, 3, &l.ready)
	store.Num(f, 4, &l.keyed)
	store.Num(f, 5, &l.offered)
	store.Num(f, 6, &l.clock)
	store.Num(f, 7, &l.caller)
	store.Num(f, 8, &l.functionQueue)
}

// lane returns the lane with a number, which must exist.
func (q *queue) lane(n uint32) *lane {
	for i := range q.lanes {
		if q.lanes[i].n == n {
			return &q.lanes[i]
		}
	}
	panic("fsm: task in a lane that does not exist")
}

// limitOf names the type whose limits hold for a task. Jobs of the machine count
// against none.
func (s *State) limitOf(t *task, q *queue) string {
	switch {
	case t.job != jobNone:
		return ""
	case !q.shared:
		return q.limit
	}
	return s.nodeOf(s.execOf(t), t.node).Name
}

// limited says whether a type has any limit now.
func (s *State) limited(name string) bool {
	t, ok := s.taskTypes.Get(name)
	return ok && (t.parsed.ConcurrentLimit > 0 || t.parsed.RateLimit > 0)
}

// enterReady adds a task to its queue.
func (s *State) enterReady(t *task) {
	q := s.mutQueue(t.queue)
	s.assignLimits(t, q)
	s.enterLane(q, t)
	switch {
	case t.returned:
	case t.rare != nil && t.rare.spared.role == followsSpared:
		t.rank = int64(t.ready)
	default:
		t.rank = int64(s.turn(t) - Millis(s.execOf(t).priority)*ageStep)
	}
	if t.limits().hasKey() {
		q.lane(t.lane).keyed++
		s.enterWaitlist(t)
	} else {
		s.ready.Put(t.readyKey(), none{})
	}
	for x := range t.limits().all() {
		l := s.mutLimit(x.name)
		l.waiting++
		s.touchLimit(x.name)
		if x.failsFast {
			_, others := s.firstFailFast(x.name)
			if s.failFast.Put(failFastKey{x.name, t.id}, none{}); !others { // otherwise they have the item already
				s.failWaiting(l, s.ruleOf(x.name).policy)
			}
		}
	}
}

// leaveReady is the reverse of enterReady. served says that the task is being leased.
func (s *State) leaveReady(t *task, served bool) {
	q := s.mutQueue(t.queue)
	if served && s.lanesTakeTurns(q) {
		q.nextLane = t.lane + 1
	}
	if t.limits().hasKey() {
		s.leaveWaitlist(t, served)
		q.lane(t.lane).keyed--
	} else {
		s.ready.Drop(t.readyKey())
	}
	for x := range t.limits().all() {
		l := s.mutLimit(x.name)
		l.waiting = count(l.waiting, -1)
		if len(l.yielded) > 0 { // the permit may be reserved for this task
			s.refreshLimit(l, s.ruleOf(x.name))
		}
		s.touchLimit(x.name)
		if x.failsFast {
			s.failFast.Drop(failFastKey{x.name, t.id})
		}
	}
	s.leaveLane(q, t)
}

// enterLane counts a task that has become ready into its lane.
func (s *State) enterLane(q *queue, t *task) {
	q.ready++
	t.lane = 0
	caller := s.requiredCaller(t, q)
	needsLane := t.limits() != "" || caller != 0
	if !q.shared && !needsLane {
		return
	}
	name := s.limitOf(t, q)
	if !needsLane && (name == "" || !s.limited(name)) {
		return
	}
	i := slices.IndexFunc(q.lanes, func(l lane) bool { return l.limit == name && l.caller == caller })
	if i < 0 && len(q.lanes) >= maxLanes && !needsLane && !q.hasLane(name) {
		return
	}
	if i < 0 {
		if !q.hasLane(name) {
			l := s.mutLimit(typeLimit(name))
			l.lanes = append(slices.Clip(l.lanes), q.id)
		}
		i = len(q.lanes)
		q.lanes = append(q.lanes, lane{n: freeLane(q.lanes), limit: name, caller: caller, clock: q.typeClock(name, &Offer{})})
	}
	if caller != 0 {
		if fn, ok := s.functionTask(s.execOf(t)); ok {
			q.lanes[i].functionQueue = fn.queue
		}
	}
	q.lanes[i].ready++
	t.lane = q.lanes[i].n
}

// leaveLane is the reverse of enterLane. A lane without a task goes.
func (s *State) leaveLane(q *queue, t *task) {
	q.ready--
	if t.lane == 0 {
		return
	}
	x := q.lane(t.lane)
	if x.ready--; x.ready > 0 {
		return
	}
	name := x.limit
	if q.lanes = slices.DeleteFunc(q.lanes, func(x lane) bool { return x.n == t.lane }); q.hasLane(name) {
		return
	}
	l := s.mutLimit(typeLimit(name))
	l.lanes = slices.DeleteFunc(slices.Clone(l.lanes), func(id queueID) bool { return id == q.id })
	if s.since(idleLimitsAreRemoved) {
		s.touchLimit(l.name)
	}
}

// freeLane is the lowest number from 1 that no lane has.
func freeLane(lanes []lane) uint32 {
	if len(lanes) == 0 {
		return 1
	}
	used := make([]bool, len(lanes)+1)
	for _, l := range lanes {
		if int(l.n) <= len(used) {
			used[l.n-1] = true
		}
	}
	return uint32(slices.Index(used, false)) + 1
}

// lanePermits returns the permits that all tasks of a type share: those of the type, and of its policies without a key.
// A policy that is held or recounting has none.
func (s *State) lanePermits(taskType string) int {
	free := s.free(typeLimit(taskType))
	for _, name := range s.taskScope(taskType).policies {
		p := s.policyNamed(name)
		if free = free.and(s.policyPermits(p)); p.parsed.Key == nil {
			free = free.and(s.free(policyLimit(p.parsed, "")))
		}
	}
	return free.free
}

// lanesTakeTurns reports whether a queue has several types, and one with ready tasks is fair. Ranks would then let
// the backlog of one key starve the other types.
func (s *State) lanesTakeTurns(q *queue) bool {
	return q.shared && slices.ContainsFunc(q.lanes, func(l lane) bool { return l.keyed > 0 && s.isFair(l.limit) })
}

func (s *State) isFair(taskType string) bool {
	sc := s.taskScope(taskType)
	return sc.inherited != "" || len(sc.policies) > 0 && s.policyNamed(sc.policies[0]).parsed.Fair
}

// pick finds the task for an offer: the first one of the accepted lanes that have a permit. If it had to move
// a task or close a waitlist first, it reports again.
func (s *State) pick(q *queue, o *Offer) (k readyKey, ok, again bool) {
	if !q.shared && s.typePermits(q.limit).Free == 0 {
		return readyKey{}, false, false
	}
	if k, ok = s.firstReady(q.id, 0); ok && q.shared {
		s.scratch.offered = k.task
		t, _ := s.tasks.Get(k.task)
		if s.typePermits(s.limitOf(t, q)).Free == 0 {
			s.changeLane(t)
			return readyKey{}, false, true
		}
	}
	turns := s.lanesTakeTurns(q)
	for _, l := range q.lanes {
		if !o.accepts(&l) || l.ready == l.keyed && l.offered == 0 || s.permitsOfLane(q, &l) == 0 {
			continue
		}
		var x readyKey
		var found bool
		if l.ready > l.keyed {
			x, found = s.firstReady(q.id, l.n)
		} else if x, found, again = s.pickKeyed(q.id, l.n); again {
			return readyKey{}, false, true
		}
		// The subtraction wraps around, so lanes below nextLane come last.
		if found && (!ok || turns && x.lane-q.nextLane < k.lane-q.nextLane || !turns && s.precedes(q, x, k)) {
			k, ok = x, true
		}
	}
	return k, ok, false
}

// passesPolicies reports whether a new task may be leased without its queue, and gives it its limits if so. It must
// not pass tasks that wait for the same permits, or that have their turn in a fair queue. fn is its function.
func (s *State) passesPolicies(e *execution, t, fn *task, q *queue, taskType string) bool {
	sc := s.taskScope(taskType)
	if len(sc.policies) == 0 {
		return true
	}
	unserved := s.unservedLanes(q, t)
	if s.lanePermits(taskType) == 0 || s.leasableExcept(q, unserved) > 0 || s.isFair(taskType) && (s.exceedsShare(fn) || s.endsTurn(e)) {
		return false
	}
	limits := s.limitsFor(e, t, sc)
	for x := range limits.all() {
		if l, ok := s.limits.Get(x.name); ok && l.waiting > l.waitingIn(q, unserved, x.keyed) || s.free(x.name).free == 0 {
			return false
		}
	}
	s.setLimits(t, limits)
	return true
}

// firstOfLane returns the first task of a lane that is not blocked by its key.
func (s *State) firstOfLane(q *queue, l lane) (readyKey, bool) {
	if l.ready > l.keyed {
		return s.firstReady(q.id, l.n)
	}
	front, _, ok := s.firstFront(q.id, l.n)
	return readyKey{queue: q.id, lane: l.n, rank: front.rank, task: front.task}, ok
}

// firstInQueue returns the first task of the lanes without a caller, whether or not their types have permits.
func (s *State) firstInQueue(q *queue) (k readyKey, ok bool) {
	k, ok = s.firstReady(q.id, 0)
	for _, l := range q.lanes {
		if x, found := s.firstOfLane(q, l); found && l.caller == 0 && (!ok || beforeInQueue(x, k)) {
			k, ok = x, true
		}
	}
	return k, ok
}

// maxBegunScan bounds the tasks of begun executions that are looked at in front of a queue.
const maxBegunScan = 64

// inFront counts the tasks at the front of a queue whose executions have begun, and says when the
// oldest of them and of the one behind them was made. It ignores the lanes that o does not accept.
func (s *State) inFront(q *queue, o *Offer) (begun int, oldest Millis) {
	oldest = s.now
	for _, l := range append([]lane{{}}, q.lanes...) {
		if !o.accepts(&l) {
			continue
		}
		n := 0
		if front, _, ok := s.firstFront(q.id, l.n); ok {
			t, _ := s.tasks.Get(front.task)
			oldest = min(oldest, t.scheduled)
		}
		for k := range s.ready.From(readyKey{queue: q.id, lane: l.n, rank: -1 << 63}) {
			if k.queue != q.id || k.lane != l.n {
				break
			}
			t, _ := s.tasks.Get(k.task)
			oldest = min(oldest, t.scheduled)
			if s.execOf(t).begun == 0 || n == maxBegunScan {
				break
			}
			n++
		}
		begun += n
	}
	return begun, oldest
}

// beforeInQueue orders ready tasks of one queue whatever their lanes.
func beforeInQueue(a, b readyKey) bool {
	a.lane, b.lane = 0, 0
	return compareReady(a, b) < 0
}

// changeLane moves a task out of the first lane, whose limit did not count when it
// came: into the lane of its type, or off for a while where there are too many.
func (s *State) changeLane(t *task) {
	t = s.tasks.Mut(t)
	rank := t.rank
	s.unfile(t)
	t.place = placeReady
	q, _ := s.queues.Get(t.queue)
	if name := s.limitOf(t, q); len(q.lanes) >= maxLanes && !q.hasLane(name) && len(s.taskScope(name).policies) == 0 {
		t.place, t.ready = placeDelayed, s.now+postpone
	}
	t.returned = true // it keeps its rank
	t.rank = rank
	s.enterPlace(t)
	t.returned = false
}

// leasable returns an upper bound of the tasks that a queue could lease now. It ignores the permits of a queue's only
// type unless that has a lane. An offer that stays unused lowers the result, so the leader never offers in vain twice.
func (s *State) leasable(q *queue) int {
	n := int(q.ready)
	for _, l := range q.lanes {
		n -= int(l.ready) - s.leasableInLane(q, &l)
	}
	return n
}

func (s *State) leasableInLane(q *queue, l *lane) int {
	n := int(l.ready - l.keyed + l.offered)
	if free := s.permitsOfLane(q, l); free >= 0 {
		return min(n, free)
	}
	return n
}

// readyToTell is how many tasks of a queue could be leased. The scheduler itself applies the permits of the type
// of a queue that is not shared.
func (s *State) readyToTell(q *queue) QueueReady {
	r := QueueReady{Queue: q.name, Type: q.limit, Ready: s.leasable(q), PolicyBacklog: s.hasPolicyBacklog(q), Callers: s.readyByCaller(q)}
	if q.shared {
		r.Type = ""
	}
	if q.paused {
		r.Ready = 0
	}
	if k, ok := s.firstInQueue(q); ok && r.Ready > 0 {
		r.First = k.rank
		r.Begun, _ = s.inFront(q, &Offer{Restricted: true})
		r.Begun = min(r.Begun, r.Ready)
	}
	return r
}

// wakeHints adds the queues that wait for a limit to those that the alarm offers slots to.
func (s *State) wakeHints(out []Queue, k limitKey) []Queue {
	l, ok := s.limits.Get(k)
	if !ok {
		return out
	}
	ids := l.lanes
	if l.queue != 0 {
		ids = append([]queueID{l.queue}, ids...)
	}
	for _, x := range l.waitlists {
		ids = append(ids, x.queue)
	}
	if p := s.ruleOf(k).policy; p != nil && l.waiting > 0 && len(l.waitlists) == 0 {
		for _, name := range p.parsed.TaskTypes {
			out = s.wakeHints(out, typeLimit(name))
		}
	}
	for _, id := range ids {
		if q, found := s.queues.Get(id); found && q.ready > 0 && len(out) < def.MaxReach {
			out = append(out, q.name)
		}
	}
	return out
}
