package deploy

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// PromoteBuild sets the share of an application's new work that a build receives. Executions that have begun stay on
// their builds.
func PromoteBuild(s *state.State, c *command.PromoteBuild) (command.Result, *command.Rejection) {
	app := build.ApplicationOf(c.Build)
	if _, rej := build.Find(s, c.Build); rej != nil {
		return command.Result{}, rej
	}
	before, _ := s.Applications.Get(app)
	rolledBack := RolledBackNames(s, c)
	released, rej := releasedNames(s, c)
	switch {
	case rej != nil:
		return command.Result{}, rej
	case c.Percent < command.FullShare && c.Build == before.Current:
		return command.Result{}, command.Reject(command.Conflict, "build ", command.Quote(c.Build), " is current, so it receives all work that no canary does").
			Advise("; to lower its share, run ", state.AdviseOnBuild("promote", "").Briefly(), " for another build")
	case c.Percent == 0 && c.Build != before.Canary:
		return command.Result{Repeated: true}, nil
	case c.Percent > 0:
		if rej := command.FirstRejection(addDefinitions(s, c.Build, build.CodeOf(s, c.Build).Functions), refuseSharedEntity(s, c.Build, before), claimNames(s, c, before)); rej != nil {
			return command.Result{}, rej
		}
		recordPrivateSteps(s, c.Build)
	}
	if len(c.Omitted) > 0 {
		build.Update(s, build.NoBuildOf(app), func(b *state.Build) { b.Omitted = slices.Clone(c.Omitted) })
	}
	recordPromotedFields(s, c)
	after := setShares(s, c, before)
	s.Out.BuildsChanged = true
	dispatch.BeginBuildSweep(s)
	if rej := returnNames(s, c, rolledBack, released); rej != nil {
		return command.Result{}, rej
	}
	return command.Result{Repeated: after == before && !c.Take && len(released) == 0}, updateOwnedNames(s, app, c.Percent == command.FullShare)
}

// setShares stores and returns the application after a promotion.
func setShares(s *state.State, c *command.PromoteBuild, before state.Application) state.Application {
	a := before
	a.Canary, a.Percent = "", 0
	switch {
	case c.Percent == command.FullShare && c.Build != a.Current:
		a.Current, a.Previous = c.Build, a.Current
	case c.Percent > 0 && c.Percent < command.FullShare:
		a.Canary, a.Percent = c.Build, c.Percent
	}
	if a.Canary != "" && a.Canary != before.Canary {
		a.CanarySince = s.Now
		build.ResetRecentOutcomes(s, build.ApplicationOf(c.Build))
	}
	build.Touch(s, before.Current)
	build.Touch(s, before.Canary)
	if a != before && c.Percent > 0 {
		build.Update(s, c.Build, func(b *state.Build) { b.Promoted, b.Frozen = s.Now, true })
	}
	s.Applications.Put(build.ApplicationOf(c.Build), a)
	return a
}

// IsForeignStep reports whether a promotion leaves a step's outside callers with another program. Later promotions
// keep that decision, even if the other program has no worker at that moment.
func IsForeignStep(s *state.State, c *command.PromoteBuild, n state.CodeName) bool {
	app, owner := build.ApplicationOf(c.Build), s.OwnerOf(n)
	if owner == "" && s.DeclarersOf(n).Owner == app { // The build replaces the named program that owns the step.
		return false
	}
	return n.Step && !c.Take && owner != app && (owner != "" || otherNamedOwner(s, n, app) != "" || slices.Contains(c.Foreign, n.Name) || build.PromotedBuildHas(s, app, n))
}

// claimNames makes the application the owner of a build's names. Two applications may have a step with the same name,
// because their functions call their own.
func claimNames(s *state.State, c *command.PromoteBuild, before state.Application) *command.Rejection {
	app, full := build.ApplicationOf(c.Build), c.Percent == command.FullShare
	taken := formerOwners(s, c)
	for _, n := range build.CodeOf(s, c.Build).Names() {
		o, _ := s.Owners.Get(n)
		switch named := otherNamedOwner(s, n, app); {
		case IsForeignStep(s, c, n):
			continue
		case o.Application == app, named == "" && !build.PromotedBuildHas(s, o.Application, n), c.Take && full:
		case c.Take, c.Build == before.Current:
			continue
		default:
			return command.Reject(command.Conflict, n.Kind(), " ", command.Quote(n.Name), " belongs to application ", command.Quote(cmp.Or(named, o.Application))).
				Advise("; rename it, or run ", state.AdviseOnBuild("promote", c.Build).WithSwitch("take").If("the build should receive the new work of that name"), " to receive its new work")
		}
		if former, ok := taken[n]; ok {
			o.Takeovers = withTakeover(o.Takeovers, state.Takeover{At: s.Now, From: former})
		} else if o.Application != app {
			o.Takeovers = nil
		}
		if o.Application = app; full && !n.Step && o.Baseline == nil {
			o.Baseline = plainDeclaration(s, n.Name)
		}
		s.Owners.Put(n, o)
	}
	return nil
}

