package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// BuildFunction declares one version of a function. Unlike in RegisterFunction, a nil tool means that it is not a tool.
type BuildFunction struct {
	RegisterFunction
	Triggers []Trigger
}

func (x *BuildFunction) declaredFields(f *store.Codec) {
	x.fields(f)
	store.List(f, 250, &x.Triggers, (*Trigger).fields)
}

// compareBuildFunctions orders functions by name, and then from the highest version to the lowest.
func compareBuildFunctions(a, b BuildFunction) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Version, a.Version))
}

type buildStep struct {
	name     string
	options  *def.TaskType // nil if the code declares none
	inDomain bool          // the build's workers also serve it in domains
}

func (x *buildStep) fields(f *store.Codec) {
	store.Str(f, 1, &x.name)
	if f.Has(2) || x.options != nil {
		store.Parsed(f, 2, &x.options, func(t *def.TaskType) []byte { return t.Source }, def.ParseTaskType)
	}
	f.Flag(3, &x.inDomain)
}

func (x *buildStep) source() []byte {
	if x.options == nil {
		return nil
	}
	return x.options.Source
}

// buildCode holds the declarations of a build. Its lists are sorted, and never changed in place.
type buildCode struct {
	functions []BuildFunction
	steps     []buildStep
}

func buildCodeFields(f *store.Codec, name *string, c *buildCode) {
	store.Str(f, 1, name)
	store.List(f, 2, &c.functions, (*BuildFunction).declaredFields)
	store.List(f, 3, &c.steps, (*buildStep).fields)
}

// codeOf returns the declarations of a build. They are empty for NoBuild and for a name that is not registered.
func (s *State) codeOf(build string) buildCode {
	c, _ := s.buildCode.Get(build)
	return c
}

// function returns a declared version, or nil. Version 0 selects the highest.
func (c buildCode) function(name string, version int32) *BuildFunction {
	wanted := BuildFunction{RegisterFunction: RegisterFunction{Name: name, Version: cmp.Or(version, math.MaxInt32)}}
	i, found := slices.BinarySearchFunc(c.functions, wanted, compareBuildFunctions)
	if found || version == 0 && i < len(c.functions) && c.functions[i].Name == name {
		return &c.functions[i]
	}
	return nil
}

func (c buildCode) stepIndex(name string) (int, bool) {
	return slices.BinarySearchFunc(c.steps, name, func(x buildStep, name string) int { return cmp.Compare(x.name, name) })
}

func (c buildCode) step(name string) (buildStep, bool) {
	if i, found := c.stepIndex(name); found {
		return c.steps[i], true
	}
	return buildStep{}, false
}

func (c buildCode) has(n codeName) bool {
	if n.step {
		_, found := c.stepIndex(n.name)
		return found
	}
	return c.function(n.name, 0) != nil
}

func (c buildCode) names() (list []codeName) {
	for i := range c.functions {
		list = append(list, codeName{name: c.functions[i].Name})
	}
	for _, x := range c.steps {
		list = append(list, codeName{name: x.name, step: true})
	}
	return slices.Compact(list)
}

// declaredVersion returns the version in which a build runs a function, or 0 if it cannot. Version 0 selects the highest.
func (s *State) declaredVersion(build, function string, version int32) int32 {
	if isNoBuild(build) && s.ownerOf(codeName{name: function}) == ApplicationOf(build) {
		return s.plainVersion(function, version)
	}
	if x := s.codeOf(build).function(function, version); x != nil {
		if d, ok := s.definitions.Get(definitionKey{function, x.Version}); ok && s.isFunction(d) {
			return x.Version
		}
	}
	return 0
}

// declaresStep reports whether a build serves a step. Workers without a build do not list their steps, so they are
// expected to serve all steps of their application.
func (s *State) declaresStep(build, name string) bool {
	n := codeName{name: name, step: true}
	return s.codeOf(build).has(n) || isNoBuild(build) && s.ownerOf(n) == ApplicationOf(build)
}

// declaresEntity reports whether a build has any method of an entity type.
func (s *State) declaresEntity(build, entityType string) bool {
	x, _ := s.entityTypes.Get(entityType)
	s.spend(len(x.methods) / tasksReadPerUnit)
	return slices.ContainsFunc(x.methods, func(method string) bool { return s.declaredVersion(build, join(entityType, ".", method), 0) != 0 })
}

func (s *State) isFunction(d *definition) bool {
	p, _ := s.plans.Get(d.plan)
	return p.compiled.Function
}

// plainVersion is declaredVersion for the workers without a build. It ignores the versions that only builds have registered.
func (s *State) plainVersion(function string, version int32) int32 {
	if version != 0 {
		if d, ok := s.definitions.Get(definitionKey{function, version}); ok && d.addedBy != "" {
			return 0
		}
		return version
	}
	var inDomain int32 // used only if all versions come from workers with a domain
	for p := range s.functionVersions(function, maxScannedVersions) {
		switch d, _ := s.lookup(function, p.Version); {
		case d.addedBy != "":
		case d.domain == "":
			return p.Version
		default:
			inDomain = max(inDomain, p.Version)
		}
	}
	return inDomain
}

// defaultVersion returns the version that a name without a version refers to. For a function, it is the highest version
// of the current build, so a registration changes nothing and a rollback restores the earlier version.
func (s *State) defaultVersion(highest *definition) *definition {
	if !s.isFunction(highest) {
		return highest
	}
	a, _ := s.applications.Get(s.ownerOf(codeName{name: highest.name}))
	version := s.declaredVersion(a.current, highest.name, 0)
	if version == 0 {
		version = cmp.Or(s.plainVersion(highest.name, 0), highest.version)
	}
	d, _ := s.definitions.Get(definitionKey{highest.name, version})
	return d
}

// typeOfTask is typeOf for a task that may be in the queue of a build. The options in that build's code replace those
// in the code of other workers. A task type from a document takes precedence over both.
func (s *State) typeOfTask(t *task, n *def.Node) *def.TaskType {
	if !s.hasBuilds() || n.Embedded != nil || n.Type == def.FunctionType {
		return s.typeOf(n)
	}
	q, queued := s.queues.Get(t.queue)
	if !queued || q.build == "" {
		return s.typeOf(n)
	}
	if _, r := s.currentRevision(DocumentTaskType, n.Name); r.source.size() > 0 && !r.inCode {
		return s.typeOf(n)
	}
	if x, _ := s.codeOf(q.build).step(n.Name); x.options != nil {
		return x.options.For(n)
	}
	return defaultType(n)
}

// declaresStrict reports whether the code that receives e declares the function d as strict.
func (s *State) declaresStrict(e *execution, d *definition) bool {
	build, version := e.build(), d.version
	if target, ok := s.executions.Get(e.requestLinks().target); ok && target.build() != "" {
		build, version = target.build(), s.planOf(target).Version
	}
	if !s.builds.Has(build) {
		build = s.managingBuild(d.name)
	}
	if x := s.codeOf(build).function(d.name, version); x != nil {
		return x.Strict
	}
	return d.strict
}
