package view

import (
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// NamedApplications returns the names of the named applications, in ascending order.
func (v View) NamedApplications() (names []string) {
	for _, name := range StateOf(v).NamedApplications.All() {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// FindApplication rejects a name that no named application has.
//
//go:noinline
func (v View) FindApplication(name string) *command.Rejection {
	return build.FindApplication(StateOf(v), name)
}

// ApplicationAmong returns the named application among the callers of a worker, or "".
//
//go:noinline
func (v View) ApplicationAmong(callers []command.CallerID) string {
	return StateOf(v).ApplicationName(command.ApplicationAmong(callers))
}

// DeclaredBy returns the functions and steps that a named application declares.
//
//go:noinline
func (v View) DeclaredBy(app string) []state.CodeName { return deploy.DeclaredBy(StateOf(v), app) }

// Declarers returns the named applications that declare a name, and whether there is any. If a build owns the name, its
// application is the owner. The result is read only.
//
//go:noinline
func (v View) Declarers(n state.CodeName) (state.Declarers, bool) {
	d, named := StateOf(v).Declarers.Get(n)
	if pinned := StateOf(v).OwnerOf(n); pinned != "" {
		d.Owner = pinned
	}
	return d, named
}

// ChangesSteps reports whether a command would change State.
//
//go:noinline
func (v View) ChangesSteps(c *command.DeclareSteps) bool { return deploy.ChangesSteps(StateOf(v), c) }

// StepRecords returns the recorded facts of all steps.
//
//go:noinline
func (v View) StepRecords() iter.Seq2[state.StepKey, state.StepRecord] {
	return StateOf(v).StepRecords.All()
}

// FunctionsWithTriggers returns the functions without a current build that have a declared trigger, in ascending order.
func (v View) FunctionsWithTriggers() (functions []string) {
	s := StateOf(v)
	for k := range s.Triggers.All() {
		if s.ManagingBuild(k.Function) == "" {
			functions = append(functions, k.Function)
		}
	}
	return slices.Compact(functions)
}

// PromotedBuildHas reports whether the current build or the canary of an application declares a name.
//
//go:noinline
func (v View) PromotedBuildHas(app string, n state.CodeName) bool {
	return build.PromotedBuildHas(StateOf(v), app, n)
}

// IsGuest reports whether a function has another owner than a worker without a build. app is the worker's application, or "".
//
//go:noinline
func (v View) IsGuest(function, app string) bool { return StateOf(v).IsGuest(function, app) }

// EntityTypesOf returns the entity types of the methods among some functions.
func (v View) EntityTypesOf(functions []string) (types []string) {
	for _, name := range functions {
		if p, _ := build.HighestPlan(StateOf(v), name); p.Entity != "" && !slices.Contains(types, p.Entity) {
			types = append(types, p.Entity)
		}
	}
	return types
}

// HasPinnedBuild reports whether a pinned build of an application is current. It has then replaced the named program.
//
//go:noinline
func (v View) HasPinnedBuild(app string) bool {
	a, _ := StateOf(v).Applications.Get(app)
	return !build.UsesPlainQueues(a.Current)
}

// HasBeenNamed reports whether a named application has adopted an unnamed program.
//
//go:noinline
func (v View) HasBeenNamed(p *command.Program) bool { return build.HasBeenNamed(StateOf(v), p) }
