package history

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// Range is a range of log indexes. From is exclusive and To is inclusive.
type Range struct{ From, To uint64 }

// Empty reports whether the range contains no index.
func (r Range) Empty() bool { return r.From >= r.To }

// and returns the intersection of two ranges.
func (r Range) and(o Range) Range { return Range{max(r.From, o.From), min(r.To, o.To)} }

func (r Range) has(index uint64) bool { return r.From < index && index <= r.To }

// HoleError means that a read may be wrong, because the store lacks some ranges of the log.
type HoleError struct {
	Missing Range   // the first missing range
	More    []Range // the others
}

func holeError(holes []Range) *HoleError { return &HoleError{Missing: holes[0], More: holes[1:]} }

// Ranges returns all ranges that are missing.
func (e *HoleError) Ranges() []Range { return append([]Range{e.Missing}, e.More...) }

// Error names the first range.
func (e *HoleError) Error() string {
	return fmt.Sprintf("the executions archived by log entries %d to %d are missing", e.Missing.From+1, e.Missing.To)
}

// Without returns the parts of r that none of some ranges contains.
func (r Range) Without(others []Range) (rest []Range) {
	others = clip(others, r)
	slices.SortFunc(others, compareRanges)
	return clip(between(append(others, Range{r.To, r.To})), r)
}

// clip returns the parts of ranges that lie within another range.
func clip(ranges []Range, within Range) (in []Range) {
	for _, r := range ranges {
		if r = r.and(within); !r.Empty() {
			in = append(in, r)
		}
	}
	return in
}

func compareRanges(a, b Range) int {
	return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
}

// between returns the gaps between sorted ranges, starting at index 0.
func between(covered []Range) (missing []Range) {
	at := uint64(0)
	for _, r := range covered {
		if r.From > at {
			missing = append(missing, Range{at, r.From})
		}
		at = max(at, r.To)
	}
	return missing
}

// Key is a position in the order of creation time. The id breaks ties.
type Key struct {
	Created types.Millis
	Exec    types.ExecID
}

// Compare orders keys by time.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Created, o.Created), k.Exec.Compare(o.Exec))
}

// IsZero reports whether k is unset.
func (k Key) IsZero() bool { return k == Key{} }

// searchBlocks returns the position of the block that begins after an index, or its insertion position.
func searchBlocks(blocks []*block, from uint64) (int, bool) {
	return slices.BinarySearchFunc(blocks, from, func(b *block, from uint64) int { return cmp.Compare(b.span.From, from) })
}

// Overlap returns the part that two ranges have in common; it may be empty.
func (r Range) Overlap(o Range) Range { return r.and(o) }
