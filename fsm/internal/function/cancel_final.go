package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A function may catch a cancellation and continue. After a final one, its code still runs, but the server cancels every
// call that is not shielded, and turns a success into a cancellation. SDKs need no rule for this.

const (
	// A loop that catches every error would never end, so the function stalls at one of these limits. Stopping it instead
	// could skip a shielded clean-up.
	maxPreventedWaits = 100
	maxPreventedCalls = 10_000

	maxPreventedNames = 8
)

// isFinallyCanceled reports whether a final cancellation applies to the function e. A method may have deferred it.
func isFinallyCanceled(e *state.Execution) bool {
	return e.Function.CancelBelow != 0 && e.Cancellation().Final
}

// makeFinal marks the cancellation of e as final, and returns the changed execution.
func makeFinal(s *state.State, e *state.Execution) *state.Execution {
	e = s.Executions.Mut(e)
	s.ChangeCancellation(e, func(x *state.Cancellation) { x.Final = true })
	return e
}

// cancelFinally applies command.CancelExecution.Final to an open execution. A repeated command changes nothing.
func cancelFinally(s *state.State, e *state.Execution, reason string) (repeated bool) {
	if e.Cancellation().Final || e.Stopping() || e.Compensating() {
		return true
	}
	if e = makeFinal(s, e); !e.Canceling() || acceptsRepeatedCancel(e) {
		beginCancel(s, e, reason, state.Ending{})
	}
	return false
}

// inheritFinal makes the cancellation of a child final if that of its parent is.
func inheritFinal(s *state.State, e *state.Execution) *state.Execution {
	if p, ok := s.Executions.Get(e.Parent.Exec); ok && p.Cancellation().Final && !e.Cancellation().Final {
		return makeFinal(s, e)
	}
	return e
}

// admitCallAfterCancel records a new call that code makes although it has received a cancellation. The caller must be
// allowed to change e, and must roll back after a rejection.
func admitCallAfterCancel(s *state.State, e *state.Execution, c *command.Call, report *command.AdvanceFunction) *command.Rejection {
	x := e.Function
	if x.CancelBelow == 0 || x.Stop != nil || c.Shielded || c.Interrupted || c.Compensation || c.Kind.Immediate() || report.Known < x.CancelEntry {
		return nil
	}
	switch seen := e.Cancellation(); {
	case !seen.Final:
		noteCaughtCancel(s, e)
		return nil
	case seen.PreventedWaits >= maxPreventedWaits || seen.PreventedCalls >= maxPreventedCalls:
		return command.Reject(command.Conflict, "the function keeps making calls after its final cancellation, now ", command.Quote(c.Name), "; let its loop end when a call is canceled")
	}
	s.ChangeCancellation(e, func(x *state.Cancellation) {
		if !c.Kind.HasEffect() {
			x.PreventedWaits++
			return
		}
		if x.PreventedCalls++; len(x.PreventedNames) < maxPreventedNames && !slices.Contains(x.PreventedNames, c.Name) {
			x.PreventedNames = append(slices.Clip(x.PreventedNames), c.Name)
		}
	})
	return nil
}

// noteCaughtCancel counts the newest cancellation of a forward-only function that continues. The caller must be allowed to change e.
func noteCaughtCancel(s *state.State, e *state.Execution) {
	if e.Function.CancelBelow != 0 && e.ForwardOnly() && !e.Cancellation().NewestIsCaught && s.Since(command.CancellationsCanBeFinal) {
		s.ChangeCancellation(e, func(x *state.Cancellation) { x.Caught, x.NewestIsCaught = x.Caught+1, true })
	}
}
