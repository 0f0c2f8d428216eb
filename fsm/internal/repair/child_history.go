package repair

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// childHistory describes how a finished function has treated its children and detached starts.
type childHistory struct {
	// answered has the children whose failure the code has answered with other work. The newest call of a child decides.
	answered map[types.ExecID]bool
	// followed has the children after whose failure the code has done any work that depends on it.
	followed map[types.ExecID]bool
	// handledAt is the journal number of the error or the cancellation that has ended the function, if such work has
	// followed it. It is 0 otherwise.
	handledAt uint32
	// undone has the ids of the calls that a compensation may have undone.
	undone map[uint32]bool
	// ranRegistered means that a registered compensation has run, and ranUnknown that the records lack its registration.
	ranRegistered, ranUnknown bool
	// registeredFirst has the names of the compensations that were registered before any effect that they could undo.
	// They must be meant for later calls.
	registeredFirst map[string]bool
}

// childRecords holds the calls from which readChildHistory derives its findings.
type childRecords struct {
	starts []effects.Failure   // the children and detached starts
	failed []*state.Task       // the children that have failed or were dropped
	later  []effects.LaterCall // the calls that follow the first start
	// lastFailure is the failed effect outside a batch whose error the code has received last, or nil.
	lastFailure *state.Task
	newest      map[types.ExecID]uint32 // the id of the newest call of each child
	sources     []uint32                // the results of noteCompensation
}

// readChildHistory reads all calls of a function, like effects.AnalyzeRetry.
func readChildHistory(s *state.State, e *state.Execution) *childHistory {
	h := &childHistory{answered: map[types.ExecID]bool{}, followed: map[types.ExecID]bool{}, registeredFirst: map[string]bool{}}
	r, left := childRecords{newest: map[types.ExecID]uint32{}}, state.MaxPlanRows
	compensated := function.CompensatedKeys(s, e, &left)
	acted := false // An earlier call has an effect, and declares no compensation.
	for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			break
		}
		s.Scratch.PlanRows++
		c, t := f.Facts(), s.NewestAttempt(e, f)
		if c.Compensation {
			if effects.Stands(t.Facts(), flow.DispatchFacts(s, e, t), false) {
				r.sources = append(r.sources, h.noteCompensation(s, e, c))
			}
			continue
		}
		if c.Kind == def.CallCompensation && !acted {
			h.registeredFirst[c.Name] = true
		}
		c.Key, acted = f.Call.Options().Key, acted || c.Kind.HasEffect() && !c.Declares
		if len(r.starts) > 0 {
			if stands := callStands(s, e, t, compensated); stands || c.Kind == def.CallChild {
				r.later = append(r.later, effects.LaterCall{Call: c, Stands: stands})
			}
		}
		if c.Kind.HasEffect() && !c.InBatch() && hasRetriableFailure(s, t) && (r.lastFailure == nil || t.Entry > r.lastFailure.Entry) {
			r.lastFailure = t
		}
		if target := targetOf(s, e, t); !target.IsZero() {
			r.newest[target], r.starts = c.ID, append(r.starts, effects.Failure{Call: c, Entry: cmp.Or(t.Entry, c.After+1)})
			if isCaughtChild(s, e, t) || c.Kind == def.CallChild && e.Function.FailedBy(t) {
				r.failed = append(r.failed, t)
			}
		}
	}
	h.findAnswers(s, e, &r)
	h.findUndone(s, e, r.starts, r.sources)
	return h
}

// findAnswers sets h.answered, h.followed and h.handledAt.
func (h *childHistory) findAnswers(s *state.State, e *state.Execution, r *childRecords) {
	// A function that raises its own error has usually wrapped the last one that it received.
	cause, caused := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.Function.Cause})
	if !caused {
		cause = r.lastFailure
	}
	var caught []effects.CaughtFailure
	var all []effects.Failure
	for _, t := range r.failed {
		f := caughtFailure(s, e, t, cause)
		if all = append(all, effects.Failure{Call: f.Call, Entry: f.Entry}); !e.Function.FailedBy(t) {
			caught = append(caught, f)
		}
	}
	answered, followed := effects.Answered(caught, r.later), effects.Followed(all, r.later)
	for _, t := range r.failed {
		target := targetOf(s, e, t)
		h.answered[target], h.followed[target] = answered[r.newest[target]], followed[r.newest[target]]
	}
	end := effects.Failure{Entry: e.Function.CancelEntry}
	if end.Entry == 0 && e.Status == types.Failed && cause != nil && e.IsCall(cause) {
		end = effects.Failure{Call: s.CallOf(cause).Facts(), Entry: cause.Entry}
	}
	if end.Entry != 0 && effects.Followed([]effects.Failure{end}, r.later)[end.ID] {
		h.handledAt = end.Entry
	}
}

