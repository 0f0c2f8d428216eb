package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// Definitions, triggers and step defaults record the domain of the worker that registered them. A worker with a domain
// may add declarations, but changes only those of its domain. A worker without a domain may change all of them, and
// takes them over. Declarations from before DomainsOwnDeclarations have no domain.

// DomainsOwnDeclarations is the State version from which a registration has the domain of its worker.
const DomainsOwnDeclarations = Version18

var featureDomainDeclarations = &Feature{DomainsOwnDeclarations, "a registration can have a domain only after all nodes are upgraded"}

// isOutsideDomain reports whether a worker of a domain must not change a declaration of the domain owner.
func isOutsideDomain(worker, owner string) bool { return worker != "" && worker != owner }

func (d *definition) isOutside(domain string) bool {
	return domain != "" && d.addedBy != "" || !d.unclaimed && isOutsideDomain(domain, d.domain)
}

// VersionOutsideDomain returns the highest version of a function that a worker outside a domain has registered, or 0.
//
//go:noinline
func (v View) VersionOutsideDomain(function, domain string) int32 {
	return stateOf(v).versionOutsideDomain(function, domain)
}

// versionOutsideDomain implements View.VersionOutsideDomain.
func (s *State) versionOutsideDomain(function, domain string) int32 {
	for p := range s.functionVersions(function, maxScannedVersions) {
		if d, _ := s.lookup(function, p.Version); d.isOutside(domain) {
			return p.Version
		}
	}
	return 0
}

// lookupInDomains is lookup for an execution with domains, which can also select a version that only they serve.
func (s *State) lookupInDomains(name string, version int32, domains []Domain) (*definition, bool) {
	d, ok := s.lookup(name, version)
	if ok && version == 0 && len(domains) > 0 && s.isFunction(d) {
		return s.lookup(name, s.domainVersion(name, domains))
	}
	return d, ok
}

// domainVersion returns the highest version of a function that one of the domains has registered or polled. It returns
// 0 if there is none above the versions of the workers without a domain.
func (s *State) domainVersion(function string, domains []Domain) int32 {
	for p := range s.functionVersions(function, maxScannedVersions) {
		d, _ := s.lookup(function, p.Version)
		if d.domain == "" && d.addedBy == "" {
			break
		}
		name := p.Nodes[0].Queue()
		for domain, rest := nextDomain(domainFor(domains, name)); domain != "" || rest != ""; domain, rest = nextDomain(rest) {
			if q, known := s.findQueue(inBuild("", domain, name)); domain != "" && (domain == d.domain || known && q.seen != 0) {
				return p.Version
			}
		}
	}
	return 0
}

// RestrictToDomain returns a registration without the changes that its domain may not make, and describes each of them.
// The function's version must exist. It does not modify c.
//
//go:noinline
func (v View) RestrictToDomain(c *RegisterFunction) (allowed *RegisterFunction, skipped []string) {
	return stateOf(v).restrictToDomain(c)
}

// restrictToDomain implements View.RestrictToDomain.
func (s *State) restrictToDomain(c *RegisterFunction) (allowed *RegisterFunction, skipped []string) {
	d, ok := s.lookup(c.Name, c.Version)
	if !ok || c.Domain == "" || s.versionOutsideDomain(c.Name, c.Domain) == 0 {
		return c, nil
	}
	allowed = new(*c)
	allowed.Tool, allowed.Requests = nil, slices.Clone(c.Requests) // Clients see the tool of the highest version.
	if d.toolDiffers(c.Tool) {
		skipped = append(skipped, join("the tool of function ", quote(c.Name)))
	}
	if d.isOutside(c.Domain) && d.strict != c.Strict {
		allowed.Strict, skipped = d.strict, append(skipped, join("the option strict of function ", quote(c.Name)))
	}
	for _, p := range s.requestPlans(c.Name) {
		old, _ := s.lookup(p.Name, p.Version)
		if old.isOutside(c.Domain) && allowed.keepRequest(old, p) {
			skipped = append(skipped, join("request ", quote(p.Name)))
		}
	}
	return allowed, skipped
}

// keepRequest makes the registration leave a request unchanged, and reports whether it would have changed it.
func (c *RegisterFunction) keepRequest(old *definition, p *def.Plan) (differs bool) {
	i := slices.IndexFunc(c.Requests, func(r RequestDeclaration) bool { return r.Name == p.RequestName() })
	if i < 0 {
		return old.tool != nil
	}
	r := &c.Requests[i]
	differs = r.Starts != p.RequestStarts || old.toolDiffers(r.Tool)
	r.Starts, r.Tool = p.RequestStarts, nil
	return differs
}

// claimDeclarations records the domain of a worker that has registered a function.
func (s *State) claimDeclarations(c *RegisterFunction) {
	if c.Protocol == 0 || !s.since(DomainsOwnDeclarations) { // A client registers a function only to start it.
		return
	}
	s.claimDefinition(c, c.Name, c.Version)
	for _, r := range c.Requests {
		s.claimDefinition(c, join(c.Name, ".", r.Name), 0)
	}
	for _, t := range s.triggersOf(c.Name) { // The worker sends no SetTriggers if its triggers are equal.
		k := triggerKey{c.Name, t.Name, t.Kind}
		if row, _ := s.triggers.Get(k); c.Domain == "" && row.domain != "" {
			row.domain = ""
			s.triggers.Put(k, row)
		}
	}
}

func (s *State) claimDefinition(c *RegisterFunction, name string, version int32) {
	if d, exists := s.lookup(name, version); exists && c.Protocol != 0 && (d.unclaimed || c.Domain == "" && d.domain != "") {
		changed := d.domain != c.Domain
		d = s.definitions.Mut(d)
		if d.domain, d.unclaimed = c.Domain, false; changed { // The default version may have changed.
			s.refreshHints(name)
		}
	}
}

// restrictTriggers moves the changes that a domain may not make to plan.Skipped, and records the domain in the others.
func (s *State) restrictTriggers(plan *TriggerPlan, domain string) {
	for _, c := range plan.changes {
		if old, known := s.triggers.Get(c.key); known && isOutsideDomain(domain, old.domain) {
			plan.Skipped = sortedUnion(plan.Skipped, []string{c.key.name})
		} else if c.row != nil {
			c.row.domain = domain
		}
	}
	plan.changes = slices.DeleteFunc(plan.changes, func(c triggerChange) bool { return slices.Contains(plan.Skipped, c.key.name) })
}

// SkipsStepDefaults reports whether a command differs from options that its domain may not change. A step without
// options has no record, so it belongs to the workers without a domain once their queue has had a task.
//
//go:noinline
func (v View) SkipsStepDefaults(c *SetStepDefaults) bool {
	return stateOf(v).skipsStepDefaults(c)
}

// skipsStepDefaults implements View.SkipsStepDefaults.
func (s *State) skipsStepDefaults(c *SetStepDefaults) bool {
	_, r := s.currentRevision(DocumentTaskType, c.Name)
	switch {
	case c.Domain == "" || string(r.source.given()) == string(c.Source):
		return false
	case r.source.size() > 0:
		return r.inCode && isOutsideDomain(c.Domain, r.domain)
	}
	_, used := s.findQueue(Queue(c.Name))
	return used
}
