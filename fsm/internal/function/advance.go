package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A durable function is a definition with one leased step, the function's task. The worker that holds the lease
// runs the code and records its calls with AdvanceFunction. Each call is an ordinary task of the execution. A call
// that has finished permanently gets the next number of the execution's journal, and the worker delivers results
// in that order, so that a replay repeats every race.

// AlwaysAdmittedCalls is the number of calls that a command may make although its entry has no budget left.
const AlwaysAdmittedCalls = 8

// Advance applies a report from the worker that holds a function's lease. It records the new calls, and then lets the
// function keep running, suspend, continue with new input or end.
func Advance(s *state.State, c *command.AdvanceFunction) (command.Result, *command.Rejection) {
	if f := command.SelectedFeature(c); f != command.FeatureFunctions && !s.Since(f.Since) {
		return command.Result{}, f.Unavailable()
	}
	fn, finished, rej := dispatch.FencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return command.Result{}, rej
	}
	e := s.ExecOf(fn)
	res := command.Result{Exec: e.ID, Task: fn.ID, Advance: &command.Advanced{}}
	switch {
	case !e.IsFunctionTask(fn):
		return command.Result{}, command.Reject(command.Conflict, "task ", c.Task.String(), " is not a function")
	case c.ChangesEntity() && e.Method == nil:
		return command.Result{}, command.BadField("entity_state", "is allowed only for a method of an entity")
	case finished:
		res.Repeated, res.Index, res.Advance = true, fn.DoneIndex, &command.Advanced{Entries: e.Function.Entries, Released: true}
		return res, nil
	case e.Sweep != state.SweepNone:
		return command.Result{}, flow.BusyRejection(e)
	case len(c.Calls)+len(c.Drops)+len(c.Interrupts)+len(c.Notes) > max(AlwaysAdmittedCalls, s.Scratch.Steps):
		return command.Result{}, command.Reject(command.Busy, "the server is recording too many calls at once; try again shortly")
	}
	if rej := command.FirstRejection(refuseClassicReport(e, c), refuseReplacedCall(s, e, c), RefuseOldProtocol(e, c.Protocol)); rej != nil {
		return command.Result{}, rej
	}
	e = s.Executions.Mut(e)
	if rej := answerRequests(s, e, c); rej != nil {
		return command.Result{}, rej
	}
	r := flow.Enter(s, e)
	e.Function.PinSecrets(c.Pins)
	fn = noteProgress(s, e, fn, c)
	if rej := completeLocal(s, r, c); rej != nil {
		return command.Result{}, rej
	}
	recordClock(s, e, c)
	if e.Status == types.Paused {
		suspend(s, fn)
		r.Batch = state.AddSorted(r.Batch, fn.ID.Serial) // held until the execution is resumed, which wakes the function
		flow.Leave(s, r)
		*res.Advance = command.Advanced{Entries: e.Function.Entries, Released: true}
		return res, nil
	}
	rearmCancellation(s, e, c.Drops)
	adoptRules(s, e, c)
	flow.AdoptMessageOrder(s, e, c)
	adoptProtocol(s, r, c)
	if res.Advance.Receipts, rej = recordCalls(s, r, fn, c); rej != nil {
		return command.Result{}, rej
	}
	rejectsOffer := onlyRejectsOffer(s, e, c)
	if rej := changeCalls(s, r, c); rej != nil {
		return command.Result{}, rej
	}
	flow.Leave(s, r)
	journalReceivedMessages(s, e, c)
	recheckDeferredCancel(s, e)
	if res.Advance.Entries = e.Function.Entries; !c.Partial && e.Function.Entries == c.Delivered() {
		FireOverdueSleeps(s, e, true)
	}
	res.Advance.Released, rej = endOfReport(s, e, c, rejectsOffer)
	return res, rej
}

// endOfReport reports whether the function's lease has ended after the calls of a report. The caller may change e.
func endOfReport(s *state.State, e *state.Execution, c *command.AdvanceFunction, rejectsOffer bool) (released bool, rej *command.Rejection) {
	switch fn := s.TaskAt(e, c.Task.Serial); {
	case !fn.Open(): // a stop was waiting only for this report
		fn = s.Tasks.Mut(fn)
		fn.DoneLease, fn.DoneIndex = c.Lease, s.Index
		return true, nil
	case c.Then != command.ThenRun:
		return afterAdvance(s, e, c)
	case rejectsOffer:
		if e.Function.Acted = c.Known; e.Function.Entries == c.Known && fn.Stalls() == 0 {
			suspend(s, fn)
			return true, nil
		}
	}
	return false, nil
}

