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
	candidateByRef map[string]*record
	// uuids holds the optional UUIDs of each pathKey, oldest first.
	uuids map[string]*uuidQueue
	// retriedInBranch means that the records have paths, so one without a path belongs to the main branch.
	retriedInBranch bool
}

// uuidQueue pairs each UUID with the next effect of its branch, which has probably received it.
type uuidQueue struct {
	values, users []*record
}

// candidatesOf returns the candidates in the main branch or in the other branches, whichever r belongs to.
func (g *optionalGroup) candidatesOf(r *record) *candidates {
	if len(r.Branch) == 0 {
		return &g.inMain
	}
	return &g.inBranches
}

func (m *Machine) addCandidate(g *optionalGroup, r *record) {
	if r.Kind == kindValue && r.Name == "uuid" {
		q := ensure(&m.uuids, pathKey(r.Branch))
		q.values = append(q.values, r)
	}
	if !isEffect(r.Kind) {
		return
	}
	for q := m.uuids[pathKey(r.Branch)]; q != nil && len(q.users) < len(q.values); {
		q.users = append(q.users, r)
	}
	if r.Handler || slices.Contains(m.config.Dropped, r.Name) {
		return
	}
	if m.candidateByRef == nil {
		m.candidateByRef = make(map[string]*record)
	}
	m.candidateByRef[r.Ref] = r
	g.candidatesOf(r).all.add(r, r.Branch)
	if r.Key == "" {
		g.candidatesOf(r).unkeyed.add(r, r.Branch)
	}
}

// removeCandidate notes that a call has used a record, or has received its result from an operator.
func (m *Machine) removeCandidate(ref string) {
	if r := m.candidateByRef[ref]; r != nil {
		c := m.optional[groupKey{r.Name, r.Kind}].candidatesOf(r)
		c.all.remove(r)
		c.unkeyed.remove(r)
		delete(m.candidateByRef, ref)
	}
}

// markPossibleRepeat sets MayRepeat if a new effect may be an unused optional record with other arguments.
func (m *Machine) markPossibleRepeat(f *Future) {
	call := f.call
	if m.optional == nil || !isEffect(call.Kind) {
		return
	}
	moved := m.uuidHasMoved(pathKey(call.Branch))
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

// uuidHasMoved reports whether a branch has taken a recorded UUID without making the call that followed it.
func (m *Machine) uuidHasMoved(path string) bool {
	q := m.uuids[path]
	if q == nil {
		return false
	}
	for len(q.users) > 0 && m.candidateByRef[q.users[0].Ref] == nil {
		q.values, q.users = q.values[1:], q.users[1:]
	}
	return len(q.users) > 0 && q.values[0].future != nil
}
