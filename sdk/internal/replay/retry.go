package replay

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// optionalGroup holds the records of one kind and name that may depend on a retried failure. The code may no longer make
// their calls, so they define no places, and only an equal call can use them.
type optionalGroup struct {
	group
	// unused holds the effects that are not known to be error handlers. A new call may be one of them with other arguments.
	unused   callSet
	unkeyed  callSet // the members of unused that have no key
	branched callSet // the members of unkeyed outside the main branch
}

func (m *Machine) addOptional(r *record) {
	g := ensure(&m.optional, groupKey{r.Name, r.Kind})
	r.group, g.removed, g.records = &g.group, true, append(g.records, r)
	if (isEffect(r.Kind) || r.Kind == kindRegistration) && !r.Handler && !slices.Contains(m.config.Dropped, r.Name) {
		g.unused.add(r, r.Branch)
		if r.Key == "" {
			g.unkeyed.add(r, r.Branch)
		}
		if r.Key == "" && len(r.Branch) > 0 {
			g.branched.add(r, r.Branch)
		}
	}
}

func (m *Machine) useOptional(r *record) {
	g := m.optional[groupKey{r.Name, r.Kind}]
	g.unused.remove(r)
	g.unkeyed.remove(r)
	g.branched.remove(r)
	m.usedOptionalValue = m.usedOptionalValue || r.Kind == kindValue && isOrdered(r.Kind, r.Name)
}

// preferOptional returns the record that f must use: either ordinary, which may be nil, or an optional one. It prefers a
// record of the call's own branch, so that equal calls of two items do not swap their results.
func (m *Machine) preferOptional(f *Future, ordinary *record) *record {
	if m.optional == nil {
		return ordinary
	}
	var own, foreign *record
	path := pathKey(f.call.Branch)
	for i := -1; i < len(f.options.Was); i++ {
		if g := m.optional[groupKey{f.name(i), f.call.Kind}]; g != nil {
			if own = older(own, m.byIdentity(g.inBranch(path), f.call)); !needsSameBranch(f.call) {
				foreign = older(foreign, m.byIdentity(&g.group, f.call))
			}
		}
	}
	switch {
	case ordinary != nil && pathKey(ordinary.Branch) == path:
		return older(own, ordinary)
	case own != nil:
		return own
	}
	return older(foreign, ordinary)
}

// needsSameBranch reports whether a call has no arguments that identify it.
func needsSameBranch(call *apiv1.NewCall) bool {
	return call.Kind == kindSleep || WaitsForMessage(call.Kind) || call.Kind == kindValue && !strings.HasPrefix(call.Name, GuardPrefix)
}

// insertions limits the new keyed calls that may precede unused optional records without a key. Each retried call of
// another step explains one such call. A further one is probably a recorded call whose arguments have changed.
type insertions struct {
	retried  int            // the delivered results of retried calls
	spent    map[string]int // by name: its own retried calls, and its inserted calls
	inBranch bool           // a retried record has a path, so a record without one belongs to the main branch
}

func (x *insertions) spend(name string) {
	if x.spent == nil {
		x.spent = make(map[string]int)
	}
	x.spent[name]++
}

// noteEarlierInsertion counts a keyed record that an earlier run has inserted.
func (m *Machine) noteEarlierInsertion(f *Future, r *record) {
	if r.Key != "" && !r.AfterFailure && m.unusedOptional(f, true) != "" {
		m.insertions.spend(f.call.Name)
	}
}

// unusedOptional returns the reference name of an unused optional record that may be the same work as f, or "".
func (m *Machine) unusedOptional(f *Future, onlyUnkeyed bool) (ref string) {
	for key := range f.namesakes {
		switch g := m.optional[key]; {
		case g == nil, ref != "":
		case onlyUnkeyed && m.insertions.inBranch && len(f.call.Branch) > 0: // A retry cannot move a call out of the main branch.
			ref = g.branched.conflict(f.call.Branch)
		case onlyUnkeyed:
			ref = g.unkeyed.conflict(f.call.Branch)
		default:
			ref = g.unused.conflict(f.call.Branch)
		}
	}
	return ref
}

// verifyNotShifted checks that a new call is not an optional record whose arguments have changed since the retry.
// A key declares that the call is other work, unless the call may have received another recorded value than before.
func (m *Machine) verifyNotShifted(f *Future) string {
	if m.optional == nil {
		return ""
	}
	ref := m.unusedOptional(f, hasStepKey(f.call))
	mayInsert := (f.call.Kind == kindStep || f.call.Kind == kindTask) && !m.usedOptionalValue && m.insertions.spent[f.call.Name] < m.insertions.retried
	remedy := ""
	switch {
	case ref == "":
		return ""
	case mayInsert && hasStepKey(f.call):
		m.insertions.spend(f.call.Name)
		return ""
	case mayInsert, m.unusedOptional(f, true) == "":
		remedy = "if both should take effect and the recorded calls keep their arguments, give this step's calls a key; otherwise "
	}
	return fmt.Sprintf("after a retry, the function makes the new call %s, but has not used the recorded call %s, which may be the same work with other "+
		"arguments (`pawl task get` shows them); %smake the code pass the recorded arguments, or terminate the execution and start a new one "+
		"for the remaining items", f.call.Ref, ref, remedy)
}

// UnreadFailures returns the calls and branches that have failed without any code reading their errors, oldest first. It
// omits abandoned work, because the code may have replaced it.
func (m *Machine) UnreadFailures() []*Future {
	failed := slices.Collect(maps.Keys(m.unreadErrors))
	for f := range m.unread {
		if f.record.Outcome != apiv1.RecordedCall_COMPLETED && !f.canceled() {
			failed = append(failed, f)
		}
	}
	slices.SortFunc(failed, byCreation)
	return slices.DeleteFunc(failed, (*Future).isAbandoned)
}

// isAbandoned reports whether f or an enclosing branch was canceled or has lost a Select.
func (f *Future) isAbandoned() bool {
	for s := f.scope; s != nil; s = s.parent {
		if s.future != nil && (s.future.lost || s.future.unwanted) {
			return true
		}
	}
	return f.lost || f.unwanted
}
