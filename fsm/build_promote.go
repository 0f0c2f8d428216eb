package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

const fullShare = 100

// PromoteBuild sets the share of an application's new executions that a build receives. The caller checks that the
// build has workers.
type PromoteBuild struct {
	Build string
	// Percent is 100 to make the build current, which ends any canary and applies the build's triggers and tools.
	// From 1 to 99, the build becomes the canary. 0 ends its canary.
	Percent uint32
	// Take allows names that another application owns. A full promotion transfers them.
	Take bool
	// Foreign lists the build's steps that another program serves without a build. Only Take transfers them.
	Foreign []string
	// Omitted lists the queues that the application's workers without a build serve, and that the build lacks.
	Omitted []string
}

func (c *PromoteBuild) auditTarget() string {
	return join(c.Build, " to ", itoa(int64(c.Percent)), "%")
}

func (c *PromoteBuild) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.Num(f, 2, &c.Percent)
	f.Flag(3, &c.Take)
	store.Each(f, 4, &c.Foreign, store.Str)
	store.Each(f, 5, &c.Omitted, store.Str)
}

func (c *PromoteBuild) validate() *Rejection {
	switch {
	case c.Percent > fullShare:
		return badField("percent", "must be from 0 to 100")
	case max(len(c.Foreign), len(c.Omitted)) > MaxBuildDeclarations:
		return badField("build", "lacks more than ", itoa(MaxBuildDeclarations), " functions and steps of the workers that it replaces")
	case c.Percent < fullShare && isNoBuild(c.Build):
		return badField("percent", "must be 100, because workers without a build cannot be a canary")
	}
	return CheckBuildName("build", c.Build)
}

func (s *State) doPromoteBuild(c *PromoteBuild) (Result, *Rejection) {
	app := ApplicationOf(c.Build)
	if _, rej := s.findBuild(c.Build); rej != nil {
		return Result{}, rej
	}
	before, _ := s.applications.Get(app)
	switch {
	case c.Percent < fullShare && c.Build == before.current:
		return Result{}, reject(Conflict, "build ", quote(c.Build), " is current, so it receives all work that no canary does; ",
			"to lower its share, run `pawl build promote` for another build")
	case c.Percent == 0 && c.Build != before.canary:
		return Result{Repeated: true}, nil
	case c.Percent > 0:
		if rej := first(s.addDefinitions(c.Build, s.codeOf(c.Build).functions), s.claimNames(c, before)); rej != nil {
			return Result{}, rej
		}
	}
	if len(c.Omitted) > 0 {
		s.changeBuild(noBuildOf(app), func(b *build) { b.omitted = slices.Clone(c.Omitted) })
	}
	after := s.setShares(c, before)
	s.out.BuildsChanged = true
	s.beginBuildSweep()
	return Result{Repeated: after == before && !c.Take}, s.updateOwnedNames(app, c.Percent == fullShare)
}

// setShares stores and returns the application after a promotion.
func (s *State) setShares(c *PromoteBuild, before application) application {
	a := before
	a.canary, a.percent = "", 0
	switch {
	case c.Percent == fullShare && c.Build != a.current:
		a.current, a.previous = c.Build, a.current
	case c.Percent > 0 && c.Percent < fullShare:
		a.canary, a.percent = c.Build, c.Percent
	}
	if a.canary != "" && a.canary != before.canary {
		a.canarySince = s.now
		s.resetRecentOutcomes(ApplicationOf(c.Build))
	}
	s.touchBuild(before.current)
	s.touchBuild(before.canary)
	if a != before && c.Percent > 0 {
		s.changeBuild(c.Build, func(b *build) { b.promoted, b.frozen = s.now, true })
	}
	s.applications.Put(ApplicationOf(c.Build), a)
	return a
}

// codeName is the name of a function or a step.
type codeName struct {
	name string
	step bool
}

func (n codeName) kind() string {
	if n.step {
		return "step"
	}
	return "function"
}

func compareCodeName(a, b codeName) int {
	return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.kind(), b.kind()))
}

// nameOwner is the application whose promoted builds receive the new work for a name. A function keeps its owner after
// a build has removed it, so that its starts do not go to a queue without workers.
type nameOwner struct {
	application string
	// baseline has the triggers and tools from before a current build first declared the function, and is nil until then.
	baseline *BuildFunction
}

func nameOwnerFields(f *store.Codec, n *codeName, o *nameOwner) {
	store.Str(f, 1, &n.name)
	f.Flag(2, &n.step)
	store.Str(f, 3, &o.application)
	store.Optional(f, 4, &o.baseline, (*BuildFunction).declaredFields)
}

// ownerOf returns the application that owns a name, or "".
func (s *State) ownerOf(n codeName) string {
	o, _ := s.owners.Get(n)
	return o.application
}

func (s *State) promotedBuildHas(app string, n codeName) bool {
	a, _ := s.applications.Get(app)
	return s.codeOf(a.current).has(n) || s.codeOf(a.canary).has(n)
}

// managingBuild returns the current build that sets the triggers and tools of a function, or "".
func (s *State) managingBuild(function string) string {
	if o, _ := s.owners.Get(codeName{name: function}); o.baseline != nil {
		a, _ := s.applications.Get(o.application)
		return a.current
	}
	return ""
}

