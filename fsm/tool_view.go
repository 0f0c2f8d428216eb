package fsm

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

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

// Tools returns the tools whose definitions' names are above after, in the order of those names.
//
//go:noinline
func (v View) Tools(after string) iter.Seq[Tool] {
	return func(yield func(Tool) bool) {
		s := stateOf(v)
		for name := s.firstDefinitionFrom(join(after, "\x00")); name != ""; name = s.firstDefinitionFrom(join(name, "\x00")) {
			if d, ok := s.lookup(name, 0); ok && s.isTool(d) && !yield(s.toolOf(d)) {
				return
			}
		}
	}
}

// Tool returns the tool with a name, and false if there is none.
func (v View) Tool(name string) (Tool, bool) {
	if same, ok := def.ToolName(name); ok && same == name {
		if found := stateOf(v).toolsNamed("", name); len(found) > 0 {
			return stateOf(v).toolOf(found[0]), true
		}
	}
	return Tool{}, false
}

// ToolProblems returns the problems for which registration would refuse p as a tool.
func (v View) ToolProblems(p *def.Plan) []def.Problem {
	if !p.Tool.Enabled {
		return nil
	}
	return toolProblems(p.Name, cmp.Or(stateOf(v).toolNameProblem(p.Name), stateOf(v).mergeSignature(p, nil).Problem))
}

func toolProblems(definition, problem string) []def.Problem {
	if problem == "" {
		return nil
	}
	return []def.Problem{{Path: "tool", Message: join(quote(definition), " cannot be a tool: ", problem)}}
}

// firstDefinitionFrom returns the lowest registered name that is not below name, or "".
func (s *State) firstDefinitionFrom(name string) string {
	for k := range s.definitions.From(definitionKey{name: name, version: math.MinInt32}) {
		return k.name
	}
	return ""
}

// toolsNamed returns the tools whose definitions are named prefix+rest, where each underscore in rest may be a dot.
// It follows only the prefixes of registered names, so it needs no index.
func (s *State) toolsNamed(prefix, rest string) []*definition {
	if !strings.HasPrefix(s.firstDefinitionFrom(prefix), prefix) {
		return nil
	}
	if word, tail, more := strings.Cut(rest, "_"); more {
		return append(s.toolsNamed(join(prefix, word, "."), tail), s.toolsNamed(join(prefix, word, "_"), tail)...)
	}
	if d, ok := s.lookup(join(prefix, rest), 0); ok && s.isTool(d) {
		return []*definition{d}
	}
	return nil
}

func (s *State) isTool(d *definition) bool {
	if p, _ := s.plans.Get(d.plan); p.compiled.Tool.Set {
		return p.compiled.Tool.Enabled && s.since(Tools)
	}
	return d.tool != nil
}

func (s *State) toolOf(d *definition) Tool {
	t := s.signatureOf(d)
	if function, ok := s.lookup(t.Plan.RequestTo, 0); ok && t.Plan.RequestStarts && t.Input == nil {
		t.Start = s.signatureOf(function).Input
	}
	t.Name, _ = def.ToolName(d.name)
	t.Problem = cmp.Or(s.toolNameProblem(d.name), t.Problem)
	return t
}

func (s *State) signatureOf(d *definition) Tool {
	p, _ := s.plans.Get(d.plan)
	return s.mergeSignature(p.compiled, d.tool)
}

// mergeSignature merges the description and the schemas of a definition with the declared ones.
func (s *State) mergeSignature(p *def.Plan, declared *ToolDeclaration) Tool {
	declared = cmp.Or(declared, &ToolDeclaration{})
	description, input, output := p.Signature()
	t := Tool{Plan: p, Description: cmp.Or(description, declared.Description)}
	if output == nil && t.Plan.Output == nil {
		output = def.InlineSchema(p.Name, []byte(declared.OutputSchema))
	}
	if output, _ = s.toolSchema(output); output != nil && !s.masksOutput(t.Plan, output) {
		t.Output = output
	}
	own := def.InlineSchema(p.Name, []byte(declared.InputSchema))
	if input == nil && t.Plan.RequestTo != "" {
		t.Payload, t.Problem = s.toolSchema(own)
		return t
	}
	switch t.Input, t.Problem = s.toolSchema(cmp.Or(input, own)); {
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
func (s *State) masksOutput(p *def.Plan, output *def.Schema) bool {
	return slices.ContainsFunc(s.maskedFieldsOfPlan(p), func(field string) bool {
		return field != "_secrets" && field != "_masked" || bytes.Contains(s.whole(output).Data, []byte(quote(field)))
	})
}

// toolSchema looks up a schema that a definition only names. It returns nil and a problem if the schema is unusable.
func (s *State) toolSchema(x *def.Schema) (_ *def.Schema, problem string) {
	if x == nil {
		return nil, ""
	}
	key := definitionKey{name: x.Name, version: x.Version}
	if found, ok := s.schemas.Get(key); ok && x.Data == nil && x.External == "" {
		x = found.parsed
	}
	if x.Data == nil || x.Type != def.SchemaJSON {
		return nil, join("its schema ", cut(x.String()), " must have the type JSON, and must be registered or have data")
	}
	if _, missing := s.partsOf(key, x); missing != nil {
		return nil, missing.Message
	}
	return x, ""
}

func (s *State) toolNameProblem(definition string) string {
	name, ok := def.ToolName(definition)
	if !ok {
		return join("its name must have 1 to ", itoa(def.MaxToolName), " letters, digits, dots, underscores and hyphens, and must not be ", def.ResultTool, " or ", def.CancelTool)
	}
	for _, other := range s.toolsNamed("", name) {
		if other.name != definition {
			return join(quote(other.name), " also has the tool name ", quote(name), "; rename one of them")
		}
	}
	return ""
}
