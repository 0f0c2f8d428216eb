package explain

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// cancellation adds the notes about the cancellations of an execution.
func (x *Explainer) cancellation(e *state.Execution) {
	c := e.Cancellation()
	continued := c.NewestIsCaught && !e.Stopping() && !e.Compensating()
	switch {
	case e.Function != nil && e.Canceled() && !continued:
		x.add(Reason{Kind: WhyCanceling}.saying("The execution was canceled. It ends after its running steps and its compensations.", x.forcedCancelAdvice(e)))
	case e.HasDeferredCancel() && !e.Canceling():
		x.say(WhyCanceling, "The cancellation is deferred, because this strict method has an effect without a compensation. ",
			"The method finishes unless it waits for a timer or a message. `pawl execution cancel --force` interrupts it.")
	case e.Canceled() && continued:
		x.add(Reason{Kind: WhyCanceling}.saying("The execution was asked to cancel.", x.forcedCancelAdvice(e)))
	}
	if c.Caught > 0 {
		text := advice.Join("The function has continued after ", state.Plural(int(c.Caught), "cancellation", "cancellations"), ".")
		if continued && !e.Status.Terminal() {
			const condition = "it must stop"
			text = advice.Join(text, " If ", condition, ", run ", advice.To("execution cancel", e.ID.String()).WithSwitch("final").If(condition),
				". That also interrupts any clean-up that is not shielded.")
		}
		x.add(Reason{Kind: WhyCaughtCancel, Count: int(c.Caught)}.saying(text))
	}
	if c.PreventedCalls > 0 {
		x.add(Reason{Kind: WhyPreventedCalls, Count: int(c.PreventedCalls), Names: c.PreventedNames, Text: command.Join("The final cancellation has prevented ",
			state.Plural(int(c.PreventedCalls), "call", "calls"), " that the code made afterwards: ", strings.Join(c.PreventedNames, ", "),
			". If one is a clean-up, do its work manually, and shield it in the code.")})
	}
}
