package render

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// StartRequest reads the request of a START_WORKFLOW record. Correlation id and domains
// are those of its execution when it gives none.
func StartRequest(s *state.State, e *state.Execution, t *state.Task) (c *command.StartExecution, failure string) {
	in, ok := expr.Get(t.Input.Bytes(), "startWorkflow")
	if !ok || expr.KindOf(in) == expr.Null {
		return nil, "Missing 'startWorkflow' in input data."
	}
	if expr.KindOf(in) != expr.Map {
		return nil, "Error reading StartWorkflowRequest. It must be an object"
	}
	q := command.ObjectReader{In: in, Of: "StartWorkflowRequest"}
	definition := q.Object("workflowDef")
	if len(definition) > 0 {
		if definition, failure = admin.CheckDynamicDefinition(s, e, definition); failure != "" {
			return nil, command.Join("startWorkflow: its workflowDef ", failure)
		}
	}
	c = &command.StartExecution{Correlation: e.Corr, CreatedBy: e.CreatedBy, Domains: e.Domains, Definition: definition, Context: e.RequestContext()}
	return c, q.ReadStart(c)
}

// ChildPlan finds what a child runs: the definition that the step brings along, whose
// source is then given too, or a registered one.
func ChildPlan(s *state.State, e *state.Execution, t *state.Task, n *def.Node, a *state.ChildArgs) (p *state.Plan, dynamic []byte, failure string) {
	dynamic = n.SubInline
	if n.SubDefinition != nil {
		source, err := Evaluate(s, e, t, n.SubDefinition)
		if err != nil || expr.KindOf(source) != expr.Map {
			return nil, nil, "sub-workflow: its workflowDefinition is no object"
		}
		if dynamic, failure = admin.CheckDynamicDefinition(s, e, source); failure != "" {
			return nil, nil, command.Join("sub-workflow: its workflowDefinition ", failure)
		}
	}
	if dynamic != nil {
		p, failure = planOfSource(s, dynamic)
		return p, dynamic, failure
	}
	name, err := Evaluate(s, e, t, n.SubName)
	text, _ := expr.Unquote(name)
	version, err2 := EvaluateInt(s, e, t, n.SubVersion)
	if err != nil || err2 != nil || text == "" {
		return nil, nil, "sub-workflow: its name or version cannot be evaluated"
	}
	v := int32(max(0, min(version, 1<<31-1)))
	d, ok := build.LookupDefinition(s, text, v)
	if !ok {
		return nil, nil, NoDefinitionText(text, v)
	}
	p, _ = s.Plans.Get(d.Plan)
	a.AnyVersion = v == 0
	return p, nil, ""
}

// planOfSource gives the plan of a definition that is not registered. One that many
// children bring along is compiled once while any of them is there.
func planOfSource(s *state.State, source []byte) (*state.Plan, string) {
	if p, ok := s.Plans.Get(s.PlanIDs[store.HashRow(source)]); ok && p.Over == 0 && p.Compiled.RequestTo == "" && bytes.Equal(p.Source.Raw, source) {
		return p, ""
	}
	s.Spend(1 + len(source)/state.CompileUnit)
	compiled, problems := def.CompileSub(source)
	if compiled != nil && !s.Since(command.Version2) && len(compiled.Newer) > 0 {
		compiled, problems = nil, compiled.Newer
	}
	if compiled != nil && s.Since(command.StepOptions) && len(compiled.Options.Problems) > 0 {
		compiled, problems = nil, compiled.Options.Problems
	}
	if compiled == nil {
		return nil, command.Join("sub-workflow: its workflowDefinition is not valid: ", problems[0].Path, ": ", problems[0].LegacyMessage())
	}
	return registry.InternPlan(s, compiled), ""
}

// StartKeyOf returns the scoped key of a start without compiling an inline definition, which cannot have scopes.
func StartKeyOf(s *state.State, c *command.StartExecution) state.StartIndexKey {
	if p := PlanNamed(s, c.Name, c.Version); p != nil && len(c.Definition) == 0 {
		return s.StartKeyFor(p, c.Key, c.Input)
	}
	return state.StartIndexKey{Name: c.DefinitionName(), Key: c.Key}
}

// PlanNamed returns the plan of a registered definition, or nil.
func PlanNamed(s *state.State, name string, version int32) *def.Plan {
	d, ok := build.LookupDefinition(s, name, version)
	if !ok {
		return nil
	}
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled
}

// childKeyToLookUp returns the scoped key of a child whose task waits for an archive lookup.
func childKeyToLookUp(s *state.State, e *state.Execution, t *state.Task, n *def.Node) state.StartIndexKey {
	if e.IsCall(t) {
		c := &s.CallOf(t).Call
		return StartKeyOf(s, &command.StartExecution{Name: c.Name, Version: c.Version, Key: c.Options().Key, Input: t.Input.Bytes()})
	}
	p, _, failure := ChildPlan(s, e, t, n, &state.ChildArgs{})
	v, _ := Evaluate(s, e, t, n.SubKey)
	key, _ := expr.Unquote(v)
	if failure != "" {
		return state.StartIndexKey{Key: key}
	}
	return s.StartKeyFor(p.Compiled, key, state.ChildInput(t.Input).Bytes())
}

// NoDefinitionText is Conductor's message for a workflow that is not registered.
func NoDefinitionText(name string, version int32) string {
	text := "latest"
	if version != 0 {
		text = command.Itoa(int64(version))
	}
	return command.Join("No such workflow defined. name=", name, ", version=", text)
}
