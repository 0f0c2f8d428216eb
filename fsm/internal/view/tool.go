package view

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/types"
)

// Tools returns the tools whose definitions' names are above after, in the order of those names.
//
//go:noinline
func (v View) Tools(after string) iter.Seq[registry.Tool] {
	return func(yield func(registry.Tool) bool) {
		s := StateOf(v)
		for name := registry.FirstDefinitionFrom(s, command.Join(after, "\x00")); name != ""; name = registry.FirstDefinitionFrom(s, command.Join(name, "\x00")) {
			if d, ok := build.LookupDefinition(s, name, 0); ok && registry.IsTool(s, d) && !yield(build.ToolOf(s, d)) {
				return
			}
		}
	}
}

// Tool returns the tool with a name, and false if there is none.
func (v View) Tool(name string) (registry.Tool, bool) {
	if same, ok := def.ToolName(name); ok && same == name {
		if found := build.ToolsNamed(StateOf(v), "", name); len(found) > 0 {
			return build.ToolOf(StateOf(v), found[0]), true
		}
	}
	return registry.Tool{}, false
}

// ToolProblems returns the problems for which registration would refuse p as a tool.
func (v View) ToolProblems(p *def.Plan) []def.Problem {
	if !p.Tool.Enabled {
		return nil
	}
	return registry.ToolProblems(p.Name, cmp.Or(build.ToolNameProblem(StateOf(v), p.Name), registry.MergeToolSignature(StateOf(v), p, nil).Problem))
}

// ToolCall returns the call that has started an execution, and false if the execution is not that of a tool call.
func (v View) ToolCall(id types.ExecID) (command.ToolCall, bool) {
	if e, ok := StateOf(v).Find(id); ok && e.Links != nil && e.Links.ToolCall != nil {
		return *e.Links.ToolCall, true
	}
	return command.ToolCall{}, false
}
