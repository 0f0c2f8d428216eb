package build

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// These functions register and look up MCP tools. They cannot be in the package registry, because they use the default
// version of a definition, which depends on the current build.

// RegisterTools stores the declarations of a function and of its requests. Requests have no versions, so only the
// highest version of the function changes them. A request that the code no longer declares stops being a tool.
func RegisterTools(s *state.State, c *command.RegisterFunction) *command.Rejection {
	if !c.DeclaresTools() {
		return nil
	}
	if rej := declareTool(s, c.Name, c.Version, c.Tool); rej != nil {
		return rej
	}
	if highest, _ := HighestPlan(s, c.Name); c.Version < highest.Version {
		return nil
	}
	for _, p := range s.RequestPlans(c.Name) {
		var declared *command.ToolDeclaration
		if i := slices.IndexFunc(c.Requests, func(d command.RequestDeclaration) bool { return d.Name == p.RequestName() }); i >= 0 {
			declared = c.Requests[i].Tool
		} else if c.Tool != nil {
			declared = &command.ToolDeclaration{}
		}
		if rej := declareTool(s, p.Name, p.Version, declared); rej != nil {
			return rej
		}
	}
	return nil
}

// declareTool replaces the declaration of a registered version, unless declared is nil.
func declareTool(s *state.State, name string, version int32, declared *command.ToolDeclaration) *command.Rejection {
	d, _ := LookupDefinition(s, name, version)
	if !d.ToolDiffers(declared) {
		return nil
	}
	s.Spend(1 + (len(declared.InputSchema)+len(declared.OutputSchema))/state.CompileUnit)
	d = s.Definitions.Mut(d)
	if d.Tool, d.Updated = nil, s.Now; declared.Enabled {
		d.Tool = new(*declared)
	}
	s.Emit(command.Event{Kind: command.DefinitionPut, Ref: name})
	return CheckTool(s, d.Key())
}

// InheritedTool returns the declaration for a new version of a function, until its worker sends one.
func InheritedTool(s *state.State, p *def.Plan) *command.ToolDeclaration {
	if d, ok := LookupDefinition(s, p.Name, 0); ok && p.Function {
		return d.Tool
	}
	return nil
}

// CheckTool rejects a registered version that is a tool and cannot be called.
func CheckTool(s *state.State, key state.DefinitionKey) *command.Rejection {
	d, _ := s.Definitions.Get(key)
	if !registry.IsTool(s, d) || s.FunctionMocks {
		return nil
	}
	if t := ToolOf(s, d); t.Problem != "" {
		return command.Invalid(registry.ToolProblems(key.Name, t.Problem))
	}
	return nil
}

// KeepToolEdits adds an operator's edits to a function's definition that omits them: the member "pawl", and for a
// new version of a tool also the description.
func KeepToolEdits(s *state.State, p *def.Plan, source []byte) []byte {
	highest, _ := HighestPlan(s, p.Name)
	if !highest.Function || !s.Since(command.Tools) {
		return source
	}
	if _, given := expr.Get(source, "pawl"); !given && highest.Tool.Set {
		source = def.CopySettings(source, highest.Source, "pawl")
	}
	d, _ := LookupDefinition(s, p.Name, 0)
	if d.Declared != nil && d.Declared.Description == def.DescriptionOf(highest.Source) { // It is not an operator's edit.
		return source
	}
	if _, given := expr.Get(source, "description"); !given && p.Version > highest.Version && (d.Tool != nil || highest.Tool.Set) {
		source = def.CopySettings(source, highest.Source, "description")
	}
	return source
}

// ToolOf describes a definition as an MCP tool, including its name and any problem that prevents calls.
func ToolOf(s *state.State, d *state.Definition) registry.Tool {
	t := registry.ToolSignature(s, d)
	if function, ok := LookupDefinition(s, t.Plan.RequestTo, 0); ok && t.Plan.RequestStarts && t.Input == nil {
		t.Start = registry.ToolSignature(s, function).Input
	}
	t.Name, _ = def.ToolName(d.Name)
	t.Problem = cmp.Or(ToolNameProblem(s, d.Name), t.Problem)
	return t
}

// ToolNameProblem returns the reason why a definition's tool name is invalid or already used, or "".
func ToolNameProblem(s *state.State, definition string) string {
	name, ok := def.ToolName(definition)
	if !ok {
		return command.Join("its name must have 1 to ", command.Itoa(def.MaxToolName), " letters, digits, dots, underscores and hyphens, and must not be ", def.ResultTool, " or ", def.CancelTool)
	}
	for _, other := range ToolsNamed(s, "", name) {
		if other.Name != definition {
			return command.Join(command.Quote(other.Name), " also has the tool name ", command.Quote(name), "; rename one of them")
		}
	}
	return ""
}

// ToolsNamed returns the tools whose definitions are named prefix+rest, where each underscore in rest may be a dot.
// It follows only the prefixes of registered names, so it needs no index.
func ToolsNamed(s *state.State, prefix, rest string) []*state.Definition {
	if !strings.HasPrefix(registry.FirstDefinitionFrom(s, prefix), prefix) {
		return nil
	}
	if word, tail, more := strings.Cut(rest, "_"); more {
		return append(ToolsNamed(s, command.Join(prefix, word, "."), tail), ToolsNamed(s, command.Join(prefix, word, "_"), tail)...)
	}
	if d, ok := LookupDefinition(s, command.Join(prefix, rest), 0); ok && registry.IsTool(s, d) {
		return []*state.Definition{d}
	}
	return nil
}
