package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// activeFor is how long after a worker asked its queue counts as served.
const activeFor Millis = 10_000

// placeWorker decides where a record that a worker does will wait.
func (s *State) placeWorker(r *run, t *task, n *def.Node, tt *def.TaskType, delay int64, jitter Millis) {
	t.status = TaskStatusScheduled
	t.queue = s.queueFor(r.e, t, n, tt)
	t.place, t.ready = placeReady, s.now
	if after := addSeconds(s.now, delay) + jitter; after > s.now {
		t.place, t.ready = placeDelayed, after
	}
}

// enterPlace files a record where its place says.
func (s *State) enterPlace(t *task) {
	t = s.tasks.Mut(t)
	switch t.place {
	case placeReady:
		s.enterReady(t)
	case placeDelayed:
		if t.queue != 0 {
			s.mutQueue(t.queue).delayed++
		}
	case placeLeased:
		s.mutQueue(t.queue).leased++
		s.leases.Put(t.leaseKey(), t.lease)
		s.acquirePermits(t)
	case placeWaiting:
		if t.awaited() {
			q, _ := s.queues.Get(t.queue)
			s.assignLimits(t, q)
			s.acquirePermits(t)
		}
	}
	s.arm(t)
}

// leavePlace takes an open record out of where it is, and ends its job.
func (s *State) leavePlace(t *task) {
	s.unfile(t)
	s.dropJob(t)
	s.setLimits(t, "")
	t.place, t.grants, t.granted = placeNone, 0, 0
}

// retire removes a task that ends from its queue, its timers and the schema checks that wait.
func (s *State) retire(t *task) {
	s.leavePlace(t)
	s.disarm(t)
	t.setReservations(nil)
	s.questions.Drop(t.id)
	s.unlistStall(t)
	s.releaseCall(t)
}

// unfile takes an open record out of where it is, for another place.
func (s *State) unfile(t *task) {
	switch t.place {
	case placeReady:
		s.leaveReady(t, false)
	case placeDelayed:
		if t.queue != 0 {
			s.mutQueue(t.queue).delayed--
		}
	case placeLeased:
		s.mutQueue(t.queue).leased--
		s.leases.Drop(t.leaseKey())
		s.chunkCounts.Drop(t.id)
		s.releasePermits(t)
		t.lease, t.holder, t.response = 0, Slot{}, 0
		if t.shortLease != 0 {
			t.shortLease, t.granted = 0, 0
		}
	case placeWaiting:
		s.waits.Drop(t.id)
		s.inbox.Drop(pullKey(t.id))
		s.dropHook(t)
		if t.awaited() {
			s.releasePermits(t)
		}
	}
}

func (t *task) readyKey() readyKey {
	return readyKey{queue: t.queue, lane: t.lane, rank: t.rank, task: t.id}
}

func (t *task) leaseKey() leaseKey {
	return leaseKey{node: t.holder.Node, boot: t.holder.Boot, task: t.id}
}

// awaited says whether a call is made and its task is to be completed from outside. It
// is in progress and keeps its permit.
func (t *task) awaited() bool {
	return t.place == placeWaiting && t.queue != 0 && t.status == TaskStatusInProgress && !t.suspended
}

// mutQueue makes a queue ours to change and notes that its counts are to be told.
func (s *State) mutQueue(id queueID) *queue {
	q, ok := s.queues.Get(id)
	if !ok {
		panic("fsm: task in an unknown queue")
	}
	s.scratch.queues = append(s.scratch.queues, id)
	return s.queues.Mut(q)
}

// findQueue gives the number of a queue that is known.
func (s *State) findQueue(name Queue) (*queue, bool) {
	if s.queueIDs == nil { // a view
		for _, q := range s.queues.All() {
			if q.name == name {
				return q, true
			}
		}
		return nil, false
	}
	q, ok := s.queues.Get(s.queueIDs[name])
	return q, ok && q.name == name
}

