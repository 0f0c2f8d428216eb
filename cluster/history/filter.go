package history

import "math/bits"

const (
	// filterBits is the number of bits per term. It results in about 1% false positives.
	filterBits = 11
	// filterLine is the size of the filter section that holds all bits of one term. A lookup on disk therefore
	// touches one page.
	filterLine   = 64
	filterProbes = 6
	// filterMost bounds the size of a filter. A block with more terms has no filter, and matches every term.
	filterMost = 4 << 20
	// golden spreads terms over the high bits.
	golden = 0x9e3779b97f4a7c15
)

// filter is a Bloom filter. An empty filter matches every term.
type filter []byte

func newFilter(terms int) filter {
	lines := (terms*filterBits + 8*filterLine - 1) / (8 * filterLine)
	if lines*filterLine > filterMost {
		return nil
	}
	return make(filter, lines*filterLine)
}

// spots returns the line of a term and its bit positions in that line, packed into nine bits each.
func (f filter) spots(term uint64) (line filter, bit uint64) {
	mixed := (term ^ term>>31) * 0xd6e8feb86659fd93
	return f[lineOffset(term, len(f)):][:filterLine], mixed >> (64 - 9*filterProbes)
}

// lineOffset returns the offset of a term's line in a filter of a size.
func lineOffset(term uint64, size int) int {
	at, _ := bits.Mul64(term*golden, uint64(size/filterLine))
	return int(at) * filterLine
}

func (f filter) add(term uint64) {
	if len(f) == 0 {
		return
	}
	line, bit := f.spots(term)
	for range filterProbes {
		line[bit>>3&(filterLine-1)] |= 1 << (bit & 7)
		bit >>= 9
	}
}

func (f filter) has(term uint64) bool {
	if len(f) < filterLine { // A filter from a peer or a backup can have any length.
		return true
	}
	line, bit := f.spots(term)
	for range filterProbes {
		if line[bit>>3&(filterLine-1)]&(1<<(bit&7)) == 0 {
			return false
		}
		bit >>= 9
	}
	return true
}

// meets reports whether has accepts at least one term of each group.
func meets(any [][]uint64, has func(uint64) bool) bool {
	for _, group := range any {
		found := false
		for _, term := range group {
			if found = has(term); found {
				break
			}
		}
		if !found {
			return false
		}
	}
	return true
}
