package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
)

// Retry, rerun and upgrade change the records of a function, and give the function a new attempt. Its worker
// then replays the records that remain.

// refuseUndoneFunction rejects the retry of a function that may have undone its earlier steps. A failing parent cancels its
// children, so with byParent a cancellation alone is no reason. From Repairs on, the plan covers error handlers and clean-up.
func (s *State) refuseUndoneFunction(e *execution, byParent bool) *Rejection {
	if e.function == nil {
		return refuseReadRequest(e, "retry")
	}
	if rej := s.refuseMethodRepair(e, "retry"); rej != nil {
		return rej
	}
	if e.failedCompensations() > 0 && len(s.undoTasks(e)) > 0 {
		return s.undoneRejection(e, "retry")
	}
	warning := ""
	if s.since(Interaction) {
		warning = "; both repeat all later calls with new idempotency keys"
	}
	if s.since(Repairs) {
		warning = join(warning, ", which `--dry-run` lists")
	}
	refuse := func(why ...string) *Rejection {
		return reject(Conflict, "cannot retry execution ", e.id.String(), ": ", join(why...),
			", so earlier steps may have been undone; rerun it from the first call that must run again, or restart it", warning)
	}
	switch planned := s.since(Repairs) && e.function.protocol2; {
	case !e.function.interrupted, planned && byParent:
	case planned && s.resumesWithParent(e):
		return reject(Conflict, "cannot retry execution ", e.id.String(), " by itself: it was canceled; retry its parent ", e.parent.Exec.String(), ", which resumes it")
	case !byParent || effects.ActedOnCancellation(s.historyOf(e), maxRetryScan).Possible():
		return refuse("it was canceled")
	}
	failure := uint32(effects.NoFailure)
	cause, caused := s.tasks.Get(TaskID{Exec: e.id, Serial: e.function.cause})
	if caused && !s.since(Repairs) {
		failure = cause.entry
	}
	undone := effects.Undone(s.historyOf(e), failure, s.scanLimit())
	s.countExtraRows(undone)
	if rej := s.refuseChildRetries(e, min(undone.Rows, maxRetryScan)); rej != nil {
		return rej
	}
	switch {
	case undone.Answer == effects.Unknown && s.since(unknownIsNotSafe):
		return scanLimitRejection(e)
	case undone.Call.Compensation:
		return refuse("it called the compensation ", quote(undone.Call.Name))
	case undone.Answer == effects.Yes:
		return refuse("it called ", quote(undone.Call.Name), " after ", quote(cause.ref), " had failed")
	}
	return nil
}

// callRerun describes the rerun of a function from one of its calls. It is immutable.
type callRerun struct {
	id uint32 // the call
	// completes keeps the call, and makes the revival's input its result. Otherwise all its attempts are deleted.
	completes bool
	// entry is the call's journal number. The calls that were made after that entry are deleted too.
	entry uint32
	// response is the journal number of the first model response that the rerun replaces, or 0.
	response uint32
	// discardsMessages means that no signal or request of a deleted call returns to the inbox.
	discardsMessages bool
	// again makes the call again with the revival's input. Without it, the function's code makes the call.
	again *Call
	// signal is the inbox number of the signal that again replaces, or 0.
	signal uint32
	// keptEntries is the journal number up to which interruptions stay in effect.
	keptEntries uint32
	// keepsUnregistered and firstEffect are from effects.Partition.
	keepsUnregistered bool
	firstEffect       uint32
	// marks is as in effects.Rerun, and marksBranches enables markKeptCall.
	marks         *effects.Marks
	marksBranches bool
	// canceledAt is the journal number of the first cancellation that the rerun withdraws after a clean-up, or 0.
	canceledAt uint32
}

func (x *callRerun) fields(f *store.Codec) {
	store.Num(f, 1, &x.id)
	store.Num(f, 2, &x.entry)
	store.Optional(f, 3, &x.again, (*Call).fields)
	store.Num(f, 4, &x.signal)
	store.Num(f, 20, &x.keptEntries)
	f.Flag(21, &x.keepsUnregistered)
	store.Num(f, 22, &x.firstEffect)
	f.Flag(80, &x.completes)
	store.Num(f, 81, &x.response)
	store.Optional(f, 98, &x.marks, retryMarkFields)
	f.Flag(99, &x.marksBranches)
	store.Num(f, 100, &x.canceledAt)
	f.Flag(106, &x.discardsMessages)
}

