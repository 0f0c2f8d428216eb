package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The retry of a function withdraws failures from its journal, and keeps all completed calls. It marks the calls that
// may depend on those failures, because the replay may no longer make them. The revival stores the marks, and copies
// them to the calls in the background.

// repairsMarkOrphanedValues is the State version from which a retry and a rerun set the mark effects.Orphaned.
const repairsMarkOrphanedValues = command.Version20

// analyzeRetry returns the decisions of a retry of the finished function e.
func analyzeRetry(s *state.State, e *state.Execution, c state.RetryChange) effects.Retry {
	failures := handledCancellations(s, e)
	eachUnsuccessfulCall(s, e, func(t *state.Task, f *state.Fragment) {
		x := effects.Failure{Call: f.Facts(), Unhandled: e.Function.FailedBy(t) || flow.UnhandledChild(s, e, t)}
		_, selected := slices.BinarySearch(c.Selected, t.ID.Serial)
		_, x.Selected = slices.BinarySearch(c.Named, t.ID.Serial)
		if claimant := function.ClaimantOf(s, e, t); claimant != nil && !selected { // Only t can do the work of that call.
			_, selected = slices.BinarySearch(c.Selected, claimant.ID.Serial)
			selected = selected || e.Function.FailedBy(claimant)
		}
		if (x.Unhandled || selected) && hasRetriableFailure(s, t) {
			x.Entry = t.Entry
		}
		if x.Entry != 0 || x.FirstFailure != 0 && isUnfinishedCall(s, t, 0) {
			failures = append(failures, x)
		}
	})
	r := effects.AnalyzeRetry(flow.HistoryOf(s, e), failures, func(call uint32) bool { return isUnfinishedCall(s, s.NewestAttemptOf(e, call), 0) })
	if s.Since(repairsMarkOrphanedValues) {
		r.MarkOrphanedValues(flow.HistoryOf(s, e))
	}
	s.Scratch.PlanRows += r.Rows
	return r
}

// failuresOfSteps returns the serials of the failed calls with the given names. Each name must have such a call.
func failuresOfSteps(s *state.State, e *state.Execution, names []string) (serials []uint32, _ *command.Rejection) {
	found := map[string]bool{}
	eachUnsuccessfulCall(s, e, func(t *state.Task, f *state.Fragment) {
		if slices.Contains(names, f.Call.Name) && hasRetriableFailure(s, t) {
			serials, found[f.Call.Name] = append(serials, t.ID.Serial), true
		}
	})
	for _, name := range names {
		if !found[name] {
			return nil, command.BadField("steps", "execution ", e.ID.String(), " has no failed call of ", command.Quote(name), "; for a call in a child, retry that child first")
		}
	}
	return serials, nil
}

// eachUnsuccessfulCall visits the newest attempt of each call that has ended without success.
func eachUnsuccessfulCall(s *state.State, e *state.Execution, visit func(*state.Task, *state.Fragment)) {
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			return
		}
		s.Scratch.PlanRows++
		if t := s.TaskAt(e, id.Serial); e.IsCall(t) && !t.Retried {
			visit(t, s.CallOf(t))
		}
	}
}

// hasRetriableFailure reports whether the journal has a failure of the attempt t that a retry can withdraw.
func hasRetriableFailure(s *state.State, t *state.Task) bool {
	c := &s.CallOf(t).Call
	return t.Entry != 0 && !t.Status.Successful() && !c.Dropped && !c.Unstarted && !c.Refused && !c.Compensation
}

// isUnfinishedCall reports whether a repair resumes the call of t because it was interrupted. The interruptions up to the
// journal number keptEntries stay in effect.
func isUnfinishedCall(s *state.State, t *state.Task, keptEntries uint32) bool {
	c := &s.CallOf(t).Call
	return !c.Dropped && !c.Unstarted && !c.Refused && (state.IsPendingFailure(t) || c.Interrupted && t.Status == types.TaskStatusCanceled && t.Entry > keptEntries)
}

// handledCancellations returns the cancellations of a function that may have started an effect in response. A retry
// treats that clean-up like an error handler.
func handledCancellations(s *state.State, e *state.Execution) (list []effects.Failure) {
	h := flow.HistoryOf(s, e)
	if !e.Function.Interrupted || !effects.ActedOnCancellation(h, state.MaxRetryScan).Possible() {
		return nil
	}
	for c := range h.Ascend(0) {
		if s.Scratch.PlanRows++; c.Kind == def.CallCancellation {
			list = append(list, effects.Failure{Call: c, Entry: h.Attempt(c.ID).Entry, Unhandled: true})
		}
	}
	return list
}

// markCall copies the marks of a retry to the call of t. It keeps the marks of earlier retries.
func markCall(s *state.State, e *state.Execution, t *state.Task) {
	m, id := e.Revival.Marks, t.Node.Fragment
	if m == nil || t.Retried || !m.Has(id, effects.RunsAgain|effects.AfterFailure|effects.Orphaned) {
		return
	}
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	c.AfterFailure = c.AfterFailure || m.Has(id, effects.AfterFailure)
	c.Handler = c.Handler || m.Has(id, effects.Handler)
	c.Orphaned = c.Orphaned || m.Has(id, effects.Orphaned)
	if c.FirstFailure == 0 && m.Has(id, effects.RunsAgain) {
		c.FirstFailure = t.Entry
	}
}
