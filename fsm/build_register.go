package fsm

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// These limits bound the memory of builds, and the work of a registration or a promotion.
const (
	// MaxBuilds limits the builds of a cluster.
	MaxBuilds = 2000
	// MaxBuildDeclarations limits the functions and steps of one build.
	MaxBuildDeclarations = 4 * MaxQueuesPerWorker
	// maxBuildBytes limits the declarations of one build, and maxAllBuildBytes those of a cluster.
	maxBuildBytes    = 4 * MaxCommandBytes
	maxAllBuildBytes = 64 << 20
)

// RegisterBuild stores the declarations of a worker's build, and adds the definitions that are missing. It changes no
// setting, and the build receives no work yet. The workers of one build may declare different subsets of its code.
type RegisterBuild struct {
	Build     string
	Functions []BuildFunction
	// Steps lists every step and task type that the worker serves, including those without options.
	Steps []SetStepDefaults
	// DomainSteps names those of Steps that the worker serves in a domain; see BuildQueue.
	DomainSteps []string
}

func (c *RegisterBuild) auditTarget() string { return c.Build }

func (c *RegisterBuild) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.List(f, 2, &c.Functions, (*BuildFunction).declaredFields)
	store.List(f, 3, &c.Steps, (*SetStepDefaults).fields)
	store.Each(f, 4, &c.DomainSteps, store.Str)
}

func (c *RegisterBuild) validate() *Rejection {
	if n := len(c.Functions) + len(c.Steps); n == 0 || max(n, len(c.DomainSteps)) > MaxBuildDeclarations {
		return badField("functions", "a build must declare 1 to ", itoa(MaxBuildDeclarations), " functions and steps")
	}
	rej := checkWorkerBuild(c.Build)
	for i := range c.Functions {
		x := &c.Functions[i]
		rej = first(rej, x.validate(), x.triggerCommand().validate(), c.checkQueueName(def.FunctionQueue(x.Name, x.Version)))
	}
	for _, x := range c.Steps {
		rej = first(rej, x.validate(), c.checkQueueName(x.Name))
	}
	return rej
}

func (c *RegisterBuild) checkQueueName(name string) *Rejection {
	if len(c.Build)+1+len(name) > MaxName {
		return badField("build", "is too long for ", quote(cut(name)), "; the queue name BUILD:NAME may have at most ", itoa(MaxName), " bytes")
	}
	return nil
}

func (x *BuildFunction) triggerCommand() *SetTriggers {
	return &SetTriggers{Function: x.Name, Version: x.Version, Triggers: x.Triggers}
}

func (s *State) doRegisterBuild(c *RegisterBuild) (Result, *Rejection) {
	if !s.since(Builds) {
		return Result{}, featureBuilds.Unavailable()
	}
	s.spend(len(c.Functions) + len(c.Steps))
	b, known := s.builds.Get(c.Build)
	code, added, rej := c.mergeInto(s.codeOf(c.Build))
	switch {
	case rej != nil:
	case added != "" && b.frozen:
		rej = reject(Conflict, "build ", quote(c.Build), " is in use and does not declare ", quote(added), "; set PAWL_BUILD to a new ID, ",
			"and start every kind of worker before you promote it")
	case !known:
		rej = s.addBuild(c.Build)
	}
	if rej == nil && added != "" {
		rej = s.storeBuildCode(c.Build, code)
	}
	if rej != nil {
		return Result{}, rej
	}
	s.touchBuild(c.Build)
	return Result{Repeated: added == ""}, s.addDefinitions(c.Build, c.Functions)
}

// mergeInto returns the union of the stored declarations and the command's, and the name of one that is new, if any.
func (c *RegisterBuild) mergeInto(old buildCode) (code buildCode, added string, rej *Rejection) {
	code = buildCode{slices.Clone(old.functions), slices.Clone(old.steps)}
	for _, x := range c.Functions {
		x = x.canonical()
		if i, found := slices.BinarySearchFunc(code.functions, x, compareBuildFunctions); !found {
			code.functions, added = slices.Insert(code.functions, i, x), def.FunctionQueue(x.Name, x.Version)
		} else if !bytes.Equal(x.encoded(), code.functions[i].encoded()) {
			return code, "", c.changed("function ", x.Name)
		}
	}
	for _, declared := range c.Steps {
		x := buildStep{name: declared.Name, inDomain: slices.Contains(c.DomainSteps, declared.Name)}
		if len(declared.Source) > 0 {
			var problems []def.Problem
			if x.options, problems = def.ParseTaskType(declared.Source); x.options == nil {
				return code, "", Invalid(problems)
			}
		}
		switch i, found := code.stepIndex(x.name); {
		case !found:
			code.steps, added = slices.Insert(code.steps, i, x), x.name
		case !bytes.Equal(x.source(), code.steps[i].source()):
			return code, "", c.changed("step ", x.name)
		case x.inDomain && !code.steps[i].inDomain:
			code.steps[i], added = x, join("DOMAIN:", x.name)
		}
	}
	return code, added, nil
}

