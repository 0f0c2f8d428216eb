package fsm

import "github.com/pawlhq/pawl/fsm/def"

// fail ends the execution through a record that failed for good.
func (s *State) fail(r *run, t *task) {
	status := Failed
	switch t.status {
	case TaskStatusCanceled:
		status = Terminated
	case TaskStatusTimedOut:
		status = TimedOut
	}
	r.e.failedTask = t.id.Serial
	s.end(r, status, join("Task ", t.id.String(), " failed with status: ", status.String(), " and reason: '", t.reason, "'"),
		ending{output: &t.output})
}

func (s *State) totalUsedUp(t *task, tt *def.TaskType) bool {
	return tt.TotalTimeout > 0 && s.now >= addSeconds(t.firstScheduled, tt.TotalTimeout)
}

// failTotal ends the execution because all attempts together took too long.
func (s *State) failTotal(r *run, t *task, tt *def.TaskType) {
	status := Failed
	if t.status == TaskStatusTimedOut {
		status = TimedOut
	}
	r.e.failedTask = t.id.Serial
	s.end(r, status, join("Task ", t.id.String(), "/", s.nodeOf(r.e, t.node).Name, " exceeded total timeout of ",
		itoa(tt.TotalTimeout), " seconds (elapsed ", itoa(int64(s.now-t.firstScheduled)/1000),
		" seconds across all attempts). No further retries will be attempted."), ending{output: &t.output})
}

// permissiveReasons joins what the permissive failures say that the flow has passed.
func (s *State) permissiveReasons(e *execution) string {
	var b []byte
	for id := range s.bad.From(TaskID{Exec: e.id}) {
		if id.Exec != e.id || len(b) > MaxReason {
			break
		}
		t, ok := s.tasks.Get(id)
		if !ok || t.retried || !s.nodeOf(e, t.node).Permissive {
			continue
		}
		if len(b) > 0 {
			b = append(b, ". "...)
		}
		b = append(b, join("Task ", id.String(), " failed with status: ", t.status.String(), " and reason: '", t.reason, "'")...)
	}
	return string(b)
}

// ending is how an execution ends.
type ending struct {
	// output is taken when the definition has no template; nil means that of the last record.
	output *Data
	fixed  bool // output stands whatever the definition says
	asked  bool // by a verb or a parent's end: no failure workflow follows
	// immediate skips the compensations, also those of children. compensated means that they have run.
	immediate, compensated bool
	canceled               bool
	stopped                bool // the function has finished stopping
}

// end ends the execution at once for every reader. Records that are still open are
// swept behind it.
func (s *State) end(r *run, status Status, reason string, how ending) {
	s.mustApplyChange(change{op: opEnd, e: r.e, run: r, end: endChange{status: status, reason: reason, how: how}})
}

// endChange holds the fields of a change that only opEnd uses.
type endChange struct {
	status  Status
	reason  string
	how     ending
	faulted bool // the execution had an internal error before it ended
}

func finishQueuedRerun(s *State, c *change) { c.done = s.replaceRerunTarget(c.run, c.end.how) }

func withdrawEndingRequest(s *State, c *change) {
	if x := &c.end; c.run.p.RequestTo != "" {
		x.reason, x.how = s.interruptRequest(c.e, x.status, x.reason, x.how)
	}
}

// stopBeforeEnd postpones the end if a function must stop or compensations must run. They apply opEnd again afterwards.
func stopBeforeEnd(s *State, c *change) {
	if x := &c.end; s.deferFunctionEnd(c.run, x.status, x.reason, x.how) || s.deferEnd(c.run, x.status, x.reason, x.how) {
		s.admitStopping(c.e)
		c.done = true
	}
}

// storeOutcome sets the terminal status and the output, releases the permit and stops the timer.
func storeOutcome(s *State, c *change) {
	e, status, reason, how := c.e, c.end.status, c.end.reason, c.end.how
	e.terminatesChildren = how.immediate && e.openAll > 0 && s.since(StepOptions)
	if e.status == Paused && s.since(Version2) { // version 1 told nobody
		e.before = Paused
	}
	c.end.faulted = e.faulted
	s.takeFaults(e)
	s.questions.Drop(TaskID{Exec: e.id})
	s.moveStatus(e, status)
	e.reason = cut(reason)
	e.endTime, e.updated, e.endIndex = s.now, s.now, s.index
	s.disarmExecution(e)
	output, failure := s.outputOf(e, how)
	if failure != "" && status == Completed {
		s.moveStatus(e, Failed)
		e.reason = cut(failure)
	}
	e.output = output
}

func stopRun(_ *State, c *change) {
	r := c.run
	r.stop = true
	r.batch, r.fin, r.joins, r.loops = r.batch[:0], r.fin[:0], r.joins[:0], r.loops[:0]
}