// internQueue gives a queue its number, which it keeps.
func (s *State) internQueue(name Queue, limit string) *queue {
	if q, ok := s.findQueue(name); ok {
		switch {
		case limit == "" || q.limit == limit || q.shared:
		case q.limit == "":
			q = s.queues.Mut(q)
			q.limit = limit
		default: // one more type than the limit that is counted
			q = s.mutQueue(q.id)
			q.shared = true
		}
		return q
	}
	if s.queueIDs == nil { // a fork of a view
		s.queueIDs = map[Queue]queueID{}
		for id, q := range s.queues.All() {
			s.queueIDs[q.name] = id
		}
	}
	s.nextQueue++
	paused := s.dispatchPaused && !name.onlyComputes()
	q := s.queues.Insert(&queue{id: s.nextQueue, name: name, limit: limit, paused: paused, pausedWithAll: paused})
	s.queueIDs[name] = q.id
	if build := name.buildPrefix(); s.buildCode.Has(build) {
		return s.assignQueue(q, build)
	}
	return q
}

// queueFor selects the queue of a task. Of several domains, it uses the first that was recently polled, or else the last.
// Without a domain, it uses the task's build. The caller may change e.
func (s *State) queueFor(e *execution, t *task, n *def.Node, tt *def.TaskType) queueID {
	base := n.Queue()
	if n.Kind == def.Call { // for workers of the server itself
		return s.internQueue(Queue(base), n.Name).id
	}
	suffix := ""
	if tt.Namespace != "" {
		suffix = join("@", tt.Namespace)
	}
	if tt.Isolation != "" {
		suffix = join(suffix, "-", tt.Isolation)
	}
	build := s.routeToBuild(e, t, n)
	intern := func(name Queue, build string) queueID { return s.assignQueue(s.internQueue(name, n.Name), build).id }
	if domain := s.optionsOfTask(e, t).domain; domain != "" {
		return intern(s.queueInDomain(build, domain, base, suffix))
	}
	for rest := domainFor(e.domains, base); rest != ""; {
		var first string
		first, rest = nextDomain(rest)
		if s.noDomain(first) {
			break
		}
		if first == "" {
			continue
		}
		name, servedBy := s.queueInDomain(build, first, base, suffix)
		q, known := s.findQueue(name)
		if rest == "" || known && s.recentlyPolled(q) {
			return intern(name, servedBy)
		}
	}
	return intern(inBuild(build, "", join(base, suffix)), build)
}

// noDomain says whether a name stands for the queue without a domain.
func (s *State) noDomain(name string) bool {
	if s.since(Version2) {
		return def.NoDomain(name)
	}
	return name == "NO_DOMAIN" // version 1 took all others for domains
}

func domainFor(ds []Domain, taskType string) string {
	all := ""
	for _, d := range ds {
		if d.Type == taskType && trimBlanks(d.Domain) != "" {
			return d.Domain
		}
		if d.Type == "*" {
			all = d.Domain
		}
	}
	return all
}

// nextDomain takes the first domain off a comma list.
func nextDomain(list string) (first, rest string) {
	for i := 0; i < len(list); i++ {
		if list[i] == ',' {
			first, rest = list[:i], list[i+1:]
			return trimBlanks(first), rest
		}
	}
	return trimBlanks(list), ""
}

func trimBlanks(s string) string {
	for len(s) > 0 && s[0] == ' ' {
		s = s[1:]
	}
	for len(s) > 0 && s[len(s)-1] == ' ' {
		s = s[:len(s)-1]
	}
	return s
}

func (s *State) recentlyPolled(q *queue) bool { return q.seen != 0 && s.now-q.seen <= activeFor }

// markSeen notes that a worker polled the queue of a domain or a function.
func (s *State) markSeen(name Queue) {
	if name == "" || len(name) > 2*MaxName {
		return
	}
	q := s.queues.Mut(s.internQueue(name, ""))
	q.seen = s.now
}

// PauseQueue stops the hand-out of a queue's tasks.
type PauseQueue struct{ Queue Queue }

func (c *PauseQueue) auditTarget() string { return string(c.Queue) }

func (c *PauseQueue) fields(f *store.Codec) { store.Str(f, 1, &c.Queue) }

func (c *PauseQueue) validate() *Rejection { return checkName("queue", string(c.Queue), true) }

func (s *State) doPauseQueue(c *PauseQueue) (Result, *Rejection) {
	return s.pauseWithBuilds(c.Queue, true)
}

// ResumeQueue undoes PauseQueue.
type ResumeQueue struct{ Queue Queue }

func (c *ResumeQueue) auditTarget() string { return string(c.Queue) }

func (c *ResumeQueue) fields(f *store.Codec) { store.Str(f, 1, &c.Queue) }

func (c *ResumeQueue) validate() *Rejection { return checkName("queue", string(c.Queue), true) }

