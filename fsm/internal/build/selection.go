package build

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A function or a job gets a build when it is created. That choice is repeated after each promotion and at the start of
// each round, and is final once the round has its first task. A delayed start or a queued call of an entity therefore
// runs the code that is promoted when its turn comes.

// PinNewExecution selects the build of a new execution. If no promoted build can run it, a detached execution stays on
// its caller's build. Otherwise a client gets an error, and any other start is pending until a promotion.
func PinNewExecution(s *state.State, c *state.Change) *command.Rejection {
	x, pin := &c.Start, state.BuildPin{AnyVersion: c.Start.AnyVersion}
	if req := x.Request; req != nil {
		pin = state.BuildPin{Own: req.Build, Explicit: req.Build != "", AnyVersion: req.Version == 0 && len(req.Definition) == 0}
	}
	if inheritApplication(s, c); !s.HasBuilds() && !pin.Explicit {
		return nil
	}
	if x.Proven {
		if rej := checkBuildOptions(s, c.E, x.Request); rej != nil {
			return rej
		}
	}
	if _, pinnable := CodeNameOf(x.Compiled); !pinnable {
		return nil
	}
	if x.Caller != nil {
		pin.Own = OfExecution(s, x.Caller)
	}
	selected, version := Select(s, c.E, pin)
	switch {
	case pin.Explicit && selected != pin.Own:
		return command.Reject(command.Conflict, "build ", command.Quote(pin.Own), " does not declare ", command.VersionedName(command.Quote(x.Compiled.Name), x.Request.Version)).
			Advise("; ", state.AdviseBuildList(), " shows the other builds")
	case pin.Explicit:
		Update(s, selected, func(b *state.Build) { b.Frozen = true })
	case x.Proven && IsPending(selected) && x.Compiled.Entity != "":
		return command.Reject(command.Conflict).Advise(NotPromotedReason(s, x.Compiled, x.Request.Version, ApplicationOf(selected)))
	case x.Proven && IsPending(selected):
		return command.Reject(command.Conflict).Advise(NotPromotedReason(s, x.Compiled, x.Request.Version, ApplicationOf(selected)), ", or choose a build with ", startOnBuild(x.Compiled.Name))
	}
	ChangePin(s, c.E, func(p *state.BuildPin) { *p, p.Own = pin, selected })
	SelectVersion(s, c, version)
	return nil
}

func startOnBuild(definition string) advice.Command {
	return advice.To("execution start", definition).WithPlaceholder("build", "BUILD").Briefly()
}

// checkBuildOptions rejects a client's start that confuses builds and domains, or names a build that it cannot use.
func checkBuildOptions(s *state.State, e *state.Execution, c *command.StartExecution) *command.Rejection {
	for _, d := range c.Domains {
		for domain, rest := state.NextDomain(d.Domain); domain != "" || rest != ""; domain, rest = state.NextDomain(rest) {
			if OwnsDomain(s, domain) {
				return command.BadField("domains", command.Quote(domain), " is a build").Advise("; use ", startOnBuild(c.Name), " instead")
			}
		}
	}
	if c.Build == "" {
		return nil
	}
	if _, pinnable := CodeNameOf(s.PlanOf(e)); !pinnable || alwaysHasDomain(s, e) {
		return command.BadField("build", "is allowed only for a function, a method or a job that has no domain")
	}
	_, rej := Find(s, c.Build)
	return rej
}

// PinRound makes the final selection before the first task of a round. An execution that has compensations from an
// earlier round keeps its builds.
func PinRound(s *state.State, r *state.Run) {
	e := r.E
	if !s.HasBuilds() && len(e.UsedBuilds()) == 0 || s.PendingCompensations(e) > 0 {
		return
	}
	selected, version := "", r.P.Version
	if _, pinnable := CodeNameOf(r.P); pinnable {
		selected, version = Select(s, e, e.Pin())
	}
	ChangePin(s, e, func(p *state.BuildPin) {
		p.Own, p.Retained, p.AnyVersion = selected, nil, p.AnyVersion && IsPending(selected)
	})
	SelectVersion(s, &state.Change{E: e, Run: r}, version)
}