func notifyParent(s *State, c *change) {
	if !c.e.parent.IsZero() {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemReport, exec: c.e.id})
	}
}

func notifySchedules(s *State, c *change) { s.tellAwaiting(c.e.id) }

func scheduleFailureWorkflow(s *State, c *change) {
	if c.e.status != Completed && !c.end.how.asked {
		s.announceFailure(c.run)
	}
}

func beginCleanup(s *State, c *change) {
	if !s.uncounted(c.e.id) {
		s.closeAfter(c.e)
		return
	}
	s.cutRevival(c.e)
	if c.end.faulted { // the internal error removed the agenda item
		s.scratch.soon = append(s.scratch.soon, item{kind: itemRevive, exec: c.e.id})
	}
}

// closeAfter sweeps what an execution that has ended left open.
func (s *State) closeAfter(e *execution) {
	e.revival, e.cutTo = nil, 0
	if _, _, kept := s.firstRow(e.id, inboxMessages, anyName()); kept && !s.since(messagesOutliveEnd) || e.openAll > 0 || e.ending > 0 || s.heldAny(e) || s.pendingCount(e.id) > 0 {
		e.sweep = sweepClosing
		s.scratch.soon = append(s.scratch.soon, item{kind: itemClose, exec: e.id})
		return
	}
	s.swept(e)
}

// End is how an execution has ended, so that who waits for it takes no View.
type End struct {
	Exec   ExecID
	Status Status
	Reason string
	output Data
	masked []string
}

// Output is that of the execution as readers see it. It is read only.
func (e *End) Output() MaskedJSON { return maskedBy(e.output.bytes(), e.masked) }

// Size is the number of bytes of payload that it holds.
func (e *End) Size() int { return e.output.size() }

// noteEnd tells of an execution that the entry has ended, unless its output has to be put together,
// or may be in a file.
func (s *State) noteEnd(e *execution) {
	if e.endIndex == s.index && e.status.Terminal() && !e.gone && e.output.kind <= dataRaw && e.output.size() <= largePayload {
		s.out.Ends = append(s.out.Ends, End{Exec: e.id, Status: e.status, Reason: e.reason, output: e.output, masked: s.maskedFields(e)})
	}
}

// emitEnd emits the event for the terminal status of e. The definition and the duration are for metrics.
func (s *State) emitEnd(e *execution) {
	name := s.planOf(e).Name
	_, defined := s.lookup(name, 0)
	s.emit(Event{Kind: endKind(e.status), Exec: e.id, Status: e.status, Reason: e.reason, Ref: name, Defined: defined, Internal: e.isReplayJob(), Waited: e.endTime - e.created})
}

func endKind(status Status) EventKind {
	switch status {
	case Completed:
		return ExecutionCompleted
	case Failed:
		return ExecutionFailed
	case TimedOut:
		return ExecutionTimedOut
	}
	return ExecutionTerminated
}

// outputOf is the output of an execution that ends: of a TERMINATE step, of the
// definition's template, or of the record that ended it. It says why it is none if the
// template makes more than an execution may have; what it was to be made of is there.
func (s *State) outputOf(e *execution, how ending) (out Data, failure string) {
	if how.fixed {
		return *how.output, ""
	}
	last, ok := s.lastTask(e)
	if e.function != nil {
		last, ok = s.functionTask(e)
	}
	if !ok { // as Conductor does: nothing ran, so there is nothing to tell
		return Data{}, ""
	}
	if p := s.planOf(e); p.Output != nil {
		out, err := s.evaluate(e, nil, p.Output)
		switch {
		case err != nil:
			return Data{}, expressionFailure(err)
		case len(out) > MaxPayload:
			return Data{}, join("The payload size: ", itoa(int64(len(out))), " of workflow: ", e.id.String(),
				" is greater than the permissible limit: ", itoa(MaxPayload), " bytes")
		}
		return raw(out), ""
	}
	if how.output != nil {
		return *how.output, ""
	}
	if last.output.kind <= dataRaw {
		return last.output, ""
	}
	return Data{kind: dataTask, of: last.id.Serial}, ""
}

func (s *State) lastTask(e *execution) (*task, bool) {
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: 1<<32 - 1}) {
		return t, id.Exec == e.id
	}
	return nil, false
}

