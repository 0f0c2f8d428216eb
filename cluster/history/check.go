package history

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// Gap is a range of the log for which a store does not hold the history that a manifest requires.
type Gap struct {
	Range
	// Differs means that the store covers the range, but with other executions than the manifest lists.
	// Otherwise the range is missing.
	Differs bool
	// Surplus means that it differs because the manifest lists no execution there at all, or only lost ones.
	Surplus bool
}

// Check compares the store with a manifest, as of the manifest's index, and returns the gaps in log order.
// It reads the heads in memory, and only those blocks that span several segments; Scrub reads all blocks.
//
// Each group of a segment must match in count and checksum. A group that has begun to expire, and an
// unverified segment, must only be covered: nodes erase expired executions at different times.
func (s *Store) Check(m types.Manifest) (gaps []Gap) {
	copies, _ := s.deadCopies() // a copy that was not found shows as a difference
	slices.SortFunc(copies, func(a, b deadCopy) int { return cmp.Compare(a.target.Left, b.target.Left) })
	now := s.readView()
	missing := append(slices.Clone(now.missing), Range{now.through, m.Index})
	for i := range m.Segments {
		a := newAudit(&m.Segments[i])
		if holes := clip(missing, a.span); a.Required() && len(holes) > 0 {
			for _, hole := range holes {
				gaps = append(gaps, Gap{Range: hole})
			}
			continue
		}
		if a.Unverified || a.Lost {
			continue
		}
		if damaged := a.count(s, now); len(damaged) > 0 {
			gaps = append(gaps, damaged...)
			continue
		}
		first, _ := slices.BinarySearchFunc(copies, a.From+1, func(e deadCopy, left uint64) int { return cmp.Compare(e.target.Left, left) })
		for _, e := range copies[first:] {
			if e.target.Left > a.To {
				break
			}
			if e.at <= m.Index {
				a.add(e.target.Definition, e.target.Status, -1, -types.CopyChecksum(e.target.Exec, e.target.Left))
			}
		}
		if !a.matches() {
			gaps = append(gaps, Gap{Range: a.span, Differs: true})
		}
	}
	gaps = append(gaps, s.surplusOf(now, m)...)
	slices.SortFunc(gaps, func(a, b Gap) int { return compareRanges(a.Range, b.Range) })
	return gaps
}

// surplusOf returns the ranges between the segments of a manifest in which the store has live executions.
func (s *Store) surplusOf(now readView, m types.Manifest) (gaps []Gap) {
	expired := m.Expired
	if expired == nil {
		expired = Never
	}
	var listed []Range
	for _, x := range m.Segments {
		if !x.Lost {
			listed = append(listed, Range{x.From, x.To})
		}
	}
	for _, r := range (Range{0, m.Index}).Without(listed) {
		stray := func(one *record) bool { return r.has(one.Left) && s.isLive(one, m.Index, expired) }
		found := slices.ContainsFunc(now.fresh, func(items []*item) bool {
			return slices.ContainsFunc(items, func(i *item) bool { return r.has(i.left) && stray(i.get()) })
		})
		first, _ := searchBlocks(now.blocks, r.From)
		for i := max(first-1, 0); !found && i < len(now.blocks) && now.blocks[i].span.From < r.To; i++ {
			b := now.blocks[i]
			live := slices.ContainsFunc(b.tallies, func(t tally) bool { return !expired(t.definition, t.status, t.last) })
			if !live || cmp.Or(b.archived, b.span).and(r).Empty() {
				continue
			}
			if d, err := s.open(b); err == nil { // a damaged block becomes a hole
				found = slices.ContainsFunc(d.records, func(one record) bool { return stray(&one) })
			}
		}
		if found {
			gaps = append(gaps, Gap{Range: r, Differs: true, Surplus: true})
		}
	}
	return gaps
}

// audit is the check of one segment.
type audit struct {
	*types.Segment
	span   Range
	counts []int // by group, and last of executions that fit no group
	sums   []uint64
}

func newAudit(x *types.Segment) *audit {
	return &audit{Segment: x, span: Range{x.From, x.To}, counts: make([]int, len(x.Groups)+1), sums: make([]uint64, len(x.Groups)+1)}
}

func (a *audit) add(definition string, status types.Status, n int, sum uint64) {
	i := a.GroupOf(definition, status)
	if i < 0 {
		i = len(a.Groups)
	}
	a.counts[i] += n
	a.sums[i] += sum
}

func (a *audit) addRecord(r *record) {
	if a.span.has(r.Left) {
		a.add(r.Definition, r.Status, 1, types.CopyChecksum(r.Exec, r.Left))
	}
}

// count adds all copies in the segment, and returns the ranges of blocks that cannot be read.
func (a *audit) count(s *Store, now readView) (damaged []Gap) {
	for _, items := range now.fresh {
		for _, i := range items {
			if a.span.has(i.left) {
				a.addRecord(i.get())
			}
		}
	}
	first, _ := searchBlocks(now.blocks, a.From)
	for _, b := range now.blocks[max(first-1, 0):] {
		switch {
		case b.span.From >= a.To:
			return damaged
		case b.number == 0 || b.span.To <= a.From:
		case b.archived.and(a.span) == b.archived && !b.archived.Empty():
			for _, t := range b.tallies {
				a.add(t.definition, t.status, t.number, t.checksum)
			}
		case b.archived.Empty() || !b.archived.and(a.span).Empty():
			d, err := s.open(b)
			if err != nil {
				damaged = append(damaged, Gap{Range: b.span.and(a.span)})
				continue
			}
			for i := range d.records {
				a.addRecord(&d.records[i])
			}
		}
	}
	return damaged
}

func (a *audit) matches() bool {
	for i, g := range a.Groups {
		switch {
		case g.Expired:
		case g.Expiring:
			if a.counts[i] > int(g.Live) {
				return false
			}
		case a.counts[i] != int(g.Live) || a.sums[i] != g.Checksum:
			return false
		}
	}
	return a.counts[len(a.Groups)] == 0
}

// Generation changes whenever the store gains or loses a range other than by Add, so that an earlier
// result of Check may no longer hold.
func (s *Store) Generation() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.generation
}
