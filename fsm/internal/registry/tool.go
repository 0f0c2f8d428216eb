package registry

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A worker's tool declaration is stored beside the definition, not in it. The definition's own "pawl.tool",
// description and schemas take precedence, so a deployment never overwrites an operator's edit.

// Tool is the highest version of a definition, described as an MCP tool.
type Tool struct {
	Name        string
	Plan        *def.Plan
	Description string
	// Input describes the execution's input. A declared request has Payload and Start instead, which describe those
	// members of its input. Each schema may be nil. View.Whole adds the registered schemas that it refers to.
	Input, Payload, Start, Output *def.Schema
	// Problem is the reason why the tool cannot be called, or empty. Registration refuses such a tool, but a later
	// change can cause a problem, such as the deletion of its schema.
	Problem string
}

// IsTool reports whether a definition is exposed as an MCP tool.
func IsTool(s *state.State, d *state.Definition) bool {
	if p, _ := s.Plans.Get(d.Plan); p.Compiled.Tool.Set {
		return p.Compiled.Tool.Enabled && s.Since(command.Tools)
	}
	return d.Tool != nil
}

// ToolSignature returns the description and the schemas of a registered definition. It does not set Name or Start.
func ToolSignature(s *state.State, d *state.Definition) Tool {
	p, _ := s.Plans.Get(d.Plan)
	t := MergeToolSignature(s, p.Compiled, d.Tool)
	if d.Tool != nil && t.Description == d.Declared.OrZero().Description { // Only an operator's description overrides the tool's.
		t.Description = cmp.Or(d.Tool.Description, t.Description)
	}
	return t
}

// MergeToolSignature merges the description and the schemas of a definition with the declared ones.
func MergeToolSignature(s *state.State, p *def.Plan, declared *command.ToolDeclaration) Tool {
	declared = cmp.Or(declared, &command.ToolDeclaration{})
	description, input, output := p.Signature()
	t := Tool{Plan: p, Description: cmp.Or(description, declared.Description)}
	if output == nil && t.Plan.Output == nil {
		output = def.InlineSchema(p.Name, []byte(declared.OutputSchema))
	}
	if output, _ = toolSchema(s, output); output != nil && !masksOutput(s, t.Plan, output) {
		t.Output = output
	}
	own := def.InlineSchema(p.Name, []byte(declared.InputSchema))
	if input == nil && t.Plan.RequestTo != "" {
		t.Payload, t.Problem = toolSchema(s, own)
		return t
	}
	switch t.Input, t.Problem = toolSchema(s, cmp.Or(input, own)); {
	case t.Input == nil:
	case def.SchemaType(t.Input.Data) != "object":
		t.Problem = `its input schema must have "type": "object", because the arguments of a tool have names`
	case def.HasProperty(t.Input.Data, def.ToolKeyArgument):
		t.Problem = "the argument " + def.ToolKeyArgument + " is reserved; rename it"
	case input == nil && t.Plan.Entity != "" && def.HasProperty(t.Input.Data, def.EntityKeyField):
		t.Problem = "the argument " + def.EntityKeyField + " is reserved; rename it"
	}
	return t
}

// masksOutput reports whether a result may contain a masked value, which would not fit its schema. Every definition
// masks _secrets and _masked, so those count only if the schema names them.
func masksOutput(s *state.State, p *def.Plan, output *def.Schema) bool {
	return slices.ContainsFunc(s.MaskedFieldsOfPlan(p), func(field string) bool {
		return field != "_secrets" && field != "_masked" || bytes.Contains(BundleSchema(s, output).Data, []byte(command.Quote(field)))
	})
}

// toolSchema looks up a schema that a definition only names. It returns nil and a problem if the schema is unusable.
func toolSchema(s *state.State, x *def.Schema) (_ *def.Schema, problem string) {
	if x == nil {
		return nil, ""
	}
	key := state.DefinitionKey{Name: x.Name, Version: x.Version}
	if found, ok := s.Schemas.Get(key); ok && x.Data == nil && x.External == "" {
		x = found.Parsed
	}
	if x.Data == nil || x.Type != def.SchemaJSON {
		return nil, command.Join("its schema ", command.Truncate(x.String()), " must have the type JSON, and must be registered or have data")
	}
	if _, missing := partsOf(s, key, x); missing != nil {
		return nil, missing.Message
	}
	return x, ""
}

// ToolProblems converts the reason why a definition cannot be a tool to a list of problems. It returns nil for "".
func ToolProblems(definition, problem string) []def.Problem {
	if problem == "" {
		return nil
	}
	return []def.Problem{{Path: "tool", Message: command.Join(command.Quote(definition), " cannot be a tool: ", problem)}}
}

// FirstDefinitionFrom returns the lowest registered name that is not below name, or "".
func FirstDefinitionFrom(s *state.State, name string) string {
	for k := range s.Definitions.From(state.DefinitionKey{Name: name, Version: math.MinInt32}) {
		return k.Name
	}
	return ""
}

// SetToolCall records the MCP call that has started an execution. It does nothing if c is nil.
func SetToolCall(s *state.State, e *state.Execution, c *command.ToolCall) {
	if c != nil {
		s.Link(e, func(l *state.Links) { l.ToolCall = new(*c) })
	}
}

// IsCallOfTool reports whether an MCP call of the named definition has started e.
func IsCallOfTool(s *state.State, e *state.Execution, definition string) bool {
	return e.Links != nil && e.Links.ToolCall != nil && s.PlanOf(e).Name == definition
}
