package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

// The detached calls of a strict method form a transactional outbox. Each call is checked and completed when the code makes
// it, but is only staged: a start creates a delayed execution without a timer, and a signal stays in its task. When the
// method ends, the server delivers or discards the staged calls in call order, and then releases the entity's lock.

// itemFlushOutbox delivers or discards the staged calls of a method that has ended.
const itemFlushOutbox itemKind = 161

const (
	// MaxStagedMessages limits the signals and requests of one call, and therefore the amount by which it can overfill an inbox.
	MaxStagedMessages = MaxMessages
	// maxOutboxRetries limits the total wait for busy receivers to one minute, because the method still holds its lock.
	maxOutboxRetries = uint32(60_000 / sendRetryDelay)
)

// methodOutbox is the progress of a method's staged calls.
type methodOutbox struct {
	from              uint32 // a lower bound for the ids of the staged calls that are pending, or 0 if there are none
	messages, retries uint32
}

func (e *execution) hasStagedCalls() bool { return e.method != nil && e.method.outbox.from != 0 }

// isStaged reports whether a strict method has detached e, and has not committed that call.
func (e *execution) isStaged() bool { return !e.options().stagedBy.IsZero() }

// stagesCall reports whether t is a detached call that commits with the state of e.
func (s *State) stagesCall(e *execution, t *task) bool {
	return s.runsStrictMethod(e) && s.callOf(t).call.detached()
}

// stageCall adds the call of t to the outbox of its method.
func (s *State) stageCall(t *task) {
	box := &s.executions.Mut(s.execOf(t)).method.outbox
	box.from = min(cmp.Or(box.from, t.node.fragment), t.node.fragment)
	s.setStaged(t, true)
}

func (s *State) setStaged(t *task, staged bool) {
	c := &s.fragments.Mut(s.callOf(t)).call
	o := c.options()
	o.staged = staged
	c.optional = o.orNil()
}

// countStagedMessage counts a signal or a request against MaxStagedMessages.
func (s *State) countStagedMessage(t *task) *Rejection {
	box := &s.executions.Mut(s.execOf(t)).method.outbox
	if box.messages == MaxStagedMessages {
		return &Rejection{Code: Exhausted, RetryAfter: retryFullInbox,
			Message: join("a strict method can send at most ", itoa(MaxStagedMessages), " signals and detached requests; detach a function that sends them")}
	}
	box.messages++
	return nil
}

// stageStart delays the execution that a strict method detaches. It follows the checks, so the method receives their errors.
func stageStart(s *State, c *change) *Rejection {
	x := &c.start
	if x.caller == nil || x.caller.method == nil {
		return nil
	}
	t := s.taskAt(x.caller, x.callerTask)
	if !s.stagesCall(x.caller, t) {
		return nil
	}
	s.changeOptions(c.e, func(o *startOptions) { o.stagedBy = t.id })
	s.delayStart(c.e, x.request.Delay)
	if x.compiled.RequestTo != "" {
		return s.countStagedMessage(t)
	}
	return nil
}

// sendOrStage runs deliver for a SEND call. For a staged signal, it only returns the error that deliver would return now.
// A signal to the method's own descendant is not staged, because the method may be waiting for that descendant.
func (s *State) sendOrStage(t *task, c *Signal, deliver func() *Rejection) (rej *Rejection, fault bool) {
	if !s.stagesCall(s.execOf(t), t) || s.isInTree(c.Exec, t.id.Exec) || s.isDuplicateSignal(c) {
		return s.guarded(deliver)
	}
	rollBack := &Rejection{}
	if rej, fault = s.guarded(func() *Rejection { return cmp.Or(deliver(), rollBack) }); rej != rollBack {
		return rej, fault
	}
	if rej = s.countStagedMessage(t); rej == nil {
		s.stageCall(t)
	}
	return rej, false
}

// isInTree reports whether an execution is root or one of its descendants.
func (s *State) isInTree(id, root ExecID) bool {
	for e, ok := s.find(id); ok; e, ok = s.find(e.parent.Exec) {
		if e.id == root {
			return true
		}
	}
	return false
}

// mayBeDiscarded reports whether x is staged by a method that has not completed.
func (s *State) mayBeDiscarded(x *execution) bool {
	if !x.isStaged() || x.status.Terminal() {
		return false
	}
	method, _ := s.executions.Get(x.options().stagedBy.Exec)
	return method.status != Completed
}

// claimStaged makes a staged execution independent of its method, because another start with the same key now relies on it.
// It ignores other executions.
func (s *State) claimStaged(x *execution) {
	if !s.mayBeDiscarded(x) {
		return
	}
	t, _ := s.tasks.Get(x.options().stagedBy)
	s.setStaged(t, false)
	s.armStartDelay(s.unstage(x))
}

