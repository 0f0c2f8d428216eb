package deploy

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
)

// Definitions, triggers and step defaults record the domain of the worker that registered them. A worker with a domain
// changes only those of its domain, and adds no trigger to the function of others. A worker without a domain may change
// all of them, and takes them over. Older SDKs send no domain, so a domain also takes over the declarations of a name that
// no other worker has served.

// RestrictToDomain implements View.RestrictToDomain.
func RestrictToDomain(s *state.State, c *command.RegisterFunction) (allowed *command.RegisterFunction, skipped []string) {
	d, ok := build.LookupDefinition(s, c.Name, c.Version)
	if !ok || c.Domain == "" || trigger.VersionOutsideDomain(s, c.Name, c.Domain) == 0 {
		return c, nil
	}
	allowed = new(*c)
	allowed.Tool, allowed.Requests = nil, slices.Clone(c.Requests) // Clients see the tool of the highest version.
	if d.ToolDiffers(c.Tool) {
		skipped = append(skipped, command.Join("the tool of function ", command.Quote(c.Name)))
	}
	if trigger.DefinitionIsOutside(d, c.Domain) && d.Strict != c.Strict {
		allowed.Strict, skipped = d.Strict, append(skipped, command.Join("the option strict of function ", command.Quote(c.Name)))
	}
	if trigger.DefinitionIsOutside(d, c.Domain) && c.Settings != nil && !c.Settings.EqualExceptMasks(d.Declared) {
		skipped = append(skipped, command.Join("the settings of function ", command.Quote(c.Name)))
	}
	for _, p := range s.RequestPlans(c.Name) {
		old, _ := build.LookupDefinition(s, p.Name, p.Version)
		if trigger.DefinitionIsOutside(old, c.Domain) && keepRequest(allowed, old, p) {
			skipped = append(skipped, command.Join("request ", command.Quote(p.Name)))
		}
	}
	return allowed, skipped
}

// keepRequest makes the registration leave a request unchanged, and reports whether it would have changed it.
func keepRequest(c *command.RegisterFunction, old *state.Definition, p *def.Plan) (differs bool) {
	i := slices.IndexFunc(c.Requests, func(r command.RequestDeclaration) bool { return r.Name == p.RequestName() })
	if i < 0 {
		return old.Tool != nil
	}
	r := &c.Requests[i]
	differs = r.Starts != p.RequestStarts || old.ToolDiffers(r.Tool)
	r.Starts, r.Tool = p.RequestStarts, nil
	return differs
}

func claimDefinition(s *state.State, c *command.RegisterFunction, name string, version int32) {
	if d, exists := build.LookupDefinition(s, name, version); exists && c.Protocol != 0 && (d.Unclaimed || c.Domain == "" && d.Domain != "") {
		changed := d.Domain != c.Domain
		d = s.Definitions.Mut(d)
		if d.Domain, d.Unclaimed = c.Domain, false; changed { // The default version may have changed.
			refreshHints(s, name)
		}
	}
}

// SkipsStepDefaults implements View.SkipsStepDefaults.
func SkipsStepDefaults(s *state.State, c *command.SetStepDefaults) bool {
	_, r := s.CurrentRevision(state.DocumentTaskType, c.Name)
	switch {
	case c.Domain == "" || string(r.Source.Given()) == string(c.Source):
		return false
	case r.Source.Size() > 0:
		return r.InCode && trigger.IsOutsideDomain(c.Domain, r.Domain) && (r.Domain != "" || !isOnlyDomain(s, c.Domain, state.CodeName{Name: c.Name, Step: true}))
	}
	_, used := s.FindQueue(command.Queue(c.Name))
	return used
}

// claimDeclarations records the domain of a worker that has registered a function.
func claimDeclarations(s *state.State, c *command.RegisterFunction) {
	if c.Protocol == 0 || !s.Since(command.DomainsOwnDeclarations) { // A client registers a function only to start it.
		return
	}
	claimDefinition(s, c, c.Name, c.Version)
	for _, r := range c.Requests {
		claimDefinition(s, c, command.Join(c.Name, ".", r.Name), 0)
	}
	for _, t := range trigger.Declarations(s, c.Name) { // The worker sends no SetTriggers if its triggers are equal.
		k := state.TriggerKey{Function: c.Name, Name: t.Name, Kind: t.Kind}
		if row, _ := s.Triggers.Get(k); c.Domain == "" && row.Domain != "" {
			row.Domain = ""
			s.Triggers.Put(k, row)
		}
	}
}

// isOnlyDomain reports whether the workers of a domain have served a name, and State knows of no other worker that has.
func isOnlyDomain(s *state.State, domain string, n state.CodeName) (served bool) {
	if domain == "" || !s.Since(command.RecordedOwners) || s.OwnerOf(n) != "" {
		return false
	}
	for _, p := range s.Programs.All() {
		if !p.InDomain && build.ProgramHas(&p.Program, n) {
			return false
		}
	}
	for _, q := range s.Queues.All() {
		name, polled := string(q.Name), q.Seen != 0 || q.Polled != 0
		if !n.Step {
			name = build.FunctionName(name)
		}
		switch {
		case name == command.Join(domain, ":", n.Name):
			served = served || polled
		case name == n.Name && (polled || n.Step), polled && strings.HasSuffix(name, command.Join(":", n.Name)):
			return false
		}
	}
	return served
}

// claimForOnlyDomain gives a domain the declarations of a function that have none, if only its workers have served it.
func claimForOnlyDomain(s *state.State, c *command.RegisterFunction) {
	if c.Protocol == 0 || trigger.VersionOutsideDomain(s, c.Name, c.Domain) == 0 {
		return
	}
	if s.Spend(s.Queues.Len() / state.TasksReadPerUnit); !isOnlyDomain(s, c.Domain, state.CodeName{Name: c.Name}) {
		return
	}
	for _, p := range append(slices.Collect(s.FunctionVersions(c.Name, state.MaxScannedVersions)), s.RequestPlans(c.Name)...) {
		if d, _ := build.LookupDefinition(s, p.Name, p.Version); d.Domain == "" && d.AddedBy == "" {
			s.Definitions.Mut(d).Domain = c.Domain
			refreshHints(s, p.Name)
		}
	}
	for _, t := range trigger.Declarations(s, c.Name) {
		k := state.TriggerKey{Function: c.Name, Name: t.Name, Kind: t.Kind}
		if row, _ := s.Triggers.Get(k); row.Domain == "" {
			row.Domain = c.Domain
			s.Triggers.Put(k, row)
		}
	}
}
