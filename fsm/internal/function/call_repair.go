package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Retry, rerun and upgrade change the records of a function, and give the function a new attempt. Its worker
// then replays the records that remain.

// ReopenTask gives a task of a function a new attempt if a retry or a rerun needs one.
func ReopenTask(s *state.State, r *state.Run, t *state.Task) {
	switch marks := r.E.Revival.Marks; {
	case t.Retried, r.E.Revival.Call.CompletesCallOf(t):
	case t.Open():
		dispatch.ArmTask(s, t)
	case marks != nil && marks.Has(t.Node.Fragment, effects.Deleted):
		flow.RemoveTask(s, r.E, t)
	case r.E.IsCall(t) && s.CallOf(t).Call.Refused: // No replay would receive the result of another attempt.
		t = s.Tasks.Mut(t)
		t.PassedOn, t.Settled = true, true
	case reopenInterrupted(s, r, t), reopenCallback(s, r, t):
	case r.E.IsFunctionTask(t):
		r.E.Ended = false
		AttemptAgain(s, r, t)
		callAgain(s, r)
	case state.IsPendingFailure(t), withdrawsFailure(s, r.E, t):
		AttemptAgain(s, r, t)
	}
}

// withdrawsFailure reports whether the revival of a function gives a new attempt to a call whose failure is in the journal.
func withdrawsFailure(s *state.State, e *state.Execution, t *state.Task) bool {
	x, v := e.Function, e.Revival
	if v.Marks != nil {
		return v.Marks.Has(t.Node.Fragment, effects.RunsAgain)
	}
	return (x.FailedBy(t) || flow.UnhandledChild(s, e, t)) && v.Mode != state.ReviveRerun || x.UnhandledAfter(v.Call, t)
}

// AttemptAgain makes a new attempt of a function or a call, without a delay.
func AttemptAgain(s *state.State, r *state.Run, old *state.Task) {
	if mustHold(s, r.E, old) {
		holdCall(s, r, old)
		return
	}
	old = s.Tasks.Mut(old)
	t, n := flow.SuccessorOf(s, r, old)
	switch {
	case r.E.IsFunctionTask(t):
		r.E.Function.RetryBase = t.Retry
	case n.Kind == def.Wait, n.Called == def.CallCallback && old.Ready != 0:
		resumeWait(s, r.E, t, old, n.Called)
	}
	flow.AddCall(s, r, t, n)
	inheritChild(s, r, old, s.TaskAt(r.E, t.ID.Serial))
}

// inheritChild gives the child of old to t, the attempt that an operator's retry has just added for the same call.
func inheritChild(s *state.State, r *state.Run, old, t *state.Task) {
	c, ok := flow.ResumableChild(s, r.E, old)
	switch {
	case !t.Open():
	case s.LostChild(r.E, old):
		r.Batch = state.WithoutSerial(r.Batch, t.ID.Serial)
		t = s.Tasks.Mut(t)
		t.Child = old.Child // so that the next retry is refused
		flow.FailInline(s, r, t, types.TaskStatusFailedTerminal, command.Join("the child ", state.LostChildReason(t)))
	case ok && !flow.IsReplaceableChild(s, c):
		r.Batch = state.WithoutSerial(r.Batch, t.ID.Serial)
		flow.AdoptChild(s, r.E, t, c)
	case ok && c.Linked().RepairApproved:
		s.Fragments.Mut(s.CallOf(t)).Call.ReplacedEffects = true
	}
}

// callAgain makes the call of a rerun that has new input, or completes the call of a rerun that has a result.
func callAgain(s *state.State, r *state.Run) {
	v := r.E.Revival
	if v.Call != nil && v.Call.Completes {
		supplyResult(s, r)
		return
	}
	if v.Call == nil || v.Call.Again == nil {
		return
	}
	c := *v.Call.Again
	if c.Kind != def.CallSignal {
		c.Input = v.Input.Given()
		t := makeCall(s, r, &c, r.E.Function.Entries, nil, &command.AdvanceFunction{})
		markCorrected(s, r.E, t)
		return
	}
	// With the number 0, the wait takes the new payload before any kept signal. The call then records a real
	// number, so that a drop or another rerun can return the signal to the inbox.
	putInbox(s, r.E, state.InboxMessages, 0, state.Message{At: s.Now, Body: state.RawData(v.Input.Bytes()), Name: c.Name})
	t := makeCall(s, r, &c, r.E.Function.Entries, nil, &command.AdvanceFunction{})
	call := &s.Fragments.Mut(s.CallOf(t)).Call
	if call.Signal = v.Call.Signal; call.Signal == 0 {
		call.Signal = r.E.NextMessageNumber()
	}
}

