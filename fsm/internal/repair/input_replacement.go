package repair

import (
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// An operator can provide the input of a JSON step, in a rerun or a jump. Retries keep that input, because evaluating
// inputParameters again would discard the correction. If the execution's variables, input or version change later, the
// next retry replaces only the fields whose evaluated value has changed. The package flow performs that three-way
// merge.

// ReplaceInput is the only function that replaces the input of an execution.
func ReplaceInput(s *state.State, c *state.Change) {
	if len(c.Input) > 0 || c.Op == state.OpContinue { // a function may continue without an input
		flow.NoteSentInput(s, c.E)
		noteFirstInput(s, c)
		c.E.Input = state.RawData(c.Input)
	}
}

// noteFirstInput runs before a change replaces the input of a keyed execution. A continuation preserves the hash of
// the first input, and an operator's new input replaces it.
func noteFirstInput(s *state.State, c *state.Change) {
	if c.E.IdempotencyKey == "" || !s.Since(state.JoinsCompareInputs) {
		return
	}
	switch stored := c.E.Linked().FirstInput != 0; {
	case !stored && c.Op == state.OpContinue:
		s.Link(c.E, func(l *state.Links) { l.FirstInput = state.ComparableInput(c.E.Input) })
	case stored && c.Op == state.OpRerun && len(rerunCommand(c).WorkflowInput) > 0:
		s.Link(c.E, func(l *state.Links) { l.FirstInput = 0 })
	}
}