// claimStagedKey applies claimStaged to the holder of a start's key. A rejected start cannot change State, so a start that
// would be rejected as a duplicate gets a retryable error instead.
func (s *State) claimStagedKey(start *startChange, holder ExecID) *Rejection {
	switch x, ok := s.find(holder); {
	case !ok, !s.mayBeDiscarded(x), start.caller != nil && start.caller.id == x.options().stagedBy.Exec:
	case start.request.Strategy == ReturnExisting:
		s.claimStaged(x)
	default:
		return reject(Busy, "the idempotency key is reserved until method call ", x.options().stagedBy.Exec.String(), " ends; try again shortly")
	}
	return nil
}

func (s *State) unstage(x *execution) *execution {
	x = s.executions.Mut(s.changing(x))
	s.changeOptions(x, func(o *startOptions) { o.stagedBy = TaskID{} })
	return x
}

// refuseStaged rejects running a detached call that its method has not committed.
func refuseStaged(e *execution, operation string) *Rejection {
	if !e.isStaged() {
		return nil
	}
	return reject(Conflict, "cannot ", operation, " execution ", e.id.String(), ": method call ", e.options().stagedBy.Exec.String(),
		" detached it and has not committed it; call the method again, or start a new execution")
}

// flushOutboxSoon schedules itemFlushOutbox if e is a method that has ended with staged calls.
func (s *State) flushOutboxSoon(e *execution) {
	if e.hasStagedCalls() && e.status.Terminal() {
		s.scratch.soon = append(s.scratch.soon, item{kind: itemFlushOutbox, exec: e.id})
	}
}

// flushOutbox does one quantum of itemFlushOutbox.
func (s *State) flushOutbox(e *execution, i item) (again bool) {
	if !e.hasStagedCalls() || !e.status.Terminal() {
		return false
	}
	for e.method.outbox.from < e.nextSerial {
		if s.scratch.steps <= 0 {
			s.push(i)
			return true
		}
		s.spend(1)
		f, ok := s.fragments.Get(TaskID{Exec: e.id, Serial: e.method.outbox.from})
		flushed := !ok || !f.call.options().staged || s.flushCall(e, s.newestAttempt(e, f))
		e, _ = s.executions.Get(e.id)
		if e = s.executions.Mut(e); !flushed {
			e.method.outbox.retries++
			s.armCallTimer(e, sendRetryDelay)
			return false
		}
		e.method.outbox.from++
	}
	s.executions.Mut(e).method.outbox = methodOutbox{}
	s.scratch.soon = append(s.scratch.soon, item{kind: itemClose, exec: e.id})
	return false
}

// flushCall delivers or discards one staged call. It returns false if the receiver is not ready.
func (s *State) flushCall(e *execution, t *task) bool {
	id, _ := ParseExecID((&request{in: t.output.bytes()}).text("workflowId"))
	x, found := s.find(id)
	owns := found && x.options().stagedBy == t.id
	if e.status != Completed {
		if owns {
			s.discardStaged(x, e)
		}
		s.listDiscarded(t)
		return true
	}
	s.scratch.committing = true
	defer func() { s.scratch.committing = false }()
	mayWait, delivered := e.method.outbox.retries < maxOutboxRetries, true
	switch {
	case s.callOf(t).call.kind == def.CallSend:
		c, deliver := s.signalOfCall(t)
		s.spend(len(c.Output) / payloadUnit)
		rej, fault := s.guarded(deliver)
		if mayWait && rej != nil && (rej.Code == Busy || rej.Code == Exhausted) {
			return false
		}
		delivered = rej == nil && !fault
	case owns && mayWait && x.status == Running && s.asked(x): // Later calls must not overtake its schema check.
		return false
	case owns:
		delivered = s.beginStaged(x)
	}
	if s.setStaged(t, false); !delivered {
		s.listUndelivered(t)
	}
	return true
}

// beginStaged begins a committed execution, or starts the timer for the rest of its delay. It returns false if the execution has failed.
func (s *State) beginStaged(x *execution) bool {
	switch x = s.unstage(x); {
	case x.status.Terminal():
	case x.options().beginAt > s.now:
		s.armStartDelay(x)
	default:
		s.endStartDelay(x)
	}
	x, _ = s.executions.Get(x.id)
	return x.status != Failed
}

// discardStaged terminates a staged execution, and frees its key for the next call of the method.
func (s *State) discardStaged(x, method *execution) {
	x = s.executions.Mut(s.changing(x))
	s.unindexKey(x)
	if x.idempotencyKey = ""; x.status.Terminal() {
		return
	}
	r := s.enter(x)
	s.end(r, Terminated, join("discarded: method call ", method.id.String(), " detached this execution and did not complete"), ending{asked: true, immediate: true})
	s.leave(r)
}

// verifyStaged checks that the outbox of a method will begin or discard a staged execution.
func (s *State) verifyStaged(e *execution) error {
	if !e.isStaged() || e.status.Terminal() {
		return nil
	}
	t, ok := s.tasks.Get(e.options().stagedBy)
	if !ok || !e.delayed() || e.due.at != 0 || !s.execOf(t).hasStagedCalls() || !s.callOf(t).call.options().staged {
		return broken("is staged, but has begun or is in no outbox")
	}
	return nil
}
