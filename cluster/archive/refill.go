package archive

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
)

// Range is a range of log entries.
type Range = history.Range

// Backup describes a backup of this cluster from which missing history is refilled.
type Backup struct {
	Index   uint64          // the last log entry that the backup includes
	Missing []history.Range // the gaps in the backup's own history
}

// RefillPlan divides the history that no reachable member has into three parts.
type RefillPlan struct {
	Refillable Status
	Absent     Status // the backup does not have it
	Unsafe     Status // the backup's copy may include executions that were deleted or retried later
}

// PlanRefill compares the missing history with a backup. The caller has caught up with the leader.
func (a *Archive) PlanRefill(b Backup) RefillPlan {
	c, h := a.current(), a.Holdings()
	missing := h.Missing()
	notInBackup := append(slices.Clone(b.Missing), history.Range{From: b.Index, To: h.manifest().Index})
	// The tombstones of these ranges are neither on this node nor in the backup.
	var unknown []history.Range
	for _, g := range c.gaps {
		unknown = append(unknown, g.Without(g.Without(notInBackup))...)
	}
	for _, x := range h.manifest().Segments {
		if x.Lost {
			unknown = append(unknown, rangeOf(&x))
		}
	}
	var refillable, absent, unsafe []history.Range
	for _, gap := range missing.Ranges {
		stored := gap.Without(notInBackup)
		absent = append(absent, gap.Without(stored)...)
		for _, r := range stored {
			if b.mayMissTombstones(h.manifest(), r, unknown) {
				unsafe = append(unsafe, r)
			} else {
				refillable = append(refillable, r)
			}
		}
	}
	return RefillPlan{h.describe(refillable, missing.State), h.describe(absent, missing.State), h.describe(unsafe, missing.State)}
}

// mayMissTombstones reports whether one of the unknown ranges may have a tombstone for an execution that the
// backup has in r.
func (b Backup) mayMissTombstones(m types.Manifest, r history.Range, unknown []history.Range) bool {
	for x := range overlapping(m, r) {
		changes := history.Range{From: r.From, To: x.Changed}
		if b.verified(x) {
			changes.From = b.Index
		}
		for _, u := range unknown {
			for later := range overlapping(m, u.Overlap(changes)) {
				// A group without First predates the manifest, so its tombstones were not counted.
				if slices.ContainsFunc(later.Groups, func(g types.Group) bool { return !g.Expired && (g.Tombstones > 0 || g.First == 0) }) {
					return true
				}
			}
		}
	}
	return false
}

// verified reports whether the checksums of a segment were compared when the backup was loaded. A match proves
// that the backup includes all of the segment's deletions up to its index.
func (b Backup) verified(x *types.Segment) bool {
	return !x.Unverified && !slices.ContainsFunc(x.Groups, func(g types.Group) bool { return g.Expiring }) &&
		!slices.ContainsFunc(b.Missing, func(r history.Range) bool { return !r.Overlap(rangeOf(x)).Empty() })
}

// Refill imports the refillable ranges of an encoded history part, which must hold only executions that are
// live as of the backup. It omits the executions that have been deleted, retried or expired since then. The other
// members copy the result from this node. Repeating a call changes nothing.
func (a *Archive) Refill(b Backup, part []byte) error {
	err := history.ReadObject(bytes.NewReader(part), func(p history.Part) error {
		ranges := a.PlanRefill(b).Refillable.Ranges
		v := a.node.View()
		return a.store.ImportLive(p, ranges, v.Index(), v.Expiry().Expired)
	})
	if errors.Is(err, history.ErrPart) {
		return &fsm.Rejection{Code: fsm.Malformed, Field: "part", Message: fmt.Sprint("part: ", err)}
	}
	return err
}