// isForeignStep reports whether a promotion leaves a step's outside callers with another program. Later promotions
// keep that decision, even if the other program has no worker at that moment.
func (s *State) isForeignStep(c *PromoteBuild, n codeName) bool {
	app, owner := ApplicationOf(c.Build), s.ownerOf(n)
	return n.step && !c.Take && owner != app && (owner != "" || slices.Contains(c.Foreign, n.name) || s.promotedBuildHas(app, n))
}

// claimNames makes the application the owner of a build's names. Two applications may have a step with the same name,
// because their functions call their own.
func (s *State) claimNames(c *PromoteBuild, before application) *Rejection {
	app, full := ApplicationOf(c.Build), c.Percent == fullShare
	for _, n := range s.codeOf(c.Build).names() {
		o, _ := s.owners.Get(n)
		switch {
		case s.isForeignStep(c, n):
			continue
		case o.application == app, !s.promotedBuildHas(o.application, n), c.Take && full:
		case c.Take, c.Build == before.current:
			continue
		default:
			return reject(Conflict, n.kind(), " ", quote(n.name), " belongs to application ", quote(o.application),
				"; rename it, or add --take to `pawl build promote ", c.Build, "` to receive its new work")
		}
		if o.application = app; full && !n.step && o.baseline == nil {
			o.baseline = s.plainDeclaration(n.name)
		}
		s.owners.Put(n, o)
	}
	return nil
}

// plainDeclaration returns a function as the workers without a build have registered it. Its version is 0 if they have not.
func (s *State) plainDeclaration(function string) *BuildFunction {
	x := &BuildFunction{RegisterFunction: RegisterFunction{Name: function, Version: s.plainVersion(function, 0)}}
	if x.Version == 0 {
		return x
	}
	d, _ := s.lookup(function, x.Version)
	x.Tool = d.tool
	for _, p := range s.requestPlans(function) {
		request, _ := s.lookup(p.Name, p.Version)
		x.Requests = append(x.Requests, RequestDeclaration{Name: p.RequestName(), Starts: p.RequestStarts, Tool: request.tool})
	}
	for _, t := range s.triggersOf(function) {
		if !t.Removed {
			x.Triggers = append(x.Triggers, t.Trigger)
		}
	}
	return x
}

// updateOwnedNames runs after the shares of an application have changed. It releases the names that the application no
// longer needs. After a full promotion, it also applies the declarations of the current build.
func (s *State) updateOwnedNames(app string, full bool) *Rejection {
	var names []codeName
	for n, o := range s.owners.All() {
		if o.application == app {
			names = append(names, n)
		}
	}
	s.spend(len(names) + s.owners.Len()/tasksReadPerUnit)
	a, _ := s.applications.Get(app)
	for _, n := range names {
		o, _ := s.owners.Get(n)
		_, defined := s.lookup(n.name, 0)
		if !s.promotedBuildHas(app, n) && (o.baseline == nil || isNoBuild(a.current) || !defined) {
			s.owners.Drop(n)
		}
		if !n.step {
			s.refreshHints(n.name)
		}
		if full && o.baseline != nil {
			if rej := s.applyDeclaration(a.current, o.baseline); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// applyDeclaration gives a function the triggers, tools and requests that the current build declares. If that build lacks
// the function, it removes the triggers and tools. The edits of operators remain.
func (s *State) applyDeclaration(current string, baseline *BuildFunction) *Rejection {
	d, ok := s.lookup(baseline.Name, 0)
	if !ok || !s.isFunction(d) {
		return nil
	}
	declared := s.codeOf(current).function(d.name, d.version)
	if isNoBuild(current) && d.addedBy == "" {
		if declared = baseline; baseline.Version != d.version { // its triggers are unknown until its worker registers again
			return nil
		}
	}
	x := cmp.Or(declared, &BuildFunction{RegisterFunction: RegisterFunction{Name: d.name, Version: d.version}}).canonical()
	if rej := s.registerRequests(&x.RegisterFunction); rej != nil {
		return rej
	}
	s.claimDeclarations(&x.RegisterFunction)
	return first(s.registerTools(&x.RegisterFunction), s.changeTriggers(s.planTriggers(x.triggerCommand()).changes))
}

// refreshHints reports the queues that a start of a function now uses, so that the start can lease its task.
func (s *State) refreshHints(function string) {
	for p := range s.functionVersions(function, maxScannedVersions) {
		s.out.Defined = append(s.out.Defined, s.hintOf(definitionKey{p.Name, p.Version}, p.Reach))
	}
}

// addBuildHints adds the queues of the promoted builds to the hint of a function.
func (s *State) addBuildHints(h *DefinitionHint) {
	a, _ := s.applications.Get(s.ownerOf(codeName{name: h.Name}))
	for _, plain := range slices.Clip(h.Queues) {
		for _, build := range [...]string{a.current, a.canary} {
			if !usesPlainQueues(build) {
				h.Queues = append(h.Queues, inBuild(build, "", string(plain)))
			}
		}
	}
}
