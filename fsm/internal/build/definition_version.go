package build

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// LookupDefinition returns a registered version of a definition. Version 0 selects the highest one, or the default
// version of a function with builds or domains.
func LookupDefinition(s *state.State, name string, version int32) (*state.Definition, bool) {
	if version > 0 {
		return s.Definitions.Get(state.DefinitionKey{Name: name, Version: version})
	}
	for k, d := range s.Definitions.Before(state.DefinitionKey{Name: name, Version: 1<<31 - 1}) {
		if k.Name == name && (s.HasBuilds() || d.Domain != "" || d.AddedBy != "" && s.HasNamedApplications()) {
			d = defaultVersion(s, d)
		}
		return d, k.Name == name
	}
	return nil, false
}

// HighestPlan returns the plan that LookupDefinition finds for version 0, or an empty plan if the name is not
// registered.
func HighestPlan(s *state.State, name string) (*def.Plan, bool) {
	d, ok := LookupDefinition(s, name, 0)
	if !ok {
		return &def.Plan{}, false
	}
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled, true
}

// defaultVersion returns the version that a name without a version refers to. For a function, it is the highest version
// of the current build, so a registration changes nothing and a rollback restores the earlier version.
func defaultVersion(s *state.State, highest *state.Definition) *state.Definition {
	if !IsFunction(s, highest) {
		return highest
	}
	a, _ := s.Applications.Get(s.OwnerOf(state.CodeName{Name: highest.Name}))
	version := DeclaredVersion(s, a.Current, highest.Name, 0)
	if version == 0 {
		version = cmp.Or(PlainVersion(s, highest.Name, 0), highest.Version)
	}
	d, _ := s.Definitions.Get(state.DefinitionKey{Name: highest.Name, Version: version})
	return d
}

// PlainVersion is DeclaredVersion for the workers without a build. It ignores the versions that only builds have registered.
func PlainVersion(s *state.State, function string, version int32) int32 {
	if version != 0 {
		if d, ok := s.Definitions.Get(state.DefinitionKey{Name: function, Version: version}); ok && d.AddedBy != "" {
			return 0
		}
		return version
	}
	var inDomain int32 // used only if all versions come from workers with a domain
	for p := range s.FunctionVersions(function, state.MaxScannedVersions) {
		switch d, _ := LookupDefinition(s, function, p.Version); {
		case d.AddedBy != "":
		case d.Domain == "":
			return p.Version
		default:
			inDomain = max(inDomain, p.Version)
		}
	}
	return inDomain
}

// DomainVersion returns the highest version of a function that one of the domains has registered or polled. It returns
// 0 if there is none above the versions of the workers without a domain.
func DomainVersion(s *state.State, function string, domains []command.Domain) int32 {
	return domainVersionWithout(s, function, domains, 0)
}

// DecidesDomainVersion reports whether a start in the domain of q would select another version if q were deleted.
func DecidesDomainVersion(s *state.State, q *state.Queue) bool {
	domain, name, _ := strings.Cut(string(q.Name), ":")
	function, _, ok := def.ParseFunctionQueue(name)
	d, defined := LookupDefinition(s, function, 0)
	if !ok || !defined || q.Seen == 0 {
		return false
	}
	domains, fallback := []command.Domain{{Type: "*", Domain: domain}}, cmp.Or(PlainVersion(s, function, 0), d.Version)
	return cmp.Or(DomainVersion(s, function, domains), fallback) != cmp.Or(domainVersionWithout(s, function, domains, q.ID), fallback)
}

// domainVersionWithout is DomainVersion, but ignores the polls of one queue.
func domainVersionWithout(s *state.State, function string, domains []command.Domain, ignored state.QueueID) int32 {
	for p := range s.FunctionVersions(function, state.MaxScannedVersions) {
		d, _ := LookupDefinition(s, function, p.Version)
		if d.Domain == "" && d.AddedBy == "" {
			break
		}
		name := p.Nodes[0].Queue()
		for domain, rest := state.NextDomain(state.DomainFor(domains, name)); domain != "" || rest != ""; domain, rest = state.NextDomain(rest) {
			if q, known := s.FindQueue(QueueName("", domain, name)); domain != "" && (domain == d.Domain || known && q.Seen != 0 && q.ID != ignored) {
				return p.Version
			}
		}
	}
	return 0
}

// IsFunction reports whether a definition is a durable function.
func IsFunction(s *state.State, d *state.Definition) bool {
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled.Function
}
