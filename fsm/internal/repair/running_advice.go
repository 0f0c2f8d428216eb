package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Only a finished execution can be rerun. Terminating a child for that purpose fails its parent, whose compensations then
// prevent the rerun.

// Termination describes how an operator can stop an open function in order to rerun it.
type Termination struct {
	// Root is the execution to terminate: the function itself, or its oldest open ancestor. No compensation then runs.
	Root *state.Execution
	// RetryRoot means that Root needs a retry after the rerun.
	RetryRoot bool
	// Unsafe means that terminating Root would interrupt compensations or fail another caller, or that the rerun would be
	// refused afterwards.
	Unsafe bool
}

// TerminationOf returns the Termination of the open function e.
func TerminationOf(s *state.State, e *state.Execution) Termination {
	x := Termination{Root: e, Unsafe: e.Options().Compensable}
	for range state.MaxDepth {
		x.Unsafe = x.Unsafe || s.IsMethod(x.Root) || x.Root.Compensating() || x.Root.Canceling() || x.Root.Stopping() || len(x.Root.Joiners) > 0 ||
			x.Root.Linked().ForwardOnlyBelow
		parent := s.ParentOf(x.Root)
		if parent == nil || parent.Status.Terminal() {
			break
		}
		x.Root, x.RetryRoot = parent, x.RetryRoot || parent.Function != nil
	}
	return x
}

// runningAdvice returns the end of the rejection of a rerun or a restart of the open execution e.
func runningAdvice(s *state.State, e *state.Execution, operation string) string {
	terminate := ""
	if operation == "rerun" && e.Function != nil && s.Since(command.RerunResults) {
		terminate = "; `pawl execution terminate` ends it without running its compensations"
	}
	if e.Function == nil || operation == "compensate" || !s.Since(command.RepairAdviceIsChecked) {
		return terminate
	}
	x, id := TerminationOf(s, e), e.ID.String()
	risk := ""
	switch {
	case e.Compensating() || e.Stopping():
		return "; wait until it has stopped and its compensations have run"
	case x.Root != e || len(e.Joiners) > 0:
		risk = ", and stopping it would fail its caller, which may then undo its own work"
	case !x.Unsafe:
		return terminate
	}
	if s.CountParkedCalls(state.ParkedCallsOf(e.ID, "", "")) > 0 {
		return command.Join(risk, "; fix the cause and run `pawl task parked resume --execution ", id, "`, or do the work yourself and use `pawl task parked complete`")
	}
	return command.Join(risk, "; fix the cause or the code, and end any retry delay with `pawl execution retry-now ", id, "` (`pawl execution why ", id, "` shows why it waits)")
}
