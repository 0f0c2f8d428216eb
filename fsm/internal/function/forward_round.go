package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A new round of a forward-only function has new idempotency keys. It therefore remembers the earlier calls whose outcome
// the code has not learned, and parks a call that would repeat one of them.

// ContinueChoice returns the fate of the compensations of a function that continues with new input. Forward-only code has
// no such option, so a classic execution that it has taken over repeats its last choice to keep them.
func ContinueChoice(e *state.Execution, c *command.AdvanceFunction) command.OnContinue {
	switch {
	case e.ForwardOnly():
		return command.DiscardCompensations
	case c.Rules == command.Rules06 && e.Linked().KeptEarlier:
		return command.KeepCompensations
	}
	return c.OnContinue
}

// closeForwardRound replaces the fields of a round that is about to end with those of the next one. The caller must be
// allowed to change e.
func closeForwardRound(s *state.State, e *state.Execution) *command.Rejection {
	if !e.ForwardOnly() || e.Function.Dropped > 0 { // AwaitDroppedCalls postpones the new round.
		return nil
	}
	earlier := slices.Clone(RoundOf(e).Earlier)
	if mayHaveUnlearnedCalls(s, e) {
		s.Spend(int(e.NextSeq) / effects.RowsPerUnit)
		for f := range callsOf(s, e) {
			if c, unknown := earlierCallOf(s, e, f); unknown {
				earlier = append(earlier, c)
			} else if joinsByKey(&f.Call) && f.Call.IsUncertain(state.UnknownOutcome) { // The child keeps its own list, and a repeat joins it.
				flow.UnlistUnknownOutcome(s, e, f.ID.Serial)
			}
			if len(earlier) <= state.MaxListedCalls {
				continue
			}
			oldest := slices.IndexFunc(earlier, func(c state.EarlierCall) bool { return c.Call.Outcome == effects.OutcomeCompleted })
			if oldest < 0 {
				return command.Reject(command.Conflict, "cannot continue with new input after more than ", command.Itoa(state.MaxListedCalls),
					" calls with an unknown outcome").Advise("; resolve those that ", state.AdviseWhy(e.ID), " lists")
			}
			earlier = slices.Delete(earlier, oldest, oldest+1)
		}
	}
	if RoundOf(e).DiscardedReuse {
		listUnreadReuses(s, e)
	}
	e.Function.Forward = &state.ForwardRound{Called: true, Earlier: earlier}
	return nil
}

// listUnreadReuses warns of each step key whose result the code has never read, although a later call has reused it and so
// cleared its unknown outcome. A repeat is not parked, because release 0.6.0 runs it, and it may be intended.
func listUnreadReuses(s *state.State, e *state.Execution) {
	s.Spend(int(e.NextSeq) / effects.RowsPerUnit)
	for f := range callsOf(s, e) {
		if !f.Call.Reused || !f.Call.Discarded || !isGuarded(&f.Call) || flow.SettledByOtherCall(s, e, f) {
			continue
		}
		c := flow.UncertainCall(s, s.NewestAttempt(e, f), state.UnknownOutcome)
		isListed := func(other state.UncertainCall) bool { return other.Kind == c.Kind && other.Key == c.Key }
		if !slices.ContainsFunc(e.UncertainCalls().Newest, isListed) {
			flow.ListUncertain(s, e, c)
		}
	}
}

// mayHaveUnlearnedCalls spares an ordinary round the scan of its calls.
func mayHaveUnlearnedCalls(s *state.State, e *state.Execution) bool {
	hasFailure := s.Bad.Rank(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) > s.Bad.Rank(types.TaskID{Exec: e.ID})
	return hasFailure || e.UncertainCalls().UnknownOutcomes > 0 || e.Trace != nil // A verdict is an intervention.
}

// earlierCallOf returns the entry for a call, and whether later rounds must remember it.
func earlierCallOf(s *state.State, e *state.Execution, f *state.Fragment) (state.EarlierCall, bool) {
	o := f.Call.Options()
	unknown := f.Call.IsUncertain(state.UnknownOutcome)
	partlyDone := o.Forward.ChildDecided && !o.Forward.ChildLeftNothing && o.Forward.Verdict == 0 && !unknown
	happened := o.Forward.Verdict == command.ResolveHappened || partlyDone
	if !happened && !unknown || !isGuarded(&f.Call) || flow.SettledByOtherCall(s, e, f) {
		return state.EarlierCall{}, false
	}
	t := s.NewestAttempt(e, f)
	c := state.EarlierCall{Call: flow.UncertainCall(s, t, state.UnknownOutcome), StepKey: o.Key, Digest: f.Call.Digest}
	if s.Since(command.PayloadsAreDeclared) {
		c.Essential = essentialInput(s, e, t)
	}
	c.Call.Exec = flow.AttemptWithChild(s, e, t).Child
	if c.Call.Outcome = effects.OutcomeUnknown; happened || t.Status == types.TaskStatusCompleted {
		c.Call.Outcome = effects.OutcomeCompleted
	}
	return c, true
}

