package repair

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Retry gives what did not succeed a further attempt.
func Retry(s *state.State, c *command.RetryExecution) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// noRetryableTasks is the message of Conductor's API for NothingToRetry.
const noRetryableTasks = "There are no retryable tasks! Use restart if you want to attempt entire workflow execution again."

// CheckRetriable rejects an execution that is still open or has nothing to retry.
func CheckRetriable(s *state.State, c *state.Change) *command.Rejection {
	e := c.E
	switch {
	case !e.Status.Terminal():
		return command.Reject(command.Conflict, "cannot retry execution ", e.ID.String(), ": it is still ", e.Status.String(),
			"; to end the delay of a waiting retry, use `pawl execution retry-now`").
			InConductor("Workflow is still running.  status=", e.Status.String())
	case e.Status == types.Completed && c.Body.(*command.RetryExecution).SelectsCalls():
		return command.Reject(command.NothingToRetry, "cannot retry calls of execution ", e.ID.String(), ": it is COMPLETED, so its result is final; start a new execution for the failed work")
	case e.Status == types.Completed && e.LastRetried != 0 && s.Since(command.Repairs): // The retry of its parent or child may have resumed it.
		return command.Reject(command.NothingToRetry, "execution ", e.ID.String(), " was already repaired and has completed; no further action is needed").InConductor(noRetryableTasks)
	case s.HasNoTasks(e):
		return command.Reject(command.Conflict, "cannot retry execution ", e.ID.String(), ": it ended before its first task", flow.SafestRepair(s, e, "; restart it instead")).
			InConductor("Workflow has not started yet")
	}
	left := state.MaxRetryScan
	if !retriable(s, e, &left) {
		return command.Reject(command.NothingToRetry, "execution ", e.ID.String(), " has no failed or canceled task to retry",
			flow.SafestRepair(s, e, "; restart it to run it again from the beginning")).
			InConductor(noRetryableTasks)
	}
	return nil
}

// SelectFailedChild redirects a retry with ResumeSubworkflows to the deepest failed sub-workflow that can be retried.
func SelectFailedChild(s *state.State, c *state.Change) (rej *command.Rejection) {
	if c.Body.(*command.RetryExecution).ResumeSubworkflows {
		c.E, rej = deepestFailed(s, c.E)
	}
	return rej
}

// RefuseUnsafeRetry always runs both checks, because the second one spends work budget even if the first one rejects.
func RefuseUnsafeRetry(s *state.State, c *state.Change) *command.Rejection {
	left := state.MaxRetryScan
	return command.FirstRejection(flow.RefuseUndoneFunction(s, c.E, false), refuseByChildren(s, c.E, &left, anyFailed))
}

// SelectCalls resolves the fields Calls and Steps of a retry.
func SelectCalls(s *state.State, c *state.Change) *command.Rejection {
	e, cmd := c.E, c.Body.(*command.RetryExecution)
	if !cmd.SelectsCalls() {
		return nil
	}
	if e.Function == nil {
		return command.Reject(command.Conflict, "cannot select the calls to retry: execution ", e.ID.String(), " is a JSON workflow; omit calls and steps to retry all its failed steps")
	}
	selected, rej := failuresOfSteps(s, e, cmd.Steps)
	if rej != nil {
		return rej
	}
	for _, ref := range cmd.Calls {
		t, rej := function.CallNamed(s, e, "calls", ref)
		if rej != nil {
			return rej
		}
		if !hasRetriableFailure(s, t) {
			return command.BadField("calls", "the function has received no error from ", command.Quote(ref), ", which is ", t.Status.String(), "; only failed calls can be selected")
		}
		selected, c.Retry.Named = append(selected, t.ID.Serial), state.AddSorted(c.Retry.Named, t.ID.Serial)
	}
	slices.Sort(selected)
	c.Retry.Selected = slices.Compact(selected)
	left := state.MaxRetryScan
	for _, serial := range c.Retry.Selected {
		if rej := refuseByChild(s, e, s.TaskAt(e, serial), &left); rej != nil {
			return rej
		}
	}
	return nil
}

// BeginRetry starts the revival that gives the failed tasks another attempt.
func BeginRetry(s *state.State, c *state.Change) {
	c.E = revive(s, c.E, state.ReviveRetry, state.PhaseMark)
	c.E.Revival.Marks = c.Retry.Marks
	s.Emit(command.Event{Kind: command.ExecutionRetried, Exec: c.E.ID, Status: types.Running})
}

// retriable says whether a retry of an execution has something to do.
func retriable(s *state.State, e *state.Execution, left *int) bool {
	if !e.Status.Terminal() || e.Status == types.Completed || e.Compensated() {
		return false
	}
	_, found := scanFailed(s, e, left, anyFailed)
	return found || e.Status == types.TimedOut
}

// deepestFailed goes down from an execution through the children whose end was its
// failure, as far as there is something to try again in them.
func deepestFailed(s *state.State, e *state.Execution) (*state.Execution, *command.Rejection) {
	left := state.MaxRetryScan
	for range state.MaxDepth {
		t, _ := scanFailed(s, e, &left, func(t *state.Task) bool {
			c, ok := s.Find(t.Child)
			return ok && e.Function == nil && c.Parent == t.ID && s.NodeOf(e, t.Node).Kind == def.SubWorkflow &&
				!mustBeReplaced(s, c) && retriable(s, c, &left)
		})
		if t == nil {
			return e, nil
		}
		c, _ := s.Find(t.Child)
		if c.Sweep != state.SweepNone {
			return nil, flow.BusyRejection(c)
		}
		e = c
	}
	return e, nil
}

// scanFailed finds the first record that did not succeed and may be tried again.
// Beyond the bound of the scan it answers that there is one, without it.
func scanFailed(s *state.State, e *state.Execution, left *int, wanted func(t *state.Task) bool) (*state.Task, bool) {
	if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: e.FailedTask}); ok && flow.MayRetryTask(s, e, t) && wanted(t) {
		return t, true
	}
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID {
			return nil, false
		}
		if *left--; *left < 0 {
			return nil, true
		}
		if t, _ := s.Tasks.Get(id); flow.MayRetryTask(s, e, t) && wanted(t) {
			return t, true
		}
	}
	return nil, false
}

func anyFailed(*state.Task) bool { return true }
