package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// UnreadResultsKeepTheirKeys is the State version from which a call that has not run, and whose result the code has
// not read, is listed with the key of the call that has done its work.
const UnreadResultsKeepTheirKeys = command.Version20

// MarkUncertain counts and lists the call of t, unless it already has this flag. The caller may change e.
func MarkUncertain(s *state.State, e *state.Execution, t *state.Task, kind state.Uncertainty) {
	f := s.CallOf(t)
	if f.Call.IsUncertain(kind) || f.Call.Options().Forward.Verdict != 0 || !s.Since(state.UncertainCallsAreListed) {
		return
	}
	s.Fragments.Mut(f).Call.Uncertain |= 1 << kind
	ListUncertain(s, e, UncertainCall(s, t, kind))
}

// UncertainCall returns the entry that lists the call of t as uncertain.
func UncertainCall(s *state.State, t *state.Task, kind state.Uncertainty) state.UncertainCall {
	f := s.CallOf(t)
	c := state.UncertainCall{Kind: kind, ID: f.ID.Serial, Ref: t.Ref, Name: f.Call.Name, Key: f.Call.Options().Key}
	if command.IsStepKind(f.Call.Kind) {
		c.Key = ListedKey(s, t)
	}
	return c
}

// ListedKey returns the idempotency key under which an operator can look up the outcome of the call of t.
func ListedKey(s *state.State, t *state.Task) string {
	if s.Since(UnreadResultsKeepTheirKeys) {
		return EffectKey(s, t)
	}
	return dispatch.IdempotencyKey(s, t).String()
}

// ListUncertain counts and lists up to state.MaxListedCalls calls. The caller may change e.
func ListUncertain(s *state.State, e *state.Execution, calls ...state.UncertainCall) {
	u := e.UncertainCalls()
	for _, c := range calls {
		*u.Counter(c.Kind)++
	}
	u.Newest = slices.Concat(u.Newest[max(0, len(u.Newest)+len(calls)-state.MaxListedCalls):], calls)
	StoreUncertain(s, e, u)
}

// ClearUnknownOutcome reverts MarkUncertain for a call whose outcome is now known. The caller may change e.
func ClearUnknownOutcome(s *state.State, e *state.Execution, f *state.Fragment) {
	if !f.Call.IsUncertain(state.UnknownOutcome) {
		return
	}
	s.Fragments.Mut(f).Call.Uncertain &^= 1 << state.UnknownOutcome
	UnlistUnknownOutcome(s, e, f.ID.Serial)
}

// UnlistUnknownOutcome removes a call from the count and the list of unknown outcomes. The caller may change e.
func UnlistUnknownOutcome(s *state.State, e *state.Execution, call uint32) {
	u := e.UncertainCalls()
	u.UnknownOutcomes--
	u.Newest = slices.DeleteFunc(slices.Clone(u.Newest), func(c state.UncertainCall) bool { return c.Kind == state.UnknownOutcome && c.ID == call })
	StoreUncertain(s, e, u)
}

// StoreUncertain replaces the uncertain calls of e. The caller must be allowed to change e.
func StoreUncertain(s *state.State, e *state.Execution, u state.UncertainCalls) {
	s.Link(e, func(l *state.Links) {
		if l.Uncertain = &u; u.UnknownOutcomes+u.AssumedRetries+u.DifferentInputs+u.RemainingEffects+u.UndeliveredCalls == 0 && len(u.Newest) == 0 {
			l.Uncertain = nil
		}
	})
}

// NoteOutcome updates the flag UnknownOutcome of a call that gets no attempt after t. delivered means that the function
// receives the outcome of t. The caller may change e.
func NoteOutcome(s *state.State, e *state.Execution, t *state.Task, delivered bool) {
	succeeded := delivered && t.Status == types.TaskStatusCompleted
	if succeeded && e.UncertainCalls().UnknownOutcomes == 0 || !e.IsCall(t) || !s.Since(state.UncertainCallsAreListed) {
		return
	}
	t = s.AttemptBeforeHold(e, t)
	switch f := s.CallOf(t); {
	case !f.Call.Kind.HasEffect() || f.Call.Compensation || f.Call.Repeat().Prevented():
	case succeeded:
		for _, other := range callsSharingWork(s, e, f) {
			ClearUnknownOutcome(s, e, other)
		}
	case t.Status == types.TaskStatusFailedTerminal && MayHaveEffect(s, e, t) && command.IsStepKind(f.Call.Kind) && !FollowsUnansweredAttempt(s, e, t):
		ClearUnknownOutcome(s, e, f)
	case hasUnseenEffect(s, e, f, t) && !SettledByOtherCall(s, e, f):
		MarkUncertain(s, e, t, state.UnknownOutcome)
	}
}

// FollowsUnansweredAttempt reports whether an earlier attempt was dispatched, and ended without a terminal error. A later
// terminal error, such as a failed authentication, does not show that this attempt had no effect.
func FollowsUnansweredAttempt(s *state.State, e *state.Execution, t *state.Task) bool {
	for {
		var ok bool
		if t, ok = s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); !ok || t.Status != types.TaskStatusFailedTerminal && MayHaveEffect(s, e, t) {
			return ok
		}
	}
}

// hasUnseenEffect reports whether a call whose result the function does not receive may have had an effect.
func hasUnseenEffect(s *state.State, e *state.Execution, f *state.Fragment, t *state.Task) bool {
	d := DispatchFacts(s, e, t)
	if f.Call.Kind != def.CallChild {
		return command.IsStepKind(f.Call.Kind) && d.Started && !d.Pure
	}
	if f.Call.Options().Forward.ChildUnfinished {
		return true
	}
	// The target of a request may act on it without replying.
	child, ok := s.Find(t.Child)
	return t.Status == types.TaskStatusCompleted || ok && (child.UncertainCalls().UnknownOutcomes > 0 || d.RequestRead && child.Status != types.Failed || MustFinish(s, child))
}

// SettledByOtherCall reports whether the function has received the result of the work of f through another call.
func SettledByOtherCall(s *state.State, e *state.Execution, f *state.Fragment) bool {
	return slices.ContainsFunc(callsSharingWork(s, e, f), func(other *state.Fragment) bool {
		t := s.NewestAttempt(e, other)
		return other.ID != f.ID && t.Status == types.TaskStatusCompleted && t.Entry != 0 && !other.Call.Discarded
	})
}

// callsSharingWork is CallsSharingKey, except that it returns the equal calls with the same execution for a keyed child.
func callsSharingWork(s *state.State, e *state.Execution, f *state.Fragment) []*state.Fragment {
	if f.Call.Kind != def.CallChild || f.Call.Options().Key == "" {
		return CallsSharingKey(s, f)
	}
	calls, child := []*state.Fragment{f}, s.NewestAttempt(e, f).Child
	for _, other := range dispatch.NewestEqualCalls(s, e, f.Call.Signature, state.MaxListedCalls) {
		if other.ID != f.ID && s.NewestAttempt(e, other).Child == child {
			calls = append(calls, other)
		}
	}
	return calls
}
