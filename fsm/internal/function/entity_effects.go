package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The state of an entity does not reflect the effects of a method that has not completed. The method and its ancestors list
// these effects as uncertain calls. An ancestor is not archived while a descendant is open, so it gets them even if it has ended.

// remainingEffectsAreListed is the State version from which this applies.
const remainingEffectsAreListed = command.Version18

// remainingEffectsKey is the member that repeats the list in the output of an unsuccessful execution.
const remainingEffectsKey = "pawl.remaining_effects"

// ReportMethodEffects runs when any execution ends, after its compensations. The caller may change e.
func ReportMethodEffects(s *state.State, e *state.Execution) {
	switch {
	case !e.HoldsEntity() || !s.Since(remainingEffectsAreListed):
	case e.Status == types.Completed:
		reportLateResult(s, e)
	default:
		listRemainingEffects(s, e)
	}
	if e.UncertainCalls().RemainingEffects > 0 {
		writeRemainingEffects(s, e)
	}
}

// listRemainingEffects adds the effects of a method to its own list and to those of its ancestors. A method ends again after
// CompensateExecution, so the new entries replace those of the same run.
func listRemainingEffects(s *state.State, method *state.Execution) {
	found, firstOfRun := remainingEffects(s, method), method.Linked().RepeatedBelow
	outdated := func(c state.UncertainCall) bool {
		return c.Kind == state.RemainingEffect && c.Exec == method.ID && c.ID >= firstOfRun
	}
	if len(found) == 0 && !slices.ContainsFunc(method.UncertainCalls().Newest, outdated) {
		return
	}
	for e := method; e != nil; e = s.ParentOf(e) {
		e = s.Executions.Mut(s.Changing(e))
		s.Spend(1 + len(found)/effects.RowsPerUnit)
		unlistUncertain(s, e, outdated)
		flow.ListUncertain(s, e, found...)
		writeRemainingEffects(s, e)
	}
}

func remainingEffects(s *state.State, e *state.Execution) (list []state.UncertainCall) {
	left := state.MaxPlanRows
	undone := CompensatedKeys(s, e, &left)
	found, cost := effects.Remaining(flow.HistoryOf(s, e), func(c effects.Call) bool {
		t := s.NewestAttemptOf(e, c.ID)
		child, failed := FailedChild(s, e, t)
		return undone[dispatch.IdempotencyKey(s, t).String()] || failed && child.Method != nil // That method has listed its own effects.
	}, state.MaxListedCalls, state.MaxRetryScan)
	s.Spend(cost)
	for _, x := range found {
		c := flow.UncertainCall(s, s.NewestAttemptOf(e, x.Call), state.RemainingEffect)
		c.Exec, c.Outcome = e.ID, x.Outcome
		list = append(list, c)
	}
	return list
}

// writeRemainingEffects updates the output of an execution that has ended without success. The caller may change e.
func writeRemainingEffects(s *state.State, e *state.Execution) {
	if !e.Status.Terminal() || e.Status == types.Completed {
		return
	}
	var list []byte
	for _, c := range e.UncertainCalls().Newest {
		if c.Kind == state.RemainingEffect {
			list = expr.AppendString(append(list, `,{"taskReferenceName":`...), c.Ref)
			list = expr.AppendString(append(list, `,"taskId":`...), types.TaskID{Exec: c.Exec, Serial: c.ID}.String())
			list = expr.AppendString(append(list, `,"name":`...), c.Name)
			list = expr.AppendString(append(list, `,"idempotencyKey":`...), c.Key)
			list = append(expr.AppendString(append(list, `,"outcome":`...), c.Outcome.String()), '}')
		}
	}
	if s.Spend(e.Output.Size() / state.PayloadUnit); len(list) == 0 {
		e.Output = flow.WithoutOutputMember(e.Output, remainingEffectsKey)
		return
	}
	list[0] = '['
	flow.AddToOutput(s, e, remainingEffectsKey, append(list, ']'))
}

