package fsm

import "github.com/pawlhq/pawl/fsm/def"

// owner is whose time a row of due is.
type owner struct {
	kind            ownerKind
	postponedMillis uint32 // the delay that postponeTimer has added
	task            TaskID // serial 0 for an execution
	limit           string // the limitKey, or the name of the schedule or policy
}

// ownerKind numbers are stored.
type ownerKind uint8

const (
	ownerTask ownerKind = 1 + iota
	ownerExecution
	ownerLimit
	ownerSchedule
	ownerPolicy
)

// deadline is one time limit of a record.
type deadline struct {
	at        Millis
	what      deadlineKind
	postponed bool // by a grace period
}

type deadlineKind uint8

const (
	dueTotal deadlineKind = 1 + iota
	dueAttempt
	duePoll
	dueResponse
	dueReady      // a delay or a wait is over
	dueLease      // a worker of the server is lost
	dueAnswer     // the last assignment of a HUMAN task is over
	dueShortLease // the worker did not renew its short lease
	dueProgress   // the worker reported no progress
)

// deadlines lists the limits that hold for a record where it is, in the order in which
// they are judged.
func (s *State) deadlines(t *task, n *def.Node, tt *def.TaskType) (list [5]deadline, count int) {
	if t.isInactive() {
		return list, 0
	}
	add := func(at Millis, what deadlineKind) {
		effective := s.postponeTask(t, deadline{at: at, what: what})
		list[count] = deadline{at: effective, what: what, postponed: effective > at}
		count++
	}
	enforced := tt.TimeoutPolicy != def.AlertOnly
	if tt.TotalTimeout > 0 && enforced {
		add(addSeconds(t.firstScheduled, tt.TotalTimeout), dueTotal)
	}
	if tt.Timeout > 0 && enforced && t.start != 0 { // also while it waits to be called back
		add(addSeconds(t.start, tt.Timeout+t.timeoutExtension()), dueAttempt)
	}
	if t.job != jobNone {
		if t.place == placeLeased {
			add(max(t.granted+ownLease, s.noExpiryBefore), dueLease)
		}
		return list, count
	}
	switch t.place {
	case placeReady:
		if tt.PollTimeout > 0 && enforced && !ownWorker(t.worker) { // which has polled in time
			add(max(addSeconds(t.waitingSince(), int64(t.startDelay)+tt.PollTimeout+t.callback), addSeconds(s.lastBlocked(t), tt.PollTimeout)), duePoll)
		}
	case placeLeased:
		if ownWorker(t.worker) {
			add(max(t.granted+ownLease, s.noExpiryBefore), dueLease)
		} else if t.shortLease != 0 {
			add(s.shortLeaseExpiry(t), dueShortLease)
		}
		if limit := t.responseTimeout(tt); limit > 0 {
			add(max(addSeconds(t.updated, limit+t.callback), s.noExpiryBefore), dueResponse)
		}
		if at := t.progressDeadline(tt); at != 0 {
			add(at, dueProgress)
		}
	case placeDelayed, placeWaiting:
		if t.ready > 0 && (t.place == placeDelayed || n.Kind == def.Wait) {
			add(t.ready, dueReady)
		} else if t.ready > 0 && n.Kind == def.Human {
			add(t.ready, dueAnswer)
		}
	}
	return list, count
}

// attemptTimeoutsAreExact is the State version from which the delay of a new attempt does not extend its timeout.
const attemptTimeoutsAreExact = Version13

// setDelay records the start delay or the retry delay of a new attempt.
func (s *State) setDelay(t *task, seconds int32) {
	t.startDelay, t.callback = seconds, int64(seconds)
	if seconds > 0 && s.since(attemptTimeoutsAreExact) {
		t.changeRare(func(r *rareState) { r.exactTimeout = true })
	}
}

// timeoutExtension returns the seconds that an attempt from before attemptTimeoutsAreExact may exceed its timeout.
func (t *task) timeoutExtension() int64 {
	if t.rare != nil && t.rare.exactTimeout {
		return 0
	}
	return int64(t.startDelay)
}

// waitingSince returns the time from which the poll timeout of a task counts. A suspension does not count.
func (t *task) waitingSince() Millis {
	if t.suspended {
		return t.ready
	}
	return t.scheduled
}