// swept tells the parent's sweep, if it waits, that nothing of this execution is left to do.
func (s *State) swept(e *execution) {
	if e.hasStagedCalls() { // flushOutbox continues the cleanup.
		e.sweep = sweepClosing
		return
	}
	cleanedUp := e.sweep != sweepNone
	if e.sweep = sweepNone; cleanedUp {
		s.reportFailures(e)
	}
	s.leaveEntityQueue(e)
	s.uncountChild(e)
	s.startAge(e)
	switch {
	case e.gone:
		s.beginPurge(e)
	case e.isReplayJob():
		s.rests(e, max(1, s.now+replayJobStay-s.stayTime()))
	case s.archivesEarly(e):
		s.rests(e, max(1, s.now-max(0, s.stayTime()-longStay)))
	case s.expiresSoon(e):
		s.restsBriefly(e)
	case s.since(Version3) && e.idempotencyKey != "":
		s.restartStay(e)
	case s.since(Version3):
		s.rests(e, s.now)
	}
	s.releaseParent(e)
}

// releaseParent tells the cleanup of a parent that has ended not to wait for e any longer.
func (s *State) releaseParent(e *execution) {
	if !e.counted {
		return
	}
	e.counted = false
	if p, ok := s.executions.Get(e.parent.Exec); ok && p.ending > 0 {
		p = s.executions.Mut(p)
		p.ending--
		if p.ending == 0 && p.openAll == 0 && p.status.Terminal() && p.sweep == sweepClosing && s.pendingCount(p.id) == 0 {
			s.swept(p)
		}
	}
}

// closeRecords is the sweep behind an end: open records leave their queues, timers and
// leases, and running children are told to end. A record at fault is left for when a
// person resumes the execution. It reports whether it is through.
func (s *State) closeRecords(e *execution, from uint32) (next uint32, done bool) {
	if s.callbacks.closeRequests(s, e) {
		return from, false
	}
	s.dropHeld(e)
	if !s.since(messagesOutliveEnd) {
		s.dropMessages(e)
	}
	var open []*task
	for id, t := range s.tasks.From(TaskID{Exec: e.id, Serial: from}) {
		if id.Exec != e.id || e.openAll == uint32(len(open)) {
			break
		}
		if len(open) == quantum || s.scratch.steps <= 0 {
			next = id.Serial
			break
		}
		s.scratch.steps--
		if t.open() {
			s.scratch.steps -= s.tellCost(e, t)
			open = append(open, t)
		}
	}
	for _, t := range open {
		_, fault := s.guarded(func() *Rejection {
			s.cancel(s.executions.Mut(e), t)
			return nil
		})
		if fault && !e.faulted {
			s.quarantineItem(item{kind: itemClose, exec: e.id})
		}
	}
	switch {
	case s.heldAny(e) || next != 0:
		return next, false
	case e.openAll > 0:
		return next, e.faulted
	case e.ending == 0:
		s.swept(e)
	}
	return 0, true
}

// cancel stores what readers have seen since the execution ended.
func (s *State) cancel(e *execution, t *task) {
	t = s.tasks.Mut(t)
	s.revokeLease(e, t)
	s.retire(t)
	t.status, t.end, t.updated = TaskStatusCanceled, e.endTime, e.endTime
	s.bad.Put(t.id, none{})
	e.openAll = count(e.openAll, -1)
	if t.loop == 0 {
		e.open = count(e.open, -1)
	} else if l, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: t.loop}); ok {
		l = s.tasks.Mut(l)
		l.loops.open = count(l.loops.open, -1)
	}
	s.emitTask(TaskCanceled, t)
	if s.hasCompensations(e) {
		s.retainBuildOfAttempt(e, t)
	}
	s.recordCompensation(e, t)
	s.noteOutcome(e, t, false)
	if t.child.IsZero() {
		return
	}
	if i, runs := s.endBelow(e, t, parentReason(e)); runs {
		s.push(i)
	}
}

// endBelow is the item that ends the child of a record that is over, if that runs. The
// sweep of its own execution waits for it.
func (s *State) endBelow(e *execution, t *task, reason string) (i item, runs bool) {
	c, ok := s.executions.Get(t.child)
	if !ok || c.status.Terminal() || c.parent != t.id {
		return item{}, false
	}
	e.ending++
	s.executions.Mut(c).counted = true // whatever ends it gives back
	return item{kind: itemEnd, exec: c.id, reason: reason}, true
}

func parentReason(e *execution) string {
	if e.reason != "" {
		return join("Parent workflow has been terminated with reason: ", e.reason)
	}
	return join("Parent workflow has been terminated with status ", e.status.String())
}

// heldAny says whether rows of any list are held.
func (s *State) heldAny(e *execution) bool { return len(s.heldRows(e, heldBatch, heldExpand, 1)) > 0 }

// dropHeld forgets what a run was holding; the execution has ended.
func (s *State) dropHeld(e *execution) {
	gone := s.heldRows(e, heldBatch, heldExpand, quantum)
	s.spend(len(gone))
	for _, k := range gone {
		s.held.Drop(k)
	}
}
