package explain

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// offer returns the sentence that recommends an action under a condition.
func (m *Remedy) offer(condition string, action command.Resolution) advice.Text {
	text := advice.Join(" If ", condition, ", run ", action.Advice(m.CallID).If(condition), ".")
	if action == command.ResolveResult && m.ResultShape != "" {
		text = advice.Join(text, " The code expects ", command.Truncate(m.ResultShape), ".")
	}
	return text
}

// stallDetails returns the sentences that follow the summary of a forward-only execution's stall.
func (x *Explainer) stallDetails(e *state.Execution, t *state.Task, m *Remedy) (text advice.Text) {
	text = x.nearestDeadline(e)
	if !m.Retry && x.S.CallOf(t).Call.Kind == def.CallChild && dispatch.IsMethodName(x.S, m.Name) {
		text = advice.Join(text, "The entity's state lacks the changes of the unfinished method, and a supplied result does not add them. If you supply one, also correct the state with ",
			advice.To("entity set", "").If("you have supplied a result"), ". ")
	}
	switch {
	case function.IsOverdueWait(x.S, e, t):
		return advice.Join(text, x.buildOfFix(e, t), overdueAdvice(e, x.S.CallOf(t).Call.Unreadable(), m))
	case x.S.OptionsOfTask(e, t).Forward.Declined && m.Retry, function.HasDeclinedInput(x.S, e, t):
		return advice.Join(text, x.buildOfFix(e, t), declinedAdvice(m))
	case function.AwaitsCorrection(x.S, t):
		return advice.Join(text, x.buildOfFix(e, t), "It has had no effect, so the code may call it with other arguments. Deploy that code with a current SDK, and run ",
			state.AdviseRetry(e.ID).If("the cause is fixed"), ".", m.offer("the recorded arguments are right", command.ResolveAgain))
	case m.Retry:
		return advice.Join(text, x.buildOfFix(e, t), x.retryAdvice(e, t, m), x.keyWarning(t), m.correctionAdvice())
	case function.IsParkedRepeat(e, t):
		return advice.Join(text, x.repeatAdvice(e, t, m))
	}
	return advice.Join(text, x.buildOfFix(e, t), "A retry skips it, because ", function.NeedsPerson(x.S, e, t), ". ", x.decisionAdvice(e, t, m), x.keyWarning(t), m.correctionAdvice())
}

// nearestDeadline names the deadlines that keep running during a stall: the time limit, and an earlier timeout of a wait.
func (x *Explainer) nearestDeadline(e *state.Execution) (text advice.Text) {
	if e.Stopping() || e.Compensating() {
		return text
	}
	var wait *state.Task
	first := e.Due.At
	for id := range x.S.Waits.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID || !x.spend() {
			break
		}
		t := x.S.TaskAt(e, id.Serial)
		if at, sender := dispatch.WaitDeadline(x.S, t); x.S.NodeOf(e, t.Node).Called.Receives() && sender == nil && at != 0 && (first == 0 || at < first) {
			wait, first = t, at
		}
	}
	if wait != nil {
		text = advice.Join("Its wait ", command.Quote(wait.Ref), " times out", x.in(first), ". ")
	}
	if e.Due.At != 0 {
		text = advice.Join(text, "Its time limit expires", x.in(e.Due.At), ", and it then compensates. ")
	}
	return text
}

// keyWarning returns a sentence if the provider may no longer recognize the next attempt of t as a retry.
func (x *Explainer) keyWarning(t *state.Task) string {
	if !dispatch.KeyMayBeForgotten(x.S, t) {
		return ""
	}
	age := x.S.Now - x.S.CallOf(t).Call.Options().Forward.FirstDispatch
	return command.Join(" Warning: its first attempt was ", dispatch.DurationText(age), " ago, and many providers forget an idempotency key after 24 hours. ",
		"A retry could then repeat the effect, so ask the provider first.")
}

// correctionAdvice explains how a failing step gets other arguments.
func (m *Remedy) correctionAdvice() advice.Text {
	if !slices.Contains(m.Actions, command.ResolveNotHappened) {
		return advice.Text{}
	}
	return advice.Join(" A fix does not change its recorded arguments.", m.offer("they are wrong and it has had no effect", command.ResolveNotHappened))
}

// buildOfFix explains how fixed code reaches a task that is pinned to a build. It is empty for any other.
func (x *Explainer) buildOfFix(e *state.Execution, t *state.Task) advice.Text {
	switch remote := x.remoteBuildAdvice(e, t); {
	case remote.Words != "" && !function.AwaitsCorrection(x.S, t):
		return remote
	case followsPromotions(x.S, e):
		return promotionAdvice(e)
	case build.UsesPlainQueues(e.Build()):
		return advice.Text{}
	}
	newer := ""
	if a, ok := x.S.Applications.Get(build.ApplicationOf(e.Build())); ok && a.Current != e.Build() {
		newer = a.Current
	}
	return advice.Join("The execution is pinned to build ", command.Quote(e.Build()), ", so fixed code needs ", state.AdviseMove(e.ID, newer).If(buildHasFix), ". ")
}