// refuseFunctionRerun rejects a task that a function cannot be rerun from.
func (s *State) refuseFunctionRerun(t *task, c *RerunExecution) *Rejection {
	e, input := s.execOf(t), c.TaskInput
	if e.function == nil {
		return nil
	}
	switch kind := s.nodeOf(e, t.node).Called; {
	case kind == def.CallCompensation, kind == def.CallCancellation:
		return reject(Conflict, "cannot rerun from task ", t.id.String(), ": it only records a compensation or a cancellation; choose a step, a child or a wait")
	case kind.Immediate():
		return reject(Conflict, "cannot rerun from task ", t.id.String(), ": it is a recorded value or a state change; choose a step, a child or a wait")
	case len(input) > 0 && (kind == 0 || kind == def.CallSleep || kind == def.CallRequest || kind == def.CallCallback):
		return badField("task_input", "is not allowed for task ", t.id.String(), ", which has no arguments of its own")
	case len(input) > 0 && !c.AsResult && s.isInlineStep(e, t):
		return badField("task_input", "is not allowed for the inline step ", quote(t.ref), ", whose closure does not read it; rerun it without an input, or with a result")
	case len(input) > 0 && !c.AsResult && s.joinsOnlyEqualInput(e, t):
		return badField("task_input", "is not allowed for the strict call ", quote(t.ref), ", because its key belongs to execution ", t.child.String(),
			"; rerun that execution from the call that needs the correction, and then retry this one")
	}
	return nil
}

// refuseByKeptChildren applies the rules of a retry to the unfinished children that a rerun from t keeps.
func (s *State) refuseByKeptChildren(e *execution, from *task) *Rejection {
	if !e.isCall(from) {
		return nil
	}
	x, left := s.newCallRerun(e, from, false), maxRetryScan
	return s.refuseByChildren(e, &left, func(t *task) bool {
		c := &s.callOf(t).call
		kept := t.node.fragment < x.id || t.node.fragment > x.id && c.after < x.entry && !c.compensation
		return kept && (failedYet(t) || c.interrupted && t.status == TaskStatusCanceled && t.entry > x.keptEntries)
	})
}

// rerunFunctionAt hides a call and the calls that may depend on its result. A rerun from the function's own task
// hides everything.
func (s *State) rerunFunctionAt(e *execution, t *task, rerun *RerunExecution) *execution {
	if e.isFunctionTask(t) {
		return s.repeatFromStart(e)
	}
	f, input := s.callOf(t), rerun.TaskInput
	x, _ := s.selectRerun(e, t, rerun)
	if s.pendingCompensations(e) > 0 {
		p := s.effectsOfRerun(e, x)
		x.keepsUnregistered, x.firstEffect = p.KeepsUnregistered.Possible(), p.FirstDeleted
	}
	if c := f.call; len(input) > 0 && !x.completes {
		x.again = &Call{Ref: t.ref, Kind: c.kind, Name: c.name, Digest: c.digest, Compensation: c.compensation, Version: c.version}
		x.again.Shielded, x.again.CompensatedBy = c.shielded, c.compensatedBy
		x.again.Key, x.again.Domain, x.again.Millis = c.options().key, c.options().domain, s.remainingDelay(e, t)
		x.again.Branch, x.again.Strict, x.again.Conflict = c.branch, c.strict, c.options().conflict
		x.again.Own, x.again.OwnCompensation = c.own, c.ownCompensation
		x.signal = c.signal
		if c.repeat().prevented() {
			x.again.MayRepeat = c.repeat().of
		}
	}
	e = s.revive(e, reviveRerun, phaseDelete)
	s.traceDiscardedApprovals(e, x)
	e.revival.call, e.revival.input = x, raw(input)
	e.hideFrom, e.hideTo = f.id.Serial, e.nextSerial
	return e
}

// newCallRerun returns the rerun from the call of t, without the decisions of selectRerun.
func (s *State) newCallRerun(e *execution, t *task, withResult bool) *callRerun {
	f := s.callOf(t)
	x := &callRerun{id: f.id.Serial, entry: s.newestAttempt(e, f).entry, keptEntries: s.entriesKeptByRerun(&f.call)}
	x.completes = withResult && f.call.kind != def.CallSignal // callAgain replaces a signal
	if x.entry == 0 {                                         // the function never saw a result, so every later call may depend on its absence
		x.entry = f.call.after + 1
	}
	if f.call.kind == def.CallCallback { // its URLs are deleted, so the steps that have sent them must run again
		x.entry = f.call.after
	}
	return x
}

