package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// All code that declares a name shares its history, including a laptop with a domain and an unrelated application. Each set
// of fields therefore lists its sources, and a worker receives only the sets of code that may have written or may read a payload.

// maxSources limits the sources of one set. A set with more applies everywhere.
const maxSources = 8

// withSource adds a source to every set that has the fields of a declaration.
func withSource(changes []state.FieldChange, declaration string, source state.FieldSource) []state.FieldChange {
	paths, _ := fields.Flatten(declaration)
	changes = slices.Clone(changes)
	var set []string
	for i, c := range changes {
		set = applyChange(set, c)
		switch {
		case !slices.Equal(set, paths), len(c.Sources) == 0, slices.Contains(c.Sources, source):
		case source == state.FieldSource{}, len(c.Sources) == maxSources:
			changes[i].Sources = nil
		default:
			changes[i].Sources = append(slices.Clip(c.Sources), source)
		}
	}
	return changes
}

func hasSameSources(a, b state.FieldChange) bool { return slices.Equal(a.Sources, b.Sources) }

// participants identifies the code that may have written a payload, or may read it.
type participants struct {
	s *state.State
	e *state.Execution
	// name is the step or the function that has the payload, and domain the option of its call.
	name   state.CodeName
	domain string
}

func participantsOf(s *state.State, e *state.Execution, c *state.CallInfo, name state.CodeName) participants {
	return participants{s: s, e: e, name: name, domain: c.Options().Domain}
}

func (p participants) hasDomain(x state.FieldSource) bool {
	if x.Domain == "" || x.Domain == p.domain || usesDomain(p.e, x.Domain) {
		return true
	}
	parent, ok := p.s.Find(p.e.Parent.Exec) // It has written the input of e.
	return ok && usesDomain(parent, x.Domain)
}

func (p participants) has(x state.FieldSource) bool {
	if x.Domain != "" { // Any application may serve the queue of a domain.
		return p.hasDomain(x)
	}
	switch x.Application {
	case ApplicationOf(p.e.Build()), p.s.ApplicationOf(p.e), p.s.OwnerOf(p.name):
		return true
	}
	d := p.s.DeclarersOf(p.name)
	return x.Application == d.Owner || slices.Contains(d.Shared, x.Application)
}

// usesDomain reports whether e may send a task to a domain.
func usesDomain(e *state.Execution, domain string) bool {
	for _, d := range e.Domains {
		for rest := d.Domain; rest != ""; {
			var first string
			if first, rest = state.NextDomain(rest); first == domain {
				return true
			}
		}
	}
	return false
}

// historyAt returns the history of a site without the sets of unrelated code. It keeps those of other applications that
// precede the first set of a participant, because they may belong to a former owner of the name.
func (p participants) historyAt(site state.PayloadSite) state.FieldHistory {
	h, _ := p.s.FieldHistories.Get(site)
	if !slices.ContainsFunc(h.Changes, func(c state.FieldChange) bool { return len(c.Sources) > 0 && !slices.ContainsFunc(c.Sources, p.has) }) {
		return h
	}
	var set, previous []string
	var kept []state.FieldChange
	started := false
	for _, c := range h.Changes {
		set = applyChange(set, c)
		related := len(c.Sources) == 0 || slices.ContainsFunc(c.Sources, p.has)
		if started = started || related; related || !started && slices.ContainsFunc(c.Sources, p.hasDomain) {
			kept = append(kept, state.FieldChange{At: c.At, Added: without(set, previous), Removed: without(previous, set)})
			previous = set
		}
	}
	h.Changes = kept
	return h
}