// completeLocal applies Done.
func completeLocal(s *state.State, r *state.Run, c *command.AdvanceFunction) *command.Rejection {
	if c.Done == nil {
		return nil
	}
	if c.Done.Task.Exec != r.E.ID {
		return command.BadField("done.task", "must belong to the function's execution")
	}
	t, finished, rej := dispatch.FencedTask(s, c.Done.Task, c.Done.Lease)
	switch {
	case rej != nil: // StaleLease would tell the worker that it has lost the function
		return command.Reject(command.Conflict, rej.Message)
	case finished && t.Status == types.TaskStatusCompleted && t.Entry == c.Known+1:
		return nil
	case finished || r.E.Function.Entries != c.Known || t.Local && s.CallOf(t).Call.Dropped:
		return command.Reject(command.Conflict, "the result of task ", t.ID.String(), " cannot become journal entry ", command.Itoa(int64(c.Known)+1), "; report it separately")
	case !t.Local || s.TypeOf(s.NodeOf(r.E, t.Node)).OutputSchema != nil:
		return command.Reject(command.Conflict, "task ", t.ID.String(), " is not a local step, or its output has a schema; report it separately")
	}
	t = s.Tasks.Mut(t)
	t.DoneLease, t.DoneIndex, t.Output = t.Lease, s.Index, state.RawData(c.Done.Output)
	t = CloseCall(s, r, t, types.TaskStatusCompleted, "")
	r.E.Function.Entries++
	t.Entry = r.E.Function.Entries
	noteResult(s, r.E, t)
	flow.RecordCompensations(s, r) // its declared compensation precedes the registrations of this report
	return nil
}

// changeCalls applies Drops, Interrupts and Notes.
func changeCalls(s *state.State, r *state.Run, c *command.AdvanceFunction) *command.Rejection {
	releaseDetached(s, r, c)
	for _, ref := range c.Drops {
		if rej := dropCall(s, r, ref); rej != nil {
			return rej
		}
	}
	for _, ref := range c.Interrupts {
		if rej := requestInterrupt(s, r, ref); rej != nil {
			return rej
		}
	}
	for i := range c.Notes {
		if rej := applyNote(s, r, &c.Notes[i], c); rej != nil {
			return rej
		}
	}
	return nil
}

// applyNote applies one note of a report.
func applyNote(s *state.State, r *state.Run, n *command.CallNote, report *command.AdvanceFunction) *command.Rejection {
	t, rej := CallNamed(s, r.E, "notes.ref", n.Ref)
	if rej != nil {
		return rej
	}
	switch x, f := r.E.Function, s.CallOf(t); {
	case n.Kind == command.NoteAccepted: // see also answerRequests
		noteCaughtSignal(s, r.E, t, n.Reason, report.Known)
	case n.Kind == command.NoteRejectedSignal && (f.Call.Kind == def.CallRequest || f.Call.Kind == def.CallCallback):
		rejectPayload(s, r, t, n.Reason, report.Known)
	case n.Kind == command.NoteRejectedSignal:
		return rejectSignal(s, r, t, n.Reason, report.Known)
	case n.Kind == command.NoteReordered:
		return reorderResult(s, r.E, t, n.DeliverAt, report.Delivered())
	case n.Kind == command.NoteReached:
		releaseHeld(s, r, t)
	case n.Kind == command.NoteUnused: // see also noteSkippedResults
		holdUnusedRepeat(s, r, t)
	case n.Kind == command.NoteCleanup:
		s.Fragments.Mut(f).Call.Cleanup = true
	case !f.Call.ChangedArguments:
		s.Fragments.Mut(f).Call.ChangedArguments = true
		if len(x.ChangedArguments) < state.MaxListedCalls && !slices.Contains(x.ChangedArguments, t.Ref) {
			x.ChangedArguments = append(slices.Clip(x.ChangedArguments), t.Ref)
		}
	}
	return nil
}

// continueAwaitsDeferredWork is the State version from which deferred work on ended calls only delays ThenContinue.
const continueAwaitsDeferredWork = command.Version18

