package function

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These functions decide which effects a finished forward-only execution has left. Unlike the analyses of classic
// functions, they use only recorded facts, and count every doubt as an effect.

// maxEffectScan limits the calls that one analysis reads.
const maxEffectScan = 1 << 14

// LeftNothing reports whether e has ended without success, and has certainly left no effect and no unknown outcome.
func LeftNothing(s *state.State, e *state.Execution) bool {
	switch {
	case !e.Status.Terminal() || e.Status == types.Completed || e.Gone || e.Lineage().HasEarlierCalls():
		return false
	case e.Function == nil:
		return s.PlanOf(e).RequestTo != "" && !e.RequestLinks().Read
	case !e.ForwardOnly():
		return firstCall(s, e) == nil && !predatesRestore(s, e)
	case RoundOf(e).Supplied, predatesRestore(s, e):
		return false
	}
	s.Spend(min(int(e.NextSeq), maxEffectScan) / effects.RowsPerUnit)
	_, more := effectsLeftBy(s, e, 0)
	return !more
}

// predatesRestore reports whether e comes from a backup. The lost history may have further calls of e, or its replacement.
func predatesRestore(s *state.State, e *state.Execution) bool {
	return state.IDIncarnation(e.ID) != s.Incarnation
}

// effectsLeftBy returns up to most remaining effects of the last round, oldest first, and whether there may be others.
func effectsLeftBy(s *state.State, e *state.Execution, most int) (list []effects.Effect, more bool) {
	left := maxEffectScan
	undone := CompensatedKeys(s, e, &left)
	for f := range callsOf(s, e) {
		if left--; left < 0 {
			return list, true
		}
		if outcome := effectOf(s, e, f, undone); outcome != 0 && len(list) == most {
			return list, true
		} else if outcome != 0 {
			list = append(list, effects.Effect{Call: f.ID.Serial, Outcome: outcome})
		}
	}
	return list, false
}

// effectOf returns 0 if a call has left nothing. undone is the result of CompensatedKeys.
func effectOf(s *state.State, e *state.Execution, f *state.Fragment, undone map[string]bool) effects.Outcome {
	if !f.Call.Kind.HasEffect() || f.Call.Compensation || f.Facts().Unstarted || f.Call.Options().Forward.ReadOnly {
		return 0
	}
	t, x := s.NewestAttempt(e, f), f.Call.Options().Forward
	switch d := flow.DispatchFacts(s, e, t); {
	case x.Cleared, len(undone) > 0 && undone[flow.EffectKey(s, t)]:
	case x.Verdict == command.ResolveNotHappened && command.IsStepKind(f.Call.Kind): // The calls of a child can get other verdicts later.
	case t.Status == types.TaskStatusCompleted, x.Verdict == command.ResolveHappened:
		return effects.OutcomeCompleted
	case !command.IsStepKind(f.Call.Kind):
		if !x.ChildLeftNothing && !flow.AttemptWithChild(s, e, t).Child.IsZero() {
			return effects.OutcomeUnknown
		}
	case d.Started && !d.Pure && (!flow.IsTerminalError(t, s.NodeOf(e, t.Node)) || flow.FollowsUnansweredAttempt(s, e, t)):
		return effects.OutcomeUnknown
	}
	return 0
}

// mayBeReplaced reports whether a keyed call would replace e once none of its calls has left an effect.
func mayBeReplaced(s *state.State, e *state.Execution) bool {
	return e.Status.Terminal() && e.Status != types.Completed && e.IdempotencyKey != "" && (!e.Parent.IsZero() || RoundOf(e).Called) && s.Since(command.StallsHaveExits) &&
		!e.Lineage().HasEarlierCalls() && !RoundOf(e).Supplied && !predatesRestore(s, e)
}

// preventsNewAttempt reports whether t is a completed step, or a finished child, that keeps a keyed call from replacing the
// forward-only e.
func preventsNewAttempt(s *state.State, e *state.Execution, t *state.Task) bool {
	f := s.CallOf(t)
	isCandidate := t.Status == types.TaskStatusCompleted && command.IsStepKind(f.Call.Kind)
	if f.Call.Kind == def.CallChild {
		child, ok := s.Find(flow.AttemptWithChild(s, e, t).Child)
		isCandidate = !ok || child.Status.Terminal()
	}
	if !isCandidate || f.Call.Options().Forward.Verdict == command.ResolveHappened || !mayBeReplaced(s, e) || dispatch.LastRevoked(s, e).Expires > s.Now {
		return false
	}
	left := maxEffectScan
	return effectOf(s, e, f, CompensatedKeys(s, e, &left)) != 0
}

// BlockingSteps returns the attempts of the first calls for which preventsNewAttempt is true.
func BlockingSteps(s *state.State, e *state.Execution) (steps []*state.Task) {
	if !mayBeReplaced(s, e) {
		return nil
	}
	list, _ := effectsLeftBy(s, e, maxNamedEffects)
	for _, x := range list {
		if t := s.NewestAttemptOf(e, x.Call); preventsNewAttempt(s, e, t) {
			steps = append(steps, t)
		}
	}
	return steps
}

// maxNamedEffects limits the calls in the text of DescribeEffects.
const maxNamedEffects = 8

// DescribeEffects lists the effects of a forward-only execution that a new execution would repeat. The text starts in
// lower case, and has no final period. The second result has the reference names of the listed calls.
func DescribeEffects(s *state.State, e *state.Execution) (text string, refs []string) {
	list, more := effectsLeftBy(s, e, maxNamedEffects)
	var parts []string
	if e.Lineage().HasEarlierCalls() {
		parts = append(parts, "the calls of its earlier rounds")
	}
	if RoundOf(e).Supplied {
		parts = append(parts, "the work that an operator has supplied or confirmed")
	}
	if predatesRestore(s, e) {
		parts = append(parts, "any work that was done after the restored backup (ask the provider, and delete this execution only if its key must be free)")
	}
	for _, x := range list {
		t, detail := s.NewestAttemptOf(e, x.Call), "completed"
		switch c := &s.CallOf(t).Call; {
		case x.Outcome == effects.OutcomeUnknown && c.Kind == def.CallChild:
			detail = command.Join("see child ", flow.AttemptWithChild(s, e, t).Child.String())
		case x.Outcome == effects.OutcomeUnknown:
			detail = "unknown outcome"
		}
		parts, refs = append(parts, command.Join(command.Quote(t.Ref), " (", detail, ")")), append(refs, t.Ref)
	}
	if more {
		parts = append(parts, "further calls")
	}
	if len(parts) == 0 {
		return "it has left no effect, so a new execution would repeat nothing", nil
	}
	text = command.Join("a new execution would repeat the effects that remain: ", strings.Join(parts, ", "))
	if RoundOf(e).HasKeyedWork {
		text = command.Join(text, "; it would join the keyed children among them instead")
	}
	if RoundOf(e).Registers && e.Compensated() {
		text = command.Join(text, "; a registered compensation may have undone some of them")
	}
	return text, refs
}
