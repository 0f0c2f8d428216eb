package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// A function or a job gets a build when it is created. That choice is repeated after each promotion and at the start of
// each round, and is final once the round has its first task. A delayed start or a queued call of an entity therefore
// runs the code that is promoted when its turn comes.

// codeNameOf returns the name by which a function or a job selects its build. It returns false for any other plan.
func codeNameOf(p *def.Plan) (codeName, bool) {
	return codeName{name: p.Name, step: !p.Function}, p.Function || len(p.Nodes) == 1 && p.Nodes[0].Type == def.StepType && def.IsJob(p.Source)
}

// hasBegun is false while e waits for its start delay, its entity or a limit.
func (e *execution) hasBegun() bool { return e.nextSerial > 1 && e.parkedTask == 0 }

// buildSelection is the search for the build of one execution.
type buildSelection struct {
	s      *State
	e      *execution
	p      *def.Plan
	name   codeName
	wanted int32 // the required version, or 0

	// The result. build is "" for a name that no application owns.
	build   string
	version int32
}

// selectBuild returns the build and the version for a function or a job. pin.own is used if no promoted build can run it.
func (s *State) selectBuild(e *execution, pin buildPin) (build string, version int32) {
	x := buildSelection{s: s, e: e, p: s.planOf(e)}
	x.name, _ = codeNameOf(x.p)
	if x.version = x.p.Version; !pin.anyVersion {
		x.wanted = x.p.Version
	}
	switch o, owned := s.owners.Get(x.name); {
	case pin.explicit && x.try(pin.own):
	case s.alwaysHasDomain(e):
		x.tryPlain()
	case x.p.Entity == "" && x.try(s.inheritedBuild(e)):
	case owned && x.tryPromoted(o):
	case !owned && x.tryPlain():
	case x.name.step && s.hasReturnedToNoBuild(pin.own):
	case x.try(pin.own), x.name.step:
	case owned:
		x.build = join(o.application, "/", pendingBuild)
	default:
		if d, ok := s.lookup(x.p.Name, x.version); ok && d.addedBy != "" {
			x.build = join(d.addedBy, "/", pendingBuild)
		}
	}
	return x.build, x.version
}

// try selects a build if it can run the execution.
func (x *buildSelection) try(build string) bool {
	version := x.version
	if !x.name.step {
		version = x.s.declaredVersion(build, x.p.Name, x.wanted)
	}
	if version == 0 || x.name.step && !x.s.declaresStep(build, x.p.Name) {
		return false
	}
	x.build, x.version = build, version
	return true
}

// tryPlain selects no build if workers without one have registered the function.
func (x *buildSelection) tryPlain() bool {
	version := x.s.plainVersion(x.p.Name, x.wanted)
	if x.wanted == 0 {
		version = cmp.Or(x.s.domainVersion(x.p.Name, x.e.domains), version)
	}
	if version == 0 || x.name.step {
		return false
	}
	x.version = version
	return true
}

// tryPromoted tries the promoted build to whose share the execution belongs, and then the other one. All calls of an
// entity use one build, so a call whose method that build lacks becomes pending.
func (x *buildSelection) tryPromoted(o nameOwner) bool {
	a, _ := x.s.applications.Get(o.application)
	order := [...]string{x.s.baseBuild(x.name, o), a.canary}
	if x.bucket() < a.percent {
		order[0], order[1] = order[1], order[0]
	}
	for _, build := range order {
		if x.try(build) {
			return true
		}
		if x.p.Entity != "" && x.s.declaresEntity(build, x.p.Entity) {
			x.build = join(o.application, "/", pendingBuild)
			return true
		}
	}
	return false
}

// baseBuild returns the build that receives the work outside the canary's share. If only the canary declares a name that
// workers without a build have served, they keep that work.
func (s *State) baseBuild(n codeName, o nameOwner) string {
	a, _ := s.applications.Get(o.application)
	if o.baseline != nil || s.codeOf(a.current).has(n) {
		return a.current
	}
	if q, ok := s.findQueue(Queue(n.name)); n.step && ok && q.limit != "" || !n.step && s.plainVersion(n.name, 0) != 0 {
		return noBuildOf(o.application)
	}
	return a.current
}

// bucket returns a number below 100. It does not depend on the percentage, so a larger share includes a smaller one.
func (x *buildSelection) bucket() uint32 {
	work := x.e.work()
	hash := work.Hi ^ splitmix64(work.Lo)
	if x.p.Entity != "" {
		key, _ := entityKeyOf(x.e.input.bytes())
		hash = store.HashText(string(newEntityID(x.p.Entity, key)))
	}
	return uint32(splitmix64(hash) % fullShare)
}

// inheritedBuild returns the build of the parent, or of the execution whose failure e handles.
func (s *State) inheritedBuild(e *execution) string {
	if from, ok := s.executions.Get(cmp.Or(e.parent.Exec, e.linked().failed)); ok {
		return s.effectiveBuild(from)
	}
	return ""
}

// effectiveBuild is e.build, except that it returns NoBuild for a function that began before an application owned its name.
func (s *State) effectiveBuild(e *execution) string {
	if e.build() == "" && e.function != nil {
		if app := s.ownerOf(codeName{name: s.planOf(e).Name}); app != "" && !s.alwaysHasDomain(e) {
			return noBuildOf(app)
		}
	}
	return e.build()
}