func (s *State) doResumeQueue(c *ResumeQueue) (Result, *Rejection) {
	return s.pauseWithBuilds(c.Queue, false)
}

func (s *State) setQueuePaused(name Queue, paused bool) (Result, *Rejection) {
	q, ok := s.findQueue(name)
	if !ok {
		return Result{}, reject(NotFound, "queue ", quote(string(name)), " not found")
	}
	if q.pausedWithAll { // from now on, only an operation on this queue changes it
		s.mutQueue(q.id).pausedWithAll = false
	}
	if q.paused == paused {
		return Result{Repeated: true}, nil
	}
	s.mutQueue(q.id).paused = paused
	kind := QueueResumed
	if paused {
		kind = QueuePaused
	}
	s.emit(Event{Kind: kind, Queue: name, Ref: string(name)})
	return Result{}, nil
}

// dispatch leases ready tasks to the slots that the entry offers. Each offer gets the
// first task of its queue, if its limit has a permit; else the slot comes back.
func (s *State) dispatch(offers []Offer) {
	if len(offers) == 0 {
		return
	}
	start := int(s.index % uint64(len(offers))) // no queue is always the first
	_, fault := s.guarded(func() *Rejection {
		for i := range offers {
			s.scratch.offers = len(offers) - i
			s.offerOnce(offers[(start+i)%len(offers)])
		}
		return nil
	})
	if !fault {
		return
	}
	s.out.Unused = s.out.Unused[:0]
	for i := range offers { // one by one: a fault is that of one task
		o := offers[(start+i)%len(offers)]
		s.scratch.offers = len(offers) - i
		if _, fault = s.guarded(func() *Rejection { s.offerOnce(o); return nil }); fault {
			s.out.Unused = append(s.out.Unused, o)
			s.setAside(s.scratch.offered)
		}
	}
}

func (s *State) offerOnce(o Offer) {
	if !s.offer(o) {
		s.out.Unused = append(s.out.Unused, o)
	}
}

// setAside takes a task that cannot be leased out of its queue, for the others in it,
// until a person resumes its execution.
func (s *State) setAside(id TaskID) {
	t, ok := s.tasks.Get(id)
	if !ok || t.place != placeReady {
		return
	}
	t = s.tasks.Mut(t)
	s.unfile(t)
	s.setLimits(t, "")
	t.place = placeWaiting
	s.held.Put(heldKey{exec: id.Exec, list: heldAside, serial: id.Serial}, none{})
	s.quarantine(id.Exec)
}

// maxSkips bounds the tasks of ended executions that an entry passes over; the sweep
// takes the others away.
const maxSkips = 1024

func (s *State) offer(o Offer) bool {
	q, ok := s.findQueue(o.Queue)
	if !ok || q.paused {
		return false
	}
	for s.scratch.retags = 0; s.scratch.skips < maxSkips; s.scratch.skips++ {
		q, _ = s.queues.Get(q.id)
		k, ok, again := s.pick(q, &o)
		if again {
			continue
		}
		if !ok {
			return false
		}
		s.scratch.offered = k.task
		t, _ := s.tasks.Get(k.task)
		e := s.execOf(t)
		switch {
		case e.over(t):
			s.skipEnded(t)
		case s.openSweep != nil && s.hasStaleLimits(t):
			s.reassignLimits(s.tasks.Mut(t))
		case s.yieldPermit(t, &o):
		case t.job == jobNone:
			s.grant(e, t, o)
			return true
		default:
			return s.grantJob(e, t, o)
		}
	}
	return false
}

// skipEnded removes the task of an ended execution from its queue. Readers already see it as canceled.
func (s *State) skipEnded(t *task) {
	t = s.tasks.Mut(t)
	s.leavePlace(t)
	t.place = placeWaiting
	s.arm(t)
}

// firstReady is the first task of a lane.
func (s *State) firstReady(id queueID, lane uint32) (readyKey, bool) {
	for k := range s.ready.From(readyKey{queue: id, lane: lane, rank: -1 << 63}) {
		return k, k.queue == id && k.lane == lane
	}
	return readyKey{}, false
}

