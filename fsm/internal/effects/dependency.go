package effects

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/types"
)

// failureIndex applies types.Branch.IndependentOf to many failures at once, in time proportional to the depth of a branch.
// It puts each failure into several scopes. A call depends on the failures of a scope up to some journal number.
// The zero value is empty.
type failureIndex struct {
	scopes map[scopeKey]*scope
}

// scope is a set of failures.
type scope struct {
	first uint32 // their lowest journal number
	// reached has the highest journal number on which a call of each name depends; see noteCall.
	reached map[string]uint32
}

// scopeKey identifies a scope. The zero value is the scope of all failures.
type scopeKey struct {
	parent   *scope // with id and item: the failures in one branch and its descendants
	id, item uint32
	entry    uint32 // a single failure
	unknown  bool   // the failures whose branch is unknown
}

// add inserts a failure, and returns its scopes. Adding it again changes nothing.
func (x *failureIndex) add(b types.Branch, entry uint32) (scopes []*scope) {
	if x.scopes == nil {
		x.scopes = map[scopeKey]*scope{}
	}
	enter := func(k scopeKey) *scope {
		s := x.scopes[k]
		if s == nil {
			s = &scope{first: entry}
			x.scopes[k] = s
		}
		s.first, scopes = min(s.first, entry), append(scopes, s)
		return s
	}
	enter(scopeKey{entry: entry})
	if !b.Known {
		enter(scopeKey{unknown: true})
	}
	s := enter(scopeKey{})
	for _, level := range b.Path {
		s = enter(scopeKey{parent: s, id: level.ID, item: level.Item})
	}
	return scopes
}

// dependencies yields each scope that has a failure on which c may depend, with the highest possible journal number.
func (x *failureIndex) dependencies(c Call) iter.Seq2[*scope, uint32] {
	return func(yield func(*scope, uint32) bool) {
		visit := func(s *scope, upTo uint32) bool { return s == nil || s.first > upTo || yield(s, upTo) }
		b, s := c.Branch, x.scopes[scopeKey{}]
		if !b.Known || b.Joined {
			visit(s, c.After)
			return
		}
		if !visit(x.scopes[scopeKey{unknown: true}], c.After) || b.SeenFailure != 0 && !visit(x.scopes[scopeKey{entry: b.SeenFailure}], c.After) {
			return
		}
		for _, level := range b.Path {
			if s == nil || !visit(s, min(level.OpenedAfter, c.After)) {
				return
			}
			s = x.scopes[scopeKey{parent: s, id: level.ID, item: level.Item}]
		}
		visit(s, c.After)
	}
}

// affects reports whether c may depend on any of the failures.
func (x *failureIndex) affects(c Call) bool {
	for range x.dependencies(c) {
		return true
	}
	return false
}

// has reports whether a journal number is that of one of the failures.
func (x *failureIndex) has(entry uint32) bool {
	return entry != 0 && x.scopes[scopeKey{entry: entry}] != nil
}

// noteCall records the dependencies of c for calledAgain.
func (x *failureIndex) noteCall(c Call) {
	for s, upTo := range x.dependencies(c) {
		if s.reached == nil {
			s.reached = map[string]uint32{}
		}
		s.reached[c.Name] = max(s.reached[c.Name], upTo)
	}
}

// calledAgain reports whether a noted call depends on f and has its name. That indicates a loop or a fallback.
func (x *failureIndex) calledAgain(f Failure) bool {
	for _, s := range x.add(f.Branch, f.Entry) {
		if s.reached[f.Name] >= f.Entry {
			return true
		}
	}
	return false
}