// A rerun with a result does not repeat its call. The call keeps its attempts, its idempotency key and its
// compensation, and gets one more attempt that has the result. The package repair therefore treats it as a kept effect,
// and refuses the rerun if a compensation may have undone it.

const suppliedResultReason = "an operator supplied this result; the attempt did not run"

// HasSuppliedResult reports whether an operator has completed the attempt t, in a rerun or while it was parked.
func HasSuppliedResult(t *state.Task) bool {
	return t.Status == types.TaskStatusCompleted && t.Reason == suppliedResultReason
}

// supplyResult adds the completed attempt of a rerun with a result.
func supplyResult(s *state.State, r *state.Run) {
	v := r.E.Revival
	f := s.Fragments.Mut(s.CallOf(s.TaskAt(r.E, v.Call.ID)))
	f.Call.Interrupted, f.Call.Discarded = false, false
	if f.Call.Repeat().Prevented() {
		decideRepeat(s, f, state.RepeatCompleted, f.Call.Repeat().SameAs)
	}
	t, _ := flow.SuccessorOf(s, r, s.NewestAttempt(r.E, f))
	t.Status, t.Start, t.Updated, t.End = types.TaskStatusCompleted, s.Now, s.Now, s.Now
	t.Output, t.Reason, t.Unfenced = v.Input, suppliedResultReason, true
	t.SetProgress(state.Progress{})
	r.E.Bulky = r.E.Bulky || t.Output.Size() > state.LargePayload
	t = flow.InsertTask(s, r, t)
	flow.EmitTask(s, command.TaskCompleted, t)
	if f.Call.Row == 0 || !s.Compensations.Has(r.E.CompensationKey(f.Call.Row)) { // an existing row keeps its place in the order
		flow.RecordDeclaredCompensation(s, r.E, t)
	}
	journal(s, r, t)
}

// reopenInterrupted reverts the interruption of a call for a retry or a rerun, and reports whether it has handled t.
// A rerun from a call that the function made in response to an interruption keeps that interruption.
func reopenInterrupted(s *state.State, r *state.Run, t *state.Task) bool {
	if !r.E.IsCall(t) {
		return false
	}
	f, rerun := s.CallOf(t), r.E.Revival.Call
	if f.Call.Discarded { // the code may use the result this time
		f = s.Fragments.Mut(f)
		f.Call.Discarded = false
		flow.NoteOutcome(s, r.E, t, t.Entry != 0)
	}
	switch c := f.Call; {
	case c.Dropped:
		t = s.Tasks.Mut(t)
		t.PassedOn, t.Settled = true, true
	case rerun != nil && t.Entry != 0 && t.Entry <= rerun.KeptEntries:
		if x := r.E.Function; c.Kind == def.CallCancellation {
			x.CancelBelow, x.CancelReason, x.Interrupted = f.ID.Serial, t.Reason, true
		}
		return false
	case c.Kind == def.CallCancellation, c.Unstarted:
		markUnusedValues(s, r.E, f)
		flow.RemoveTask(s, r.E, t)
	case c.Interrupted:
		if s.Fragments.Mut(f).Call.Interrupted = false; t.Status != types.TaskStatusCanceled || t.Entry == 0 {
			return false
		}
		AttemptAgain(s, r, t)
	default:
		return false
	}
	return true
}

// retriesDeleteUnusedValues is the State version from which markUnusedValues applies.
const retriesDeleteUnusedValues = command.Version17

// markUnusedValues marks the values after a deleted call as unstarted, so that the revival deletes them too. Only its
// position identifies a value, and the repeated call would be recorded after it. A value stays if a later call may
// have used it, or if more than a quantum of tasks follow it.
func markUnusedValues(s *state.State, e *state.Execution, deleted *state.Fragment) {
	if !s.Since(retriesDeleteUnusedValues) || e.Revival.End-deleted.ID.Serial > state.Quantum {
		return
	}
	if next, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: deleted.ID.Serial + 1}); ok && next.Call.Unstarted {
		return // Its deletion marks the same values.
	}
	var unused []*state.Fragment
	for id, f := range s.Fragments.Before(types.TaskID{Exec: e.ID, Serial: e.Revival.End}) {
		c := &f.Call
		if id.Exec != e.ID || id.Serial <= deleted.ID.Serial || !c.Unstarted && c.Kind != def.CallValue && c.Kind != def.CallCancellation {
			break
		}
		if !c.Unstarted && IsPositionalValue(c) {
			unused = append(unused, f)
		}
	}
	s.Spend(len(unused))
	for _, f := range unused {
		s.Fragments.Mut(f).Call.Unstarted = true
	}
}