// grant leases a task to a slot.
func (s *State) grant(e *execution, t *task, o Offer) {
	t = s.tasks.Mut(t)
	s.noteDispatch(e, t, &o)
	s.leaveReady(t, true)
	contended := s.othersWait(t)
	silence := s.startLease(e, t, o)
	n, p := s.nodeOf(e, t.node), s.planOf(e)
	tt, reach := s.typeOfTask(t, n), n.Reach
	if n.Called != 0 { // its end wakes the function
		reach = p.Reach
	}
	hints := s.hints(e, reach)
	if contended && !slices.Contains(hints, o.Queue) { // its end frees a permit for them
		hints = append(hints, o.Queue)
	}
	s.addGrant(Leased{
		Slot: o.Slot, Task: t.id, Lease: t.lease, Queue: o.Queue, Type: shownType(n), Ref: visibleRef(s, t),
		Definition: p.Name, Retry: t.retry, Iteration: t.iteration, Priority: int32(e.priority), Correlation: e.corr,
		Worker: o.Worker, Input: s.fullInput(e.id, inputOfTask(e, t, n)).bytes(), Scheduled: t.scheduled,
		ResponseMillis: silence, Hints: hints, Index: s.index, Wants: tt.RuntimeMetadata,
		Schema: s.enforced(tt.InputSchema), Replay: e.isFunctionTask(t) && (s.needsReplay(e) || e.function.mustReadRules()),
		CompensatedKey: s.compensatedKey(e, t), Inline: s.isInlineStep(e, t),
		Step: n.Type == def.StepType, Key: s.idempotencyKey(t), Context: s.leaseContext(e, t),
		ValueSeed: s.valueSeed(e, t), Checkpoint: t.progress().checkpoint.given(), RequestContext: e.requestContext(),
	})
	if e.method != nil && e.isFunctionTask(t) {
		s.clearUnservedStall(t)
		s.completeMethodLease(e, &s.out.Grants[len(s.out.Grants)-1])
	}
}

// startLease leases a task that is in no queue, and returns the time for which its worker may be silent.
func (s *State) startLease(e *execution, t *task, o Offer) (silence Millis) {
	lease := max(newLease(s.index, s.incarnation, s.scratch.leases), t.last+1)
	s.scratch.leases++
	t.lease, t.last, t.holder = lease, lease, o.Slot
	t.place, t.status = placeLeased, TaskStatusInProgress
	first := t.start == 0
	if first {
		t.start = s.now
	}
	t.updated = s.now
	t.callback, t.worker, t.returned, t.suspended, t.local = 0, o.Worker, false, false, false
	t.polls++
	s.noteBegun(e, t)
	tt := s.typeOfTask(t, s.nodeOf(e, t.node))
	s.keepResponseTimeout(t, tt)
	s.restartProgress(e, t, tt)
	silence = ownLease
	if ownWorker(o.Worker) {
		t.granted = s.now
		t.grants++
	} else {
		silence = s.shortenLease(t, tt, o.Lease)
	}
	s.enterPlace(t)
	ref := visibleRef(s, t)
	s.emit(Event{Kind: TaskLeased, Exec: e.id, Serial: t.id.Serial, Ref: ref, Task: t.status, Retry: t.retry,
		Lease: lease, Slot: o.Slot, Queue: o.Queue, Waited: max(0, s.now-t.ready)})
	if first {
		s.tell(def.OnStart, t)
		s.addQueueSpan(e, t, ref, o.Queue)
	}
	return silence
}

// addGrant adds a lease to what the entry tells. Room is made at once for as many as tasks are
// ready and slots were offered.
func (s *State) addGrant(l Leased) {
	if grants := s.out.Grants; len(grants) == cap(grants) {
		s.out.Grants = slices.Grow(grants, min(s.scratch.offers, s.ready.Len()+s.waitlistMembers.Len()+1))
	}
	s.out.Grants = append(s.out.Grants, l)
}

// othersWait reports whether ready tasks wait for the permits of a task's policies.
func (s *State) othersWait(t *task) bool {
	for x := range t.limits().all() {
		if l, _ := s.limits.Get(x.name); l.waiting > 0 && x.name.ofPolicy() {
			return true
		}
	}
	return false
}

// hints names the queues that can become ready when a task is finished.
func (s *State) hints(e *execution, reach []string) []Queue {
	if len(reach) == 0 {
		return nil
	}
	out := make([]Queue, 0, len(reach))
	for _, taskType := range reach {
		domain, _ := nextDomain(domainFor(e.domains, taskType))
		if domain == "" || s.noDomain(domain) || ownQueue(taskType) {
			out = append(out, s.hintedQueue(e, taskType))
		} else {
			out = append(out, Queue(join(domain, ":", taskType)))
		}
	}
	return out
}
