package repair

import (
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A rerun from a call with a known branch keeps the later calls that are independent of it, such as the other items of a batch.

// rerunsKeepIndependentCalls is the State version from which this applies.
const rerunsKeepIndependentCalls = command.Version18

// SelectRerun returns the complete description of a rerun from the call of t, and a note for its plan or "". It changes
// nothing, so a View may call it.
func SelectRerun(s *state.State, e *state.Execution, t *state.Task, c *command.RerunExecution) (x *state.CallRerun, note string) {
	x = newCallRerun(s, e, t, c.AsResult)
	x.DiscardsMessages = c.DiscardMessages
	f := s.CallOf(t)
	x.MarksBranches = f.Call.Branch.Known && s.Since(rerunsKeepIndependentCalls)
	if x.MarksBranches && f.Call.Kind != def.CallCallback && !c.AllLater { // Any branch may have sent the URL of a callback.
		r := x.Facts().Select(flow.HistoryOf(s, e), f.Facts(), unhandledFailures(s, e), c.DiscardMessages || e.UsedModel())
		if s.Since(repairsMarkOrphanedValues) {
			r.MarkOrphanedValues(flow.HistoryOf(s, e), f.Facts())
		}
		repeats := mayMeanAllLater(s, e, f, c)
		switch {
		case r.Compensated, repeats && (e.Status == types.Completed || r.MayHaveUndone || e.StartedFailureWorkflow()):
		case r.MayHaveUndone:
			x.Marks, note = &r.Marks, "an error handler may have undone kept calls of other batch items or branches (restart the execution if it has)"
		default:
			x.Marks = &r.Marks
		}
	}
	if x.MarksBranches {
		for _, cancellation := range handledCancellations(s, e) {
			if x.CanceledAt == 0 && cancellation.Entry > x.KeptEntries {
				x.CanceledAt = cancellation.Entry
			}
		}
	}
	x.Response = firstResponse(s, e, x)
	return x, note
}

// mayMeanAllLater reports whether a rerun starts at a successful call of a function that is not strict, and has no
// correction. Released programs send such a rerun in order to repeat everything after the call.
func mayMeanAllLater(s *state.State, e *state.Execution, f *state.Fragment, c *command.RerunExecution) bool {
	return !e.Function.Strict && len(c.TaskInput) == 0 && s.NewestAttempt(e, f).Status.Successful()
}

// refuseAllLater rejects AllLater unless the rerun starts at the call t of a function. t is nil only without AllLater.
func refuseAllLater(s *state.State, c *command.RerunExecution, t *state.Task) *command.Rejection {
	if !c.AllLater {
		return nil
	}
	switch e := s.ExecOf(t); {
	case e.Function == nil:
		return command.BadField("all_later", "applies only to functions; the rerun of a JSON workflow repeats the steps that follow the task in its definition")
	case !e.IsCall(t) || s.IsUndoTask(e, t):
		return command.BadField("all_later", "is not allowed for task ", t.ID.String(), "; choose a step, a child or a wait that is not a compensation")
	}
	return nil
}

// newCallRerun returns the rerun from the call of t, without the decisions of SelectRerun.
func newCallRerun(s *state.State, e *state.Execution, t *state.Task, withResult bool) *state.CallRerun {
	f := s.CallOf(t)
	x := &state.CallRerun{ID: f.ID.Serial, Entry: s.NewestAttempt(e, f).Entry, KeptEntries: entriesKeptByRerun(s, &f.Call)}
	x.Completes = withResult && f.Call.Kind != def.CallSignal // function.callAgain replaces a signal
	if x.Entry == 0 {                                         // the function never saw a result, so every later call may depend on its absence
		x.Entry = f.Call.After + 1
	}
	if f.Call.Kind == def.CallCallback { // its URLs are deleted, so the steps that have sent them must run again
		x.Entry = f.Call.After
	}
	return x
}

// entriesKeptByRerun returns the journal number up to which a rerun from the call keeps interruptions.
func entriesKeptByRerun(s *state.State, c *state.CallInfo) uint32 {
	if !s.Since(command.FunctionSagas) || c.Unstarted {
		return 0
	}
	return c.After
}

// unhandledFailures returns the failed calls that have ended a function.
func unhandledFailures(s *state.State, e *state.Execution) (list []effects.Failure) {
	for _, serial := range append([]uint32{e.Function.Cause}, e.Function.Unhandled...) {
		if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: serial}); ok && e.IsCall(t) && !t.Retried && hasRetriableFailure(s, t) {
			list = append(list, effects.Failure{Call: s.CallOf(t).Facts(), Entry: t.Entry})
		}
	}
	return list
}