func (c *RegisterBuild) changed(kind, name string) *Rejection {
	return reject(Conflict, "build ", quote(c.Build), " is already registered with other options for ", kind, quote(name),
		"; set PAWL_BUILD to a new ID for changed code, such as the commit or the image digest")
}

// canonical returns a copy with sorted lists, in which every tool is explicitly enabled or disabled.
func (x *BuildFunction) canonical() BuildFunction {
	c := *x
	c.Tool = cmp.Or(c.Tool, &ToolDeclaration{})
	c.Requests, c.Triggers = slices.Clone(c.Requests), slices.Clone(c.Triggers)
	slices.SortFunc(c.Requests, func(a, b RequestDeclaration) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(c.Triggers, func(a, b Trigger) int { return cmp.Compare(a.Name, b.Name) })
	for i := range c.Requests {
		c.Requests[i].Tool = cmp.Or(c.Requests[i].Tool, &ToolDeclaration{})
	}
	return c
}

func (x *BuildFunction) encoded() []byte {
	f := store.Write(nil)
	x.declaredFields(&f)
	return f.Written()
}

const deleteBuildsAdvice = "; find drained builds with `pawl build list`, and remove them with `pawl build delete`"

// addBuild adds a build without declarations, and its application if that is new.
func (s *State) addBuild(name string) *Rejection {
	app := ApplicationOf(name)
	if s.buildCode.Len() >= MaxBuilds || s.applications.Len() >= MaxBuilds && !s.applications.Has(app) {
		return reject(Conflict, "the cluster has reached the limit of ", itoa(MaxBuilds), " builds", deleteBuildsAdvice)
	}
	if !s.applications.Has(app) {
		s.applications.Put(app, application{current: noBuildOf(app)})
		s.builds.Put(noBuildOf(app), build{registered: s.now})
	}
	s.builds.Put(name, build{registered: s.now})
	return s.claimQueues(name)
}

func (s *State) storeBuildCode(name string, code buildCode) *Rejection {
	f := store.Write(nil)
	buildCodeFields(&f, &name, &code)
	size := len(f.Written())
	if size > maxBuildBytes || len(code.functions)+len(code.steps) > MaxBuildDeclarations {
		return reject(Conflict, "build ", quote(name), " exceeds the limit of ", itoa(MaxBuildDeclarations), " functions and steps or ", itoa(maxBuildBytes),
			" bytes of declarations; split the application")
	}
	s.buildCode.Put(name, code)
	s.changeBuild(name, func(b *build) { b.bytes = uint64(size) })
	s.out.BuildsChanged = true
	var total uint64
	for _, b := range s.builds.All() {
		total += b.bytes
	}
	if total > maxAllBuildBytes {
		return reject(Conflict, "the declarations of all builds have reached the limit of ", itoa(maxAllBuildBytes), " bytes", deleteBuildsAdvice)
	}
	return nil
}

// addDefinitions adds the missing definitions of a build's functions and their requests.
func (s *State) addDefinitions(build string, functions []BuildFunction) *Rejection {
	for i := range functions {
		c := &functions[i].RegisterFunction
		res, rej := c.define(s)
		if rej != nil {
			return rej
		}
		if !res.Repeated {
			d, _ := s.lookup(c.Name, c.Version)
			s.definitions.Mut(d).addedBy = ApplicationOf(build)
			s.refreshHints(c.Name)
		}
		if rej := s.addMissingRequests(c); rej != nil {
			return rej
		}
	}
	return nil
}

func (s *State) addMissingRequests(c *RegisterFunction) *Rejection {
	missing := *c
	missing.Requests = slices.DeleteFunc(slices.Clone(c.Requests), func(d RequestDeclaration) bool {
		p, _ := s.highestPlan(join(c.Name, ".", d.Name))
		return p.RequestTo != ""
	})
	return s.registerRequests(&missing)
}

// notePlainRegistration records that a worker without a build serves a version. If the promoted builds have removed the
// function, that worker takes it over, unless its version is from before the builds and may be outdated code.
func (s *State) notePlainRegistration(c *RegisterFunction) {
	d, _ := s.lookup(c.Name, c.Version)
	changed := d.addedBy != ""
	if changed {
		s.definitions.Mut(d).addedBy = ""
	}
	n := codeName{name: c.Name}
	if o, ok := s.owners.Get(n); ok && !s.promotedBuildHas(o.application, n) && c.Version > o.baseline.Version {
		changed = s.owners.Drop(n)
	}
	if changed {
		s.refreshHints(c.Name)
		s.beginBuildSweep()
	}
}
