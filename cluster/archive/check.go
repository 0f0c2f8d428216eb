package archive

import (
	"iter"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// A check that found gaps is repeated after recheckGaps, since gaps expire, and a node that replays
	// its log differs from its own files for a while. Any other is repeated after recheck.
	recheckGaps = 250 * time.Millisecond
	recheck     = 30 * time.Second
	// checkTries bounds the repetitions of a check during which the store changed.
	checkTries = 3
)

// check is the result of comparing the store with the manifest. It is immutable.
type check struct {
	manifest   types.Manifest
	gaps       []history.Gap
	generation uint64 // of the store
	epoch      uint64 // of the manifest
	made       time.Time
}

// current returns a check that still holds.
func (a *Archive) current() *check {
	if c := a.checked.Load(); a.holds(c) {
		return c
	}
	a.checking.Lock()
	defer a.checking.Unlock()
	c := a.checked.Load()
	for try := 0; try < checkTries && !a.holds(c); try++ {
		generation, v := a.store.Generation(), a.present()
		c = &check{manifest: v.Manifest(), generation: generation, epoch: v.ManifestEpoch()}
		c.gaps, c.made = a.store.Check(c.manifest), time.Now()
	}
	a.checked.Store(c)
	return c
}

func (a *Archive) holds(c *check) bool {
	if c == nil || c.generation != a.store.Generation() || c.manifest.Index < a.jumped.Load() || c.epoch != a.node.View().ManifestEpoch() {
		return false
	}
	age := time.Since(c.made)
	return age < recheckGaps || len(c.gaps) == 0 && age < recheck
}

// ranges returns the gaps that differ from the manifest, or those that are missing.
func (c *check) ranges(differs bool) (all []history.Range) {
	for _, g := range c.gaps {
		if g.Differs == differs {
			all = append(all, g.Range)
		}
	}
	return all
}

// need describes the archived executions that an answer depends on. The zero value means all.
type need struct {
	Definitions []string       // nil for any
	Statuses    []types.Status // nil for any
	Since       types.Micros   // their Kept.LeftAt is at least this
	After       uint64         // they were archived after this index
	tombstones  bool           // only their tombstones matter
}

// affectedBy reports whether the history of some ranges could change the answer.
func (n *need) affectedBy(ranges []history.Range, m types.Manifest) bool {
	for _, r := range ranges {
		r.From = max(r.From, n.After)
		for x := range overlapping(m, r) {
			if slices.ContainsFunc(x.Groups, func(g types.Group) bool { return x.Needs(&g) && n.wants(x, &g) }) {
				return true
			}
		}
	}
	return false
}

func (n *need) wants(x *types.Segment, g *types.Group) bool {
	switch {
	case g.Last < n.Since, n.tombstones && g.Tombstones == 0 && !x.Unverified:
		return false
	case g.Mixed():
		return true
	}
	return (n.Definitions == nil || slices.Contains(n.Definitions, g.Definition)) && (n.Statuses == nil || slices.Contains(n.Statuses, g.Status))
}

// overlapping returns the segments that have an index in common with a range.
func overlapping(m types.Manifest, r history.Range) iter.Seq[*types.Segment] {
	return func(yield func(*types.Segment) bool) {
		first, _ := slices.BinarySearchFunc(m.Segments, r.From, func(x types.Segment, from uint64) int {
			if x.To <= from {
				return -1
			}
			return 1
		})
		for i := first; !r.Empty() && i < len(m.Segments) && m.Segments[i].From < r.To; i++ {
			if !yield(&m.Segments[i]) {
				return
			}
		}
	}
}

func rangeOf(x *types.Segment) history.Range { return history.Range{From: x.From, To: x.To} }

// required returns the parts of a range that a complete history must cover.
func required(m types.Manifest, r history.Range) (parts []history.Range) {
	for x := range overlapping(m, r) {
		if x.Required() {
			parts = append(parts, rangeOf(x).Overlap(r))
		}
	}
	return parts
}

// surplus returns the ranges in which the store holds executions although none may exist.
func (c *check) surplus() (all []history.Range) {
	for _, g := range c.gaps {
		if g.Surplus {
			all = append(all, g.Range)
		}
	}
	return all
}