// noteCompensation returns the id of the call that has declared or registered a compensation, or 0.
func (h *childHistory) noteCompensation(s *state.State, e *state.Execution, c effects.Call) uint32 {
	source, found := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: c.Undoes})
	if !c.Targeted {
		h.ranRegistered, h.ranUnknown = true, h.ranUnknown || !found
	}
	if !found || c.Targeted && source.Call.Kind != def.CallChild {
		return 0
	}
	return c.Undoes
}

// findUndone sets h.undone. sources has the results of noteCompensation.
func (h *childHistory) findUndone(s *state.State, e *state.Execution, starts []effects.Failure, sources []uint32) {
	var registrations, first, declaring []effects.Call
	for _, id := range slices.Sorted(slices.Values(sources)) {
		switch f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: id}); {
		case !ok:
		case f.Call.Kind == def.CallChild:
			declaring = append(declaring, f.Facts())
		case h.registeredFirst[f.Call.Name]:
			first = append(first, effects.Call{ID: math.MaxUint32, Branch: f.Facts().Branch})
		default:
			registrations = append(registrations, f.Facts())
		}
	}
	h.undone = effects.PossiblyUndone(starts, append(registrations, first...))
	for _, c := range declaring {
		h.undone[c.ID] = true
	}
}

// targetOf returns the execution that a child call or a detached start has started or joined, or the zero id.
func targetOf(s *state.State, e *state.Execution, t *state.Task) (id types.ExecID) {
	if s.NodeOf(e, t.Node).Called != def.CallStart {
		return flow.AttemptWithChild(s, e, t).Child
	}
	return detachedTarget(t)
}

// detachedTarget returns the execution that the detached start t has started or joined.
func detachedTarget(t *state.Task) (id types.ExecID) {
	value, _ := expr.Get(t.Output.Bytes(), "workflowId")
	text, _ := expr.Unquote(value)
	id, _ = types.ParseExecID(text) // It is zero if the start has not completed.
	return id
}

// isCaughtChild reports whether t is an unsuccessful child that has neither ended its function nor been interrupted.
func isCaughtChild(s *state.State, e *state.Execution, t *state.Task) bool {
	return s.CallOf(t).Call.Kind == def.CallChild && !t.Status.Successful() && !e.Function.FailedBy(t) && !isUnfinishedCall(s, t, 0)
}

// isAnsweredChild reports whether this run of e, or an earlier one, has answered the failure of the child of t with other work.
func isAnsweredChild(s *state.State, e *state.Execution, t *state.Task) bool {
	if o := s.OptionsOfTask(e, t); t.Child.IsZero() || t.Status.Successful() || o.Key == "" && !o.KeysBelow || !s.Since(function.RepairsMarkChildren) {
		return false
	}
	c, found := s.Find(t.Child)
	return found && function.FailureWasAnswered(s, e, c) || readChildHistory(s, e).answered[t.Child]
}

// caughtFailure describes the unsuccessful child of t. cause is the call whose error has ended the function, or nil.
func caughtFailure(s *state.State, e *state.Execution, t, cause *state.Task) effects.CaughtFailure {
	c := s.CallOf(t).Facts()
	c.Key = s.CallOf(t).Call.Options().Key
	wrapsOther := cause != nil && s.NodeOf(e, cause.Node).Name != s.NodeOf(e, t.Node).Name && (e.Function.FailedBy(cause) || cause.Entry > t.Entry)
	return effects.CaughtFailure{
		Call: c, Entry: cmp.Or(c.FirstFailure, t.Entry, c.After+1), Dropped: t.Entry == 0 && c.FirstFailure == 0,
		Collected: e.Status == types.Failed && !wrapsOther,
	}
}

// callStands returns effects.LaterCall.Stands. compensated is the result of function.CompensatedKeys.
func callStands(s *state.State, e *state.Execution, t *state.Task, compensated map[string]bool) bool {
	c, completed := &s.CallOf(t).Call, t.Status == types.TaskStatusCompleted
	switch {
	case !c.Kind.HasEffect():
		return completed && (c.Kind == def.CallReply || c.Kind.Receives())
	case len(compensated) > 0 && compensated[dispatch.IdempotencyKey(s, t).String()]:
		return false
	case completed, c.IsUncertain(state.UnknownOutcome):
		return true
	case c.Kind != def.CallChild:
		return effects.Stands(t.Facts(), flow.DispatchFacts(s, e, t), false)
	}
	child, found := s.Find(flow.AttemptWithChild(s, e, t).Child)
	if !found {
		return !t.Child.IsZero()
	}
	return !child.Status.Terminal() || child.Function == nil && !child.Compensated() || flow.LeftEffects(s, child)
}
