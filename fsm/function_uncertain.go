package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/store"
)

// A call is uncertain if the server lacks a fact about its effect. The call has a flag for each kind, and its execution
// counts and lists these calls. The counts outlive the calls, because a continuation or a restart settles no effect.

// uncertainCallsAreListed is the State version from which this applies.
const uncertainCallsAreListed = Version18

// Uncertainty is the kind of an UncertainCall. The numbers are stored.
type Uncertainty uint8

// The values of Uncertainty.
const (
	UnknownOutcome Uncertainty = 1 + iota // it was dispatched, and the function received neither its result nor its terminal error
	AssumedRetry                          // it has no key, and got the idempotency key of an earlier, equal call
	DifferentInput                        // it has joined an execution with the same key and another input
	IgnoredRepeat                         // a sender has repeated a message to this execution with another body
	RefusedRepeat                         // as IgnoredRepeat, but the sender got an error
	UnreadCallback                        // the function has dropped a callback that had a body
)

// These values of Uncertainty have no flag in the call.
const (
	RemainingEffect Uncertainty = 10 + iota // a method made it and did not complete, so the entity's state does not reflect it
	Undelivered                             // it is a detached call that has completed without reaching its target or setting its timer
	DiscardedCall                           // a strict method detached it and did not complete
)

// UncertainCall is a call whose effect a person should check.
type UncertainCall struct {
	Kind      Uncertainty
	ID        uint32 // the serial of the first attempt, or 0 for a repeated start or signal
	Ref, Name string
	Key       string // the idempotency key of a step, or the key of a child
	// Exec and Outcome are set for a RemainingEffect. Exec is the method that made the call.
	Exec    ExecID
	Outcome effects.Outcome
}

func (c UncertainCall) sameCall(other UncertainCall) bool {
	return c.Kind == other.Kind && c.Exec == other.Exec && c.ID == other.ID
}

func (c *UncertainCall) fields(f *store.Codec) {
	store.Num(f, 1, &c.Kind)
	store.Num(f, 2, &c.ID)
	store.Str(f, 3, &c.Ref)
	store.Str(f, 4, &c.Name)
	store.Str(f, 5, &c.Key)
	execID(f, 10, &c.Exec)
	store.Num(f, 11, &c.Outcome)
}

// UncertainCalls summarizes the uncertain calls of an execution. It is read only.
type UncertainCalls struct {
	UnknownOutcomes, AssumedRetries, DifferentInputs uint32
	RemainingEffects, UndeliveredCalls               uint32
	// Newest has at most 100 calls, oldest first.
	Newest []UncertainCall
}

func (u *UncertainCalls) fields(f *store.Codec) {
	store.Num(f, 1, &u.UnknownOutcomes)
	store.Num(f, 2, &u.AssumedRetries)
	store.Num(f, 3, &u.DifferentInputs)
	store.List(f, 4, &u.Newest, (*UncertainCall).fields)
	store.Num(f, 10, &u.RemainingEffects)
	store.Num(f, 11, &u.UndeliveredCalls)
}

func (u *UncertainCalls) counter(kind Uncertainty) *uint32 {
	switch kind {
	case UnknownOutcome:
		return &u.UnknownOutcomes
	case UnreadCallback, DiscardedCall: // they are only listed
		return new(uint32)
	case AssumedRetry:
		return &u.AssumedRetries
	case RemainingEffect:
		return &u.RemainingEffects
	case Undelivered:
		return &u.UndeliveredCalls
	}
	return &u.DifferentInputs
}

func (e *execution) uncertainCalls() UncertainCalls {
	if e.links == nil || e.links.uncertain == nil {
		return UncertainCalls{}
	}
	return *e.links.uncertain
}

func (c *callInfo) isUncertain(kind Uncertainty) bool { return c.uncertain>>kind&1 != 0 }

// markUncertain counts and lists the call of t, unless it already has this flag. The caller may change e.
func (s *State) markUncertain(e *execution, t *task, kind Uncertainty) {
	f := s.callOf(t)
	if f.call.isUncertain(kind) || !s.since(uncertainCallsAreListed) {
		return
	}
	s.fragments.Mut(f).call.uncertain |= 1 << kind
	s.listUncertain(e, s.uncertainCall(t, kind))
}

func (s *State) uncertainCall(t *task, kind Uncertainty) UncertainCall {
	f := s.callOf(t)
	c := UncertainCall{Kind: kind, ID: f.id.Serial, Ref: t.ref, Name: f.call.name, Key: f.call.options().key}
	if isStepKind(f.call.kind) {
		c.Key = s.idempotencyKey(t).String()
	}
	return c
}

// listUncertain counts and lists up to maxListedCalls calls. The caller may change e.
func (s *State) listUncertain(e *execution, calls ...UncertainCall) {
	u := e.uncertainCalls()
	for _, c := range calls {
		*u.counter(c.Kind)++
	}
	u.Newest = slices.Concat(u.Newest[max(0, len(u.Newest)+len(calls)-maxListedCalls):], calls)
	s.storeUncertain(e, u)
}

