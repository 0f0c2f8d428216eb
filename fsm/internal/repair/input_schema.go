package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A rerun or an upgrade can replace the input of an execution. The new input must match the input schema, like the
// input of a start.

// CheckSchema is CheckNewInput as a lifecycle rule.
func CheckSchema(s *state.State, c *state.Change) *command.Rejection { return CheckNewInput(s, c.Body) }

// CheckNewInput rejects a rerun or an upgrade whose input has not been validated, or does not match the schema.
func CheckNewInput(s *state.State, b command.Body) *command.Rejection {
	check, needed := NewInputCheck(s, b, s.Scratch.SharedData)
	if !needed {
		return nil
	}
	if rej := registry.RequireProof(s, &check); rej != nil {
		return rej
	}
	if _, bulk := b.(*command.Bulk); !bulk && s.Scratch.Proof.Fault != "" { // a Bulk reports it for each execution
		return command.BadField(check.What, s.Scratch.Proof.Fault)
	}
	return nil
}

// NewInputCheck returns the schema check that a rerun or an upgrade needs. A command carries one proof, so a Bulk
// uses the check of its first execution that has a schema. If the input is shared by several executions, a rerun checks it
// without their defaults, which may differ.
func NewInputCheck(s *state.State, b command.Body, shared bool) (registry.SchemaCheck, bool) {
	if !s.Since(dispatch.UniformAdmission) || s.Scratch.DryRun {
		return registry.SchemaCheck{}, false
	}
	if !shared {
		b = withHiddenValues(s, b)
	}
	switch c := b.(type) {
	case *command.RerunExecution:
		if c.AsResult {
			return resultCheck(s, c)
		}
		if e, ok := s.Find(c.Exec); ok && len(c.WorkflowInput) > 0 {
			if s.Since(flow.RepairsFillDefaults) && !shared {
				return registry.InputCheck(s, s.PlanOf(e), c.WorkflowInput)
			}
			return registry.NewSchemaCheck(s, s.PlanOf(e).InputSchema, "input", state.RawData(c.WorkflowInput))
		}
	case *command.UpgradeExecution:
		if e, ok := s.Find(c.Exec); ok && len(c.Input) > 0 {
			if p, rej := flow.PlanToStart(s, &command.StartExecution{Name: s.PlanOf(e).Name, Version: c.Version}); rej == nil {
				return registry.InputCheck(s, p, c.Input)
			}
		}
	case *command.Bulk:
		if len(c.Input) == 0 {
			break
		}
		for _, id := range c.IDs {
			if check, needed := NewInputCheck(s, c.CommandFor(id), len(c.IDs) > 1); needed {
				return check, true
			}
		}
	}
	return registry.SchemaCheck{}, false
}

// withHiddenValues returns a rerun or an upgrade with the data that KeepHiddenValues will produce. It returns nil if that
// rule will reject the command, so that a schema error about a placeholder does not replace the rejection.
func withHiddenValues(s *state.State, b command.Body) command.Body {
	c, found := CommandChange(b), false
	if c.E, found = s.Find(c.ID); !found || !s.Since(repairsKeepHiddenValues) {
		return b
	}
	if c.Op == state.OpRerun && !rerunCommand(&c).Task.IsZero() {
		c.From, _ = FindTaskInTree(s, rerunCommand(&c), c.E)
	}
	if KeepHiddenValues(s, &c) != nil {
		return nil
	}
	b = command.CloneBody(b)
	switch command := b.(type) {
	case *command.RerunExecution:
		command.WorkflowInput, command.TaskInput = c.Input, c.TaskInput
	case *command.UpgradeExecution:
		command.Input = c.Input
	}
	return b
}
