package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxCheckedInput limits the inputs that a declared schema checks. A larger one could exceed the time or the memory of
// the validator, which would refuse a correct start.
const maxCheckedInput = 1 << 20

// DeclaredInputCheck returns the check of a client's start against the input schema that the function declares in code,
// and reports whether it is needed. p is the plan of the start.
func DeclaredInputCheck(s *state.State, p *def.Plan, c *command.StartExecution) (registry.SchemaCheck, bool) {
	schema := []byte(DeclaredSchema(s, p, c))
	if len(schema) == 0 {
		return registry.SchemaCheck{}, false
	}
	input := state.WithInputTemplate(p.InputDefaults, state.RawData(c.Input)).Bytes()
	var added []string
	for name := range expr.Members(input) {
		if (def.IsTriggerMetadata(name) || name == "pawl.types" || name == def.EntityKeyField && p.Entity != "") && !slices.Contains(added, name) && !def.HasProperty(schema, name) {
			added = append(added, name)
		}
	}
	x := &def.Schema{Name: p.Name, Version: p.Version, Type: def.SchemaJSON, Data: schema}
	return registry.NewSchemaCheck(s, x, "input", state.RawData(def.CopySettings(input, nil, added...)))
}

// DeclaredSchema returns the declared input schema for a client's start. It returns "" if code with another schema may
// run the execution, as in a canary or in another domain.
func DeclaredSchema(s *state.State, p *def.Plan, c *command.StartExecution) string {
	if !p.Function || p.InputSchema != nil || len(c.Definition) > 0 || len(c.Input) > maxCheckedInput {
		return ""
	}
	d, _ := LookupDefinition(s, p.Name, p.Version)
	schema := d.Declared.OrZero().InputSchema
	if x := CodeOf(s, c.Build).Function(p.Name, c.Version); x != nil {
		schema = x.Settings.OrZero().InputSchema
	}
	if schema == "" || def.OverridesDeclaredSchema(p.Source) {
		return ""
	}
	if domain := state.DomainFor(c.Domains, p.Nodes[0].Queue()); domain != "" && domain != d.Domain {
		return ""
	}
	a, _ := s.Applications.Get(s.OwnerOf(state.CodeName{Name: p.Name}))
	if x := CodeOf(s, a.Canary).Function(p.Name, c.Version); x != nil && c.Build == "" && x.Settings.OrZero().InputSchema != schema {
		return ""
	}
	return schema
}

// CheckDeclaredInput rejects a client's start whose input does not match the declared schema. The proposing node only
// attaches the result, because its View may lack a new schema, or an execution that already has the start's key.
func CheckDeclaredInput(s *state.State, c *state.Change) *command.Rejection {
	if !c.Start.Proven || s.Scratch.DryRun {
		return nil
	}
	check, needed := DeclaredInputCheck(s, c.Start.Compiled, c.Start.Request)
	if !needed {
		return nil
	}
	if rej := registry.RequireProof(s, &check); rej != nil || s.Scratch.Proof.Fault == "" {
		return rej
	}
	return command.BadField(check.What, s.Scratch.Proof.Fault)
}