// recordPrivateSteps notes the steps of a promoted build that its application does not own.
func recordPrivateSteps(s *state.State, name string) {
	if !s.Since(command.RecordedOwners) {
		return
	}
	var private []string
	for _, x := range build.CodeOf(s, name).Steps {
		if s.OwnerOf(state.CodeName{Name: x.Name, Step: true}) != build.ApplicationOf(name) {
			private = append(private, x.Name)
		}
	}
	build.Update(s, name, func(b *state.Build) { b.Private = private })
}

// plainDeclaration returns a function as the workers without a build have registered it. Its version is 0 if they have not.
func plainDeclaration(s *state.State, function string) *command.BuildFunction {
	x := &command.BuildFunction{RegisterFunction: command.RegisterFunction{Name: function, Version: build.PlainVersion(s, function, 0)}}
	if x.Version == 0 {
		return x
	}
	d, _ := build.LookupDefinition(s, function, x.Version)
	x.Tool = d.Tool
	if x.Settings = d.Declared; d.ForwardOnly {
		x.Settings = new(d.Declared.OrZero())
	}
	for _, p := range s.RequestPlans(function) {
		request, _ := build.LookupDefinition(s, p.Name, p.Version)
		x.Requests = append(x.Requests, command.RequestDeclaration{Name: p.RequestName(), Starts: p.RequestStarts, Tool: request.Tool})
	}
	for _, t := range trigger.Declarations(s, function) {
		if !t.Removed {
			x.Triggers = append(x.Triggers, t.Trigger)
		}
	}
	return x
}

// updateOwnedNames runs after the shares of an application have changed. It releases the names that the application no
// longer needs. After a full promotion, it also applies the declarations of the current build.
func updateOwnedNames(s *state.State, app string, full bool) *command.Rejection {
	var names []state.CodeName
	for n, o := range s.Owners.All() {
		if o.Application == app {
			names = append(names, n)
		}
	}
	s.Spend(len(names) + s.Owners.Len()/state.TasksReadPerUnit)
	a, _ := s.Applications.Get(app)
	for _, n := range names {
		o, _ := s.Owners.Get(n)
		_, defined := build.LookupDefinition(s, n.Name, 0)
		if !build.PromotedBuildHas(s, app, n) && (o.Baseline == nil || command.IsNoBuild(a.Current) || !defined) {
			s.Owners.Drop(n)
		}
		if !n.Step {
			refreshHints(s, n.Name)
		}
		if full && o.Baseline != nil {
			if rej := command.FirstRejection(promoteSettings(s, a.Current, o.Baseline), applyDeclaration(s, a.Current, o.Baseline)); rej != nil {
				return rej
			}
		}
	}
	return nil
}

// applyDeclaration gives a function the triggers, tools and requests that the current build declares. If that build lacks
// the function, it removes the triggers and tools. The edits of operators remain.
func applyDeclaration(s *state.State, current string, baseline *command.BuildFunction) *command.Rejection {
	d, ok := build.LookupDefinition(s, baseline.Name, 0)
	if !ok || !build.IsFunction(s, d) {
		return nil
	}
	declared := build.CodeOf(s, current).Function(d.Name, d.Version)
	if command.IsNoBuild(current) && d.AddedBy == "" {
		if declared = baseline; baseline.Version != d.Version { // its triggers are unknown until its worker registers again
			return nil
		}
	}
	x := cmp.Or(declared, &command.BuildFunction{RegisterFunction: command.RegisterFunction{Name: d.Name, Version: d.Version}}).Canonical()
	if rej := registerRequests(s, &x.RegisterFunction); rej != nil {
		return rej
	}
	claimDeclarations(s, &x.RegisterFunction)
	return command.FirstRejection(build.RegisterTools(s, &x.RegisterFunction), trigger.ApplyChanges(s, trigger.PlanChanges(s, x.TriggerCommand()).Changes))
}
