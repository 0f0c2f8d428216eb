package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// SchemaInfo is a registered version of a schema as readers see it.
type SchemaInfo struct {
	*def.Schema
	Created, Updated types.Millis
}

// Schema gives a registered version; 0 means the highest.
func (v View) Schema(name string, version int32) (SchemaInfo, bool) {
	x, ok := StateOf(v).Schemas.Get(state.DefinitionKey{Name: name, Version: version})
	if version == 0 {
		_, x, ok = registry.NewestSchema(StateOf(v), name)
	}
	return schemaInfo(x), ok
}

// Schemas gives all registered versions by name and version.
//
//go:noinline
func (v View) Schemas() iter.Seq[SchemaInfo] {
	return infos(StateOf(v).Schemas.All(), schemaInfo)
}

// schemaInfo converts a stored schema to its public form.
func schemaInfo(x state.Schema) SchemaInfo {
	return SchemaInfo{Schema: x.Parsed, Created: x.Created, Updated: x.Updated}
}

// Whole gives a schema as it is checked: with those that it refers to, if there are any.
//
//go:noinline
func (v View) Whole(x *def.Schema) *def.Schema {
	return registry.BundleSchema(StateOf(v), x)
}

// Prove gives a command the proof that it needs as of the View. A start or a person's answer
// that does not match is refused with a *Rejection; other errors are those of checker.
func (v View) Prove(c *command.Command, checker registry.Checker) (*command.Command, error) {
	check, needed := v.SchemaCheckOf(c.Body)
	if !needed || check.Sum == c.Proof.Sum {
		return c, nil
	}
	list, err := checker(check.Schema, check.Payload)
	if err != nil {
		return nil, err
	}
	proven := *c
	proven.Proof = check.Proof(list)
	if len(list) > 0 && senderCanCorrect(StateOf(v), c.Body) && !v.HasDeclaredSchema(c.Body) { // see build.CheckDeclaredInput
		rej := command.BadField(check.What, proven.Proof.Fault)
		for _, p := range list {
			rej.Problems = append(rej.Problems, command.Problem{Path: registry.FieldPath(check.What, p.Path), Message: p.Message})
		}
		return nil, rej
	}
	return &proven, nil
}

// SchemaChecks gives what executions wait for to be checked.
//
//go:noinline
func (v View) SchemaChecks() iter.Seq[registry.SchemaCheck] {
	return func(yield func(registry.SchemaCheck) bool) {
		for id, q := range StateOf(v).Questions.All() {
			e, ok := StateOf(v).Find(id.Exec)
			switch {
			case !ok || q.Passed:
			case id.Serial != 0:
				if t, found := StateOf(v).FindTask(id); found && !e.Over(t) && !yield(registry.PendingTaskCheck(StateOf(v), t, q)) {
					return
				}
			case e.Status == types.Running && !yield(registry.PendingExecutionCheck(StateOf(v), e, q)):
				return
			}
		}
	}
}

// SchemaCheckOf gives what has to be checked before the machine takes a command.
func (v View) SchemaCheckOf(b command.Body) (registry.SchemaCheck, bool) {
	switch c := apply.CanonicalBody(StateOf(v), b).(type) {
	case *command.StartExecution:
		if p, rej := flow.PlanToStart(StateOf(v), c); rej == nil {
			if check, needed := build.DeclaredInputCheck(StateOf(v), p, c); needed {
				return check, true
			}
			return registry.InputCheck(StateOf(v), p, c.Input)
		}
	case *command.RerunExecution, *command.UpgradeExecution, *command.Bulk:
		return repair.NewInputCheck(StateOf(v), c, false)
	case *command.ResolveCall:
		return function.ResolvedResultCheck(StateOf(v), c)
	case *command.ResolveParked:
		return function.ParkedResultCheck(StateOf(v), c)
	case *command.CompleteTask:
		if t, ok := StateOf(v).FindTask(c.Task); ok && t.Open() {
			return registry.OutputCheck(StateOf(v), t, c.Output)
		}
	case *command.UpdateTask:
		if t, rej := flow.TaskToUpdate(StateOf(v), c); rej == nil && t.Open() && c.Status == types.TaskStatusCompleted {
			return registry.OutputCheck(StateOf(v), t.Bare(c.Replace), c.Output)
		}
	case *command.Signal:
		if t, rej := flow.SignaledTask(StateOf(v), c); rej == nil && c.EffectiveStatus() == types.TaskStatusCompleted {
			return registry.OutputCheck(StateOf(v), t, c.Output)
		}
	}
	return registry.SchemaCheck{}, false
}

// HasDeclaredSchema reports whether b is a start whose input must match a schema that its function declares in code.
func (v View) HasDeclaredSchema(b command.Body) bool {
	c, ok := b.(*command.StartExecution)
	if !ok || len(c.Definition) > 0 {
		return false
	}
	p, rej := flow.PlanToStart(StateOf(v), c)
	return rej == nil && build.DeclaredSchema(StateOf(v), p, c) != ""
}

// senderCanCorrect reports whether a payload that does not match its schema is refused, so that its
// sender can correct it. The output of a worker fails its task instead.
func senderCanCorrect(s *state.State, b command.Body) bool {
	switch c := b.(type) {
	case *command.StartExecution, *command.RerunExecution, *command.UpgradeExecution, *command.ResolveParked, *command.ResolveCall:
		return true
	case *command.UpdateTask:
		t, rej := flow.TaskToUpdate(s, c)
		return rej == nil && s.NodeOf(s.ExecOf(t), t.Node).Kind == def.Human
	}
	return false
}