// afterAdvance applies Then, and reports whether the function's lease has ended. The caller may change e.
func afterAdvance(s *state.State, e *state.Execution, c *command.AdvanceFunction) (released bool, rej *command.Rejection) {
	fn := s.TaskAt(e, c.Task.Serial)
	if rej := refuseAccidentalEnd(s, e, c); rej != nil {
		return false, rej
	}
	if c.Then == command.ThenReturn || c.Then == command.ThenContinue {
		end, refused := refusedSuccess(s, e, c.Then)
		if !refused {
			end, refused = StageEntityChange(e, c)
		}
		if refused {
			_, rej = flow.ApplyReport(s, fn, end)
			return true, rej
		}
		if c.Then == command.ThenReturn || c.Delivered() >= e.Function.CancelEntry { // Otherwise the next round receives the cancellation.
			noteCaughtCancel(s, e)
		}
	}
	hasOpenCalls := e.Open > 1+e.Function.Dropped
	waits := hasOpenCalls || flow.HasHeldRun(s, e)
	end := state.Report{Status: types.TaskStatusCompleted, Output: c.Payload}
	switch c.Then {
	case command.ThenSuspend:
		if e.Function.Entries != c.Delivered() {
			return false, nil
		}
		if !waits {
			return false, command.Reject(command.Conflict, "cannot suspend the function: it has no open call that would wake it")
		}
		if rej := refuseUnreleasableWait(s, e, c); rej != nil {
			return false, rej
		}
		suspend(s, fn)
		return true, nil
	case command.ThenContinue:
		if waits && !hasOpenCalls && s.Since(continueAwaitsDeferredWork) {
			return false, command.Reject(command.Busy, "the server is still processing the function's calls; try again shortly")
		}
		if waits {
			return false, command.Reject(command.Conflict, "cannot continue the function with new input while it has open calls; drop them first")
		}
		if rej := command.FirstRejection(flow.RefuseUndecidedRound(s, e, c), closeForwardRound(s, e)); rej != nil {
			return false, rej
		}
		continueWith(s, e, fn, c)
		return true, nil
	case command.ThenFail:
		end.Status, end.Reason = types.TaskStatusFailedTerminal, c.Reason
		noteUnhandled(s, e, c)
		if c.InputRejected && !dispatch.NeedsReplay(s, e) {
			flow.NoteRefusal(s, e.ID)
		}
	case command.ThenCanceled:
		end.Status, end.Reason = types.TaskStatusCanceled, state.CancelText(e.Function.CancelReason)
	}
	_, rej = flow.ApplyReport(s, fn, end)
	return true, rej
}

// noteUnhandled stores the calls whose errors have failed a function, so that a retry repeats them. Before Repairs, it
// ignores a call that failed before the cause, because a retry then checks only the effects that followed the cause.
func noteUnhandled(s *state.State, e *state.Execution, c *command.AdvanceFunction) {
	cause, ok := failedCall(s, e, c.Cause)
	if ok {
		e.Function.Cause = cause.ID.Serial
	} else if !s.Since(command.Repairs) || len(c.Unhandled) == 0 {
		return
	}
	var others []uint32
	for _, ref := range c.Unhandled {
		s.Spend(1)
		if t, ok := failedCall(s, e, ref); ok && t.ID.Serial != e.Function.Cause && (s.Since(command.Repairs) || t.Entry > cause.Entry) {
			others = append(others, t.ID.Serial)
		}
	}
	slices.Sort(others)
	e.Function.Unhandled = slices.Compact(others)
}

// failedCall returns the newest attempt of a call, and whether the journal has its failure.
func failedCall(s *state.State, e *state.Execution, ref string) (*state.Task, bool) {
	t, ok := s.LatestOf(e, ref)
	return t, ok && e.IsCall(t) && t.Entry != 0 && !t.Status.Successful()
}

// suspend ends the lease of a function's task. The attempt stays in progress without a permit.
func suspend(s *state.State, t *state.Task) {
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	t.Place, t.Suspended, t.Updated, t.Reason = state.PlaceWaiting, true, s.Now, ""
	dispatch.EnterPlace(s, t)
	flow.EmitTask(s, command.TaskProgressed, t)
}

// wakeUnlessPaused wakes a suspended function now, or when its execution is resumed.
func wakeUnlessPaused(s *state.State, r *state.Run, fn *state.Task) {
	if r.E.Status == types.Paused {
		r.Batch = state.AddSorted(r.Batch, fn.ID.Serial)
		return
	}
	flow.WakeFunction(s, r, fn)
}

// RefuseSkipOrJump rejects a skip or a jump if the execution is a function.
func RefuseSkipOrJump(_ *state.State, c *state.Change) *command.Rejection {
	return refusedForFunction(c.E, c.Phrase())
}

// refusedForFunction rejects an operation that would decide the next step instead of the function's code.
func refusedForFunction(e *state.Execution, operation string) *command.Rejection {
	if e.Function == nil {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " is a function, and its code decides the next call")
}
