package fsm

import "iter"

// View is State as of one index. It is a small value, and any goroutine may read it
// without a lock. A View that is kept holds on to the records changed since.
type View struct{ of any } // a *State, or nil; see Machine

// nothing is what the zero View shows. It is never changed.
var nothing = emptyState(0, Newest)

// viewOf returns a View that reads s itself. It is valid only while s does not change.
func viewOf(s *State) View { return View{s} }

// stateOf returns the State of a View. It is not a method; see Machine.
func stateOf(v View) *State {
	if s, ok := v.of.(*State); ok {
		return s
	}
	return nothing
}

// Index is the index of the last entry in the View; 0 for the zero View.
//
//go:noinline
func (v View) Index() uint64 {
	return stateOf(v).index
}

// Time is cluster time as of the View.
//
//go:noinline
func (v View) Time() Millis {
	return stateOf(v).now
}

// At returns the View with its clock advanced to now. An idle cluster appends no entries, so reads and
// dry runs that depend on the time need it. No timer fires. The digest covers the time, so the result
// must not be used for snapshots, backups or digest checks.
//
//go:noinline
func (v View) At(now Millis) View {
	of := stateOf(v)
	if v.of == nil || now <= of.now {
		return v
	}
	s := &State{tables: of.tables, scalars: of.scalars, log: of.log, callbacks: of.callbacks}
	s.now = now
	return View{s}
}

// Incarnation is the cluster's as of the View.
//
//go:noinline
func (v View) Incarnation() uint8 {
	return stateOf(v).incarnation
}

// Digest sums up the View's rows.
func (v View) Digest() Digest {
	if v.of == nil {
		return Digest{}
	}
	return stateOf(v).Digest()
}

// newestExec comes before every execution in the descending indexes.
var newestExec = ExecID{Hi: 1<<64 - 1, Lo: 1<<64 - 1}

// Count is how many executions have a status, 0 for any; of one definition, or of all.
func (v View) Count(status Status, definition string) int {
	const oldest, newest = -1 << 63, 1<<63 - 1
	switch {
	case status != 0 && definition != "":
		t := stateOf(v).byStatus
		return t.Rank(statusKey{status: status, name: definition, created: oldest}) -
			t.Rank(statusKey{status: status, name: definition, created: newest, exec: newestExec})
	case status != 0:
		t := stateOf(v).byStatus
		return t.Rank(statusKey{status: status + 1, created: newest, exec: newestExec}) -
			t.Rank(statusKey{status: status, created: newest, exec: newestExec})
	case definition != "":
		t := stateOf(v).byType
		return t.Rank(typeKey{name: definition, created: oldest}) - t.Rank(typeKey{name: definition, created: newest, exec: newestExec})
	}
	return stateOf(v).byTime.Len()
}

// Execution gives one execution.
func (v View) Execution(id ExecID) (ExecutionInfo, bool) {
	e, ok := stateOf(v).find(id)
	if !ok {
		return ExecutionInfo{}, false
	}
	i := stateOf(v).summary(e)
	i.Input, i.Variables = stateOf(v).masked(e, e.input.bytes()), stateOf(v).masked(e, e.variables.bytes())
	i.Output = stateOf(v).masked(e, stateOf(v).render(e, e.output))
	i.FailedRefs, i.FailedNames = stateOf(v).failedSteps(e)
	i.RequestFunction, i.RequestTarget = stateOf(v).planOf(e).RequestTo, e.requestLinks().target
	i.Entity, i.EntityKey = stateOf(v).calledEntity(e)
	i.Uncertain = e.uncertainCalls()
	i.EarlierRoundCompensations = len(stateOf(v).earlierRoundRows(e))
	if c := e.requestContext(); c != "" {
		i.Context = RequestContext(stateOf(v).masked(e, []byte(c)))
	}
	if object := stateOf(v).stallError(e); object != nil {
		i.StallError = stateOf(v).masked(e, object)
	}
	return i, true
}

