package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/effects"
)

// The state of an entity does not reflect the effects of a method that has not completed. The method and its ancestors list
// these effects as uncertain calls. An ancestor is not archived while a descendant is open, so it gets them even if it has ended.

// remainingEffectsAreListed is the State version from which this applies.
const remainingEffectsAreListed = Version18

// remainingEffectsKey is the member that repeats the list in the output of an unsuccessful execution.
const remainingEffectsKey = "pawl.remaining_effects"

// reportMethodEffects runs when any execution ends, after its compensations. The caller may change e.
func (s *State) reportMethodEffects(e *execution) {
	switch {
	case !e.holdsEntity() || !s.since(remainingEffectsAreListed):
	case e.status == Completed:
		s.reportLateResult(e)
	default:
		s.listRemainingEffects(e)
	}
	if e.uncertainCalls().RemainingEffects > 0 {
		s.writeRemainingEffects(e)
	}
}

// listRemainingEffects adds the effects of a method to its own list and to those of its ancestors. A method ends again after
// CompensateExecution, so the new entries replace those of the same run.
func (s *State) listRemainingEffects(method *execution) {
	found, firstOfRun := s.remainingEffects(method), method.linked().repeatedBelow
	outdated := func(c UncertainCall) bool {
		return c.Kind == RemainingEffect && c.Exec == method.id && c.ID >= firstOfRun
	}
	if len(found) == 0 && !slices.ContainsFunc(method.uncertainCalls().Newest, outdated) {
		return
	}
	for e := method; e != nil; e = s.parentOf(e) {
		e = s.executions.Mut(s.changing(e))
		s.spend(1 + len(found)/effects.RowsPerUnit)
		s.unlistUncertain(e, outdated)
		s.listUncertain(e, found...)
		s.writeRemainingEffects(e)
	}
}

func (s *State) remainingEffects(e *execution) (list []UncertainCall) {
	left := maxPlanRows
	undone := s.compensatedKeys(e, &left)
	found, cost := effects.Remaining(s.historyOf(e), func(c effects.Call) bool {
		t := s.newestAttemptOf(e, c.ID)
		child, failed := s.failedChild(e, t)
		return undone[s.idempotencyKey(t).String()] || failed && child.method != nil // That method has listed its own effects.
	}, maxListedCalls, maxRetryScan)
	s.spend(cost)
	for _, x := range found {
		c := s.uncertainCall(s.newestAttemptOf(e, x.Call), RemainingEffect)
		c.Exec, c.Outcome = e.id, x.Outcome
		list = append(list, c)
	}
	return list
}

// writeRemainingEffects updates the output of an execution that has ended without success. The caller may change e.
func (s *State) writeRemainingEffects(e *execution) {
	if !e.status.Terminal() || e.status == Completed {
		return
	}
	var list []byte
	for _, c := range e.uncertainCalls().Newest {
		if c.Kind == RemainingEffect {
			list = expr.AppendString(append(list, `,{"taskReferenceName":`...), c.Ref)
			list = expr.AppendString(append(list, `,"taskId":`...), TaskID{Exec: c.Exec, Serial: c.ID}.String())
			list = expr.AppendString(append(list, `,"name":`...), c.Name)
			list = expr.AppendString(append(list, `,"idempotencyKey":`...), c.Key)
			list = append(expr.AppendString(append(list, `,"outcome":`...), c.Outcome.String()), '}')
		}
	}
	if s.spend(e.output.size() / payloadUnit); len(list) == 0 {
		e.output = withoutOutputMember(e.output, remainingEffectsKey)
		return
	}
	list[0] = '['
	s.addToOutput(e, remainingEffectsKey, append(list, ']'))
}

// reportLateResult lists a completed method as an unknown outcome of its caller, if the caller's task has ended or was deleted.
func (s *State) reportLateResult(method *execution) {
	p := s.parentOf(method)
	t, exists := s.findTask(method.parent)
	if p == nil || exists && !p.over(t) || method.lineage().revivals > 0 { // A repaired call has already reported an outcome.
		return
	}
	p = s.executions.Mut(s.changing(p))
	name := s.planOf(method).Name
	c := UncertainCall{Kind: UnknownOutcome, ID: method.parent.Serial, Ref: name, Name: name, Key: method.idempotencyKey}
	if exists && p.isCall(t) {
		s.markUncertain(p, t, UnknownOutcome)
	} else if !slices.ContainsFunc(p.uncertainCalls().Newest, c.sameCall) {
		s.listUncertain(p, c)
	}
}

// receiveMethodOutcome runs when the task t of e receives the outcome of an execution. The caller may change e.
func (s *State) receiveMethodOutcome(e *execution, t *task, method *execution) {
	switch {
	case method.method == nil:
	case method.status == Completed && e.function == nil: // A retry has delivered a late result.
		s.unlistUncertain(e, UncertainCall{Kind: UnknownOutcome, ID: t.id.Serial}.sameCall)
	case method.status != Completed && method.parent != t.id: // The task has joined the call by its key.
		s.listUncertain(e, slices.DeleteFunc(slices.Clone(method.uncertainCalls().Newest), func(c UncertainCall) bool {
			return c.Kind != RemainingEffect || slices.ContainsFunc(e.uncertainCalls().Newest, c.sameCall)
		})...)
	}
}

// listUndelivered lists a detached call that has completed without having its effect.
func (s *State) listUndelivered(t *task) {
	s.listUncertain(s.executions.Mut(s.execOf(t)), s.uncertainCall(t, Undelivered))
}

// listDiscarded lists a discarded call, whose task still appears as completed. It never displaces a remaining effect.
func (s *State) listDiscarded(t *task) {
	if e := s.execOf(t); len(e.uncertainCalls().Newest) < maxListedCalls {
		s.listUncertain(s.executions.Mut(e), s.uncertainCall(t, DiscardedCall))
	}
}

// repeatsUsedTimer reports whether the detached start t sets no timer, because its key belongs to the calling execution, or
// to a timer of a method that has already fired or was canceled.
func (s *State) repeatsUsedTimer(e *execution, t *task, holder *execution) bool {
	c := &s.callOf(t).call
	return c.kind == def.CallStart && s.since(remainingEffectsAreListed) &&
		(holder.id == e.id || e.method != nil && c.options().beginAt != 0 && !holder.delayed())
}
