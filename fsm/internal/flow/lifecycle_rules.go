package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Several operations share the rules below. The other rules are in the file of their operation.

// FindIdle sets c.E to the execution of the change, or returns the rejection of IdleExecution.
func FindIdle(s *state.State, c *state.Change) (rej *command.Rejection) {
	c.E, rej = IdleExecution(s, c.ID)
	return rej
}

// IdleExecution finds an execution that a verb may change: nothing on it or above it is being
// swept.
func IdleExecution(s *state.State, id types.ExecID) (*state.Execution, *command.Rejection) {
	e, ok := s.Find(id)
	if !ok {
		return nil, state.NoExecution(id)
	}
	for x, depth := e, 0; depth <= state.MaxDepth; depth++ {
		if x.Sweep != state.SweepNone && !x.RevivalQueued() {
			return nil, BusyRejection(x)
		}
		if registry.AwaitsSchemaCheck(s, x) {
			return nil, command.Reject(command.Busy, "execution ", x.ID.String(), " is waiting for a schema validation; try again shortly").
				InVersion7("execution ", x.ID.String(), " waits until a payload is checked against its schema: ask again shortly")
		}
		if x.Parent.IsZero() {
			break
		}
		if x, ok = s.Find(x.Parent.Exec); !ok {
			break
		}
	}
	return e, nil
}

// BusyRejection refuses a verb while an execution is being swept.
func BusyRejection(e *state.Execution) *command.Rejection {
	if e.Faulted {
		return command.Reject(command.Busy, "an internal error interrupted the cleanup of execution ", e.ID.String(), "; resume it to try again").
			InVersion7("execution ", e.ID.String(), " cannot be swept, as the machine caught a fault in it: resume it to try again")
	}
	return command.Reject(command.Busy, "execution ", e.ID.String(), " is still processing a previous operation; try again shortly").
		InVersion7("execution ", e.ID.String(), " is being swept: ask again shortly")
}

// ConductorName is an execution as Conductor's messages name it.
func ConductorName(s *state.State, e *state.Execution) string {
	p := s.PlanOf(e)
	return command.Join(p.Name, ".", command.Itoa(int64(p.Version)), "/", e.ID.String())
}

// MakeMutable lets the later rules modify c.E.
func MakeMutable(s *state.State, c *state.Change) { c.E = s.Executions.Mut(c.E) }

// RefuseCompensated rejects a change if the execution has started to compensate.
func RefuseCompensated(s *state.State, c *state.Change) *command.Rejection {
	return RefusedByCompensation(s, c.E, c.Phrase())
}

// RefuseQueued rejects a change while the execution waits for admission.
func RefuseQueued(_ *state.State, c *state.Change) *command.Rejection {
	return dispatch.RefusedWhileQueued(c.E, c.Phrase())
}

// RefuseDelayed rejects a change while the execution waits for the end of its start delay.
func RefuseDelayed(_ *state.State, c *state.Change) *command.Rejection {
	return RefusedWhileDelayed(c.E, c.Phrase())
}

// RefuseKeyConflict rejects a change if the execution has a KeyConflict.
func RefuseKeyConflict(s *state.State, c *state.Change) *command.Rejection {
	return KeyConflict(s, c.E)
}

// FillDefaults adds the plan's defaults to the new input, or to the current one if the change has none. As in
// state.WithInputTemplate, an empty object stays empty.
func FillDefaults(s *state.State, c *state.Change) {
	defaults, input := c.NewPlan(s).InputDefaults, c.Input
	if defaults == nil {
		return
	}
	if len(input) == 0 {
		input = c.E.Input.Bytes()
	}
	if expr.Count(input) > 0 {
		c.Input = expr.Merge(admin.MarkSecrets(s, c.E, defaults), input)
	}
}

// RepairsFillDefaults is the State version from which a rerun, a restart and the upgrade of a function add input defaults.
const RepairsFillDefaults = command.Version18

// FillRepairDefaults adds the defaults if the change has a new input or selects a version.
func FillRepairDefaults(s *state.State, c *state.Change) {
	if s.Since(RepairsFillDefaults) && (len(c.Input) > 0 || c.Plan != 0) {
		FillDefaults(s, c)
	}
}

// ReplacePlan is the only function that replaces the plan of an execution.
func ReplacePlan(s *state.State, c *state.Change) {
	if c.Plan == 0 || c.Plan == c.E.Plan {
		return
	}
	p, _ := s.Plans.Get(c.Plan)
	s.Plans.Mut(p).Refs++
	registry.ReleasePlan(s, c.E.Plan)
	c.E.Plan = p.ID
	if c.Run != nil {
		c.Run.P = p.Compiled
	}
}

// Advice returns the text for the State version. The rejections of a bulk operation are stored, so old logs need the
// earlier advice.
func Advice(s *state.State, current, earlier string) string {
	if s.Since(command.RepairAdviceIsChecked) {
		return current
	}
	return earlier
}

// SafestRepair returns the end of a rejection that refers to the safest repair of e; see command.RepairReferral.
func SafestRepair(s *state.State, e *state.Execution, earlier string) string {
	return Advice(s, command.RepairReferral(e.ID), earlier)
}