// rerunDeletes reports whether the rerun of a function deletes a task.
func (s *State) rerunDeletes(e *execution, t *task) bool {
	x := e.revival.call
	return e.isCall(t) && (x.deletes(s.callOf(t)) ||
		s.since(undoneWorkIsGuarded) && t.node.fragment > x.id && s.callOf(t).call.compensation)
}

// undoCall prepares the deletion of a task by a rerun: the signal that it has received returns to the inbox, unless
// the rerun replaces or discards that signal.
func (s *State) undoCall(e *execution, t *task) {
	s.orphanRegistration(e, t)
	s.retireStepKey(e, t)
	if x := e.revival.call; (x.again == nil || t.node.fragment != x.id) && !x.discardsMessageOf(s.callOf(t)) {
		s.returnSignal(e, t)
	}
}

// reopenInFunction gives a task a new attempt if a retry or a rerun needs one.
func (s *State) reopenInFunction(r *run, t *task) {
	switch marks := r.e.revival.marks; {
	case t.retried, r.e.revival.call.completesCallOf(t):
	case t.open():
		s.arm(t)
	case marks != nil && marks.Has(t.node.fragment, effects.Deleted):
		s.removeTask(r.e, t)
	case r.e.isCall(t) && s.callOf(t).call.refused: // No replay would receive the result of another attempt.
		t = s.tasks.Mut(t)
		t.passedOn, t.settled = true, true
	case s.reopenInterrupted(r, t), s.reopenCallback(r, t):
	case r.e.isFunctionTask(t):
		r.e.ended = false
		s.attemptAgain(r, t)
		s.callAgain(r)
	case failedYet(t), s.withdrawsFailure(r.e, t):
		s.attemptAgain(r, t)
	}
}

// callAgain makes the call of a rerun that has new input, or completes the call of a rerun that has a result.
func (s *State) callAgain(r *run) {
	v := r.e.revival
	if v.call != nil && v.call.completes {
		s.supplyResult(r)
		return
	}
	if v.call == nil || v.call.again == nil {
		return
	}
	c := *v.call.again
	if c.Kind != def.CallSignal {
		c.Input = v.input.given()
		t := s.makeCall(r, &c, r.e.function.entries, nil, &AdvanceFunction{})
		s.markCorrected(r.e, t)
		return
	}
	// With the number 0, the wait takes the new payload before any kept signal. The call then records a real
	// number, so that a drop or another rerun can return the signal to the inbox.
	s.putInbox(r.e, inboxMessages, 0, message{at: s.now, body: raw(v.input.bytes()), name: c.Name})
	t := s.makeCall(r, &c, r.e.function.entries, nil, &AdvanceFunction{})
	call := &s.fragments.Mut(s.callOf(t)).call
	if call.signal = v.call.signal; call.signal == 0 {
		call.signal = r.e.nextMessageNumber()
	}
}

// attemptAgain makes a new attempt of a function or a call, without a delay.
func (s *State) attemptAgain(r *run, old *task) {
	if s.mustHold(r.e, old) {
		s.holdCall(r, old)
		return
	}
	old = s.tasks.Mut(old)
	t, n := s.successorOf(r, old)
	switch {
	case r.e.isFunctionTask(t):
		r.e.function.retryBase = t.retry
	case n.Kind == def.Wait, n.Called == def.CallCallback && old.ready != 0:
		s.resumeWait(r.e, t, old, n.Called)
	}
	s.addCall(r, t, n)
	s.inheritChild(r, old, s.taskAt(r.e, t.id.Serial))
}

// successorOf marks old as retried, and returns its successor, which is in no table yet.
func (s *State) successorOf(r *run, old *task) (*task, *def.Node) {
	old = s.tasks.Mut(old)
	old.retried = true
	r.e.function.clearUnconfirmed(old.node.fragment)
	n := s.nodeOf(r.e, old.node)
	r.as = &attempt{retry: old.retry + 1, retriedOf: old.id.Serial, key: s.idempotencyKey(old), keep: true, input: old.input}
	t := s.newTask(r, old.node, n, 0, 0)
	t.ref = old.ref
	t.takeCheckpoint(old)
	return t, n
}

// refuseFunctionUpgrade rejects an upgrade between a function and a JSON workflow.
func (s *State) refuseFunctionUpgrade(e *execution, d *definition) *Rejection {
	if p, _ := s.plans.Get(d.plan); p.compiled.Function == (e.function != nil) {
		return nil
	}
	return reject(Conflict, "cannot upgrade execution ", e.id.String(), " to version ", itoa(int64(d.version)),
		": one version is a function and the other is a JSON workflow; restart it with the latest definition instead")
}
