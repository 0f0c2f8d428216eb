package deploy

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// RegisterFunction registers one version of a function, with its requests and tools, for a sender without a build. If a
// build manages the function, it only adds the missing definitions.
func RegisterFunction(s *state.State, c *command.RegisterFunction) (command.Result, *command.Rejection) {
	if rej := refuseForeignEntity(s, c); rej != nil {
		return command.Result{}, rej
	}
	res, rej := defineFunction(c, s)
	if rej != nil {
		return command.Result{}, rej
	}
	if c.Domain == "" && isFromWorker(c) && s.IsGuest(c.Name, c.Application) {
		return res, registerGuest(s, c, !res.Repeated)
	}
	claimForOnlyDomain(s, c)
	if rej := registerSettings(s, c); rej != nil {
		return command.Result{}, rej
	}
	c, _ = RestrictToDomain(s, c)
	registerStrictness(s, c)
	registerRules(s, c)
	recordPlainFields(s, c)
	if c.Domain == "" {
		notePlainRegistration(s, c)
	}
	if s.ManagingBuild(c.Name) != "" {
		claimDefinition(s, c, c.Name, c.Version)
		return res, addMissingRequests(s, c)
	}
	if rej := registerRequests(s, c); rej != nil {
		return res, rej
	}
	claimDeclarations(s, c)
	return res, build.RegisterTools(s, c)
}

// defineFunction adds the definition of a function's version, unless it exists.
func defineFunction(c *command.RegisterFunction, s *state.State) (command.Result, *command.Rejection) {
	if !s.Since(command.SelectedFeature(c).Since) {
		return command.Result{}, command.SelectedFeature(c).Unavailable()
	}
	if rej := refuseMethodSwitch(s, c); rej != nil {
		return command.Result{}, rej
	}
	d, exists := build.LookupDefinition(s, c.Name, c.Version)
	if !exists {
		d, _ = build.LookupDefinition(s, c.Name, 0)
	}
	if d != nil && d.Name == c.Name {
		if p, _ := s.Plans.Get(d.Plan); p.Compiled.RequestTo != "" {
			return command.Result{}, command.Reject(command.Conflict, "cannot register function ", command.Quote(c.Name), ": a request of function ", command.Quote(p.Compiled.RequestTo), " has that name")
		} else if !p.Compiled.Function {
			return command.Result{}, command.Reject(command.Conflict, "cannot register function ", command.Quote(c.Name), ": version ", command.Itoa(int64(d.Version)),
				" of that name is a JSON workflow; rename the function, or register its definition yourself under a new version: ",
				string(def.FunctionDefinition(c.Name, max(c.Version, d.Version+1))))
		}
	}
	if exists {
		return command.Result{Version: c.Version, Repeated: true}, nil
	}
	if c.Entity != "" {
		return registerMethod(s, c)
	}
	return PutDefinition(s, &command.PutDefinition{Source: def.FunctionDefinition(c.Name, c.Version)})
}

// notePlainRegistration records that a worker without a build serves a version. If the promoted builds have removed the
// function, that worker takes it over, unless its version is from before the builds and may be outdated code.
func notePlainRegistration(s *state.State, c *command.RegisterFunction) {
	d, _ := build.LookupDefinition(s, c.Name, c.Version)
	changed := d.AddedBy != ""
	if changed {
		s.Definitions.Mut(d).AddedBy = ""
	}
	n := state.CodeName{Name: c.Name}
	if o, ok := s.Owners.Get(n); ok && !build.PromotedBuildHas(s, o.Application, n) && c.Version > o.Baseline.Version {
		changed = s.Owners.Drop(n)
	}
	if changed {
		refreshHints(s, c.Name)
		dispatch.BeginBuildSweep(s)
	}
}

// SetTriggers applies the triggers that a function's code declares. It ignores an outdated declaration.
func SetTriggers(s *state.State, c *command.SetTriggers) (command.Result, *command.Rejection) {
	if !s.Since(command.Triggers) {
		return command.Result{}, command.FeatureTriggers.Unavailable()
	}
	switch plan := trigger.PlanChanges(s, c); {
	case plan.Outdated:
		return command.Result{Ignored: true}, nil
	case plan.Kinds == 0:
		return command.Result{Repeated: true}, nil
	case plan.Kinds&^c.MayChange != 0:
		return command.Result{}, command.Reject(command.Conflict, "the triggers of function ", command.Quote(c.Function), " were changed concurrently; register it again")
	default:
		return command.Result{}, trigger.ApplyChanges(s, plan.Changes)
	}
}

// registerStrictness stores the option strict, so that it applies before a worker has run an execution.
func registerStrictness(s *state.State, c *command.RegisterFunction) {
	if d, ok := build.LookupDefinition(s, c.Name, c.Version); ok && d.Strict != c.Strict {
		s.Definitions.Mut(d).Strict = c.Strict
	}
}

// registerRules stores the rules for new executions. A client may have older or newer code than the workers, so it can
// select the forward-only rules only until a worker has registered the function.
func registerRules(s *state.State, c *command.RegisterFunction) {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	if ok && d.ForwardOnly != c.ForwardOnly && !trigger.DefinitionIsOutside(d, c.Domain) && (isFromWorker(c) || d.Unclaimed && c.ForwardOnly) {
		s.Definitions.Mut(d).ForwardOnly = c.ForwardOnly
	}
}
