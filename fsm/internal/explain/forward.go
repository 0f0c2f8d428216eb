package explain

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Remedy lists the operations that apply to a stall or an unknown outcome of a forward-only execution.
type Remedy struct {
	Definition string
	// Call identifies the call for command.ResolveCall, and is empty for the function's own code. Name is its step or child.
	Call, Name string
	Key        string // the idempotency key of a step
	Retry      bool   // a retry of the execution continues the work
	Actions    []command.Resolution
	Error      state.MaskedJSON // nil if the worker has reported none
	child      types.ExecID     // of a call with an unknown outcome
}

// commandLine returns the command that applies an action to the call, in backticks.
func (m *Remedy) commandLine(e *state.Execution, action command.Resolution) string {
	return command.Join("`pawl execution resolve ", e.ID.String(), " --call ", state.ShellWord(m.Call), " ", action.Flag(), "`")
}

// forwardStall is stalled for a forward-only execution.
func (x *Explainer) forwardStall(e *state.Execution, t *state.Task) (inBackoff bool) {
	m := x.remedyOf(e, t)
	r := Reason{Kind: WhyStalled, Count: int(t.Stalls()), Remedy: m, Text: "The function is stalled"}
	if e.IsCompensation(t) {
		r.Text = command.Join(r.Text, " at the compensation ", command.Quote(t.Ref))
	} else if e.IsCall(t) {
		r.Text = command.Join(r.Text, " at ", command.Quote(t.Ref))
	}
	if t.IsParkedCall() {
		r.Count, r.Names, r.Text = int(t.Retry), []string{t.Ref}, command.Join(r.Text, ", which waits for an operator")
	} else if t.Place == state.PlaceDelayed && t.Ready-t.Scheduled >= state.MinStallBackoff && !e.Stopping() {
		r.Until, r.Text = t.Ready, command.Join(r.Text, ", and is tried again", x.in(t.Ready))
	}
	if e.Due.At != 0 && !e.Stopping() && !e.Compensating() {
		r.Text = command.Join(r.Text, ". Its time limit expires", x.in(e.Due.At), ", and it then compensates")
	}
	if !m.Retry && x.S.CallOf(t).Call.Kind == def.CallChild && dispatch.IsMethodName(x.S, m.Name) {
		r.Text = command.Join(r.Text, ". The entity's state lacks the changes of the unfinished method, and a supplied result does not add them. If you supply one, also correct the state with `pawl entity set`")
	}
	switch {
	case m.Retry:
		r.Text = command.Join(r.Text, ". ", x.retryAdvice(e, t, m), " Last error: ", t.Reason)
	case function.IsParkedRepeat(e, t):
		r.Text = command.Join(r.Text, ". ", x.repeatAdvice(e, t, m))
	default:
		r.Text = command.Join(r.Text, ". A retry skips it, because ", function.NeedsPerson(x.S, e, t), ". ", x.decisionAdvice(e, t, m), " Last error: ", t.Reason)
	}
	if q, ok := x.S.Queues.Get(t.Queue); ok {
		r.Queue = q.Name
	}
	if x.add(r); r.Until != 0 {
		x.due(t.Ready)
	}
	return r.Until != 0 || t.IsParkedCall()
}

func (x *Explainer) remedyOf(e *state.Execution, t *state.Task) *Remedy {
	m := &Remedy{Definition: x.S.PlanOf(e).Name, Name: def.FunctionRef, Retry: function.NeedsPerson(x.S, e, t) == ""}
	if object := function.TaskError(x.S, t); string(object) != state.EmptyObject {
		m.Error = render.Masked(x.S, e, object)
	}
	if e.IsCall(t) {
		c := flow.UncertainCall(x.S, t, state.UnknownOutcome)
		if earlier, repeats := function.RepeatedCall(x.S, e, t); repeats && function.IsParkedRepeat(e, t) {
			c = earlier // The provider has never seen the key of the repeat.
		}
		if m.Call, m.Name, m.Actions = t.Ref, c.Name, function.Resolutions(x.S, e, t); command.IsStepKind(x.S.CallOf(t).Call.Kind) {
			m.Key = c.Key
		}
	}
	return m
}

