package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// FinishCall handles an attempt that has ended: it schedules a retry, or gives the call its journal entry.
func FinishCall(s *state.State, r *state.Run, t *state.Task) {
	switch x := r.E.Function; {
	case x.Dropped > 0 && s.CallOf(t).Call.Dropped:
		finishDropped(s, r, t)
		return
	case x.Stop != nil && x.Stop.FailedTask == t.ID.Serial: // its timeout has stopped the function
		x.Cause = t.ID.Serial
		journalWithLinked(s, r, t)
		return
	}
	if !flow.RetryIfAllowed(s, r, t) {
		journalWithLinked(s, r, t)
		return
	}
	if next := s.NewestAttemptOf(r.E, t.Node.Fragment); s.MustInterrupt(r.E, next) {
		flow.InterruptTask(s, r, next)
	}
}

// journal gives a call that has finished permanently the next journal number, and informs its function.
func journal(s *state.State, r *state.Run, t *state.Task) {
	x := r.E.Function
	x.Entries++
	t = s.Tasks.Mut(t)
	t.Entry, t.PassedOn, t.Settled = x.Entries, true, true
	noteResult(s, r.E, t)
	fn, _ := s.FunctionTask(r.E)
	if fn.Place != state.PlaceLeased {
		wakeUnlessPaused(s, r, fn)
		return
	}
	q, _ := s.Queues.Get(fn.Queue)
	result := state.CallResult{Function: fn.ID, Queue: q.Name, Worker: fn.Worker, Entry: t.Entry}
	if t.Output.Size() <= state.LargePayload && !expr.HasEncrypted(t.Output.Bytes()) {
		c := RecordedCall(s, r.E, s.CallOf(t), t)
		result.Call = &c
	}
	s.Out.CallResults = append(s.Out.CallResults, result)
}

// CloseCall ends an open attempt permanently. The flow does not visit it, so it gets no retry and no journal entry.
func CloseCall(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, reason string) *state.Task {
	t = flow.EndTask(s, r, t, status, reason)
	r.Fin = state.WithoutSerial(r.Fin, t.ID.Serial)
	t.PassedOn, t.Settled = true, true
	flow.EmitTask(s, reportKind(status), t)
	return t
}

// RecordedCall describes a call by its newest attempt.
func RecordedCall(s *state.State, e *state.Execution, f *state.Fragment, t *state.Task) state.RecordedCall {
	c := state.RecordedCall{
		ID: f.ID.Serial, Ref: t.Ref, Name: f.Call.Name, Kind: f.Call.Kind, Digest: f.Call.Digest,
		Retried: f.Call.FirstFailure != 0 || f.Call.Reordered, AfterFailure: f.Call.AfterFailure, Handler: f.Call.Handler,
		Orphaned:     f.Call.Orphaned && !f.Call.AfterFailure,
		Compensation: f.Call.Compensation, Entry: t.Entry, Outcome: state.OutcomeOf(e, &f.Call, t),
		CompensatedBy: f.Call.CompensatedBy, ChangedArguments: f.Call.ChangedArguments, Cleanup: f.Call.Cleanup, Inline: f.Call.Inline,
		Branch: f.Call.Branch.Path, Strict: f.Call.Strict || f.Call.StrictChild, Key: f.Call.RecordedKey(), Refused: f.Call.Refused,
		Overtaken: f.Call.Overtaken, AfterNewField: f.Call.Optional != nil && f.Call.Optional.Forward.AfterNewField,
	}
	c.Held, c.Undecided, c.SameAs = c.Outcome == state.CallOpen && t.IsHeld(), f.Call.Repeat().Decision == state.RepeatUndecided, f.Call.Repeat().SameAs
	c.NotHappened = c.Outcome != state.CallCompleted && isCorrectable(s, &f.Call)
	if c.Outcome != state.CallOpen {
		c.Output, c.Reason = expr.OnlyEncrypted(t.Output.Bytes()), t.Reason
		c.Request, c.Unvalidated = f.Call.Received().Request, isUnvalidated(&f.Call, t)
		if c.Outcome == state.CallCompleted && f.Call.Signal != 0 && flow.FollowsArrivalOrder(s, e) {
			c.Arrival = f.Call.Signal
		}
		if f.Call.DeliverAtFor == t.Entry {
			c.DeliverAt = f.Call.DeliverAt
		}
		if c.SameAs != "" {
			f = s.CallOf(OriginalOf(s, e, t))
		}
		c.UnknownOutcome = c.Outcome != state.CallCompleted && (f.Call.IsUncertain(state.UnknownOutcome) || f.Call.Options().PartlyDone)
		if e.ForwardOnly() {
			x := f.Call.Options().Forward
			if c.KeepsSignal = holdsBackTimeout(&f.Call, t); c.Outcome == state.CallCompleted && !f.Call.Kind.Immediate() {
				c.ResultHistory = build.ResultHistory(s, e, f, false)
			}
			if t.Entry != 0 {
				c.Ended, c.Clock, c.EarlierError = t.End, x.Clock, x.EarlierError
			}
			if x.Verdict != 0 && c.Outcome != state.CallCompleted {
				c.UnknownOutcome = x.Verdict == command.ResolveHappened // The code has still not received a result.
			}
		}
	}
	return c
}

// AddInput completes the description c of a forward-only function's call for code that compares payloads with its own types.
func AddInput(s *state.State, e *state.Execution, f *state.Fragment, c *state.RecordedCall) {
	if c.Outcome == state.CallCompleted && !c.Kind.Immediate() {
		c.ResultHistory = build.ResultHistory(s, e, f, true)
	}
	t := s.TaskAt(e, f.ID.Serial)
	if !c.Kind.HasEffect() && c.Kind != def.CallCompensation || t.Input.FullSize()+len(c.Output) > command.MaxPayload { // A page must fit in one message.
		return
	}
	c.Input = expr.OnlyEncrypted(build.WithoutRetiredFields(s, e, &f.Call, ArgumentsOf(s, e, &f.Call, t)))
	if c.Kind == def.CallChild || c.Kind == def.CallStart {
		c.ChildKey = f.Call.Options().Key
	}
	var histories []byte
	add := func(step string) {
		if history := build.ArgumentHistory(s, e, f, step, 0, true); history != "" {
			histories = expr.SetKey(state.RawData(histories).Bytes(), step, []byte(history))
		}
	}
	if c.Kind == def.CallCompensation || c.Kind == def.CallStep && c.Outcome == state.CallOpen {
		add(c.Name)
	}
	if c.Kind == def.CallStep && c.CompensatedBy != "" && !f.Call.Replaced {
		add(c.CompensatedBy)
	}
	c.ArgumentHistories = string(histories)
}

// ArgumentsOf returns the input that the code has passed to the call c, given one of its attempts.
func ArgumentsOf(s *state.State, e *state.Execution, c *state.CallInfo, t *state.Task) []byte {
	input := s.FullInput(e.ID, t.Input).Bytes()
	if c.Kind == def.CallStart {
		start, _ := expr.Get(input, "startWorkflow")
		input, _ = expr.Get(start, "input")
	}
	return input
}
