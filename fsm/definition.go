package fsm

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Invalid turns the problems of a document into a rejection.
func Invalid(problems []def.Problem) *Rejection {
	r := reject(InvalidDefinition, "the definition is not valid")
	for _, p := range problems {
		r.Problems = append(r.Problems, Problem(p))
	}
	return r
}

// same says whether a document is registered already, however it is written.
func (s *State) same(shape def.Shape, registered, source []byte) bool {
	if !s.since(Version2) { // version 1 went by the bytes
		return bytes.Equal(registered, source)
	}
	return bytes.Equal(registered, source) || shape.Same(registered, source)
}

// paddedText is why a name is refused that looks like another in every list.
const paddedText = "must not begin or end with a space"

// padded says whether a new name has blanks around it. Version 1 took such names, and what
// has one keeps it.
func (s *State) padded(name string) bool {
	return s.since(Version2) && name != "" && trimBlanks(name) != name
}

// lookup finds a registered version; 0 means the highest, or the default version of a function with builds or domains.
func (s *State) lookup(name string, version int32) (*definition, bool) {
	if version > 0 {
		return s.definitions.Get(definitionKey{name: name, version: version})
	}
	for k, d := range s.definitions.Before(definitionKey{name: name, version: 1<<31 - 1}) {
		if k.name == name && (s.hasBuilds() || d.domain != "") {
			d = s.defaultVersion(d)
		}
		return d, k.name == name
	}
	return nil, false
}

// intern gives the plan of some bytes, which all that have them share.
func (s *State) intern(compiled *def.Plan) *plan {
	h := store.HashRow(compiled.Source)
	if p, ok := s.plans.Get(s.planIDs[h]); ok && p.over == 0 && bytes.Equal(p.source.raw, compiled.Source) {
		return p
	}
	s.nextPlan++
	p := s.plans.Insert(&plan{id: s.nextPlan, source: raw(compiled.Source), compiled: compiled})
	s.planIDs[h] = p.id
	s.tuneSinks(compiled, 1)
	return p
}

// release gives up one use of a plan, and the plan with the last.
func (s *State) release(id planID) {
	p, ok := s.plans.Get(id)
	if !ok {
		panic("fsm: released a plan that is gone")
	}
	p = s.plans.Mut(p)
	p.refs--
	if p.refs == 0 {
		s.plans.Remove(p)
		s.tuneSinks(p.compiled, -1)
		if p.over != 0 {
			s.release(p.over)
		}
	}
}

