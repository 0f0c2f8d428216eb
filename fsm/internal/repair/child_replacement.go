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

// The rules in this file keep a new child from repeating the effects of the child that it replaces.
//
// An entity method cannot resume, because its state may have changed. Its replacement therefore inherits its identity, so
// equal steps get the same idempotency keys. The children of the replacement are new work, because the earlier
// ones may have compensated.

// replaceApproved plans the replacement of c, a child that has left effects.
func (p *Planner) replaceApproved(e *state.Execution, t *state.Task, c *state.Execution, mode state.RevivalMode) {
	p.guardRepeat(e, t)
	remade := e.Function == nil && mode != state.ReviveRetry // flow.RecreateTask deletes the task that refers to c.
	handlers, keeps := flow.KeepsIdentity(p.S, c)
	if remade || !keeps {
		p.replaceChild(e, t)
		return
	}
	p.add(types.RepairSameKey, e, t, true)
	p.Note("a method runs again on its entity's current state, so a step gets a new idempotency key if other state, input or time changes its step key or its arguments " +
		"(restart the method instead if one of its steps has undone another)")
	if len(handlers) > 0 {
		p.Note("a step whose error the method has caught runs again, and may succeed in addition to its fallback " +
			"(to avoid that, finish the work yourself, and rerun the caller from the method's call with `--result`)")
	}
	shuffled := false // Concurrent branches take the method's UUIDs in the order in which they happen to run.
	p.eachTask(c, func(call *state.Task) {
		if x := &p.S.CallOf(call).Call; x.Kind == def.CallValue && (x.Name == "uuid" || x.Name == "random") && len(x.Branch.Path) > 0 {
			shuffled = true
			p.Note("the method's concurrent branches may swap their UUIDs and random numbers, which gives the later steps new idempotency keys " +
				"(to run nothing again, finish the work yourself, and rerun the caller from the method's call with `--result`)")
		}
		if _, found := slices.BinarySearch(handlers, call.Node.Fragment); found {
			p.add(types.RepairAfterFailure, c, call, true)
		}
		if command.IsStepKind(p.S.CallOf(call).Call.Kind) && IsEffect(p.S, c, call) && !shuffled {
			if p.S.OptionsOfTask(c, call).Key != "" {
				p.Note("a step whose step key is unchanged keeps its idempotency key even if its arguments change, so its provider may ignore the new ones")
			}
			p.add(types.RepairSameKey, c, call, effects.Stands(call.Facts(), flow.DispatchFacts(p.S, c, call), false))
		} else {
			p.repeat(c, call, nil)
		}
	})
}

// RetryNeedsPlan reports whether the failed attempt t gets no automatic retry. That is so if the parent or the child is strict,
// and the retry could start a new child that an operator would have to confirm. Only an operator resumes a child whose
// failure an earlier run has answered with other work. No retry replaces forward-only work.
func RetryNeedsPlan(s *state.State, e *state.Execution, t *state.Task) bool {
	if retryRepeatsForwardOnlyWork(s, e, t) {
		return true
	}
	c, ok := flow.ResumableChild(s, e, t)
	if ok && function.FailureWasAnswered(s, e, c) {
		return true
	}
	if !ok || !e.IsStrictFunction() && !c.IsStrictFunction() || !s.Since(state.ReplacementsAreGuarded) {
		return false
	}
	if keepsPreviousChild(s, e, t) {
		return false
	}
	p := Planner{S: s, Left: state.MaxRetryScan}
	p.replaceChild(e, t)
	s.Spend((state.MaxRetryScan - p.Left) / effects.RowsPerUnit)
	return p.Finish("retry", e.ID).NeedsConfirmation
}

// mustBeReplaced reports whether a child has started to undo its steps. A retry of its parent then starts a new child.
func mustBeReplaced(s *state.State, child *state.Execution) bool {
	return child.Compensating() || child.Compensated() || (s.IsMethod(child) || child.ForwardOnly()) && endedWithoutSuccess(child) ||
		child.Canceling() && child.Status != types.Completed && s.Since(function.OrphanedFunctionsAreCanceled) || child.HasReleasedKey()
}
