package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// DefinitionInfo is a registered workflow definition.
type DefinitionInfo struct {
	Name    string
	Version int32
	Created types.Millis
	Updated types.Millis
	Source  []byte // as registered
	// DeclaredSchema is the input schema that a function declares in code, or "".
	DeclaredSchema string
}

// TaskTypeInfo is a registered task type.
type TaskTypeInfo struct {
	Name    string
	Created types.Millis
	Updated types.Millis
	Source  []byte // as registered
}

// Definition gives a registered version; 0 means the highest.
func (v View) Definition(name string, version int32) (DefinitionInfo, bool) {
	d, ok := build.LookupDefinition(StateOf(v), name, version)
	if !ok {
		return DefinitionInfo{}, false
	}
	return v.definition(d), true
}

// Definitions gives all registered versions by name and version.
//
//go:noinline
func (v View) Definitions() iter.Seq[DefinitionInfo] {
	return infos(StateOf(v).Definitions.All(), v.definition)
}

func (v View) definition(d *state.Definition) DefinitionInfo {
	p, _ := StateOf(v).Plans.Get(d.Plan)
	return DefinitionInfo{Name: d.Name, Version: d.Version, Created: d.Created, Updated: d.Updated, Source: p.Source.Raw, DeclaredSchema: d.Declared.OrZero().InputSchema}
}

// Compile compiles a definition as command.PutDefinition would as of the View, or as
// command.StartExecution with mayBeEmpty. It gives the plan or everything that is wrong.
func (v View) Compile(source []byte, mayBeEmpty bool) (*def.Plan, []def.Problem) {
	compile := deploy.DefinitionCompiler(StateOf(v))
	if mayBeEmpty {
		compile = def.CompileInline
	}
	return registry.CompileDefinition(StateOf(v), source, compile)
}

// TaskType gives a registered task type.
func (v View) TaskType(name string) (TaskTypeInfo, bool) {
	t, ok := StateOf(v).TaskTypes.Get(name)
	if !ok {
		return TaskTypeInfo{}, false
	}
	return taskTypeInfo(t), true
}

// TaskTypes gives all registered task types by name.
//
//go:noinline
func (v View) TaskTypes() iter.Seq[TaskTypeInfo] {
	return infos(StateOf(v).TaskTypes.All(), taskTypeInfo)
}

func taskTypeInfo(t *state.TaskType) TaskTypeInfo {
	return TaskTypeInfo{Name: t.Name, Created: t.Created, Updated: t.Updated, Source: t.Parsed.Source}
}
