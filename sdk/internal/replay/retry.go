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
	inMain, inBranches candidates
	byLoop             map[string]*group // built on first use; see inShiftedBranch
}

func (m *Machine) addOptional(r *record) {
	g := ensure(&m.optional, groupKey{r.Name, r.Kind})
	r.group, g.removed, g.records = &g.group, true, append(g.records, r)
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
			own = older(own, m.inShiftedBranch(g, f))
			if own = older(own, m.firstInReach(g.inBranch(path), f)); !needsSameBranch(f.call) {
				foreign = older(foreign, m.firstInReach(&g.group, f))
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

// verifyNotReregistered checks that a new registration is not an optional one whose arguments have changed since the retry.
func (m *Machine) verifyNotReregistered(f *Future) string {
	for key := range f.namesakes {
		if g := m.optional[key]; g != nil && !slices.Contains(m.config.Dropped, key.name) {
			if r := g.inBranch(pathKey(f.call.Branch)).records.firstUnused(); r != nil && !r.Handler {
				return fmt.Sprintf("after a retry, the function registers %s, but has not used the registration %s, which may undo the same work; "+
					"pass the recorded arguments, or add Dropped(%q) to the function if both should run", f.call.Ref, r.Ref, r.Name)
			}
		}
	}
	return ""
}

// mayLoseAgain reports whether a dropped call may have lost a race to a withdrawn failure, and its rival can still win.
func (m *Machine) mayLoseAgain(f *Future) bool {
	if !m.retriedInBranch || len(f.call.Branch) == 0 {
		return false
	}
	for _, r := range m.open {
		if r.future != nil && !WaitsForMessage(r.Kind) {
			return true
		}
	}
	return len(m.results) > 0
}

func changedRetry(r *record) string {
	return fmt.Sprintf("the function makes the retried call %s with other arguments; to send the new ones, terminate the execution and rerun it "+
		"from that call; to send the recorded ones, guard the change with Since; before you terminate a child, read `pawl execution why`", r.Ref)
}

// release lets the server start a held call. The run must have passed verification.
func (m *Machine) release(r *record) {
	if r.Held && m.IsOpen(r.Ref) {
		m.notes, m.notesDue = append(m.notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_REACHED}), true
	}
}

func isRelease(note *apiv1.CallNote) bool { return note.Kind == apiv1.CallNote_REACHED }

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