// summary is an execution without its payloads.
func (s *State) summary(e *execution) ExecutionInfo {
	p := s.planOf(e)
	i := ExecutionInfo{
		ID: e.id, Definition: p.Name, Version: p.Version, Status: e.status, Reason: e.reason,
		Created: e.created, Updated: e.updated, Ended: e.endTime, Correlation: e.corr, Priority: int32(e.priority),
		CreatedBy: e.createdBy, Key: e.idempotencyKey, Parent: e.parent, Tasks: s.recordCount(e), Jobs: int(e.jobs),
		Source: p.Source, Domains: e.domains, Event: e.event, Revived: e.lastRetried, StartedBy: e.startedBy,
		Function: e.function != nil, Canceling: e.canceled(), Compensating: e.compensating() || e.stopping(), Compensated: e.compensated(),
		FailedCompensations: e.failedCompensations(), Build: e.build(),
	}
	if e.quota != "" {
		i.Quota, i.Parked = s.quotaKey(e), e.quotaState == quotaWaits
	}
	if e.quota.ofPolicy() {
		i.Policy, _ = e.quota.split()
	}
	if e.function != nil {
		i.ChangedArguments = e.function.changedArguments
	}
	i.Uncertain = e.uncertainCalls()
	i.Uncertain.Newest = nil
	i.Messages = s.unread(e)
	l := e.linked()
	i.FailureWorkflow, i.FailureWorkflowError, i.FailedExecution = l.failureWorkflow, l.failureError, l.failed
	i.SupersededBy = l.supersededBy
	if e.delayed() {
		i.DelayedUntil = e.options().beginAt
	}
	if t, ok := s.stalledTask(e); ok {
		i.Stalled, i.StallReason, i.ParkedCalls = true, t.reason, s.parkedCallCount(e)
	}
	if e.sampled != nil {
		i.Trace = e.sampled.trace
	}
	if e.failedTask != 0 {
		i.FailedTask = TaskID{Exec: e.id, Serial: e.failedTask}
	}
	return i
}

func (s *State) recordCount(e *execution) int {
	if e.revival != nil && e.revival.partial() { // what is gone lies between what is left
		n := 0
		for range s.recordsOf(e, 0) {
			n++
		}
		return n
	}
	t := s.tasks
	hidden := t.Rank(TaskID{Exec: e.id, Serial: e.hideTo}) - t.Rank(TaskID{Exec: e.id, Serial: e.hideFrom})
	return t.Rank(TaskID{Exec: e.id, Serial: 1<<32 - 1}) - t.Rank(TaskID{Exec: e.id}) - hidden
}

// Tasks gives the records of an execution from a serial on, in the order in which they
// were made.
//
//go:noinline
func (v View) Tasks(id ExecID, from uint32) iter.Seq[TaskInfo] {
	return func(yield func(TaskInfo) bool) {
		e, ok := stateOf(v).find(id)
		if !ok {
			return
		}
		for t := range stateOf(v).recordsOf(e, from) {
			if !yield(v.info(e, t)) {
				return
			}
		}
	}
}

// Task gives one record.
func (v View) Task(id TaskID) (TaskInfo, bool) {
	t, ok := stateOf(v).findTask(id)
	if !ok {
		return TaskInfo{}, false
	}
	return v.info(stateOf(v).execOf(t), t), true
}

// Behind gives the queue of a task and the number of tasks that are ready in it, 0 without one.
func (v View) Behind(id TaskID) (Queue, int) {
	if t, ok := stateOf(v).findTask(id); ok && t.job == jobNone {
		if q, ok := stateOf(v).queues.Get(t.queue); ok {
			return q.name, int(q.ready)
		}
	}
	return "", 0
}

// Runs reports whether a lease may still finish its task, as far as v knows: of a lease
// that was given after it v knows nothing, and the zero View knows of none.
func (v View) Runs(id TaskID, lease Lease) bool {
	if v.of == nil || !v.HasSeen(lease) {
		return true
	}
	t, ok := stateOf(v).findTask(id)
	return ok && t.lease == lease && !stateOf(v).execOf(t).over(t)
}

// HeldAt gives the leases that were granted to slots of one start of a node: the slot, the task and the
// lease of each.
//
//go:noinline
func (v View) HeldAt(node NodeID, boot uint32) iter.Seq[Leased] {
	return func(yield func(Leased) bool) {
		for k, lease := range stateOf(v).leases.From(leaseKey{node: node, boot: boot}) {
			if k.node != node || k.boot != boot {
				return
			}
			if t, ok := stateOf(v).tasks.Get(k.task); ok && !yield(Leased{Slot: t.holder, Task: k.task, Lease: lease}) {
				return
			}
		}
	}
}