// arm sets a record's timer to the earliest of its limits. A timer that would fire too
// early is left: it is judged then, and set anew. So a heartbeat moves no timer.
func (s *State) arm(t *task) {
	e := s.execOf(t)
	if t.place == placeNone || e.over(t) {
		s.disarm(t)
		return
	}
	n := s.nodeOf(e, t.node)
	list, count := s.deadlines(t, n, s.typeOfTask(t, n))
	first := s.nextWorkerCheck(e, t)
	for _, d := range list[:count] {
		if first == 0 || d.at < first {
			first = d.at
		}
	}
	if first == 0 {
		s.disarm(t)
		return
	}
	if t.due.at != 0 && t.due.at <= first {
		return
	}
	s.disarm(t)
	t = s.tasks.Mut(t)
	t.due = s.nextDue(first)
	s.due.Put(t.due, owner{kind: ownerTask, task: t.id})
}

func (s *State) nextDue(at Millis) dueKey {
	s.nextTie++
	return dueKey{at: at, tie: s.nextTie}
}

func (s *State) disarm(t *task) {
	if t.due.at == 0 {
		return
	}
	s.due.Drop(t.due)
	s.tasks.Mut(t).due = dueKey{}
}

// armExecution sets the timer of an execution's own time limit.
func (s *State) armExecution(e *execution) {
	if e.delayed() {
		s.armStartDelay(e)
		return
	}
	if e.stopping() { // continueStop starts a new grace period
		s.disarmExecution(e)
		return
	}
	p := s.planOf(e)
	if p.TimeoutSeconds <= 0 || p.TimeoutPolicy == def.AlertOnly || e.compensating() {
		return
	}
	s.disarmExecution(e)
	e.due = s.nextDue(addSeconds(s.executionClock(e), p.TimeoutSeconds))
	s.due.Put(e.due, owner{kind: ownerExecution, task: TaskID{Exec: e.id}})
}

// executionClock is when an execution's time began: it starts anew when resumed.
func (s *State) executionClock(e *execution) Millis {
	if e.lastRetried > 0 {
		return max(e.lastRetried, e.options().beginAt)
	}
	return max(e.created, e.options().beginAt)
}

func (s *State) disarmExecution(e *execution) {
	if e.due.at != 0 {
		s.due.Drop(e.due)
		e.due = dueKey{}
	}
}

// lateness is how late the oldest timer is that has not fired, 0 when none is late.
func (s *State) lateness() Millis {
	k, _, ok := s.due.Min()
	if !ok {
		return 0
	}
	return max(0, s.now-k.at)
}

// fireDue fires what is due, in order, as far as the entry's work goes. Half of that is left to the
// agenda if anything stands there, so that a million timers of one moment do not hold it up, and to
// executions that leave once they have made way for long.
func (s *State) fireDue() {
	keep := 0
	if s.since(Version3) && (s.agenda.Len() > 0 || s.lateness() >= yieldsFor) {
		keep = s.scratch.work / 2
	}
	for n := 0; n < MaxDue && s.scratch.work > keep; n++ {
		k, o, ok := s.due.Min()
		if !ok || k.at > s.now {
			return
		}
		budget := min(quantum, s.scratch.work)
		s.scratch.steps = budget
		_, fault := s.guarded(func() *Rejection {
			s.fire(k, o)
			return nil
		})
		if fault {
			s.quarantineTimer(k, o)
		}
		s.runSoon()
		s.Commit()
		s.scratch.work -= max(1, budget-s.scratch.steps)
	}
}

// quarantineTimer takes away a timer that faulted and pauses the execution it belongs
// to; the timer is judged again when that is resumed.
func (s *State) quarantineTimer(k dueKey, o owner) {
	s.due.Drop(k)
	if o.kind == ownerEntity {
		s.postponeEntityTimer(o)
		return
	}
	if o.kind == ownerSchedule {
		s.faultSchedule(o.limit)
		return
	}
	if o.kind == ownerPolicy {
		s.policies.Mut(s.policyNamed(o.limit)).due = dueKey{} // it stays held until it is closed
		return
	}
	if l, ok := s.limits.Get(limitKey(o.limit)); ok && l.due == k {
		s.limits.Mut(l).due = dueKey{} // armed anew by the next lease
		return
	}
	if t, ok := s.tasks.Get(o.task); ok {
		s.tasks.Mut(t).due = dueKey{}
		s.held.Put(heldKey{exec: o.task.Exec, list: heldOverdue, serial: o.task.Serial}, none{})
	} else if e, ok := s.executions.Get(o.task.Exec); ok {
		s.executions.Mut(e).due = dueKey{}
	}
	s.quarantine(o.task.Exec)
}

