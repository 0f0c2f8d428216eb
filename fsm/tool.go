package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A worker's tool declaration is stored beside the definition, not in it. The definition's own "pawl.tool",
// description and schemas take precedence, so a deployment never overwrites an operator's edit.

// Tools is the State version from which definitions can be MCP tools.
const Tools = Version17

// These limits keep a tool small enough for a model's context.
const (
	MaxToolDescription = 16 << 10
	MaxToolSchema      = 64 << 10
)

// ToolDeclaration describes a function, a method or a request as an MCP tool.
type ToolDeclaration struct {
	Enabled     bool // false deletes an earlier declaration
	Description string
	// InputSchema and OutputSchema are optional JSON Schemas. The input of a request is its payload.
	InputSchema, OutputSchema string
}

func (d *ToolDeclaration) fields(f *store.Codec) {
	f.Flag(1, &d.Enabled)
	store.Str(f, 2, &d.Description)
	store.Str(f, 3, &d.InputSchema)
	store.Str(f, 4, &d.OutputSchema)
}

func (d *ToolDeclaration) validate(field string) *Rejection {
	switch {
	case d == nil:
		return nil
	case len(d.Description) > MaxToolDescription:
		return tooLarge(join(field, ".description"), len(d.Description), MaxToolDescription)
	}
	return first(checkText(join(field, ".description"), d.Description),
		checkToolSchema(join(field, ".input_schema"), d.InputSchema), checkToolSchema(join(field, ".output_schema"), d.OutputSchema))
}

func checkToolSchema(field, schema string) *Rejection {
	if len(schema) > MaxToolSchema {
		return tooLarge(field, len(schema), MaxToolSchema)
	}
	return checkObject(field, []byte(schema))
}

func (c *RegisterFunction) declaresTools() bool {
	return c.Tool != nil || slices.ContainsFunc(c.Requests, func(d RequestDeclaration) bool { return d.Tool != nil })
}

func (c *RegisterFunction) validateTools() *Rejection {
	rej := c.Tool.validate("tool")
	for i, d := range c.Requests {
		rej = first(rej, d.Tool.validate(join("requests[", itoa(int64(i)), "].tool")))
	}
	return rej
}

// registerTools stores the declarations of a function and of its requests. Requests have no versions, so only the
// highest version of the function changes them. A request that the code no longer declares stops being a tool.
func (s *State) registerTools(c *RegisterFunction) *Rejection {
	if !c.declaresTools() {
		return nil
	}
	if rej := s.declareTool(c.Name, c.Version, c.Tool); rej != nil {
		return rej
	}
	if highest, _ := s.highestPlan(c.Name); c.Version < highest.Version {
		return nil
	}
	for _, p := range s.requestPlans(c.Name) {
		var declared *ToolDeclaration
		if i := slices.IndexFunc(c.Requests, func(d RequestDeclaration) bool { return d.Name == p.RequestName() }); i >= 0 {
			declared = c.Requests[i].Tool
		} else if c.Tool != nil {
			declared = &ToolDeclaration{}
		}
		if rej := s.declareTool(p.Name, p.Version, declared); rej != nil {
			return rej
		}
	}
	return nil
}

// declareTool replaces the declaration of a registered version, unless declared is nil.
func (s *State) declareTool(name string, version int32, declared *ToolDeclaration) *Rejection {
	d, _ := s.lookup(name, version)
	if !d.toolDiffers(declared) {
		return nil
	}
	s.spend(1 + (len(declared.InputSchema)+len(declared.OutputSchema))/compileUnit)
	d = s.definitions.Mut(d)
	if d.tool, d.updated = nil, s.now; declared.Enabled {
		d.tool = new(*declared)
	}
	s.emit(Event{Kind: DefinitionPut, Ref: name})
	return s.checkTool(d.Key())
}

// toolDiffers reports whether a declaration would change the tool of a version.
func (d *definition) toolDiffers(declared *ToolDeclaration) bool {
	return declared != nil && (d.tool == nil && declared.Enabled || d.tool != nil && *d.tool != *declared)
}

// changesTool reports whether the registration of an existing version still needs an audit record.
func changesTool(b Body, events []Event) bool {
	c, ok := b.(*RegisterFunction)
	return ok && c.declaresTools() && len(events) > 0
}

// inheritedTool returns the declaration for a new version of a function, until its worker sends one.
func (s *State) inheritedTool(p *def.Plan) *ToolDeclaration {
	if d, ok := s.lookup(p.Name, 0); ok && p.Function {
		return d.tool
	}
	return nil
}

// checkTool rejects a registered version that is a tool and cannot be called.
func (s *State) checkTool(key definitionKey) *Rejection {
	d, _ := s.definitions.Get(key)
	if !s.isTool(d) || s.functionMocks {
		return nil
	}
	if t := s.toolOf(d); t.Problem != "" {
		return Invalid(toolProblems(key.name, t.Problem))
	}
	return nil
}

// keepToolEdits adds an operator's edits to a function's definition that omits them: the member "pawl", and for a
// new version of a tool also the description.
func (s *State) keepToolEdits(p *def.Plan, source []byte) []byte {
	highest, _ := s.highestPlan(p.Name)
	if !highest.Function || !s.since(Tools) {
		return source
	}
	if _, given := expr.Get(source, "pawl"); !given && highest.Tool.Set {
		source = def.CopySettings(source, highest.Source, "pawl")
	}
	d, _ := s.lookup(p.Name, 0)
	if _, given := expr.Get(source, "description"); !given && p.Version > highest.Version && (d.tool != nil || highest.Tool.Set) {
		source = def.CopySettings(source, highest.Source, "description")
	}
	return source
}

// shareToolOption copies "pawl.tool" to all versions of a function, so that a rollback cannot enable a disabled tool.
func (s *State) shareToolOption(from *def.Plan) *Rejection {
	if !s.since(Tools) {
		return nil
	}
	versions := slices.Collect(s.functionVersions(from.Name, maxScannedVersions))
	if !slices.ContainsFunc(versions, func(p *def.Plan) bool { return p.Tool.Set != from.Tool.Set || p.Tool.Enabled != from.Tool.Enabled }) {
		return nil
	}
	return s.shareSettings(from, []string{"pawl"})
}

// verifyTools checks that only code has declarations, and that they are valid.
func (s *State) verifyTools() error {
	for k, d := range s.definitions.All() {
		if p, _ := s.plans.Get(d.plan); d.tool != nil && (!d.tool.Enabled || d.tool.validate("tool") != nil || !p.compiled.Function && p.compiled.RequestTo == "") {
			return broken("the definition ", k.name, " has an invalid tool declaration")
		}
	}
	return nil
}
