package flow

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These functions decide whether a new attempt of a task resumes the child of an earlier attempt or replaces it.

// ResumableChild returns the child of t, if a new attempt of t resumes that child instead of starting another. That
// requires the parent or the child to be a function, or the child to be a request that was read. It never applies to a
// compensation.
func ResumableChild(s *state.State, e *state.Execution, t *state.Task) (*state.Execution, bool) {
	if t.Child.IsZero() || !s.Since(state.RetriesResumeChildren) {
		return nil, false
	}
	c, ok := s.Find(t.Child)
	return c, ok && (c.Parent == t.ID || joinedOwnChild(s, e, t, c)) &&
		(e.Function != nil || c.Function != nil || c.RequestLinks().Read) && !s.IsUndoTask(e, t)
}

// joinedOwnChild reports whether t has failed because it joined, by its key, the child of an earlier call that has failed or
// that the same function has dropped. That child keeps the key, so a retry can succeed only by resuming it.
func joinedOwnChild(s *state.State, e *state.Execution, t *state.Task, c *state.Execution) bool {
	if !s.Since(command.Repairs) || !e.IsCall(t) || t.Open() || c.Parent.Exec != e.ID || !c.Status.Terminal() || c.Status == types.Completed {
		return false
	}
	first, ok := s.FindTask(c.Parent)
	return ok && !first.Open() && !first.Retried && (s.CallOf(first).Call.Dropped || first.Entry != 0 && first.Entry <= s.CallOf(t).Call.After) && !MayHaveUndone(s, c)
}

// MayHaveUndone reports whether a child that has ended without success may have undone some of its work. It is
// always true for a forward-only child, so that such a child never resumes.
func MayHaveUndone(s *state.State, c *state.Execution) bool {
	return c.ForwardOnly() || c.UndoStarted() || RefuseUndoneFunction(s, c, true) != nil
}

// IsReplaceableChild reports whether a child cannot be resumed, and has left no effect that a new child would repeat
// without confirmation. A child with a released key is replaced too, because another execution may have that key now.
func IsReplaceableChild(s *state.State, c *state.Execution) bool {
	if kept := s.Callbacks.HasForwardOnlyWork(s, c); kept || c.ForwardOnly() {
		return !kept
	}
	if c.HasReleasedKey() {
		return true
	}
	return c.Status.Terminal() && c.Status != types.Completed && MayHaveUndone(s, c) && (c.Linked().RepairApproved || !LeftEffects(s, c))
}

// resumesWithParent reports whether a retry of the parent of c would resume c.
func resumesWithParent(s *state.State, c *state.Execution) bool {
	t, ok := s.FindTask(c.Parent)
	if !ok || t.Child != c.ID || c.UndoStarted() {
		return false
	}
	p := s.ExecOf(t)
	return p.Status.Terminal() && p.Status != types.Completed && !p.Compensated() && RepeatedByRetry(s, p, t)
}

// RepeatedByRetry reports whether a retry of e gives the unsuccessful task t a new attempt.
func RepeatedByRetry(s *state.State, e *state.Execution, t *state.Task) bool {
	if !e.IsCall(t) {
		return MayRetryTask(s, e, t)
	}
	c := &s.CallOf(t).Call
	return !t.Retried && !c.Dropped && (state.IsPendingFailure(t) || e.Function.FailedBy(t) || c.Interrupted && t.Status == types.TaskStatusCanceled || UnhandledChild(s, e, t))
}

// UnhandledChild reports whether t is a failed child after which its function has done nothing. The function may have
// wrapped the error, or failed because of a parallel call.
func UnhandledChild(s *state.State, e *state.Execution, t *state.Task) bool {
	if t.Child.IsZero() || t.Entry == 0 || t.Status.Successful() || !s.Since(state.RetriesResumeChildren) {
		return false
	}
	c := &s.CallOf(t).Call
	return c.Kind == def.CallChild && !c.Compensation && !calledAfter(s, e, t)
}

// ResumesAutomatically reports whether an automatic retry of t keeps its child. A function that has raised its own
// error would only raise it again, so the retry policy gets a new child.
func ResumesAutomatically(s *state.State, e *state.Execution, t *state.Task) (*state.Execution, bool) {
	c, ok := ResumableChild(s, e, t)
	if !ok || !c.Status.Terminal() || c.Status == types.Failed && c.Function != nil && c.Function.Cause == 0 {
		return nil, false
	}
	return c, !IsReplaceableChild(s, c)
}

// previousChild returns the child that an earlier attempt has left for t to resume. It skips the attempts that ended
// during their retry delay. input is that of t, which a JSON workflow evaluates again; other input is other work.
func previousChild(s *state.State, e *state.Execution, t *state.Task, input []byte) (*state.Execution, bool) {
	for n := 0; n < state.MaxRetryScan && t.RetriedOf != 0 && s.Since(state.RetriesResumeChildren) && !e.ForwardOnly(); n++ {
		var ok bool
		if t, ok = s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); !ok {
			break
		}
		if !t.Child.IsZero() {
			c, ok := ResumesAutomatically(s, e, t)
			return c, ok && (e.IsCall(t) || bytes.Equal(t.Input.Bytes(), input))
		}
	}
	return nil, false
}

// AdoptChild lets a new attempt wait for the child of an earlier one.
func AdoptChild(s *state.State, e *state.Execution, t *state.Task, c *state.Execution) {
	adoptChild(s, e, t, c, false)
}

