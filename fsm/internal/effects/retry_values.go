package effects

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// MarkOrphanedValues marks the times, UUIDs and random numbers whose next call the failure has prevented.
//
// The retried function records the missing calls after all other records. A later replay would then use a call before
// an older value, and would stall because the value seems to have moved. SDKs match an orphaned value by its branch
// instead of its position. The mark AfterFailure would do that too, but would also make the next call a possible repeat.
func (r *Retry) MarkOrphanedValues(h History) {
	if r.oldest == 0 {
		return
	}
	var next Call // the nearest later call that is not immediate, or the zero value
	for c := range h.Descend() {
		if r.Rows++; c.ID <= r.From || c.After < r.oldest {
			return
		}
		if !c.Kind.Immediate() {
			next = c
		} else if c.Kind == def.CallValue && slices.Contains(orderedValues, c.Name) && !r.anchors(next, c) {
			r.set(c.ID, Orphaned)
		}
	}
}

// orderedValues omits callback.id, which must stay within reach together with its callback.
var orderedValues = []string{"now", "uuid", "random"}

// anchors reports whether every replay uses the record next directly after the value, which confirms its position.
// A missing call may have no record at all, because an SDK does not report the calls of a branch that it has canceled.
func (r *Retry) anchors(next, value Call) bool {
	if next.ID == 0 || next.Unstarted || next.AfterFailure || r.Has(next.ID, AfterFailure) {
		return false
	}
	outer, inner := value.Branch.Path, next.Branch.Path
	return len(outer) <= len(inner) && slices.EqualFunc(outer, inner[:len(outer)], func(a, b types.BranchLevel) bool {
		return a.ID == b.ID && a.Item == b.Item
	})
}
