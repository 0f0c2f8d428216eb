package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// interruptedCompensationsStayClosed is the State version from which a child that runs again does not reopen a
// compensation that a termination has interrupted. A repair may be running another one; see function.resolveByChild.
const interruptedCompensationsStayClosed = command.Version17

// Compensate runs the compensations of a finished execution that have failed or did not run, or applies a selection.
func Compensate(s *state.State, c *command.CompensateExecution) (command.Result, *command.Rejection) {
	if f := command.SelectedFeature(c); !s.Since(f.Since) {
		return command.Result{}, f.Unavailable()
	}
	return ApplyCommand(s, c)
}

// CheckCompensationsLeft rejects an execution without failed or remaining compensations. Otherwise it stores their
// number in c.Result.Version.
func CheckCompensationsLeft(s *state.State, c *state.Change) *command.Rejection {
	e, n := c.E, c.E.FailedCompensations()
	if x := e.Function; n == 0 && x != nil && !x.Protocol2 && x.Entries > 0 && e.Status == types.Terminated && s.Since(command.RerunResults) {
		return command.Reject(command.Conflict, "cannot compensate execution ", e.ID.String(), ": it has no failed or remaining compensation on record. ",
			"Its SDK kept compensations in the worker, so a termination may have skipped some; see docs/upgrades.md")
	}
	if n == 0 {
		return command.Reject(command.Conflict, "cannot compensate execution ", e.ID.String(), ": it is ", e.Status.String(),
			" and has no failed or remaining compensation")
	}
	c.Result.Version = int32(n)
	return nil
}

// BeginCompensation returns a finished execution to its sequence of compensations.
func BeginCompensation(s *state.State, e *state.Execution) {
	x, before := e.Saga, *e
	before.Detach()
	x.Status, x.Reason, x.Output, x.Fixed, x.Asked = e.Status, e.Reason, flow.WithoutFailureList(e.Output), true, true
	if x.Repairing = true; !x.Selective {
		x.Repeats = uint32(s.CountCompensations(e, flow.FailedCompensationRange()))
	}
	e = revive(s, e, state.ReviveRetry, state.PhaseOpen)
	e.FailedTask, e.Function = before.FailedTask, before.Function // the outcome does not change
	s.Link(e, func(l *state.Links) { l.FailureError = before.Linked().FailureError })
	s.Emit(command.Event{Kind: command.ExecutionCompensating, Exec: e.ID, Status: types.Running, Reason: x.Reason})
}

// rerunFromCompensation turns a rerun from a failed compensation into a CompensateExecution, so that the compensations
// that have succeeded do not run twice. With other input, the compensation is new work and gets a new key.
func rerunFromCompensation(s *state.State, c *command.RerunExecution, t *state.Task) *command.Rejection {
	if len(c.WorkflowInput) > 0 || c.Correlation != "" {
		return command.BadField("task", "is a compensation, so the rerun can change only task_input")
	}
	e := s.Executions.Mut(s.ExecOf(t))
	flow.AdoptFailedCompensations(s, e)
	t, _ = s.LatestOf(e, t.Ref)
	number, failed := s.FailedRowOf(e, t)
	if !failed {
		return command.Reject(command.Conflict, "cannot rerun from task ", c.Task.String(), ": this compensation has succeeded, or a later task has repeated it")
	}
	if rej := refuseFailedCompensations(s, e); rej != nil {
		return rej
	}
	if len(c.TaskInput) > 0 {
		row, _ := flow.TakeCompensationRow(s, e, flow.SingleCompensationRange(number))
		changed := *row.Attempt
		if string(row.Input.Bytes()) != string(c.TaskInput) {
			changed.Key = dispatch.RerunKey(s, e, t, state.RawData(c.TaskInput))
		}
		row.Input, row.Failure, row.Attempt = state.RawData(c.TaskInput), "", &changed
		e.Bulky = e.Bulky || row.Size() > state.LargePayload
		flow.PutCompensation(s, e, number, row.RecordedCompensation)
	}
	BeginCompensation(s, e)
	return nil
}