// adoptChild is AdoptChild. With keepsFailure, t gets the error of an unsuccessful child, which does not resume.
func adoptChild(s *state.State, e *state.Execution, t *state.Task, c *state.Execution, keepsFailure bool) {
	c = s.Executions.Mut(s.Changing(c))
	if c.Parent.Exec != e.ID { // A repair has replaced its parent.
		dispatch.UnindexExecution(s, c)
		c.Parent = t.ID
		dispatch.IndexExecution(s, c)
	}
	c.Parent = t.ID
	AwaitChild(s, e, t, c)
	switch {
	case !c.Status.Terminal():
		CountChild(s, c)
		WithdrawDeferredCancel(s, c)
	case c.Status == types.Completed, keepsFailure:
		s.Push(state.Item{Kind: state.ItemReport, Exec: c.ID})
	default:
		s.Push(state.Item{Kind: state.ItemRetry, Exec: c.ID})
	}
	if e.IsCall(t) { // a terminated parent never learns how its child has ended
		s.Fragments.Mut(s.CallOf(t)).Call.ChildLeftEffects = true
	}
}

// calledAfter reports whether a function may have started an effect or a wait after it received the result of t.
func calledAfter(s *state.State, e *state.Execution, t *state.Task) bool {
	return effects.CalledAfter(HistoryOf(s, e), t.Entry, dispatch.MaxRepeatScan).Possible()
}

// refuseReplacedChild rejects running a child again after its parent p has repeated its work with another child.
func refuseReplacedChild(s *state.State, child, p *state.Execution) *command.Rejection {
	replaced := child.Parent.Serial < p.Linked().RepeatedBelow // a continuation deletes tasks too, but repeats nothing
	if holder, _ := s.Keys.Get(state.StartIndexKey{Name: s.PlanOf(child).Name, Key: child.IndexedKey()}); holder == child.ID && p.Function != nil && s.Since(command.Repairs) {
		replaced = false // A new call with its key joins it.
	}
	if t, ok := s.FindTask(child.Parent); ok {
		replaced = (t.Retried || t.Child != child.ID) && !s.IsUndoTask(p, t)
	}
	if !replaced || !s.Since(state.RetriesResumeChildren) {
		return nil
	}
	return command.Reject(command.Conflict, "cannot continue child ", child.ID.String(), ": its parent ", p.ID.String(), " has replaced it with a new attempt")
}

// AttemptWithChild returns t, or an earlier attempt if t ended before it could start or resume the child of its step.
func AttemptWithChild(s *state.State, e *state.Execution, t *state.Task) *state.Task {
	for x, ok := t, s.NodeOf(e, t.Node).Kind == def.SubWorkflow; ok; x, ok = s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: x.RetriedOf}) {
		if !x.Child.IsZero() {
			return x
		}
	}
	return t
}

// KeepsIdentity reports whether the confirmed replacement of the finished child c inherits its identity. It also returns
// the ascending ids of the calls that may have handled an error, which the plan must name.
func KeepsIdentity(s *state.State, c *state.Execution) (handlers []uint32, keeps bool) {
	if !s.IsMethod(c) || c.Lineage().Round > 0 || !s.Since(state.ReplacementsAreGuarded) {
		return nil, false
	}
	r := effects.NothingUndone(HistoryOf(s, c), state.MaxRetryScan, func(call effects.Call) { handlers = append(handlers, call.ID) })
	s.Spend(r.Rows / effects.RowsPerUnit)
	return handlers, r.Answer == effects.Yes
}

// inheritIdentity applies KeepsIdentity to x, the child that t is about to start. input is as in previousChild.
func inheritIdentity(s *state.State, e *state.Execution, t *state.Task, x *state.Execution, input []byte) {
	before := AttemptWithChild(s, e, t)
	c, ok := ResumableChild(s, e, before)
	if !ok || !c.Linked().RepairApproved {
		return
	}
	if _, keeps := KeepsIdentity(s, c); !keeps {
		return
	}
	if e.IsCall(t) || bytes.Equal(before.Input.Bytes(), input) {
		s.Link(x, func(l *state.Links) { l.Work, l.Predecessors = c.Work(), c.Lineage().Predecessors+1 })
	}
	s.Link(s.Executions.Mut(s.Changing(c)), func(l *state.Links) { l.RepairApproved = false })
}

// failForLostChild fails an attempt of a strict function if the child of an earlier attempt was deleted, and reports whether it did.
func failForLostChild(s *state.State, r *state.Run, t *state.Task) bool {
	if !r.E.IsStrictFunction() || r.E.ForwardOnly() || s.IsUndoTask(r.E, t) || !s.Since(state.ReplacementsAreGuarded) {
		return false
	}
	before := AttemptWithChild(s, r.E, t)
	if !s.LostChild(r.E, before) {
		return false
	}
	t.Child = before.Child // so that an operator's retry is refused
	FailInline(s, r, t, types.TaskStatusFailedTerminal, command.Join("the child ", state.LostChildReason(t)))
	return true
}

// failForForwardOnlyWork fails an attempt whose new child could repeat forward-only work, and reports whether it did.
// An earlier check cannot foresee every replacement, because a JSON step evaluates its input again.
func failForForwardOnlyWork(s *state.State, r *state.Run, t *state.Task) bool {
	c, found := s.Find(AttemptWithChild(s, r.E, t).Child)
	if !found || r.E.ForwardOnly() || c.Parent.Exec != r.E.ID || !s.Callbacks.HasForwardOnlyWork(s, c) {
		return false
	}
	FailInline(s, r, t, types.TaskStatusFailedTerminal, command.Join("a new child could repeat the forward-only work of execution ", c.ID.String()))
	return true
}
