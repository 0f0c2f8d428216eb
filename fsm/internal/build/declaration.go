package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// CodeOf returns the declarations of a build. They are empty for NoBuild and for a name that is not registered.
func CodeOf(s *state.State, build string) state.BuildCode {
	c, _ := s.BuildCode.Get(build)
	return c
}

// DeclaredVersion returns the version in which a build runs a function, or 0 if it cannot. Version 0 selects the highest.
func DeclaredVersion(s *state.State, build, function string, version int32) int32 {
	if command.IsNoBuild(build) && s.OwnerOf(state.CodeName{Name: function}) == ApplicationOf(build) {
		return PlainVersion(s, function, version)
	}
	if x := CodeOf(s, build).Function(function, version); x != nil {
		if d, ok := s.Definitions.Get(state.DefinitionKey{Name: function, Version: x.Version}); ok && IsFunction(s, d) {
			return x.Version
		}
	}
	return 0
}

// declaresStep reports whether a build serves a step. Workers without a build do not list their steps, so they are
// expected to serve all steps of their application.
func declaresStep(s *state.State, build, name string) bool {
	n := state.CodeName{Name: name, Step: true}
	return CodeOf(s, build).Has(n) || command.IsNoBuild(build) && s.OwnerOf(n) == ApplicationOf(build)
}

// declaresEntity reports whether a build has any method of an entity type.
func declaresEntity(s *state.State, build, entityType string) bool {
	x, _ := s.EntityTypes.Get(entityType)
	s.Spend(len(x.Methods) / state.TasksReadPerUnit)
	return slices.ContainsFunc(x.Methods, func(method string) bool {
		return DeclaredVersion(s, build, command.Join(entityType, ".", method), 0) != 0
	})
}

// DeclaresStrict reports whether the code that receives e declares the function d as strict.
func DeclaresStrict(s *state.State, e *state.Execution, d *state.Definition) bool {
	build, version := e.Build(), d.Version
	if target, ok := s.Executions.Get(e.RequestLinks().Target); ok && target.Build() != "" {
		build, version = target.Build(), s.PlanOf(target).Version
	}
	if !s.Builds.Has(build) {
		build = s.ManagingBuild(d.Name)
	}
	if x := CodeOf(s, build).Function(d.Name, version); x != nil {
		return x.Strict
	}
	return d.Strict
}

// TypeOfTask is TypeOf for a task that may be in the queue of a build. The options in that build's code replace those
// in the code of other workers. A task type from a document takes precedence over both.
func TypeOfTask(s *state.State, t *state.Task, n *def.Node) *def.TaskType {
	if !s.HasBuilds() || n.Embedded != nil || n.Type == def.FunctionType {
		return s.TypeOf(n)
	}
	q, queued := s.Queues.Get(t.Queue)
	if !queued || q.Build == "" {
		return s.TypeOf(n)
	}
	if HasTaskTypeDocument(s, n.Name) {
		return s.TypeOf(n)
	}
	if x, _ := CodeOf(s, q.Build).Step(n.Name); x.Options != nil {
		return x.Options.For(n)
	}
	return state.DefaultType(n)
}

// DeclaresForwardOnly reports whether the code that will run a new function is registered as forward-only.
func DeclaresForwardOnly(s *state.State, e *state.Execution) bool {
	p := s.PlanOf(e)
	if build := e.Build(); !UsesPlainQueues(build) {
		x := CodeOf(s, build).Function(p.Name, p.Version)
		return x != nil && x.ForwardOnly
	}
	d, ok := s.Definitions.Get(state.DefinitionKey{Name: p.Name, Version: p.Version})
	return ok && d.ForwardOnly
}
