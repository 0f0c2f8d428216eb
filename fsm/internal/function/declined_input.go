package function

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// declinedInputText is part of the reason with which a worker stalls a function whose input has a field of newer code.
const declinedInputText = "newer code has written the argument"

// HasDeclinedInput reports whether t is the open task of a forward-only function whose workers would drop a field of its input.
func HasDeclinedInput(s *state.State, e *state.Execution, t *state.Task) bool {
	return e.ForwardOnly() && e.IsFunctionTask(t) && !e.Over(t) && t.Stalls() > 0 && !RoundOf(e).AcceptsLoss &&
		strings.Contains(t.Reason, declinedInputText) && s.Since(command.PayloadsAreDeclared)
}

// acceptLossOfInput lets the function of e run without those fields.
func acceptLossOfInput(s *state.State, e *state.Execution) {
	e = s.Executions.Mut(s.Changing(e))
	changeRound(e, func(x *state.ForwardRound) { x.AcceptsLoss = true })
	replayStalledCode(s, e)
}