// unlistUncertain reverts listUncertain for the selected calls that are still listed. The caller may change e.
func (s *State) unlistUncertain(e *execution, selected func(UncertainCall) bool) {
	u := e.uncertainCalls()
	for _, c := range u.Newest {
		if selected(c) {
			*u.counter(c.Kind)--
		}
	}
	u.Newest = slices.DeleteFunc(slices.Clone(u.Newest), selected)
	s.storeUncertain(e, u)
}

// clearUnknownOutcome reverts markUncertain for a call whose outcome is now known. The caller may change e.
func (s *State) clearUnknownOutcome(e *execution, f *fragment) {
	if !f.call.isUncertain(UnknownOutcome) {
		return
	}
	s.fragments.Mut(f).call.uncertain &^= 1 << UnknownOutcome
	u := e.uncertainCalls()
	u.UnknownOutcomes--
	u.Newest = slices.DeleteFunc(slices.Clone(u.Newest), func(c UncertainCall) bool { return c.Kind == UnknownOutcome && c.ID == f.id.Serial })
	s.storeUncertain(e, u)
}

func (s *State) storeUncertain(e *execution, u UncertainCalls) {
	s.link(e, func(l *links) {
		if l.uncertain = &u; u.UnknownOutcomes+u.AssumedRetries+u.DifferentInputs+u.RemainingEffects+u.UndeliveredCalls == 0 && len(u.Newest) == 0 {
			l.uncertain = nil
		}
	})
}

// noteOutcome updates the flag UnknownOutcome of a call that gets no attempt after t. delivered means that the function
// receives the outcome of t. The caller may change e.
func (s *State) noteOutcome(e *execution, t *task, delivered bool) {
	succeeded := delivered && t.status == TaskStatusCompleted
	if succeeded && e.uncertainCalls().UnknownOutcomes == 0 || !e.isCall(t) || !s.since(uncertainCallsAreListed) {
		return
	}
	t = s.attemptBeforeHold(e, t)
	switch f := s.callOf(t); {
	case !f.call.kind.HasEffect() || f.call.compensation || f.call.repeat().prevented():
	case succeeded:
		for _, other := range s.callsSharingWork(e, f) {
			s.clearUnknownOutcome(e, other)
		}
	case t.status == TaskStatusFailedTerminal && s.mayHaveEffect(e, t) && isStepKind(f.call.kind) && !s.followsUnansweredAttempt(e, t):
		s.clearUnknownOutcome(e, f)
	case s.hasUnseenEffect(e, f, t) && !s.settledByOtherCall(e, f):
		s.markUncertain(e, t, UnknownOutcome)
	}
}

// followsUnansweredAttempt reports whether an earlier attempt was dispatched, and ended without a terminal error. A later
// terminal error, such as a failed authentication, does not show that this attempt had no effect.
func (s *State) followsUnansweredAttempt(e *execution, t *task) bool {
	for {
		var ok bool
		if t, ok = s.tasks.Get(TaskID{Exec: e.id, Serial: t.retriedOf}); !ok || t.status != TaskStatusFailedTerminal && s.mayHaveEffect(e, t) {
			return ok
		}
	}
}

// hasUnseenEffect reports whether a call whose result the function does not receive may have had an effect.
func (s *State) hasUnseenEffect(e *execution, f *fragment, t *task) bool {
	d := s.dispatchFacts(e, t)
	if f.call.kind != def.CallChild {
		return isStepKind(f.call.kind) && d.Started && !d.Pure
	}
	// The target of a request may act on it without replying.
	child, ok := s.find(t.child)
	return t.status == TaskStatusCompleted || ok && (child.uncertainCalls().UnknownOutcomes > 0 || d.RequestRead && child.status != Failed || s.mustFinish(child))
}

// settledByOtherCall reports whether the function has received the result of the work of f through another call.
func (s *State) settledByOtherCall(e *execution, f *fragment) bool {
	return slices.ContainsFunc(s.callsSharingWork(e, f), func(other *fragment) bool {
		t := s.newestAttempt(e, other)
		return other.id != f.id && t.status == TaskStatusCompleted && t.entry != 0 && !other.call.discarded
	})
}

// callsSharingWork is callsSharingKey, except that it returns the equal calls with the same execution for a keyed child.
func (s *State) callsSharingWork(e *execution, f *fragment) []*fragment {
	if f.call.kind != def.CallChild || f.call.options().key == "" {
		return s.callsSharingKey(f)
	}
	calls, child := []*fragment{f}, s.newestAttempt(e, f).child
	for _, other := range s.newestEqualCalls(e, f.call.signature, maxListedCalls) {
		if other.id != f.id && s.newestAttempt(e, other).child == child {
			calls = append(calls, other)
		}
	}
	return calls
}