// retryAdvice explains a stall that a retry continues.
func (x *Explainer) retryAdvice(e *state.Execution, t *state.Task, m *Remedy) (text string) {
	id := e.ID.String()
	if deploy.FollowsPromotions(x.S, e) {
		text = promotionAdvice(e)
	} else if !build.UsesPlainQueues(e.Build()) {
		text = command.Join("The execution is pinned to build ", command.Quote(e.Build()), ", so fixed code needs `pawl execution upgrade ", id, " --build ", x.newerBuild(e), "`. ")
	}
	if t.IsParkedCall() {
		text = command.Join(text, "Fix the cause, and run `pawl execution retry ", id, "`.")
	} else {
		text = command.Join(text, "It continues by itself once the cause is fixed, or at once with `pawl execution retry ", id, "`.")
	}
	if t.IsParkedCall() && m.Key != "" && slices.Contains(m.Actions, command.ResolveResult) {
		text = command.Join(text, " A failed attempt may have had its effect, so ask the provider before you give up or cancel. If the work is done, run ",
			m.commandLine(e, command.ResolveResult), ".")
	}
	if call := x.suspectedResult(e, t); call != nil {
		text = command.Join(text, " An operator has supplied the result of ", command.Quote(call.Ref), ", which is final. If it has the wrong type, deploy code that also accepts that type.")
	}
	switch cleanup := x.possibleCleanup(e, t); {
	case e.IsFunctionTask(t) && e.Canceled() && !e.Stopping():
		return command.Join(text, " The cancellation needs the code too. To compensate without it, run `pawl execution cancel ", id, " --force`.")
	case cleanup != nil:
		return command.Join(text, " If a finally, defer or catch block called ", command.Quote(cleanup.Ref), " because of the bug, the fixed code may stall too, ",
			"because that call may have undone earlier work. Only in that case, compensate with `pawl execution cancel ", id, " --force`.")
	case t.IsParkedCall() && e.IsCompensation(t):
		return command.Join(text, " Older compensations wait for it.", x.errorAdvice(e, t, m, "To give it up"))
	case t.IsParkedCall():
		return command.Join(text, x.errorAdvice(e, t, m, "If it cannot succeed"))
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

// errorAdvice returns the sentence that offers to fail a parked call, or the reason why the operator must wait.
func (x *Explainer) errorAdvice(e *state.Execution, t *state.Task, m *Remedy, introduction string) string {
	if until := function.RunningUntil(x.S, e, t); until != 0 {
		return command.Join(" A worker may still be running its work. You can give it a result or an error when that lease expires", x.in(until), ".")
	}
	return command.Join(" ", introduction, ", run ", m.commandLine(e, command.ResolveError), ".")
}

// newerBuild returns the current build of an execution's application, or a placeholder if the execution already has it.
func (x *Explainer) newerBuild(e *state.Execution) string {
	if a, ok := x.S.Applications.Get(build.ApplicationOf(e.Build())); ok && a.Current != e.Build() {
		return state.ShellWord(a.Current)
	}
	return "BUILD"
}

// decisionAdvice explains a parked call whose repetition needs a person.
func (x *Explainer) decisionAdvice(e *state.Execution, t *state.Task, m *Remedy) string {
	text := command.Join("Ask the provider about the idempotency key ", m.Key, ".")
	if child := x.S.TaskAt(e, t.RetriedOf).Child; !child.IsZero() {
		text = command.Join("See `pawl execution why ", child.String(), "`.")
	}
	if slices.Contains(m.Actions, command.ResolveResult) {
		text = command.Join(text, " If the work is done, run ", m.commandLine(e, command.ResolveResult), ".")
	}
	if slices.Contains(m.Actions, command.ResolveAgain) && !function.HasUnreplaceableChild(x.S, e, t) {
		text = command.Join(text, " If it must still be done, run ", m.commandLine(e, command.ResolveAgain), ".")
	}
	return command.Join(text, x.errorAdvice(e, t, m, "To give it up"))
}

// repeatAdvice explains a call that may repeat the work of an earlier round.
func (x *Explainer) repeatAdvice(e *state.Execution, t *state.Task, m *Remedy) string {
	earlier, _ := function.RepeatedCall(x.S, e, t)
	text := command.Join("It has not run, because it may repeat ", command.Quote(earlier.Ref), " of an earlier round, ")
	if earlier.Outcome == effects.OutcomeUnknown {
		return command.Join(text, "whose outcome is unknown. ", verdictAdvice(e, x.verdictRemedy(e, earlier)))
	}
	return command.Join(text, "which has had an effect. If it is the same work, run ", m.commandLine(e, command.ResolveResult),
		". If it must have a second effect, run ", m.commandLine(e, command.ResolveNewWork), ".")
}

// verdictRemedy returns the remedy for a call with an unknown outcome. It names the call by its id, because a later round
// reuses its reference name.
func (x *Explainer) verdictRemedy(e *state.Execution, c state.UncertainCall) *Remedy {
	m := &Remedy{Definition: x.S.PlanOf(e).Name, Call: types.TaskID{Exec: e.ID, Serial: c.ID}.String(), Name: c.Name, Key: c.Key}
	if c.ID < e.Linked().ContinuedBelow {
		m.Actions, m.child = function.EarlierResolutions(e, c.ID), c.Exec
	} else if t := x.S.NewestAttemptOf(e, c.ID); e.Over(t) {
		m.Actions, m.child = function.Resolutions(x.S, e, t), flow.AttemptWithChild(x.S, e, t).Child
	}
	if !m.child.IsZero() { // No provider has seen the key of a child.
		m.Key = ""
	}
	return m
}

func verdictAdvice(e *state.Execution, m *Remedy) (text string) {
	if m.Key != "" {
		text = command.Join("Its idempotency key is ", m.Key, ". ")
	} else if !m.child.IsZero() {
		text = command.Join("Its child has made the calls, and this answer does not resolve them. First check and resolve them with `pawl execution why ", m.child.String(), "`. ")
	}
	text = command.Join(text, "If it has had any effect, run ", m.commandLine(e, command.ResolveHappened), ".")
	if slices.Contains(m.Actions, command.ResolveNotHappened) {
		text = command.Join(text, " Otherwise run ", m.commandLine(e, command.ResolveNotHappened), ".")
	}
	return text
}

// ForwardNotes adds the remaining effects and the unknown outcomes of a forward-only execution.
func (x *Explainer) ForwardNotes(e *state.Execution) {
	x.at, x.ref = types.TaskID{Exec: e.ID}, ""
	if e.Status.Terminal() && e.Status != types.Completed {
		text, refs := function.DescribeEffects(x.S, e)
		x.add(Reason{Kind: WhyRemainingEffects, Count: len(refs), Names: refs, Text: command.Join("The execution cannot run again; ", text, ".")})
	}
	for _, c := range function.UnknownOutcomes(e) {
		if m := x.verdictRemedy(e, c); len(m.Actions) > 0 {
			x.add(Reason{Kind: WhyUnknownOutcome, Count: 1, Names: []string{c.Ref}, Remedy: m,
				Text: command.Join("The code has not learned the outcome of ", command.Quote(c.Ref), ". ", verdictAdvice(e, m))})
		}
	}
}

// HiddenStalls adds up to MaxNamed stalls of forward-only executions that the reasons so far omit. They are deep below e,
// or in the executions that hold a lock or a permit for which it waits.
func (x *Explainer) HiddenStalls(e *state.Execution) {
	roots, shown, left := []types.ExecID{e.ID}, map[types.TaskID]bool{}, MaxNamed
	for _, r := range x.Reasons {
		shown[r.Task] = true
		for _, holder := range r.Of {
			if (r.Kind == WhyEntity || r.Kind == WhyQuota || r.Kind == WhyRequest) && len(roots) <= MaxNamed && !slices.Contains(roots, holder.Exec) {
				roots = append(roots, holder.Exec)
			}
		}
	}
	for i, root := range roots {
		for t, depth := range function.StalledBelow(x.S, root, MaxSteps/len(roots)) {
			if shown[t.ID] || !x.S.ExecOf(t).ForwardOnly() {
				continue
			}
			if left--; left < 0 {
				return
			}
			shown[t.ID] = true
			x.Stall(t, depth+min(i, 1))
		}
	}
}

// Stall adds the reason of a stalled attempt at a depth.
func (x *Explainer) Stall(t *state.Task, depth int) {
	x.at, x.ref, x.depth = t.ID, t.Ref, depth
	x.stalled(x.S.ExecOf(t), t)
	x.depth = 0
}