func (s *State) fire(k dueKey, o owner) {
	s.due.Drop(k)
	switch o.kind {
	case ownerLimit:
		s.fireLimit(k, limitKey(o.limit))
		return
	case ownerEntity:
		s.fireEntity(k, o)
		return
	case ownerPolicy:
		s.firePolicy(o.limit)
		return
	case ownerSchedule:
		s.fireSchedule(o.limit)
		return
	case ownerExecution:
		if e, ok := s.executions.Get(o.task.Exec); ok {
			s.fireExecution(s.executions.Mut(e), k, o)
		}
		return
	}
	t, ok := s.tasks.Get(o.task)
	if !ok {
		return
	}
	t = s.tasks.Mut(t)
	t.due = dueKey{}
	e := s.execOf(t)
	if e.over(t) {
		return
	}
	n := s.nodeOf(e, t.node)
	list, count := s.deadlines(t, n, s.typeOfTask(t, n))
	for _, d := range list[:count] {
		if d.at > s.now {
			continue
		}
		if d.what == dueLease || (d.what == dueResponse || d.what == dueShortLease) && e.status != Paused {
			s.out.Expired++
		}
		switch {
		case d.what == dueReady:
			s.fireReady(e, t, n)
		case d.what == dueLease && t.grants < maxTries:
			s.takeBack(t)
		case d.what == dueLease && t.job != jobNone:
			s.loseJob(e, t)
		case e.status == Paused: // judged when the execution is resumed
			s.held.Put(heldKey{exec: e.id, list: heldOverdue, serial: t.id.Serial}, none{})
		default:
			s.timeOut(e, t, n, d.what)
		}
		return
	}
	s.checkMethodWorkers(e, t)
	s.arm(t)
}

// fireReady ends a delay or a wait.
func (s *State) fireReady(e *execution, t *task, n *def.Node) {
	switch {
	case t.place == placeDelayed && t.queue != 0:
		s.leavePlace(t)
		t.place = placeReady
		s.enterPlace(t)
		s.emitTask(TaskReady, t)
	case t.place == placeDelayed:
		r := s.enter(e)
		s.leavePlace(t)
		t.place, t.ready = placeWaiting, 0
		if !begins(n.Kind) {
			t.status, t.start, t.updated = TaskStatusInProgress, s.now, s.now
			s.tell(def.OnStart, t)
		}
		s.arm(t)
		r.batch = addSorted(r.batch, t.id.Serial)
		s.leave(r)
	default: // a WAIT
		r := s.enter(e)
		s.endWait(r, t, n)
		s.leave(r)
	}
}

// timeOut ends a record whose limit has passed, and with some policies the execution.
func (s *State) timeOut(e *execution, t *task, n *def.Node, what deadlineKind) {
	tt := s.typeOfTask(t, n)
	reason := s.timeOutReason(t, n, tt, what)
	if (what == dueResponse || what == dueShortLease) && s.outlastsRetries(e, t) {
		s.requeueStalled(e, t, report{reason: reason}, false)
		return
	}
	r := s.enter(e)
	s.noteFailure(t, what != dueAttempt && what != dueResponse && what != dueProgress, 0)
	t = s.endTask(r, t, TaskStatusTimedOut, reason)
	if rare := t.rareState(); what == dueShortLease {
		rare.lost = true
		t.rare = &rare
	}
	s.emitTask(TaskTimedOut, t)
	ends := what != dueResponse && what != dueShortLease && what != dueLease && what != dueAnswer && what != dueProgress && tt.TimeoutPolicy == def.TimeOutWorkflow
	ends = ends && (n.Called == 0 || tt.EndsFunction()) && !r.e.compensating()
	s.timeOutBelow(r.e, t, reason, ends && !s.hasCompensations(r.e) && !s.stopsBeforeEnd(r.e) && !s.drains(r.e))
	if ends {
		r.e.failedTask = t.id.Serial
		s.end(r, TimedOut, reason, ending{output: &t.output})
	}
	s.leave(r)
}

