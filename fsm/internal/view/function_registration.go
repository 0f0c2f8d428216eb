package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// KeptSettings returns the settings that a function keeps although a definition of it omits them.
func (v View) KeptSettings(source []byte) (names []string) {
	if !def.IsFunction(source) {
		return nil
	}
	if p, _ := def.Compile(source); p != nil && deploy.SharesSettings(StateOf(v), p) {
		_, names = def.KeepSettings(p.Source, deploy.CurrentSettings(StateOf(v), p.Name, p.Version))
	}
	return names
}

// OverriddenSettings names the settings of a registration that an operator's edit of the definition overrides.
//
//go:noinline
func (v View) OverriddenSettings(c *command.RegisterFunction) []string {
	return deploy.OverriddenSettings(StateOf(v), c)
}

// VersionOutsideDomain returns the highest version of a function that a worker outside a domain has registered, or 0.
//
//go:noinline
func (v View) VersionOutsideDomain(function, domain string) int32 {
	return trigger.VersionOutsideDomain(StateOf(v), function, domain)
}

// RestrictToDomain returns a registration without the changes that its domain may not make, and describes each of them.
// The function's version must exist. It does not modify c.
//
//go:noinline
func (v View) RestrictToDomain(c *command.RegisterFunction) (allowed *command.RegisterFunction, skipped []string) {
	return deploy.RestrictToDomain(StateOf(v), c)
}

// SkipsStepDefaults reports whether a command differs from options that its domain may not change. A step without
// options has no record, so it belongs to the workers without a domain once their queue has had a task.
//
//go:noinline
func (v View) SkipsStepDefaults(c *command.SetStepDefaults) bool {
	return deploy.SkipsStepDefaults(StateOf(v), c)
}

// PlanStepDefaults reports whether a valid command would change the task type. If a document takes precedence,
// it also returns the declared fields that the document omits or sets to another value.
//
//go:noinline
func (v View) PlanStepDefaults(c *command.SetStepDefaults) (changes bool, overridden []string) {
	return deploy.PlanStepDefaults(StateOf(v), c)
}

// PlanTriggers returns the effect of a valid command, regardless of its MayChange.
//
//go:noinline
func (v View) PlanTriggers(c *command.SetTriggers) (plan trigger.TriggerPlan) {
	return trigger.PlanChanges(StateOf(v), c)
}

// Triggers returns the triggers of a function, ordered by name.
//
//go:noinline
func (v View) Triggers(function string) (list []trigger.TriggerInfo) {
	return trigger.Declarations(StateOf(v), function)
}

// DeclaresNewFields reports whether a registration changes the input declaration of a function to one that it has not had before.
//
//go:noinline
func (v View) DeclaresNewFields(c *command.RegisterFunction) bool {
	return build.DeclaresNewFields(StateOf(v), c)
}

// ChangesFields reports whether a valid command would change State.
//
//go:noinline
func (v View) ChangesFields(c *command.DeclareFields) bool {
	return deploy.ChangesFields(StateOf(v), c)
}

// RemovedFunctions returns the forward-only functions that the deployed version of some code serves, and that the code lacks.
// A function is in uncertain instead of removed if another program may serve it. connected lists the programs of the connected workers.
//
//go:noinline
func (v View) RemovedFunctions(code command.Program, connected []command.Program) (removed, uncertain []string) {
	return deploy.RemovedFunctions(StateOf(v), code, connected)
}
