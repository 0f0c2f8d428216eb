package build

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
)

// All code that declares a name shares its history, including a laptop with a domain and an unrelated application. Each set
// of fields therefore lists its sources, and a worker receives only the sets of code that may have written or may read a payload.

// maxSources limits the sources of one set. A set with more applies everywhere.
const maxSources = 8

// withSource adds a source to the set with the given paths, and reports whether the history has such a set. It ignores a
// set that precedes one of the source's own, because the order of the sets tells its workers which code is newer.
func withSource(changes []state.FieldChange, paths []string, source state.FieldSource) (_ []state.FieldChange, found bool) {
	var set []string
	match := -1
	for i, c := range changes {
		set = applyChange(set, c)
		isEqual, isOwn := slices.Equal(set, paths), len(c.Sources) == 0 || slices.Contains(c.Sources, source)
		switch {
		case isEqual && isOwn:
			return changes, true
		case isOwn:
			match = -1
		case isEqual:
			match = i
		}
	}
	if match < 0 {
		return changes, false
	}
	changes = slices.Clone(changes)
	changes[match].Sources = addSource(changes[match].Sources, source)
	return changes, true
}

func addSource(sources []state.FieldSource, source state.FieldSource) []state.FieldSource {
	if source == (state.FieldSource{}) || len(sources) == maxSources {
		return nil
	}
	return append(slices.Clip(sources), source)
}

// servesOthers reports whether an application receives the remote calls of a name.
func servesOthers(s *state.State, application string, name state.CodeName) bool {
	d := s.DeclarersOf(name)
	return application != "" && (application == s.OwnerOf(name) || application == d.Owner || slices.Contains(d.Shared, application))
}

// RecordOwnerOfFields sets ServesOthers in the sets that an application declared before it took over a step. A function
// needs no such change, because only its owner declares its fields.
func RecordOwnerOfFields(s *state.State, name state.CodeName, application string) {
	if !name.Step || application == "" {
		return
	}
	for _, role := range [...]state.PayloadRole{state.StepInput, state.StepResult} {
		site := state.PayloadSite{Role: role, Name: name.Name}
		old, _ := s.FieldHistories.Get(site)
		h := old
		h.Changes = slices.Clone(h.Changes)
		for i, c := range h.Changes {
			if j := slices.Index(c.Sources, state.FieldSource{Application: application}); j >= 0 {
				h.Changes[i].Sources = slices.Clone(c.Sources)
				h.Changes[i].Sources[j].ServesOthers = true
			}
		}
		if !slices.EqualFunc(h.Changes, old.Changes, hasSameSources) {
			s.FieldHistories.Put(site, h)
		}
	}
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

func (p participants) hasDomain(domain string) bool {
	if domain == p.domain || usesDomain(p.e, domain) {
		return true
	}
	parent, ok := p.s.Find(p.e.Parent.Exec) // It has written the input of e.
	return ok && usesDomain(parent, domain)
}

func (p participants) has(x state.FieldSource) bool {
	if x.Domain != "" { // Any application may serve the queue of a domain.
		return p.hasDomain(x.Domain)
	}
	return x.ServesOthers || x.Application == ApplicationOf(p.e.Build()) || x.Application == p.s.ApplicationOf(p.e) || servesOthers(p.s, x.Application, p.name)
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

// historyAt returns the history of a site without the sets of unrelated code.
func (p participants) historyAt(site state.PayloadSite) state.FieldHistory {
	h, _ := p.s.FieldHistories.Get(site)
	isUnrelated := func(c state.FieldChange) bool { return len(c.Sources) > 0 && !slices.ContainsFunc(c.Sources, p.has) }
	if !slices.ContainsFunc(h.Changes, isUnrelated) {
		return h
	}
	var set, previous []string
	var kept []state.FieldChange
	for _, c := range h.Changes {
		if set = applyChange(set, c); !isUnrelated(c) {
			kept = append(kept, state.FieldChange{At: c.At, Added: without(set, previous), Removed: without(previous, set)})
			previous = set
		}
	}
	h.Changes = kept
	return h
}