// SelectVersion gives a function the plan of a registered version, unless it has that version.
func SelectVersion(s *state.State, c *state.Change, version int32) {
	if p := s.PlanOf(c.E); p.Version != version {
		d, _ := LookupDefinition(s, p.Name, version)
		c.Plan = d.Plan
		s.MustApplyChange(state.Change{Op: state.OpSelectVersion, E: c.E, Run: c.Run, Plan: d.Plan})
	}
}

// movesOverrideParents is the State version from which the build of a parent does not undo the move of its child.
const movesOverrideParents = command.Version20

// Select returns the build and the version for a function or a job. pin.Own is used if no promoted build can run it.
func Select(s *state.State, e *state.Execution, pin state.BuildPin) (build string, version int32) {
	x := buildSelection{s: s, e: e, p: s.PlanOf(e)}
	x.name, _ = CodeNameOf(x.p)
	if x.version = x.p.Version; !pin.AnyVersion {
		x.wanted = x.p.Version
	}
	switch o, owned := s.Owners.Get(x.name); {
	case pin.Explicit && x.try(pin.Own):
		return x.build, x.version
	case command.IsNoBuild(pin.Own) && !owned && s.Since(movesOverrideParents) && x.tryPlain():
		if !UsesPlainQueues(inheritedBuild(s, e)) { // Without the pin, the next round would return to that build.
			x.build = pin.Own
		}
	case isInOtherApplication(s, e, o.Application):
	case alwaysHasDomain(s, e):
		x.tryPlain()
	case x.p.Entity == "" && x.try(inheritedBuild(s, e)):
	case owned && x.tryPromoted(o):
	case !owned && x.tryPlain():
	case x.name.Step && HasReturnedToNoBuild(s, pin.Own):
	case x.try(pin.Own), x.name.Step:
	case owned:
		x.build = command.Join(o.Application, "/", PendingID)
	default:
		if d, ok := LookupDefinition(s, x.p.Name, x.version); ok && d.AddedBy != "" {
			x.build = command.Join(d.AddedBy, "/", PendingID)
		}
	}
	x.followStateVersion()
	return x.build, x.version
}

// buildSelection is the search for the build of one execution.
type buildSelection struct {
	s      *state.State
	e      *state.Execution
	p      *def.Plan
	name   state.CodeName
	wanted int32 // the required version, or 0

	// The result. build is "" for a name that no application owns.
	build   string
	version int32
}

// try selects a build if it can run the execution.
func (x *buildSelection) try(build string) bool {
	version := x.version
	if !x.name.Step {
		version = DeclaredVersion(x.s, build, x.p.Name, x.wanted)
	}
	if version == 0 || x.name.Step && !declaresStep(x.s, build, x.p.Name) {
		return false
	}
	x.build, x.version = build, version
	return true
}

// tryPlain selects no build if workers without one have registered the function.
func (x *buildSelection) tryPlain() bool {
	version := PlainVersion(x.s, x.p.Name, x.wanted)
	if x.wanted == 0 {
		version = cmp.Or(DomainVersion(x.s, x.p.Name, x.e.Domains), version)
	}
	if version == 0 || x.name.Step {
		return false
	}
	x.version = version
	return true
}

// tryPromoted tries the promoted build to whose share the execution belongs, and then the other one. All calls of an
// entity use one build, so a call whose method that build lacks becomes pending.
func (x *buildSelection) tryPromoted(o state.NameOwner) bool {
	a, _ := x.s.Applications.Get(o.Application)
	order := [...]string{baseBuild(x.s, x.name, o), a.Canary}
	if x.bucket() < a.Percent {
		order[0], order[1] = order[1], order[0]
	}
	for _, build := range order {
		if x.try(build) {
			return true
		}
		if x.p.Entity != "" && declaresEntity(x.s, build, x.p.Entity) {
			x.build = command.Join(o.Application, "/", PendingID)
			return true
		}
	}
	return false
}

// baseBuild returns the build that receives the work outside the canary's share. If only the canary declares a name that
// workers without a build have served, they keep that work.
func baseBuild(s *state.State, n state.CodeName, o state.NameOwner) string {
	a, _ := s.Applications.Get(o.Application)
	if o.Baseline != nil || CodeOf(s, a.Current).Has(n) {
		return a.Current
	}
	if q, ok := s.FindQueue(command.Queue(n.Name)); n.Step && ok && q.Limit != "" || !n.Step && PlainVersion(s, n.Name, 0) != 0 {
		return NoBuildOf(o.Application)
	}
	return a.Current
}