// HeldElsewhere gives the leases that workers have by other nodes than one, or by earlier
// starts of it: the worker, the task and the lease of each. It leaves out local steps, whose holder is
// the slot of their function and says nothing about the worker's current node.
//
//go:noinline
func (v View) HeldElsewhere(node NodeID, boot uint32) iter.Seq[Leased] {
	return func(yield func(Leased) bool) {
		for k, lease := range stateOf(v).leases.All() {
			if k.node == node && k.boot == boot {
				continue
			}
			if t, ok := stateOf(v).tasks.Get(k.task); ok && !t.local && !yield(Leased{Worker: t.worker, Task: k.task, Lease: lease}) {
				return
			}
		}
	}
}

func (v View) info(e *execution, t *task) TaskInfo {
	i := stateOf(v).brief(e, t)
	i.Input, i.Output = stateOf(v).masked(e, stateOf(v).shownJSON(e, t)), stateOf(v).masked(e, stateOf(v).render(e, t.output))
	if checkpoint := t.progress().checkpoint.given(); checkpoint != nil {
		i.Checkpoint = stateOf(v).masked(e, checkpoint)
	}
	return i
}

// brief is a record without its payloads.
func (s *State) brief(e *execution, t *task) TaskInfo {
	n := s.nodeOf(e, t.node)
	i := TaskInfo{
		ID: t.id, Ref: visibleRef(s, t), Name: shownName(n), Type: shownType(n), Kind: n.Type,
		Status: effective(e, t), Seq: t.seq, Retry: t.retry, Iteration: shownIteration(n, t), Retried: t.retried,
		Executed: t.passedOn, Scheduled: t.scheduled, Started: t.start, Ended: t.end, Updated: t.updated,
		Reason: t.reason, Worker: t.worker, Lease: t.lease, Progressed: t.progress().reported,
		DoneLease: t.doneLease, Unfenced: t.unfenced, Child: t.child, Polls: t.polls, StartDelay: int64(t.startDelay),
		CallbackSeconds: t.callback, Due: t.due.at, Step: t.ref, Within: s.within(e, t), Suspended: t.suspended && t.place == placeWaiting && !e.over(t),
	}
	if n.Called != 0 {
		c := &s.callOf(t).call
		i.After, i.Entry, i.Compensation = c.after, t.entry, c.compensation
		i.ChangedArguments, i.Branch, i.CallKey = c.changedArguments, c.branch.Path, c.options().key
	}
	if i.Parked = t.isParkedCall() && !e.over(t); i.Parked && s.parkedClassOf(t) != parkedFailure {
		i.MayRepeat = s.callOf(t).call.repeat().of
	}
	i.Compensation = i.Compensation || e.isCompensation(t)
	if evaluates(n.Kind) { // leases of internal jobs are hidden from clients
		i.Lease, i.DoneLease = 0, 0
	}
	if i.Status != t.status { // swept only in what readers see
		i.Ended, i.Lease = e.endTime, 0
	}
	if t.status == TaskStatusSkipped {
		i.Type = n.Name // as Conductor shows steps that a verb skips
	}
	if t.retriedOf != 0 {
		i.RetriedOf = TaskID{Exec: e.id, Serial: t.retriedOf}
	}
	if t.job != jobNone {
		i.Due = 0
	} else if q, ok := s.queues.Get(t.queue); ok {
		i.Queue = q.name
	}
	return i
}

// Definition gives a registered version; 0 means the highest.
func (v View) Definition(name string, version int32) (DefinitionInfo, bool) {
	d, ok := stateOf(v).lookup(name, version)
	if !ok {
		return DefinitionInfo{}, false
	}
	return v.definition(d), true
}

func (v View) definition(d *definition) DefinitionInfo {
	p, _ := stateOf(v).plans.Get(d.plan)
	return DefinitionInfo{Name: d.name, Version: d.version, Created: d.created, Updated: d.updated, Source: p.source.raw}
}

