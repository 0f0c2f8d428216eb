package store

import (
	"slices"
	"sort"
)

// Range is the log indexes after From, up to and including To.
type Range struct{ From, To uint64 }

// Coverage is a set of log indexes, as sorted ranges that do not touch. The zero value is empty.
type Coverage []Range

// Add adds a range, and reports whether the set has grown.
func (c *Coverage) Add(from, to uint64) bool {
	if c.Covers(from, to) {
		return false
	}
	first := sort.Search(len(*c), func(i int) bool { return (*c)[i].To >= from })
	end := first
	for ; end < len(*c) && (*c)[end].From <= to; end++ {
		from, to = min(from, (*c)[end].From), max(to, (*c)[end].To)
	}
	*c = slices.Replace(*c, first, end, Range{from, to})
	return true
}

// Gaps returns the parts of a range that are not in the set, in order.
func (c Coverage) Gaps(from, to uint64) (gaps []Range) {
	first := sort.Search(len(c), func(i int) bool { return c[i].To > from })
	for _, r := range c[first:] {
		if r.From >= to {
			break
		}
		if r.From > from {
			gaps = append(gaps, Range{from, r.From})
		}
		from = r.To
	}
	if from < to {
		gaps = append(gaps, Range{from, to})
	}
	return gaps
}

// Covers reports whether the whole range is in the set.
func (c Coverage) Covers(from, to uint64) bool { return len(c.Gaps(from, to)) == 0 }

// Overlaps reports whether any index of the range is in the set.
func (c Coverage) Overlaps(from, to uint64) bool {
	i := sort.Search(len(c), func(i int) bool { return c[i].To > from })
	return from < to && i < len(c) && c[i].From < to
}