// timeOutBelow ends the child of a record whose time is up, with its execution or alone.
func (s *State) timeOutBelow(e *execution, t *task, reason string, ends bool) {
	i, runs := item{kind: itemOrphan, exec: t.child, reason: join("Parent workflow has gone on without it: ", reason)}, !t.child.IsZero()
	if c, ok := s.executions.Get(t.child); ok && c.parent != t.id {
		return // others want it
	}
	if ends {
		i, runs = s.endBelow(e, t, join("Parent workflow has been terminated with reason: ", reason))
	}
	if runs {
		s.scratch.soon = append(s.scratch.soon, i)
	}
}

// responseTimeoutPrefix starts the reason of an attempt whose worker stopped responding.
const responseTimeoutPrefix = "responseTimeout: "

func (s *State) timeOutReason(t *task, n *def.Node, tt *def.TaskType, what deadlineKind) string {
	policy := policyName(tt.TimeoutPolicy)
	switch what {
	case dueTotal:
		return join("Task ", n.Name, "/", t.id.String(), " exceeded total timeout of ", itoa(tt.TotalTimeout),
			" seconds (elapsed ", itoa(int64(s.now-t.firstScheduled)/1000),
			" seconds across all attempts including retry delays). Timeout policy: ", policy)
	case dueAttempt:
		return join("Task timed out after ", itoa(int64(s.now-t.start)/1000-t.timeoutExtension()), " seconds. Timeout configured as ",
			itoa(tt.Timeout), " seconds. Timeout policy configured to ", policy)
	case duePoll:
		return join("Task poll timed out after ", itoa(int64(s.now-t.waitingSince())/1000-int64(t.startDelay)), " seconds. Poll timeout configured as ",
			itoa(tt.PollTimeout), " seconds. Timeout policy configured to ", policy)
	case dueAnswer:
		return "nobody answered before the time of its last assignment was over"
	case dueShortLease:
		return lostWorkerReason(t, Millis(t.shortLease))
	case dueResponse:
		if n.InCode() && s.since(codeErrorsAreDetailed) {
			return lostWorkerReason(t, addSeconds(0, t.responseTimeout(tt)))
		}
	case dueProgress:
		return join("the attempt reported no checkpoint within its progress timeout of ", spanText(addSeconds(0, tt.ProgressTimeout)))
	case dueLease:
		return join("the nodes that worked on it were lost, ", itoa(maxTries), " times in a row")
	}
	return join(responseTimeoutPrefix, itoa(t.responseTimeout(tt)), " exceeded for the taskId: ", t.id.String(),
		" with Task Definition: ", n.Name)
}

func policyName(p def.TimeoutPolicy) string {
	switch p {
	case def.Retry:
		return "RETRY"
	case def.AlertOnly:
		return "ALERT_ONLY"
	}
	return "TIME_OUT_WF"
}

// fireExecution ends an execution whose time is up, paused or not.
func (s *State) fireExecution(e *execution, k dueKey, o owner) {
	e.due = dueKey{}
	if e.delayed() {
		s.endStartDelay(e)
		return
	}
	if e.stopping() {
		s.endGrace(e, k, o)
		return
	}
	if e.compensating() {
		s.recheckBarrier(e)
		return
	}
	p := s.planOf(e)
	if e.status.Terminal() || p.TimeoutSeconds <= 0 {
		return
	}
	began := s.executionClock(e)
	if s.now < addSeconds(began, p.TimeoutSeconds) {
		s.armExecution(e)
		return
	}
	r := s.enter(e)
	s.end(r, TimedOut, join("Workflow timed out after ", itoa(int64(s.now-began)/1000), " seconds. Timeout configured as ",
		itoa(p.TimeoutSeconds), " seconds. Timeout policy configured to TIME_OUT_WF"), ending{})
	s.leave(r)
}

// maxDueScan bounds the timers looked at for hints.
const maxDueScan = 16

// dueHints names the queues of the delayed tasks that come due next.
func (s *State) dueHints() []Queue {
	var out []Queue
	n := 0
	for _, o := range s.due.All() {
		if n++; n > maxDueScan || len(out) == def.MaxReach {
			break
		}
		if o.kind == ownerLimit {
			out = s.wakeHints(out, limitKey(o.limit))
			continue
		}
		if o.kind != ownerTask {
			continue
		}
		if t, ok := s.tasks.Get(o.task); ok && t.place == placeDelayed && t.queue != 0 {
			if q, found := s.queues.Get(t.queue); found {
				out = append(out, q.name)
			}
		}
	}
	return out
}
