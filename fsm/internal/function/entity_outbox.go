package function

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The detached calls of a strict method form a transactional outbox. Each call is checked and completed when the code makes
// it, but is only staged: a start creates a delayed execution without a timer, and a signal stays in its task. When the
// method ends, the server delivers or discards the staged calls in call order, and then releases the entity's lock.

// ItemFlushOutbox delivers or discards the staged calls of a method that has ended.
const ItemFlushOutbox state.ItemKind = 161

const (
	// MaxStagedMessages limits the signals and requests of one call, and therefore the amount by which it can overfill an inbox.
	MaxStagedMessages = MaxMessages
	// maxOutboxRetries limits the total wait for busy receivers to one minute, because the method still holds its lock.
	maxOutboxRetries = uint32(60_000 / SendRetryDelay)
)

// stagesCall reports whether t is a detached call that commits with the state of e.
func stagesCall(s *state.State, e *state.Execution, t *state.Task) bool {
	return flow.RunsStrictMethod(s, e) && s.CallOf(t).Call.Detached()
}

// stageCall adds the call of t to the outbox of its method.
func stageCall(s *state.State, t *state.Task) {
	box := &s.Executions.Mut(s.ExecOf(t)).Method.Outbox
	box.From = min(cmp.Or(box.From, t.Node.Fragment), t.Node.Fragment)
	flow.SetStaged(s, t, true)
}

// countStagedMessage counts a signal or a request against MaxStagedMessages.
func countStagedMessage(s *state.State, t *state.Task) *command.Rejection {
	box := &s.Executions.Mut(s.ExecOf(t)).Method.Outbox
	if box.Messages == MaxStagedMessages {
		return &command.Rejection{Code: command.Exhausted, RetryAfter: retryFullInbox,
			Message: command.Join("a strict method can send at most ", command.Itoa(MaxStagedMessages), " signals and detached requests; detach a function that sends them")}
	}
	box.Messages++
	return nil
}

// StageStart delays the execution that a strict method detaches. It follows the checks, so the method receives their errors.
func StageStart(s *state.State, c *state.Change) *command.Rejection {
	x := &c.Start
	if x.Caller == nil || x.Caller.Method == nil {
		return nil
	}
	t := s.TaskAt(x.Caller, x.CallerTask)
	if !stagesCall(s, x.Caller, t) {
		return nil
	}
	flow.ChangeOptions(s, c.E, func(o *state.StartOptions) { o.StagedBy = t.ID })
	flow.DelayStart(s, c.E, x.Request.Delay)
	if x.Compiled.RequestTo != "" {
		return countStagedMessage(s, t)
	}
	return nil
}

// sendOrStage runs deliver for a SEND call. For a staged signal, it only returns the error that deliver would return now.
// A signal to the method's own descendant is not staged, because the method may be waiting for that descendant.
func sendOrStage(s *state.State, t *state.Task, c *command.Signal, deliver func() *command.Rejection) (rej *command.Rejection, fault bool) {
	if !stagesCall(s, s.ExecOf(t), t) || isInTree(s, c.Exec, t.ID.Exec) || IsDuplicateSignal(s, c) {
		return s.Guarded(deliver)
	}
	rollBack := &command.Rejection{}
	if rej, fault = s.Guarded(func() *command.Rejection { return cmp.Or(deliver(), rollBack) }); rej != rollBack {
		return rej, fault
	}
	if rej = countStagedMessage(s, t); rej == nil {
		stageCall(s, t)
	}
	return rej, false
}

// isInTree reports whether an execution is root or one of its descendants.
func isInTree(s *state.State, id, root types.ExecID) bool {
	for e, ok := s.Find(id); ok; e, ok = s.Find(e.Parent.Exec) {
		if e.ID == root {
			return true
		}
	}
	return false
}