// Definitions gives all registered versions by name and version.
//
//go:noinline
func (v View) Definitions() iter.Seq[DefinitionInfo] {
	return infos(stateOf(v).definitions.All(), v.definition)
}

// TaskType gives a registered task type.
func (v View) TaskType(name string) (TaskTypeInfo, bool) {
	t, ok := stateOf(v).taskTypes.Get(name)
	if !ok {
		return TaskTypeInfo{}, false
	}
	return t.info(), true
}

func (t *taskType) info() TaskTypeInfo {
	return TaskTypeInfo{Name: t.name, Created: t.created, Updated: t.updated, Source: t.parsed.Source}
}

// TaskTypes gives all registered task types by name.
//
//go:noinline
func (v View) TaskTypes() iter.Seq[TaskTypeInfo] {
	return infos(stateOf(v).taskTypes.All(), (*taskType).info)
}

// Queue gives the state of a queue.
func (v View) Queue(name Queue) (QueueInfo, bool) {
	q, ok := stateOf(v).findQueue(name)
	if !ok {
		return QueueInfo{}, false
	}
	return v.queue(q), true
}

func (v View) queue(q *queue) QueueInfo {
	i := QueueInfo{Queue: q.name, Type: q.limit, Ready: int(q.ready), Delayed: int(q.delayed), Leased: int(q.leased), Paused: q.paused,
		Permits: stateOf(v).typePermits(q.limit).Free, Build: q.build}
	if q.ready > 0 && stateOf(v).leasable(q) == 0 {
		i.Permits = 0
	}
	if t, ok := stateOf(v).taskTypes.Get(q.limit); ok {
		i.Concurrency = int(t.parsed.ConcurrentLimit)
		if i.Rate = int(t.parsed.RateLimit); i.Rate > 0 {
			i.RateSeconds = int(t.parsed.RateWindow)
		}
	}
	_, oldest := stateOf(v).inFront(q, &Offer{})
	i.Oldest = stateOf(v).now - oldest
	return i
}

// Queues gives all queues in the order in which they came to be.
//
//go:noinline
func (v View) Queues() iter.Seq[QueueInfo] {
	return infos(stateOf(v).queues.All(), v.queue)
}

// Ready gives the ready count of every queue that has any, for a scheduler that takes over.
//
//go:noinline
func (v View) Ready() iter.Seq[QueueReady] {
	return func(yield func(QueueReady) bool) {
		for _, q := range stateOf(v).queues.All() {
			if r := stateOf(v).readyToTell(q); r.Ready > 0 && !yield(r) {
				return
			}
		}
	}
}

// Permits gives the free permits of every type that has a limit.
//
//go:noinline
func (v View) Permits() iter.Seq[LimitFree] {
	return func(yield func(LimitFree) bool) {
		for _, t := range stateOf(v).taskTypes.All() {
			if p := stateOf(v).typePermits(t.name); p.Free >= 0 && !yield(p) {
				return
			}
		}
	}
}

// NextDue is when an entry with work to spend is needed next, for a timer or because executions
// leave State; 0 when none is.
//
//go:noinline
func (v View) NextDue() Millis { return stateOf(v).nextWork() }

func (s *State) nextWork() Millis {
	k, _, armed := s.due.Min()
	if at := s.nextArchiveTime(); at != 0 && (!armed || at < k.at) {
		return at
	}
	return k.at
}

// DueHints names queues of the delayed tasks that come due next.
//
//go:noinline
func (v View) DueHints() []Queue {
	return stateOf(v).dueHints()
}

// More reports whether background work is left that an entry should carry on.
func (v View) More() bool {
	at := v.NextDue()
	return stateOf(v).agenda.Len() > 0 || at != 0 && at <= v.Time()
}

// DefinitionHints gives what can become ready when each registered version starts.
//
//go:noinline
func (v View) DefinitionHints() iter.Seq[DefinitionHint] {
	return func(yield func(DefinitionHint) bool) {
		for k, d := range stateOf(v).definitions.All() {
			p, _ := stateOf(v).plans.Get(d.plan)
			if !yield(stateOf(v).hintOf(k, p.compiled.Reach)) {
				return
			}
		}
	}
}