// reportLateResult lists a completed method as an unknown outcome of its caller, if the caller's task has ended or was deleted.
func reportLateResult(s *state.State, method *state.Execution) {
	p := s.ParentOf(method)
	t, exists := s.FindTask(method.Parent)
	if p == nil || exists && !p.Over(t) || method.Lineage().Revivals > 0 { // A repaired call has already reported an outcome.
		return
	}
	p = s.Executions.Mut(s.Changing(p))
	name := s.PlanOf(method).Name
	c := state.UncertainCall{Kind: state.UnknownOutcome, ID: method.Parent.Serial, Ref: name, Name: name, Key: method.IdempotencyKey}
	if exists && p.IsCall(t) {
		flow.MarkUncertain(s, p, t, state.UnknownOutcome)
	} else if !slices.ContainsFunc(p.UncertainCalls().Newest, func(other state.UncertainCall) bool { return sameCall(c, other) }) {
		flow.ListUncertain(s, p, c)
	}
}

// receiveMethodOutcome runs when the task t of e receives the outcome of an execution. The caller may change e.
func receiveMethodOutcome(s *state.State, e *state.Execution, t *state.Task, method *state.Execution) {
	switch {
	case method.Method == nil:
	case method.Status == types.Completed && e.Function == nil: // A retry has delivered a late result.
		unlistUncertain(s, e, func(other state.UncertainCall) bool {
			return sameCall(state.UncertainCall{Kind: state.UnknownOutcome, ID: t.ID.Serial}, other)
		})
	case method.Status != types.Completed && method.Parent != t.ID: // The task has joined the call by its key.
		flow.ListUncertain(s, e, slices.DeleteFunc(slices.Clone(method.UncertainCalls().Newest), func(c state.UncertainCall) bool {
			return c.Kind != state.RemainingEffect || slices.ContainsFunc(e.UncertainCalls().Newest, func(other state.UncertainCall) bool { return sameCall(c, other) })
		})...)
	}
}

// listUndelivered lists a detached call that has completed without having its effect.
func listUndelivered(s *state.State, t *state.Task) {
	flow.ListUncertain(s, s.Executions.Mut(s.ExecOf(t)), flow.UncertainCall(s, t, state.Undelivered))
}

// listDiscarded lists a discarded call, whose task still appears as completed. It never displaces a remaining effect.
func listDiscarded(s *state.State, t *state.Task) {
	if e := s.ExecOf(t); len(e.UncertainCalls().Newest) < state.MaxListedCalls {
		flow.ListUncertain(s, s.Executions.Mut(e), flow.UncertainCall(s, t, state.DiscardedCall))
	}
}

// repeatsUsedTimer reports whether the detached start t sets no timer, because its key belongs to the calling execution, or
// to a timer of a method that has already fired or was canceled.
func repeatsUsedTimer(s *state.State, e *state.Execution, t *state.Task, holder *state.Execution) bool {
	c := &s.CallOf(t).Call
	return c.Kind == def.CallStart && s.Since(remainingEffectsAreListed) &&
		(holder.ID == e.ID || e.Method != nil && c.Options().BeginAt != 0 && !holder.Delayed())
}

// FailedChild returns the child of t, if both have ended without success.
func FailedChild(s *state.State, e *state.Execution, t *state.Task) (*state.Execution, bool) {
	c, ok := s.Find(t.Child)
	return c, ok && c.Parent == t.ID && !t.Retried && !t.Status.Successful() && c.Status.Terminal() && c.Status != types.Completed &&
		s.NodeOf(e, t.Node).Kind == def.SubWorkflow
}

// CompensatedKeys returns the idempotency keys of a function's calls whose declared compensation has completed.
// It subtracts the rows that it reads from left, and stops at zero.
func CompensatedKeys(s *state.State, e *state.Execution, left *int) map[string]bool {
	if e.Function == nil || !e.Compensated() {
		return nil
	}
	keys := map[string]bool{}
	for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID, Serial: e.Saga.First}) {
		if id.Exec != e.ID || *left == 0 {
			break
		}
		if *left--; f.Call.CompensatedKey != "" && s.NewestAttempt(e, f).Status == types.TaskStatusCompleted {
			keys[f.Call.CompensatedKey] = true
		}
	}
	return keys
}

func sameCall(c state.UncertainCall, other state.UncertainCall) bool {
	return c.Kind == other.Kind && c.Exec == other.Exec && c.ID == other.ID
}
