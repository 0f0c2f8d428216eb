package view

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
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

// AdoptedExecutions returns the open executions of a function that an unnamed worker has begun, and that belong to an
// application only because it owns the function.
func (v View) AdoptedExecutions(function, app string) (ids []types.ExecID) {
	s := StateOf(v)
	for e := range v.openExecutionsIn(function, app) {
		if t, ok := s.FunctionTask(e); ok && t.Polls+t.Retry > 0 && s.RecordedApplication(e) == "" {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// CheckApplicationDeletion refuses to delete an application if one of its executions would continue in another one, whose
// steps and compensations may differ.
func (v View) CheckApplicationDeletion(app string) *command.Rejection {
	for _, n := range v.DeclaredBy(app) {
		d, _ := v.Declarers(n)
		if n.Step || d.Owner == "" || d.Owner == app {
			continue
		}
		const isRight = "that application has the right code for it"
		for e := range v.openExecutionsIn(n.Name, app) {
			return command.Reject(command.Conflict, "the open executions of ", command.Quote(n.Name), " in application ", command.Quote(app), ", such as ", e.ID.String(),
				", would run the steps and compensations of application ", command.Quote(d.Owner), "; keep a worker with the name until they have finished").
				Advise(", or if ", isRight, ", move each one as with ", state.AdviseMove(e.ID, cmp.Or(StateOf(v).ManagingBuild(n.Name), d.Owner)).If(isRight))
		}
	}
	return nil
}

// openExecutionsIn returns the open executions of a function that belong to a named application, oldest first.
func (v View) openExecutionsIn(function, app string) iter.Seq[*state.Execution] {
	return func(yield func(*state.Execution) bool) {
		s := StateOf(v)
		var spans []span
		for _, status := range []types.Status{types.Running, types.Paused} {
			spans = append(spans, span{kind: spanStatus, status: status, text: function, hi: math.MaxInt64})
		}
		w := v.walkSpans(spans, true, state.TimeKey{})
		for k, more := w.next(); more; k, more = w.next() {
			if e, ok := s.Find(k.Exec); ok && s.ApplicationOf(e) == app && !yield(e) {
				return
			}
		}
	}
}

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
