package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// Restart runs an execution from its first step as if it were new, under its
// id and with its input. Serials go on, so that no id is given twice.
func Restart(s *state.State, c *command.RestartExecution) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// CheckRestartable rejects a completed execution whose definition sets restartable to false.
func CheckRestartable(s *state.State, c *state.Change) *command.Rejection {
	e := c.E
	if p := s.PlanOf(e); e.Status == types.Completed && !p.Restartable {
		return command.Reject(command.NotRestartable, "cannot restart execution ", e.ID.String(), ": it is COMPLETED, and its definition sets restartable to false").
			InConductor("Workflow: ", flow.ConductorName(s, e), ".", e.Status.String(), " is non-restartable")
	}
	return nil
}

// KeepFailedCompensations keeps the failed and remaining compensations across a restart; see flow.PrepareRestart.
func KeepFailedCompensations(s *state.State, c *state.Change) *command.Rejection {
	return flow.PrepareRestart(s, c.E, nil)
}

// FindLatestPlan sets c.Plan if the restart requests the latest definition.
func FindLatestPlan(s *state.State, c *state.Change) *command.Rejection {
	if !c.Body.(*command.RestartExecution).Latest {
		return nil
	}
	name := s.PlanOf(c.E).Name
	d, ok := flow.LookupInDomains(s, name, build.DeclaredVersion(s, c.Build, name, 0), c.E.Domains)
	if !ok {
		return flow.NoDefinition(s, name, 0)
	}
	c.Plan = d.Plan
	return nil
}

// BeginRestart resets the creation time and the variables, and runs the execution from its first step.
func BeginRestart(s *state.State, c *state.Change) {
	e := c.E
	dispatch.UnindexExecution(s, e)
	e.Created = s.Now
	dispatch.IndexExecution(s, e)
	e.Variables = state.RawData(admin.MarkSecrets(s, e, s.PlanOf(e).Variables))
	noteRepeat(s, e)
	c.E = repeatFromStart(s, e)
	s.Emit(command.Event{Kind: command.ExecutionRestarted, Exec: e.ID, Status: types.Running})
}

// repeatFromStart is beginAgain for a restart or a rerun. The new run does not receive the signals that were read, so
// their keys become free.
func repeatFromStart(s *state.State, e *state.Execution) *state.Execution {
	e = beginAgain(s, e, state.ReviveRestart)
	function.ReleaseSignalKeys(s, e, func(number uint32) bool { return !s.Inbox.Has(state.MessageKey(e.ID, number)) })
	return e
}

// beginAgain hides all records of an execution and lets it begin once they are gone.
func beginAgain(s *state.State, e *state.Execution, mode state.RevivalMode) *state.Execution {
	e = revive(s, e, mode, state.PhaseDelete)
	stream.RenewTrace(s, e)
	e.HideFrom, e.HideTo = 1, e.NextSerial
	before := e.Function
	e.NextSeq, e.Jumped, e.Function = 1, 0, flow.NewFunctionState(s.PlanOf(e))
	if before != nil && e.Function != nil { // The input may be unchanged.
		e.Function.InputOrigins, e.Function.CurrentOrigins = before.InputOrigins, before.CurrentOrigins
		e.Function.Application = before.Application
	}
	e.Open, e.OpenAll, e.PermBad = 0, 0, 0
	restartSaga(e)
	return e
}

// restartSaga marks the pending and held compensations of an execution for deletion, because it starts from the
// beginning. Failed and skipped ones remain.
func restartSaga(e *state.Execution) {
	if x := e.Saga; x != nil {
		x.Held, x.Obsolete, x.First, x.Failed, x.FirstOrphan = x.Skipped, true, 0, 0, 0
	}
}
