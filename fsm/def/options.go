package def

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/expr"
)

// A step has the options that Conductor lacks in its member "pawl". Earlier versions accepted any value there, so a
// problem in it never fails the compilation: the plan lists the problem and ignores that option. The state machine
// refuses such a plan when it is registered or started.

// optionsMember is the name of the member.
const optionsMember = "pawl"

var optionFields = []field{
	{"keepSignals", flag},
	{"compensation", object},
}

var compensationFields = []field{
	{"name", text},
	{"description", text},
	{"type", text},
	{"inputParameters", object},
	{"onlyIfCompleted", flag},
	{"retryCount", whole},
	{"startDelay", whole},
	{"taskDefinition", object},
	{"subWorkflowParam", object},
	{"sink", text},
	{"asyncComplete", flag},
}

// Compensation is the step that undoes another step.
type Compensation struct {
	// Step is its source without the input. CompensationPlan compiles it.
	Step  []byte
	Input *expr.Template
	// OnlyIfCompleted skips the compensation of a step that started and did not complete.
	OnlyIfCompleted bool
}

// Options summarizes the "pawl" members of a definition, including those of inline sub-workflows.
type Options struct {
	Used     bool
	Problems []Problem
	// Asks lists the inputs that task types must supply to compensations.
	Asks []Ask
}

// UsesOptions reports whether a step of a workflow definition has the member "pawl".
func UsesOptions(source []byte) bool {
	if !bytes.Contains(source, []byte(`"`+optionsMember+`"`)) {
		return false
	}
	plan, _ := Recompile(source)
	return plan != nil && plan.Options.Used
}

// CompensationPlan compiles Compensation.Step. Node 0 of the result is the step. It returns nil for any other source.
func CompensationPlan(source []byte) *Plan {
	p := compensationParser()
	s := p.step(nil, source)
	plan, _ := p.finishFragment(&Plan{}, branch{steps: []*step{s}})
	if plan == nil || len(plan.Nodes) != 1 {
		return nil
	}
	plan.Nodes[0].WholeInput = false
	return plan
}

func compensationParser() *parser {
	p := newParser()
	p.fragment, p.allowsCode = true, true
	return p
}

// stepOptions reads the member "pawl" of a step.
func (p *parser) stepOptions(s *step) {
	raw, ok := expr.Get(s.written, optionsMember)
	if !ok || expr.KindOf(raw) == expr.Null {
		return
	}
	at, found := s.at.member(optionsMember), &report{strict: true}
	rec := found.record(at, raw, optionFields)
	if entity := p.entityOption(s, raw); entity != "" {
		p.entity, p.entityProblems, found.problems = entity, found.problems, nil
	}
	switch {
	case !rec.flag("keepSignals", false):
	case s.kind != Wait && s.kind != Yield:
		found.add(at.member("keepSignals"), "is only allowed in a step of type WAIT or YIELD")
	case p.fragment:
		found.add(at.member("keepSignals"), "is not allowed in a member of a dynamic fork, because its name is unknown until the fork runs")
	default:
		s.keepSignals = true
	}
	switch raw := rec.raw("compensation"); {
	case raw == nil:
	case !s.kind.Compensable() || s.typ == FunctionType:
		found.add(at.member("compensation"), "is not allowed in a step of type "+s.typ+"; add it to the steps that have an effect")
	default:
		s.compensation = p.compensation(at.member("compensation"), raw, found)
	}
	p.addOptions(nil, Options{Used: true, Problems: found.problems})
}

// Compensable reports whether a step of the kind may have a compensation. That of a dynamic fork applies to its members.
func (k Kind) Compensable() bool {
	switch k {
	case Switch, Fork, Join, ExclusiveJoin, DoWhile, Terminate:
		return false
	}
	return true
}

// compensation reads the step that undoes another. It returns nil if it adds a problem to found.
func (p *parser) compensation(at *place, raw []byte, found *report) *Compensation {
	before := len(found.problems)
	rec := found.record(at, raw, compensationFields)
	if len(found.problems) > before || found.full() {
		return nil
	}
	typ := rec.text("type")
	if kind := kindOf(typ); !kind.Leased() && kind != SubWorkflow || typ == FunctionType {
		found.add(at.member("type"), "found "+quote(typ)+", allowed are SIMPLE and other types of workers, HTTP, HTTP_POLL, EVENT, KAFKA_PUBLISH and SUB_WORKFLOW")
		return nil
	}
	source := expr.SetKey(without(raw, "onlyIfCompleted"), "taskReferenceName", []byte(`"compensation"`))
	inner := compensationParser()
	inner.strict, inner.linting = true, p.linting
	s := inner.step(at, source)
	if len(inner.problems) > 0 {
		found.under(nil, &inner.report)
		return nil
	}
	inner.options.Asks = append(inner.options.Asks, inner.asks...)
	p.under(nil, &inner.report)
	p.refs, p.compensations = append(p.refs, inner.refs...), append(p.compensations, s)
	return &Compensation{Step: without(source, "inputParameters"), Input: s.input, OnlyIfCompleted: rec.flag("onlyIfCompleted", false)}
}

// without returns an object without one of its members.
func without(raw []byte, member string) []byte {
	return eachMember(raw, func(name string, value []byte) []byte {
		if name == member {
			return nil
		}
		return value
	})
}

// addOptions adds the options of a step, or of a document that is at a place inside this one.
func (r *report) addOptions(at *place, x Options) {
	r.options.Used = r.options.Used || x.Used
	for _, problem := range x.Problems[:min(len(x.Problems), maxProblems-len(r.options.Problems))] {
		problem.Path = below(at, problem.Path)
		r.options.Problems = append(r.options.Problems, problem)
	}
	if at == nil { // the task types of an inline sub-workflow are not checked
		r.options.Asks = append(r.options.Asks, x.Asks...)
	}
}

// compensationReferences checks that the steps which compensations read are in the definition.
func (p *parser) compensationReferences() {
	if len(p.compensations) == 0 || p.fragment || p.sub {
		return
	}
	check := parser{byRef: p.byRef, all: p.all}
	for _, s := range p.compensations {
		check.references(s)
	}
	p.addOptions(nil, Options{Problems: check.problems})
}
