package replay

import (
	"cmp"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// All items of an ordinary loop share one branch, so a repaired item could use the record of a later item's equal call.
// The later item has called the retried step first. That record is a gate for the records that follow it.

// linkGates sets the gate of each optional record, and finds the messages that an error handler has consumed.
func (m *Machine) linkGates() {
	retried, retriedKeys := make(map[groupKey]bool), make(map[stepKey]bool)
	var finished []*record
	for _, r := range m.loaded {
		if r.Retried && isEffect(r.Kind) {
			retried[groupKey{r.Name, r.Kind}], retriedKeys[stepKey{r.Name, r.Key}] = true, r.Key != ""
		}
		if r.Entry != 0 && (r.AfterFailure || r.Retried) {
			finished = append(finished, r)
		}
	}
	// The calls of an item that an earlier retry has repaired follow it only in the journal.
	slices.SortFunc(finished, func(a, b *record) int { return cmp.Compare(a.Entry, b.Entry) })
	markers := make(map[string][]*record)
	for _, r := range finished {
		path := pathKey(r.Branch)
		if !r.Retried && !isInstant(r.Kind) {
			r.gate = newestMarker(markers, path, r)
			// A wait that was open at the retry has received its message afterwards.
			r.consumed = r.Handler && WaitsForMessage(r.Kind) && r.Outcome == apiv1.RecordedCall_COMPLETED && (r.gate == nil || !r.gate.Retried)
		}
		if retried[groupKey{r.Name, r.Kind}] && (r.Retried || !r.Handler && !retriedKeys[stepKey{r.Name, r.Key}]) {
			markers[path] = append(markers[path], r)
		}
	}
	for i, r := range m.loaded[1:] {
		if id := m.loaded[i]; r.Kind == kindCallback && id.Name == CallbackID && id.AfterFailure {
			id.callback = r
		}
	}
}

// newestMarker returns the last marker that was called before r, in the innermost branch of its path that has one, or nil.
func newestMarker(markers map[string][]*record, path string, r *record) *record {
	for end := len(path); end >= 0; end -= levelBytes {
		for _, marker := range slices.Backward(markers[path[:end]]) {
			if marker.place < r.place {
				return marker
			}
		}
	}
	return nil
}

// pass notes that the run has reached a record, which opens its gate and the gate that it is.
func (r *record) pass() {
	if r.passed = true; r.gate != nil {
		r.gate.passed = true
	}
}

// inReach reports whether an equal call may use an optional record.
func (r *record) inReach(call *apiv1.NewCall) bool {
	switch {
	case r.callback != nil:
		return r.callback.inReach(call)
	case r.consumed:
		return false
	}
	return r.gate == nil || r.gate.passed || isEffect(r.Kind) && r.Key != "" && r.Key == call.Key
}

// firstInReach is like byIdentity, but skips the records that are out of reach. It notes the oldest of them in f.
func (m *Machine) firstInReach(g *group, f *Future) *record {
	oldest := m.byIdentity(g, f.call)
	if oldest == nil || oldest.inReach(f.call) {
		return oldest
	}
	f.outOfReach = older(f.outOfReach, oldest)
	for _, r := range g.records {
		if r.future == nil && r.Digest == oldest.Digest && (r.Key == f.call.Key || r.Key == "" || !hasStepKey(f.call)) && r.inReach(f.call) {
			return r
		}
	}
	return nil
}

// inShiftedBranch returns the record of a sleep or a wait in a branch that a loop's item has opened, or nil. The branches of
// a repaired item renumber those of the later items, so only the gate identifies such a record.
func (m *Machine) inShiftedBranch(g *optionalGroup, f *Future) (found *record) {
	if f.call.Kind != kindSleep && !readsInbox(f.call.Kind) {
		return nil
	}
	for depth := range f.call.Branch {
		inLoop := g.part(&g.byLoop, pathKey(f.call.Branch[:depth]), func(r *record) string {
			if r.gate == nil || len(r.gate.Branch) == len(r.Branch) {
				return "none"
			}
			return pathKey(r.gate.Branch)
		})
		found = older(found, m.firstInReach(inLoop, f))
	}
	return found
}