// isGuarded reports whether a call could repeat the work of an earlier round. A keyed child joins that work instead.
func isGuarded(c *state.CallInfo) bool {
	switch o := c.Options(); {
	case command.IsStepKind(c.Kind):
		return !c.Compensation && !o.Forward.ReadOnly && (c.Strict || o.Key != "")
	case c.Kind == def.CallChild, c.Kind == def.CallStart:
		return !c.Compensation && c.Strict && (o.Key == "" || o.Conflict == command.ConflictFailIfRunning)
	}
	return false
}

// repeatsOf returns a test whether the call of t has the step key or the arguments of an earlier call. Two different keys
// identify different work. A field that holds its default makes no difference, because a deployment may have added it.
func repeatsOf(s *state.State, e *state.Execution, t *state.Task) func(state.EarlierCall) bool {
	c := &s.CallOf(t).Call
	var essential uint64
	return func(earlier state.EarlierCall) bool {
		switch key := c.Options().Key; {
		case c.Name != earlier.Call.Name:
			return false
		case key != "" && earlier.StepKey != "":
			return key == earlier.StepKey
		case c.Digest == earlier.Digest:
			return true
		case earlier.Essential == 0 || key != earlier.StepKey && !command.IsStepKind(c.Kind):
			return false
		case essential == 0:
			essential = essentialInput(s, e, t)
		}
		return essential == earlier.Essential
	}
}

func essentialInput(s *state.State, e *state.Execution, t *state.Task) uint64 {
	c := &s.CallOf(t).Call
	return build.EssentialInput(s, build.InputSiteOf(s, c), state.RawData(ArgumentsOf(s, e, c, t)), 0)
}

// RepeatedCall returns a call of an earlier round that the call of t repeats. It prefers one with an unknown outcome.
func RepeatedCall(s *state.State, e *state.Execution, t *state.Task) (call state.UncertainCall, found bool) {
	if len(RoundOf(e).Earlier) == 0 || !isGuarded(&s.CallOf(t).Call) {
		return call, false
	}
	repeats := repeatsOf(s, e, t)
	for _, earlier := range RoundOf(e).Earlier {
		if repeats(earlier) && call.Outcome != effects.OutcomeUnknown {
			call, found = earlier.Call, true
		}
	}
	return call, found
}

// MayBeRepeated reports whether a listed call belongs to an earlier round, and would not park a repeat.
func MayBeRepeated(e *state.Execution, id uint32) bool {
	return id < e.Linked().ContinuedBelow && !slices.ContainsFunc(RoundOf(e).Earlier, func(c state.EarlierCall) bool { return c.Call.ID == id })
}

// parksRepeat adds the first attempt of a call as parked if it repeats a call of an earlier round, and reports whether it did.
func parksRepeat(s *state.State, r *state.Run, t *state.Task) bool {
	earlier, found := RepeatedCall(s, r.E, t)
	if found {
		t.Reason = command.Truncate(command.Join(command.Quote(t.Ref), " may repeat ", command.Quote(earlier.Ref), " of an earlier round, whose outcome the code has not learned"))
		t = flow.AddInactive(s, r, t, s.NodeOf(r.E, t.Node), state.ParkedAttempt)
		flow.ListParkedCall(s, r, t)
		flow.EmitTask(s, command.TaskProgressed, t)
	}
	return found
}

// IsParkedRepeat reports whether parksRepeat has parked t. Any other parked attempt of a forward-only function follows a failure.
func IsParkedRepeat(e *state.Execution, t *state.Task) bool {
	return e.ForwardOnly() && t.IsParkedCall() && t.RetriedOf == 0
}

// dropEarlierCalls deletes the selected entries, and releases the calls that only they have parked. The caller must be
// allowed to change e.
func dropEarlierCalls(s *state.State, e *state.Execution, selected func(state.EarlierCall) bool) {
	changeRound(e, func(x *state.ForwardRound) { x.Earlier = slices.DeleteFunc(slices.Clone(x.Earlier), selected) })
	s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemReleaseRepeats, Exec: e.ID})
}