// retryAdvice explains a stall that a retry continues.
func (x *Explainer) retryAdvice(e *state.Execution, t *state.Task, m *Remedy) advice.Text {
	retry := state.AdviseRetry(e.ID).If("the cause is fixed")
	text := advice.Join("It continues by itself once the cause is fixed, or at once with ", retry, ".")
	if t.IsParkedCall() {
		text = advice.Join("Fix the cause, and run ", retry, ".")
	} else if used, _ := build.OfRemoteRetry(x.S, e, t); used != "" {
		text = advice.Join("If the cause is not in the code, it continues by itself once that is fixed.")
	}
	if t.IsParkedCall() && m.Key != "" && slices.Contains(m.Actions, command.ResolveResult) {
		text = advice.Join(text, " A failed attempt may have had its effect, so ask the provider before you give up or cancel.", m.offer("the work is done", command.ResolveResult))
	}
	if call := x.suspectedResult(e, t); call != nil && !function.IsReplaceableResult(x.S, e, call) {
		text = advice.Join(text, " An operator has supplied the result of ", command.Quote(call.Ref), ", which is final. If it has the wrong type, deploy code that also accepts that type.")
	}
	switch cleanup := x.possibleCleanup(e, t); {
	case e.IsFunctionTask(t) && e.Canceled() && !e.Stopping():
		return advice.Join(text, " The cancellation needs the code too. To compensate without it, run ", state.AdviseForcedCancel(e.ID).If("it should compensate without its code"), ".")
	case cleanup != nil:
		return advice.Join(text, " If a finally, defer or catch block called ", command.Quote(cleanup.Ref), " because of the bug, the fixed code may stall too, ",
			"because that call may have undone earlier work. Only in that case, compensate with ", state.AdviseForcedCancel(e.ID).If("a clean-up has undone earlier work"), ".")
	case t.IsParkedCall() && e.IsCompensation(t):
		return advice.Join(text, " Older compensations wait for it.", x.errorAdvice(e, t, m, givenUp))
	case t.IsParkedCall():
		return advice.Join(text, x.errorAdvice(e, t, m, "it cannot succeed"))
	}
	return text
}

// possibleCleanup returns the newest effect of a stalled function if the SDK has reported that a bug may have caused it.
// It returns nil unless t is the function's task.
func (x *Explainer) possibleCleanup(e *state.Execution, t *state.Task) *state.Task {
	if !e.IsFunctionTask(t) || e.Stopping() {
		return nil
	}
	scanned := 0
	for id, call := range x.S.Tasks.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) {
		if scanned++; id.Exec != e.ID || scanned > state.MaxRetryScan || !x.spend() {
			break
		}
		if !e.IsCall(call) || !x.S.CallOf(call).Call.Kind.HasEffect() {
			continue
		}
		if x.S.CallOf(call).Call.Cleanup {
			return call
		}
		break
	}
	return nil
}

const givenUp = "you give it up"

// errorAdvice returns the sentence that offers to fail a parked call, or the reason why the operator must wait.
func (x *Explainer) errorAdvice(e *state.Execution, t *state.Task, m *Remedy, condition string) advice.Text {
	consequence := " The code then receives the error. Unless it handles that, the function fails and compensates."
	if e.IsCompensation(t) {
		consequence = " The work that it should undo then remains."
	}
	switch until := function.RunningUntil(x.S, e, t); {
	case until != 0:
		return advice.Join(" A worker may still be running its work. You can give it a result or an error when that lease expires", x.in(until), ".")
	case condition == givenUp:
		return advice.Join(" To give it up, run ", command.ResolveError.Advice(m.CallID).If(condition), ".", consequence)
	}
	return advice.Join(m.offer(condition, command.ResolveError), consequence)
}

// decisionAdvice explains a parked call whose repetition needs a person.
func (x *Explainer) decisionAdvice(e *state.Execution, t *state.Task, m *Remedy) advice.Text {
	text := advice.Join("Ask the provider about the idempotency key ", m.Key, ".")
	if child := x.S.TaskAt(e, t.RetriedOf).Child; !child.IsZero() {
		text = advice.Join("See ", state.AdviseWhy(child), ".")
	}
	if slices.Contains(m.Actions, command.ResolveResult) {
		text = advice.Join(text, m.offer("the work is done", command.ResolveResult))
	}
	if slices.Contains(m.Actions, command.ResolveAgain) && !function.HasUnreplaceableChild(x.S, e, t) {
		text = advice.Join(text, m.offer("it must still be done", command.ResolveAgain))
	} else if slices.Contains(m.Actions, command.ResolveAgain) && x.S.Since(command.StallsHaveExits) {
		text = advice.Join(text, m.offer("you have cleared the effects of that child", command.ResolveAgain))
	}
	return advice.Join(text, x.errorAdvice(e, t, m, givenUp))
}

// repeatAdvice explains a call that may repeat the work of an earlier round.
func (x *Explainer) repeatAdvice(e *state.Execution, t *state.Task, m *Remedy) advice.Text {
	earlier, _ := function.RepeatedCall(x.S, e, t)
	text := command.Join("It has not run, because it may repeat ", command.Quote(earlier.Ref), " of an earlier round, ")
	if earlier.Outcome == effects.OutcomeUnknown {
		return advice.Join(text, "whose outcome is unknown. ", x.verdictRemedy(e, earlier).verdictAdvice())
	}
	return advice.Join(text, "which has had an effect.", m.offer("it is the same work", command.ResolveResult), m.offer("it must have a second effect", command.ResolveNewWork))
}

// verdictAdvice explains how to record the outcome of a call that the code has left behind.
func (m *Remedy) verdictAdvice() (text advice.Text) {
	if m.Key != "" {
		text = advice.Join("Its idempotency key is ", m.Key, ". ")
	} else if !m.child.IsZero() {
		text = advice.Join("Its child has made the calls, and this answer does not resolve them. First check and resolve them with ", state.AdviseWhy(m.child), ". ")
	}
	const happened = "it has had any effect"
	text = advice.Join(text, "If ", happened, ", run ", command.ResolveHappened.Advice(m.CallID).If(happened), ".")
	if slices.Contains(m.Actions, command.ResolveNotHappened) {
		text = advice.Join(text, " Otherwise run ", command.ResolveNotHappened.Advice(m.CallID).If("it has had no effect"), ".")
	}
	return text
}