// RefuseStaged rejects running a detached call that its method has not committed.
func RefuseStaged(e *state.Execution, operation string) *command.Rejection {
	if !e.IsStaged() {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, " execution ", e.ID.String(), ": method call ", e.Options().StagedBy.Exec.String(),
		" detached it and has not committed it; call the method again, or start a new execution")
}

// flushOutboxSoon schedules ItemFlushOutbox if e is a method that has ended with staged calls.
func flushOutboxSoon(s *state.State, e *state.Execution) {
	if e.HasStagedCalls() && e.Status.Terminal() {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemFlushOutbox, Exec: e.ID})
	}
}

// FlushOutbox does one quantum of ItemFlushOutbox.
func FlushOutbox(s *state.State, e *state.Execution, i state.Item) (again bool) {
	if !e.HasStagedCalls() || !e.Status.Terminal() {
		return false
	}
	for e.Method.Outbox.From < e.NextSerial {
		if s.Scratch.Steps <= 0 {
			s.Push(i)
			return true
		}
		s.Spend(1)
		f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: e.Method.Outbox.From})
		flushed := !ok || !f.Call.Options().Staged || flushCall(s, e, s.NewestAttempt(e, f))
		e, _ = s.Executions.Get(e.ID)
		if e = s.Executions.Mut(e); !flushed {
			e.Method.Outbox.Retries++
			armCallTimer(s, e, SendRetryDelay)
			return false
		}
		e.Method.Outbox.From++
	}
	s.Executions.Mut(e).Method.Outbox = state.MethodOutbox{}
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemClose, Exec: e.ID})
	return false
}

// flushCall delivers or discards one staged call. It returns false if the receiver is not ready.
func flushCall(s *state.State, e *state.Execution, t *state.Task) bool {
	id, _ := types.ParseExecID((&command.ObjectReader{In: t.Output.Bytes()}).Text("workflowId"))
	x, found := s.Find(id)
	owns := found && x.Options().StagedBy == t.ID
	if e.Status != types.Completed {
		if owns {
			discardStaged(s, x, e)
		}
		listDiscarded(s, t)
		return true
	}
	s.Scratch.Committing = true
	defer func() { s.Scratch.Committing = false }()
	mayWait, delivered := e.Method.Outbox.Retries < maxOutboxRetries, true
	switch {
	case s.CallOf(t).Call.Kind == def.CallSend:
		c, deliver := signalOfCall(s, t)
		s.Spend(len(c.Output) / state.PayloadUnit)
		rej, fault := s.Guarded(deliver)
		if mayWait && rej != nil && (rej.Code == command.Busy || rej.Code == command.Exhausted) {
			return false
		}
		delivered = rej == nil && !fault
	case owns && mayWait && x.Status == types.Running && registry.AwaitsSchemaCheck(s, x): // Later calls must not overtake its schema check.
		return false
	case owns:
		delivered = beginStaged(s, x)
	}
	if flow.SetStaged(s, t, false); !delivered {
		listUndelivered(s, t)
	}
	return true
}

// beginStaged begins a committed execution, or starts the timer for the rest of its delay. It returns false if the execution has failed.
func beginStaged(s *state.State, x *state.Execution) bool {
	switch x = flow.Unstage(s, x); {
	case x.Status.Terminal():
	case x.Options().BeginAt > s.Now:
		dispatch.ArmStartDelay(s, x)
	default:
		EndStartDelay(s, x)
	}
	x, _ = s.Executions.Get(x.ID)
	return x.Status != types.Failed
}

// discardStaged terminates a staged execution, and frees its key for the next call of the method.
func discardStaged(s *state.State, x, method *state.Execution) {
	x = s.Executions.Mut(s.Changing(x))
	flow.UnindexKey(s, x)
	if x.IdempotencyKey = ""; x.Status.Terminal() {
		return
	}
	r := flow.Enter(s, x)
	flow.End(s, r, types.Terminated, command.Join("discarded: method call ", method.ID.String(), " detached this execution and did not complete"), state.Ending{Asked: true, Immediate: true})
	flow.Leave(s, r)
}