// bucket returns a number below 100. It does not depend on the percentage, so a larger share includes a smaller one.
func (x *buildSelection) bucket() uint32 {
	work := x.e.Work()
	hash := work.Hi ^ state.Splitmix64(work.Lo)
	if x.p.Entity != "" {
		key, _ := state.EntityKeyOf(x.e.Input.Bytes())
		hash = store.HashText(string(state.NewEntityID(x.p.Entity, key)))
	}
	return uint32(state.Splitmix64(hash) % command.FullShare)
}

// inheritedBuild returns the build of the parent, or of the execution whose failure e handles. A later round does not
// return to the build of one that has ended, because that build may be drained.
func inheritedBuild(s *state.State, e *state.Execution) string {
	from, ok := s.Executions.Get(cmp.Or(e.Parent.Exec, e.Linked().Failed))
	if !ok {
		return ""
	}
	build := OfExecution(s, from)
	if from.Status.Terminal() && e.Lineage().Round > 0 && build != OfExecution(s, e) && s.Since(movesOverrideParents) {
		return ""
	}
	return build
}

// InheritsItsBuild reports whether e is on a pinned build that Select prefers to any promoted one.
func InheritsItsBuild(s *state.State, e *state.Execution) bool {
	return s.PlanOf(e).Entity == "" && !UsesPlainQueues(e.Build()) && inheritedBuild(s, e) == e.Build()
}

// alwaysHasDomain reports whether the domains of a function or a job leave its task no other queue.
func alwaysHasDomain(s *state.State, e *state.Execution) bool {
	var domain string
	for rest := state.DomainFor(e.Domains, s.PlanOf(e).Nodes[0].Queue()); rest != ""; {
		if domain, rest = state.NextDomain(rest); s.NoDomain(domain) {
			return false
		}
	}
	return domain != ""
}

// CodeNameOf returns the name by which a function or a job selects its build. It returns false for any other plan.
func CodeNameOf(p *def.Plan) (state.CodeName, bool) {
	return state.CodeName{Name: p.Name, Step: !p.Function}, p.Function || len(p.Nodes) == 1 && p.Nodes[0].Type == def.StepType && def.IsJob(p.Source)
}

// adviceIsQuoted is the State version from which a stored command quotes the name of a function.
const adviceIsQuoted = command.Version20

// NotPromotedReason explains why a function cannot begin, and names the newest build that declares it.
func NotPromotedReason(s *state.State, p *def.Plan, version int32, app string) advice.Text {
	text := command.Join("no promoted build of application ", command.Quote(app), " runs ", command.VersionedName(command.Quote(p.Name), version))
	if p.Entity != "" {
		text = command.Join(text, " for this entity")
	}
	newest, registered := "", types.Millis(0)
	for name := range Names(s, app) {
		if b, _ := s.Builds.Get(name); b.Registered >= registered && CodeOf(s, name).Function(p.Name, version) != nil {
			newest, registered = name, b.Registered
		}
	}
	if o, _ := s.Owners.Get(state.CodeName{Name: p.Name}); len(o.Takeovers) > 0 {
		a, _ := s.Applications.Get(app)
		release := advice.Join(state.AdviseOnBuild("promote", a.Current).With("release", p.Name).If("the name should return to its earlier owner"))
		if !s.Since(adviceIsQuoted) {
			release = advice.Text{Words: command.Join("`pawl build promote ", a.Current, " --release ", p.Name, "`")}
		}
		return advice.Join(text, "; to return the name to its owner from before --take, run ", release, ", or else promote a build that declares it")
	}
	if newest == "" {
		return advice.Join(text, "; deploy a build that declares it and run ", state.AdviseOnBuild("promote", "").If("a build declares it").Briefly())
	}
	if b, _ := s.Builds.Get(newest); b.Promoted != 0 && !IsPromoted(s, newest) && s.Since(command.RecordedOwners) {
		return advice.Join(text, "; deploy a build that declares it again, or return the whole application to an earlier build with ",
			state.AdviseOnBuild("promote", newest).If("the whole application should return to that build"))
	}
	return advice.Join(text, "; run ", state.AdviseOnBuild("promote", newest))
}