// compileAsked compiles a definition and checks what its steps leave to task types.
func (s *State) compileAsked(source []byte, compile func([]byte) (*def.Plan, []def.Problem)) (*def.Plan, []def.Problem) {
	compiled, problems := compile(source)
	if compiled == nil {
		return nil, problems
	}
	if !s.since(Version2) {
		problems = append(problems, compiled.Newer...)
	}
	if !s.since(DurableFunctions) {
		problems = append(problems, compiled.InCode...)
	}
	asks := compiled.Asks
	if s.since(StepOptions) {
		problems, asks = append(problems, compiled.Options.Problems...), slices.Concat(asks, compiled.Options.Asks)
	}
	if s.since(StepOptions) && !s.since(Interaction) {
		problems = append(problems, compiled.EntityProblems...)
	}
	for _, a := range asks {
		if t, ok := s.taskTypes.Get(a.Name); !ok || !a.Given(t.parsed) {
			problems = append(problems, a.Problem)
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	return compiled, nil
}

// Compile compiles a definition as PutDefinition would as of the View, or as
// StartExecution with mayBeEmpty. It gives the plan or everything that is wrong.
func (v View) Compile(source []byte, mayBeEmpty bool) (*def.Plan, []def.Problem) {
	compile := stateOf(v).definitionCompiler()
	if mayBeEmpty {
		compile = def.CompileInline
	}
	return stateOf(v).compileAsked(source, compile)
}

// DefinitionName reads the name of a definition, empty when there is none.
func DefinitionName(source []byte) string {
	name, _ := expr.Get(source, "name")
	text, _ := expr.Unquote(name)
	return text
}

// PutDefinition registers a workflow definition. The versions of a function share their settings; see putFunction.
type PutDefinition struct {
	Source    []byte
	Overwrite bool
}

func (c *PutDefinition) feature() *Feature {
	if def.UsesToolOption(c.Source) {
		return featureTools
	}
	return featureStepOptions.when(def.UsesOptions(c.Source))
}

func (c *PutDefinition) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	f.Flag(2, &c.Overwrite)
}

func (c *PutDefinition) validate() *Rejection { return checkSource(c.Source) }

func (s *State) doPutDefinition(c *PutDefinition) (Result, *Rejection) {
	compiled, problems := s.compileAsked(c.Source, s.definitionCompiler())
	if compiled == nil {
		return Result{}, Invalid(problems)
	}
	if rej := s.refuseMethodEdit(compiled); rej != nil {
		return Result{}, rej
	}
	compiled, rej := s.checkRequestEdit(compiled)
	if rej != nil {
		return Result{}, rej
	}
	if s.sharesSettings(compiled) {
		return s.putFunction(compiled, c.Overwrite)
	}
	return s.putDefinition(compiled, c.Overwrite)
}

func (s *State) putDefinition(compiled *def.Plan, overwrite bool) (Result, *Rejection) {
	key := definitionKey{name: compiled.Name, version: compiled.Version}
	if old, exists := s.definitions.Get(key); exists {
		p, _ := s.plans.Get(old.plan)
		if s.same(def.ShapeWorkflow, p.source.raw, compiled.Source) {
			return Result{Version: key.version, Repeated: true}, nil
		}
		if !overwrite {
			rej := reject(AlreadyExists, "workflow ", quote(key.name), " version ", itoa(int64(key.version)), " is already registered with different contents").
				inConductor("Workflow with ", key.name, ".", itoa(int64(key.version)), " already exists!")
			for _, path := range def.ShapeWorkflow.Differences(p.source.raw, compiled.Source) {
				rej.Problems = append(rej.Problems, Problem{Path: path, Message: "differs from the registered definition"})
			}
			return Result{}, rej
		}
	}
	if rej := s.refuseSecondLimit(compiled); rej != nil {
		return Result{}, rej
	}
	s.storeDefinition(compiled)
	return Result{Version: key.version}, first(s.shareMasksWithRequests(compiled), s.checkTool(key))
}

// storeDefinition adds or replaces a version without any check.
func (s *State) storeDefinition(compiled *def.Plan) {
	key := definitionKey{name: compiled.Name, version: compiled.Version}
	p := s.intern(compiled)
	s.plans.Mut(p).refs++
	if old, exists := s.definitions.Get(key); exists {
		s.release(old.plan)
		d := s.definitions.Mut(old)
		d.plan, d.updated = p.id, s.now
		if !compiled.Function && compiled.RequestTo == "" {
			d.tool = nil
		}
	} else {
		s.definitions.Insert(&definition{name: key.name, version: key.version, plan: p.id, created: s.now, updated: s.now, tool: s.inheritedTool(compiled),
			unclaimed: (compiled.Function || compiled.RequestTo != "") && s.since(DomainsOwnDeclarations)})
	}
	s.out.Defined = append(s.out.Defined, s.hintOf(key, compiled.Reach))
	s.retuneQuota(key.name)
	s.refreshEntityType(key.name)
	s.emit(Event{Kind: DefinitionPut, Ref: key.name})
}

func (s *State) hintOf(key definitionKey, reach []string) DefinitionHint {
	latest, ok := s.lookup(key.name, 0)
	h := DefinitionHint{Name: key.name, Version: key.version, Latest: ok && latest.version == key.version}
	for _, t := range reach {
		h.Queues = append(h.Queues, Queue(t))
	}
	s.addBuildHints(&h)
	return h
}

// DeleteDefinition removes one version of a definition; running executions keep it.
type DeleteDefinition struct {
	Name    string
	Version int32
}

func (c *DeleteDefinition) auditTarget() string { return versioned(c.Name, c.Version) }

func (c *DeleteDefinition) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
}

func (c *DeleteDefinition) validate() *Rejection {
	if c.Version < 1 {
		return badField("version", "must be 1 or above")
	}
	return checkName("name", c.Name, true)
}

func (s *State) doDeleteDefinition(c *DeleteDefinition) (Result, *Rejection) {
	key := definitionKey{name: c.Name, version: c.Version}
	d, ok := s.definitions.Get(key)
	if !ok {
		return Result{}, notFound("workflow ", quote(c.Name), " version ", itoa(int64(c.Version)), " not found").
			inConductor("No such workflow definition: ", c.Name, " version: ", itoa(int64(c.Version)))
	}
	s.release(d.plan)
	s.definitions.Remove(d)
	s.out.Defined = append(s.out.Defined, DefinitionHint{Name: c.Name, Version: c.Version})
	if next, left := s.lookup(c.Name, 0); left {
		p, _ := s.plans.Get(next.plan)
		s.out.Defined = append(s.out.Defined, s.hintOf(next.Key(), p.compiled.Reach))
	}
	s.retuneQuota(c.Name)
	s.refreshEntityType(c.Name)
	s.emit(Event{Kind: DefinitionDeleted, Ref: c.Name})
	return Result{Version: c.Version}, s.dropOrphanedTriggers(c.Name)
}
