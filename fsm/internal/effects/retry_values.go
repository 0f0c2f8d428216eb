package effects

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// MarkOrphanedValues marks the times, UUIDs and random numbers whose next call the failure has prevented.
//
// The retried function records the missing calls after all other records. A later replay would then use a call before
// an older value, and would stall because the value seems to have moved. SDKs accept an orphaned value if its own
// branch has asked for it. With the mark AfterFailure, a deployment that renumbers the branches would get a new value.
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
		} else if isOrderedValue(c) && !r.anchors(next, c) {
			r.set(c.ID, Orphaned)
		}
	}
}

// MarkOrphanedValues marks the times, UUIDs and random numbers that directly precede the target of a rerun in a branch.
//
// The rerun deletes the call that confirms their position. If the replay asked for a new value before a kept call, it
// would stall, because the kept value might belong to that request.
func (x *Selection) MarkOrphanedValues(h History, target Call) {
	if !x.deletesValue || !x.keepsLater || len(target.Branch.Path) == 0 {
		return
	}
	for c := range h.Descend() {
		switch {
		case c.ID >= target.ID:
		case c.ID == 0 || !c.Kind.Immediate():
			return
		case isOrderedValue(c):
			if c.ID < x.From {
				x.From, x.Bits = c.ID, append(make([]byte, x.From-c.ID), x.Bits...)
			}
			x.set(c.ID, Orphaned)
		}
	}
}

// isOrderedValue is false for callback.id, which must stay within reach together with its callback.
func isOrderedValue(c Call) bool {
	return c.Kind == def.CallValue && (c.Name == "now" || c.Name == "uuid" || c.Name == "random")
}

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
