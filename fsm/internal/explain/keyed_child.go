package explain

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// This file explains why a keyed call has not replaced a failed forward-only execution.

// earlierErrors adds a reason for each listed call of e that has received the error of an earlier execution.
func (x *Explainer) earlierErrors(e *state.Execution) {
	for _, id := range function.RoundOf(e).EarlierErrors {
		f, ok := x.S.Fragments.Get(types.TaskID{Exec: e.ID, Serial: id})
		if !ok || f.Call.Options().Forward.EarlierError == "" {
			continue
		}
		t := x.S.NewestAttempt(e, f)
		child := flow.AttemptWithChild(x.S, e, t).Child
		x.add(Reason{Kind: WhyEarlierError, Count: 1, Names: []string{t.Ref}, Of: []types.TaskID{{Exec: child}}}.
			saying("The call ", command.Quote(t.Ref), " has failed, but ", f.Call.Options().Forward.EarlierError, ". See ", state.AdviseWhy(child), "."))
	}
}

// blockingSteps adds a reason for each completed step or child that keeps a keyed call from replacing e.
func (x *Explainer) blockingSteps(e *state.Execution) {
	for _, t := range function.BlockingSteps(x.S, e) {
		m := x.verdictRemedy(e, flow.UncertainCall(x.S, t, state.UnknownOutcome))
		m.Actions = []command.Resolution{command.ResolveNotHappened}
		text := advice.Join(command.Quote(t.Ref), " has completed and would run again.",
			m.offer("that step only reads, or its effect was undone", command.ResolveNotHappened), " Declare a step that only reads as read-only.")
		if !m.child.IsZero() {
			text = advice.Join("its child ", command.Quote(t.Ref), " may have left effects. See ", state.AdviseWhy(m.child), ".",
				m.offer("that child has left no effect, or has completed and has a key", command.ResolveNotHappened))
		}
		x.add(Reason{Kind: WhyBlockingStep, Count: 1, Names: []string{t.Ref}, Remedy: m}.saying("A new call with this execution's key gets its old error, because ", text))
	}
}