// markKeptCall prepares a call that a rerun keeps for the replay, in which the target's result arrives after all others.
// SDKs reproduce the order of a batch that has a retried record. They match an AfterFailure value by its branch instead
// of its position.
func markKeptCall(s *state.State, e *state.Execution, t *state.Task) {
	x := e.Revival.Call
	if x == nil || !x.MarksBranches || !e.IsCall(t) || t.Retried {
		return
	}
	f := s.CallOf(t)
	if mayBeCleanup(x, f) {
		f = s.Fragments.Mut(f)
		f.Call.AfterFailure = true
	}
	if x.Marks != nil && x.Marks.Has(f.ID.Serial, effects.Orphaned) {
		f = s.Fragments.Mut(f)
		f.Call.Orphaned = true
	}
	if len(f.Call.Branch.Path) == 0 || f.ID.Serial < x.ID && !e.Function.UnhandledAfter(x, t) {
		return
	}
	c := &s.Fragments.Mut(f).Call
	c.Reordered = true
	c.AfterFailure = c.AfterFailure || function.IsPositionalValue(c) && c.Name != "callback.id"
}

// A model that is called again, after a restore or a rerun, gives a different response. The following rules keep that
// from repeating or misdirecting an effect. They identify the inline steps of an agent by their names.

// firstResponse returns the journal number of the first model response that a rerun replaces, or 0. The result of a
// child that used a model counts as a response.
func firstResponse(s *state.State, e *state.Execution, x *state.CallRerun) (entry uint32) {
	if !e.UsedModel() {
		return 0
	}
	limit := state.MaxRetryScan
	if s.Since(state.UnknownIsNotSafe) { // MaxFunctionTasks bounds the scan, and it ends at the first response
		limit = math.MaxInt
	}
	_, entry = x.Facts().ReplacesResponse(flow.HistoryOf(s, e), limit)
	return entry
}

// DiscardedApprovals describes the messages that a rerun discards, or returns "". It omits their names, which may
// contain data that the caller cannot read.
func DiscardedApprovals(s *state.State, e *state.Execution, x *state.CallRerun) string {
	if x.DiscardsMessages {
		return "all signals and requests that the deleted calls had received"
	}
	r, signals, requests := x.Facts().DiscardsMessages(flow.HistoryOf(s, e), x.Response, state.MaxRetryScan)
	if r.Answer == effects.Unknown && s.Since(state.UnknownIsNotSafe) {
		return "all signals and requests that followed an earlier model response"
	}
	var parts []string
	if signals > 0 {
		parts = append(parts, state.Plural(signals, "signal", "signals"))
	}
	if requests > 0 {
		parts = append(parts, state.Plural(requests, "request", "requests"))
	}
	if parts == nil {
		return ""
	}
	return command.Join(strings.Join(parts, " and "), " that followed an earlier model response")
}

// traceDiscardedApprovals records an intervention if a rerun discards messages.
func traceDiscardedApprovals(s *state.State, e *state.Execution, x *state.CallRerun) {
	if text := DiscardedApprovals(s, e, x); text != "" {
		flow.RecordIntervention(s, e.ID, state.Intervention{Verb: "discard", At: s.Now, By: s.Scratch.Principal, Reason: text})
	}
}

// discardsMessageOf reports whether a deleted call has received a signal or a request that may approve a replaced model
// response. If it were delivered again, it would approve whatever the model asks for next. An operator can also
// discard all messages.
func discardsMessageOf(x *state.CallRerun, f *state.Fragment) bool {
	return x.DiscardsMessages || f.Facts().MayApprove(x.Response)
}

// mayBeCleanup reports whether a kept effect may have handled a cancellation that the rerun withdraws.
func mayBeCleanup(x *state.CallRerun, f *state.Fragment) bool {
	return x.CanceledAt != 0 && f.Call.After >= x.CanceledAt && f.Call.Kind.HasEffect() && !f.Call.Unstarted && f.ID.Serial != x.ID
}
