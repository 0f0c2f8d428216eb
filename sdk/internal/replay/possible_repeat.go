package replay

import (
	"cmp"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A retry can change the arguments of a later call, such as a total, or add a call before the recorded ones, such as the
// second step of a loop's item. A replay cannot distinguish these cases, so it makes the server ask an operator.

// candidates holds the unused records of an optionalGroup that a new call may repeat. It omits error handlers.
type candidates struct {
	all, unkeyed callSet
}

// possibleRepeats indexes the optional records of all groups.
type possibleRepeats struct {
	optionalByRef, candidateByRef map[string]*record
	// users holds, by the pathKey of a branch, the user of each result that the branch has taken without identifying it.
	users map[string][]*record
	// retriedInBranch means that the records have paths, so one without a path belongs to the main branch.
	retriedInBranch bool
}

// candidatesOf returns the candidates in the main branch or in the other branches, whichever r belongs to.
func (g *optionalGroup) candidatesOf(r *record) *candidates {
	if len(r.Branch) == 0 {
		return &g.inMain
	}
	return &g.inBranches
}

// loadCandidates indexes the optional effects, and sets the user of each optional record.
func (m *Machine) loadCandidates() {
	m.optionalByRef, m.candidateByRef, m.users = make(map[string]*record), make(map[string]*record), make(map[string][]*record)
	begun := make(map[string]bool) // the items that have a required record
	unpaired := make(map[string][]*record)
	for _, r := range m.loaded {
		if !r.AfterFailure {
			visitItems(r.Branch, func(_, item string) { begun[item] = true })
			continue
		}
		path := pathKey(r.Branch)
		if isEffect(r.Kind) {
			for _, earlier := range unpaired[path] {
				earlier.user = r
			}
			unpaired[path] = nil
			m.addCandidate(r, stablePath(r.Branch, begun))
		}
		unpaired[path] = append(unpaired[path], r)
	}
}

// stablePath omits the items that began after the failure. The retry can change their list, and so their numbers.
func stablePath(path []*apiv1.BranchLevel, begun map[string]bool) []*apiv1.BranchLevel {
	for i, level := range path {
		if level.Item != 0 && !begun[pathKey(path[:i+1])] {
			return path[:i]
		}
	}
	return path
}

func (m *Machine) addCandidate(r *record, path []*apiv1.BranchLevel) {
	if m.optionalByRef[r.Ref] = r; r.Handler || slices.Contains(m.config.Dropped, r.Name) {
		return
	}
	m.candidateByRef[r.Ref] = r
	c := m.optional[groupKey{r.Name, r.Kind}].candidatesOf(r)
	c.all.add(r, path)
	if r.Key == "" {
		c.unkeyed.add(r, path)
	}
}

// useOptional notes that f has used an optional record.
func (m *Machine) useOptional(f *Future, r *record) {
	m.removeCandidate(r)
	anonymous := r.Kind == kindValue && r.Name == "uuid" || WaitsForMessage(r.Kind) || isEffect(r.Kind) && r.Key == "" && !r.Retried && !r.Handler
	if anonymous && r.user != nil {
		path := pathKey(f.call.Branch)
		m.users[path] = append(m.users[path], r.user)
	}
}

// claim notes that a call has received the result of a record from an operator. ref may be empty.
func (m *Machine) claim(ref string) {
	if r := m.optionalByRef[ref]; r != nil {
		r.pass()
		m.removeCandidate(r)
	}
}

func (m *Machine) removeCandidate(r *record) {
	if m.candidateByRef[r.Ref] != nil {
		c := m.optional[groupKey{r.Name, r.Kind}].candidatesOf(r)
		c.all.remove(r)
		c.unkeyed.remove(r)
		delete(m.candidateByRef, r.Ref)
	}
}

// markPossibleRepeat sets MayRepeat if a new effect may be an unused optional record with other arguments.
func (m *Machine) markPossibleRepeat(f *Future) {
	call := f.call
	if m.optional == nil || !isEffect(call.Kind) {
		return
	}
	if r := f.outOfReach; r != nil && r.future == nil {
		call.MayRepeat = r.Ref
		return
	}
	moved := m.valueHasMoved(pathKey(call.Branch))
	find := func(c *candidates) string {
		if hasStepKey(call) && !moved { // A record with another key is other work.
			return c.unkeyed.conflict(call.Branch)
		}
		return c.all.conflict(call.Branch)
	}
	for key := range f.namesakes {
		g := m.optional[key]
		if g == nil {
			continue
		}
		if hasStepKey(call) {
			call.MayRepeat = cmp.Or(m.equalCandidate(g, call), g.unusedWithKey(call.Key), call.MayRepeat)
		}
		if len(call.Branch) == 0 || !m.retriedInBranch { // A retry cannot move a call out of the main branch.
			call.MayRepeat = cmp.Or(call.MayRepeat, find(&g.inMain))
		}
		call.MayRepeat = cmp.Or(call.MayRepeat, find(&g.inBranches))
	}
	call.MovedValue = moved && call.MayRepeat != ""
}

// equalCandidate returns a candidate of the call's branch that has its arguments. Its key may have shifted, like a counter.
func (m *Machine) equalCandidate(g *optionalGroup, call *apiv1.NewCall) string {
	for _, r := range g.inBranch(pathKey(call.Branch)).records {
		if r.Digest == call.Digest && m.candidateByRef[r.Ref] != nil {
			return r.Ref
		}
	}
	return ""
}

func (g *optionalGroup) unusedWithKey(key string) string {
	for _, r := range g.withKey(key).records {
		if r.future == nil && !r.Undecided {
			return r.Ref
		}
	}
	return ""
}

// valueHasMoved reports whether a branch has taken a recorded result without making the call that followed it.
func (m *Machine) valueHasMoved(path string) bool {
	users := m.users[path]
	for len(users) > 0 && m.candidateByRef[users[0].Ref] == nil {
		users = users[1:]
	}
	m.users[path] = users
	return len(users) > 0
}
