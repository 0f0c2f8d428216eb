package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// A rerun from a call with a known branch keeps the later calls that are independent of it, such as the other items of a batch.

// rerunsKeepIndependentCalls is the State version from which this applies.
const rerunsKeepIndependentCalls = Version18

// selectRerun returns the complete description of a rerun from the call of t, and a note for its plan or "". It changes
// nothing, so a View may call it.
func (s *State) selectRerun(e *execution, t *task, c *RerunExecution) (x *callRerun, note string) {
	x = s.newCallRerun(e, t, c.AsResult)
	x.discardsMessages = c.DiscardMessages
	f := s.callOf(t)
	x.marksBranches = f.call.branch.Known && s.since(rerunsKeepIndependentCalls)
	if x.marksBranches && f.call.kind != def.CallCallback { // Any branch may have sent the URL of a callback.
		r := x.facts().Select(s.historyOf(e), f.facts(), s.unhandledFailures(e), c.DiscardMessages || e.usedModel())
		// Released programs rerun a successful call, without a correction, in order to repeat everything after it.
		repeats := !e.function.strict && len(c.TaskInput) == 0 && s.newestAttempt(e, f).status.Successful()
		switch {
		case r.Compensated, repeats && (e.status == Completed || r.MayHaveUndone || e.startedFailureWorkflow()):
		case r.MayHaveUndone:
			x.marks, note = &r.Marks, "an error handler may have undone kept calls of other batch items or branches (restart the execution if it has)"
		default:
			x.marks = &r.Marks
		}
	}
	if x.marksBranches {
		for _, cancellation := range s.handledCancellations(e) {
			if x.canceledAt == 0 && cancellation.Entry > x.keptEntries {
				x.canceledAt = cancellation.Entry
			}
		}
	}
	x.response = s.firstResponse(e, x)
	return x, note
}

// mayBeCleanup reports whether a kept effect may have handled a cancellation that the rerun withdraws.
func (x *callRerun) mayBeCleanup(f *fragment) bool {
	return x.canceledAt != 0 && f.call.after >= x.canceledAt && f.call.kind.HasEffect() && !f.call.unstarted && f.id.Serial != x.id
}

// unhandledFailures returns the failed calls that have ended a function.
func (s *State) unhandledFailures(e *execution) (list []effects.Failure) {
	for _, serial := range append([]uint32{e.function.cause}, e.function.unhandled...) {
		if t, ok := s.tasks.Get(TaskID{Exec: e.id, Serial: serial}); ok && e.isCall(t) && !t.retried && s.hasRetriableFailure(t) {
			list = append(list, effects.Failure{Call: s.callOf(t).facts(), Entry: t.entry})
		}
	}
	return list
}

// markKeptCall prepares a call that a rerun keeps for the replay, in which the target's result arrives after all others.
// SDKs reproduce the order of a batch that has a retried record. They match an afterFailure value by its branch instead
// of its position.
func (s *State) markKeptCall(e *execution, t *task) {
	x := e.revival.call
	if x == nil || !x.marksBranches || !e.isCall(t) || t.retried {
		return
	}
	f := s.callOf(t)
	if x.mayBeCleanup(f) {
		f = s.fragments.Mut(f)
		f.call.afterFailure = true
	}
	if len(f.call.branch.Path) == 0 || f.id.Serial < x.id && !e.function.unhandledAfter(x, t) {
		return
	}
	c := &s.fragments.Mut(f).call
	c.reordered = true
	c.afterFailure = c.afterFailure || c.isPositionalValue() && c.name != "callback.id"
}
