package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ApplyCommand applies the operation of a command. After a rejection, the caller must roll back.
func ApplyCommand(s *state.State, b command.Body) (command.Result, *command.Rejection) {
	if c, ok := b.(command.FeatureSelector); ok && command.SelectedFeature(c) == command.FeatureRepairs && !s.Since(command.Repairs) {
		return command.Result{}, command.FeatureRepairs.Unavailable()
	}
	if c, ok := b.(*command.RerunExecution); ok && c.AllLater && !s.Since(command.RerunsCanRepeatAllLater) {
		return command.Result{}, command.FeatureAllLater.Unavailable()
	}
	res, rej := s.ApplyChange(CommandChange(b))
	return res, command.FirstRejection(rej, CheckConfirmation(s, b, res.Plan))
}

// FindFinished sets c.E to the finished execution, and starts its pending failure workflow. It rejects an open
// execution, and a request that its function has read.
func FindFinished(s *state.State, c *state.Change) (rej *command.Rejection) {
	c.E, rej = again(s, c.ID, c.Phrase())
	return rej
}

// again finds an execution that has ended, for a verb that makes it run again.
func again(s *state.State, id types.ExecID, verb string) (*state.Execution, *command.Rejection) {
	e, rej := flow.IdleExecution(s, id)
	if rej != nil {
		return nil, rej
	}
	if !e.Status.Terminal() {
		return nil, command.Reject(command.Conflict, "cannot ", verb, " execution ", e.ID.String(), ": it is still ", e.Status.String(), runningAdvice(s, e, verb)).
			InConductor("Workflow: ", flow.ConductorName(s, e), ".", e.Status.String(), " is not in terminal state, unable to ", verb, ".")
	}
	if rej := command.FirstRejection(flow.RefuseReadRequest(e, verb), function.RefuseStaged(e, verb)); rej != nil {
		return nil, rej
	}
	return flow.SettleFailureWorkflow(s, s.Changing(e)), nil
}

// SetVariables writes over an execution's variables. Nothing ever waits on one, so the
// flow does not move.
func SetVariables(s *state.State, c *command.SetVariables) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// Decide lets the flow go on. It always has already.
func Decide(s *state.State, c *command.Decide) (command.Result, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	if !ok {
		return command.Result{}, state.NoExecution(c.Exec)
	}
	if flow.MayRun(s, e) {
		flow.ContinueHeldRun(s, e)
	}
	return command.Result{Exec: e.ID}, nil
}

// CommandChange returns the lifecycle operation that a command performs. For other commands, the operation is state.OpCount, which
// ApplyChange does not accept.
func CommandChange(b command.Body) state.Change {
	switch c := b.(type) {
	case *command.RetryExecution:
		return state.Change{Op: state.OpRetry, Body: c, ID: c.Exec, Build: c.Build}
	case *command.RerunExecution:
		return state.Change{Op: state.OpRerun, Body: c, ID: c.Exec, Build: c.Build, Input: c.WorkflowInput, TaskInput: c.TaskInput, Ancestor: state.AncestorChange{CompletedToo: true}}
	case *command.RestartExecution:
		return state.Change{Op: state.OpRestart, Body: c, ID: c.Exec, Build: c.Build, Ancestor: state.AncestorChange{CompletedToo: true}}
	case *command.UpgradeExecution:
		return state.Change{Op: state.OpUpgrade, Body: c, ID: c.Exec, Build: c.Build, Input: c.Input, TaskOutput: c.Output}
	case *command.SkipTask:
		return state.Change{Op: state.OpSkip, Body: c, ID: c.Exec, TaskInput: c.Input, TaskOutput: c.Output}
	case *command.JumpTo:
		return state.Change{Op: state.OpJump, Body: c, ID: c.Exec, TaskInput: c.Input}
	case *command.SetVariables:
		return state.Change{Op: state.OpSetVariables, Body: c, ID: c.Exec, Variables: c.Variables}
	case *command.CompensateExecution:
		return state.Change{Op: state.OpCompensate, Body: c, ID: c.Exec, Build: c.Build}
	case *command.DeleteExecution:
		return state.Change{Op: state.OpDelete, Body: c, ID: c.Exec}
	}
	return state.Change{Op: state.OpCount}
}
