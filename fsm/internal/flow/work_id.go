package flow

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ChildWork returns the identity of the execution that an attempt starts. Each attempt of a JSON step starts new work, because the
// child of an earlier attempt may have undone its steps.
func ChildWork(s *state.State, e *state.Execution, t *state.Task) command.WorkID {
	if e.IsCall(t) && s.Since(command.KeysSurviveRestores) {
		return calledChildWork(s, e, t)
	}
	var retry, revivals uint32
	if !t.DerivesKey {
		retry, revivals = t.Retry, e.Lineage().Revivals
	}
	return dispatch.DeriveWorkID(e.Work(), dispatch.WorkOfChild, dispatch.IdempotencyKey(s, t).String(), uint64(retry), uint64(revivals))
}

// calledChildWork returns the identity of the child that an attempt of a function's call is about to start.
func calledChildWork(s *state.State, e *state.Execution, t *state.Task) command.WorkID {
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	if c.IsCompensatingChild() {
		row, _ := s.Compensations.Get(e.CompensationKey(state.RunningCompensation))
		c.ChildGeneration = row.Call.Generation
	} else if before, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf}); ok {
		if child, ok := s.Find(before.Child); ok {
			c.ChildIntact = effectsStand(s, child)
		}
		if !c.ChildIntact || s.Since(state.RetriesResumeChildren) {
			c.ChildGeneration++
		}
	}
	// A terminated parent never learns how its child has ended, so assume the worst until NoteChildEnd.
	c.ChildIntact, c.ChildLeftEffects = false, c.Kind == def.CallChild
	return dispatch.DeriveWorkID(e.Work(), dispatch.WorkOfChild, dispatch.IdempotencyKey(s, t).String(), uint64(e.Lineage().Predecessors)<<32|uint64(c.ChildGeneration))
}

// NoteChildEnd remembers whether the effects of a function's child stand, because the child may be archived before a retry.
func NoteChildEnd(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if e.IsCall(t) && s.Since(command.KeysSurviveRestores) {
		c := &s.Fragments.Mut(s.CallOf(t)).Call
		c.ChildIntact, c.ChildLeftEffects = effectsStand(s, child), LeftEffects(s, child)
		o := c.Options()
		if partly := e.Function.Strict && c.ChildLeftEffects && child.Function != nil && child.Status != types.Completed; partly != o.PartlyDone {
			o.PartlyDone = partly
			c.Optional = o.OrNil()
		}
	}
}

// effectsStand reports whether e has ended, and nothing can have undone an effect of e or its descendants. It is
// also false if a repeat would have other arguments, because they may contain the time or the execution's id.
func effectsStand(s *state.State, e *state.Execution) bool {
	if s.Since(state.RetriesResumeChildren) || e.Lineage().Round > 0 { // later versions do not use the result
		return false
	}
	h := &effectHistory{s, e}
	r := effects.Intact(h, h.failures, h.passesOwnID, state.MaxRetryScan)
	s.Spend(r.Rows / effects.RowsPerUnit)
	return r.Answer == effects.Yes
}

// identifyCall gives a new call its identity, before its fragment is inserted.
func identifyCall(s *state.State, e *state.Execution, f *state.Fragment, origin dispatch.CallOrigin) {
	c := &f.Call
	if !c.Kind.HasEffect() || !s.Since(command.KeysSurviveRestores) {
		return
	}
	repeated := origin.Repeats
	if c.Signature = dispatch.CallSignature(e, c, origin.Identity); repeated != nil && repeated.Call.Signature != 0 {
		c.Signature = repeated.Call.Signature
	}
	if newest := dispatch.NewestEqualCall(s, e, c.Signature); newest != nil {
		if c.Occurrence = max(newest.Call.Occurrence+1, newest.Call.Options().NextOccurrence); repeated == nil {
			repeated = retriedCall(s, e, c, newest, origin.Drops)
		}
	}
	if repeated != nil {
		dispatch.ShareKey(s, f, repeated)
	}
	dispatch.IndexCall(s, f)
}

// retriedCall returns the dropped call that the new call c is assumed to retry, or nil. Only the newest equal call on
// which c depends is a candidate.
func retriedCall(s *state.State, e *state.Execution, c *state.CallInfo, newest *state.Fragment, drops []string) *state.Fragment {
	x := e.Function
	if c.Compensation || !command.IsStepKind(c.Kind) || s.Since(state.RulesAreStored) && (x.Strict || x.FollowedRules() == command.Rules03) {
		return nil
	}
	previous, mayRetry := newest, func(f *state.Fragment) bool { return effects.MayRetry(c.Branch, f.Facts()) }
	if !mayRetry(previous) {
		if !x.DroppedEffects && len(drops) == 0 {
			return nil
		}
		calls := dispatch.NewestEqualCalls(s, e, c.Signature, dispatch.MaxRepeatScan)
		i := slices.IndexFunc(calls, mayRetry)
		if i < 0 {
			return nil
		}
		previous = calls[i]
		if _, taken := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: previous.Call.Options().RepeatedBy}); taken { // by another branch
			return nil
		}
	}
	if !repeatsDroppedCall(s, e, previous, drops) {
		return nil
	}
	return previous
}

// repeatsDroppedCall reports whether a new call is the function's own retry of an equal call. That is so if the function
// stopped waiting for that call, and has since made no call of another name that could have undone it.
func repeatsDroppedCall(s *state.State, e *state.Execution, previous *state.Fragment, drops []string) bool {
	c, t := &previous.Call, s.NewestAttempt(e, previous)
	if !c.Discarded && state.OutcomeOf(e, c, t) != state.CallDropped && !slices.Contains(drops, t.Ref) {
		return false
	}
	if !c.Branch.Known {
		return !effects.OtherEffectSince(HistoryOf(s, e), previous.Facts(), dispatch.MaxRepeatScan).Possible()
	}
	r := effects.OtherEffectSince(HistoryOf(s, e), previous.Facts(), state.MaxRetryScan) // other branches may have made many calls
	s.Spend(r.Rows / effects.RowsPerUnit)
	return !r.Possible()
}
