package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// PauseExecution pauses an execution, so that its flow stops advancing. It rejects a finished execution.
func PauseExecution(s *state.State, c *command.PauseExecution) (command.Result, *command.Rejection) {
	e, rej := IdleExecution(s, c.Exec)
	if rej != nil {
		return command.Result{}, rej
	}
	switch {
	case e.Status == types.Paused:
		return command.Result{Exec: e.ID, Repeated: true}, nil
	case e.Status.Terminal():
		return command.Result{}, command.Reject(command.Conflict, "cannot pause execution ", e.ID.String(), ": it is ", e.Status.String()).
			InConductor("Workflow ", ConductorName(s, e), " has ended, status cannot be updated.")
	}
	e = s.Executions.Mut(e)
	e.Updated = s.Now
	dispatch.MoveStatus(s, e, types.Paused)
	s.Emit(command.Event{Kind: command.ExecutionPaused, Exec: e.ID, Status: types.Paused})
	return command.Result{Exec: e.ID}, nil
}

// ResumeExecution continues a paused execution. It also repeats work that an internal error has interrupted, even for a
// finished execution.
func ResumeExecution(s *state.State, c *command.ResumeExecution) (command.Result, *command.Rejection) {
	e, rej := IdleExecution(s, c.Exec)
	if x, ok := s.Find(c.Exec); ok && x.Faulted {
		e, rej = x, nil // the sweep at fault goes on with the resume
	}
	if rej != nil {
		return command.Result{}, rej
	}
	if e.Status.Terminal() && e.Faulted {
		RedoFaultedWork(s, s.Executions.Mut(e))
		return command.Result{Exec: e.ID}, nil
	}
	if e.Status != types.Paused {
		return command.Result{}, command.Reject(command.Conflict, "cannot resume execution ", e.ID.String(), ": it is ", e.Status.String(), ", not PAUSED").
			InConductor("The workflow ", e.ID.String(), " is not PAUSED so cannot resume. Current status is ", e.Status.String())
	}
	e = s.Executions.Mut(e)
	dispatch.MoveStatus(s, e, types.Running)
	e.LastRetried, e.Reason = s.Now, ""
	dispatch.ArmExecution(s, e)
	s.Emit(command.Event{Kind: command.ExecutionResumed, Exec: e.ID, Status: types.Running})
	takeUp(s, e)
	RedoFaultedWork(s, e)
	registry.RepeatSchemaChecks(s)
	dispatch.AdmitResumed(s, e)
	switch {
	case e.RevivalPending():
	case e.Unfilled:
		BeginRevival(s, e, &state.Revival{Mode: state.ReviveUpgrade, Phase: state.PhaseFill})
	case !e.Advancing: // else its item stands in the agenda
		ContinueHeldRun(s, e)
	}
	return command.Result{Exec: e.ID}, nil
}

// takeUp arms the timers whose limits passed while the execution was paused: they fire
// with the next entry that has work to spend. Forks that were cut short go on.
func takeUp(s *state.State, e *state.Execution) {
	for {
		rows := HeldRows(s, e, state.HeldOverdue, state.HeldExpand, MaxHeld)
		if len(rows) == 0 {
			return
		}
		s.Spend(len(rows))
		for _, k := range rows {
			s.Held.Drop(k)
			if k.List == state.HeldExpand {
				s.Push(state.Item{Kind: unfinished(s, e, k.Serial), Exec: e.ID, Serial: k.Serial})
			} else if t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: k.Serial}); ok && t.Open() {
				dispatch.ArmTask(s, s.Tasks.Mut(t))
			}
		}
	}
}