// alwaysHasDomain reports whether the domains of a function or a job leave its task no other queue.
func (s *State) alwaysHasDomain(e *execution) bool {
	var domain string
	for rest := domainFor(e.domains, s.planOf(e).Nodes[0].Queue()); rest != ""; {
		if domain, rest = nextDomain(rest); s.noDomain(domain) {
			return false
		}
	}
	return domain != ""
}

// pinNewExecution selects the build of a new execution. If no promoted build can run it, a detached execution stays on
// its caller's build. Otherwise a client gets an error, and any other start is pending until a promotion.
func pinNewExecution(s *State, c *change) *Rejection {
	x, pin := &c.start, buildPin{anyVersion: c.start.anyVersion}
	if req := x.request; req != nil {
		pin = buildPin{own: req.Build, explicit: req.Build != "", anyVersion: req.Version == 0 && len(req.Definition) == 0}
	}
	if !s.hasBuilds() && !pin.explicit {
		return nil
	}
	if x.proven {
		if rej := s.checkBuildOptions(c.e, x.request); rej != nil {
			return rej
		}
	}
	if _, pinnable := codeNameOf(x.compiled); !pinnable {
		return nil
	}
	if x.caller != nil {
		pin.own = s.effectiveBuild(x.caller)
	}
	selected, version := s.selectBuild(c.e, pin)
	switch {
	case pin.explicit && selected != pin.own:
		return reject(Conflict, "build ", quote(pin.own), " does not declare ", versioned(quote(x.compiled.Name), x.request.Version), "; `pawl build list` shows the other builds")
	case pin.explicit:
		s.changeBuild(selected, func(b *build) { b.frozen = true })
	case x.proven && isPendingBuild(selected) && x.compiled.Entity != "":
		return reject(Conflict, s.noPromotedBuild(x.compiled, x.request.Version, ApplicationOf(selected)))
	case x.proven && isPendingBuild(selected):
		return reject(Conflict, s.noPromotedBuild(x.compiled, x.request.Version, ApplicationOf(selected)), ", or choose a build with `pawl execution start --build`")
	}
	s.changePin(c.e, func(p *buildPin) { *p, p.own = pin, selected })
	s.selectVersion(c, version)
	return nil
}

// checkBuildOptions rejects a client's start that confuses builds and domains, or names a build that it cannot use.
func (s *State) checkBuildOptions(e *execution, c *StartExecution) *Rejection {
	for _, d := range c.Domains {
		for domain, rest := nextDomain(d.Domain); domain != "" || rest != ""; domain, rest = nextDomain(rest) {
			if s.isBuildDomain(domain) {
				return badField("domains", quote(domain), " is a build; use `pawl execution start --build` instead")
			}
		}
	}
	if c.Build == "" {
		return nil
	}
	if _, pinnable := codeNameOf(s.planOf(e)); !pinnable || s.alwaysHasDomain(e) {
		return badField("build", "is allowed only for a function, a method or a job that has no domain")
	}
	_, rej := s.findBuild(c.Build)
	return rej
}

// noPromotedBuild explains why a function cannot begin, and names the newest build that declares it.
func (s *State) noPromotedBuild(p *def.Plan, version int32, app string) string {
	text := join("no promoted build of application ", quote(app), " runs ", versioned(quote(p.Name), version))
	if p.Entity != "" {
		text = join(text, " for this entity")
	}
	newest, registered := "", Millis(0)
	for name := range s.buildsOf(app) {
		if b, _ := s.builds.Get(name); b.registered >= registered && s.codeOf(name).function(p.Name, version) != nil {
			newest, registered = name, b.registered
		}
	}
	if newest == "" {
		return join(text, "; deploy a build that declares it and run `pawl build promote`")
	}
	return join(text, "; run `pawl build promote ", newest, "`")
}

// selectVersion gives a function the plan of a registered version, unless it has that version.
func (s *State) selectVersion(c *change, version int32) {
	if p := s.planOf(c.e); p.Version != version {
		d, _ := s.lookup(p.Name, version)
		c.plan = d.plan
		s.mustApplyChange(change{op: opSelectVersion, e: c.e, run: c.run, plan: d.plan})
	}
}

// keepMasksOfStart is keepMaskedFields for a change that cannot be rejected. Above the limit, only the masks of the new
// version and those that were already kept apply.
func keepMasksOfStart(s *State, c *change) { _ = keepMaskedFields(s, c) }

// armSelectedVersion applies the timeout of the new version. A new execution has no run yet, and its start arms the timer.
func armSelectedVersion(s *State, c *change) {
	if c.run != nil {
		s.armExecution(c.e)
	}
}

// pinRound makes the final selection before the first task of a round. An execution that has compensations from an
// earlier round keeps its builds.
func (s *State) pinRound(r *run) {
	e := r.e
	if !s.hasBuilds() && len(e.usedBuilds()) == 0 || s.pendingCompensations(e) > 0 {
		return
	}
	selected, version := "", r.p.Version
	if _, pinnable := codeNameOf(r.p); pinnable {
		selected, version = s.selectBuild(e, e.pin())
	}
	s.changePin(e, func(p *buildPin) {
		p.own, p.retained, p.anyVersion = selected, nil, p.anyVersion && isPendingBuild(selected)
	})
	s.selectVersion(&change{e: e, run: r}, version)
}
