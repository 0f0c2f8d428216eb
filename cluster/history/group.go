package history

import (
	"slices"
	"sync"
)

// groupBlocks is the number of blocks that a reader can skip with one check. Ten million executions form a few
// hundred groups.
const groupBlocks = 256

// group is a run of consecutive blocks in one file. Its head combines their heads, but has no id filter. A group
// is derived data and is immutable.
type group struct {
	head
	blocks  []*block
	anyKeys filter // the keys of all blocks; empty if the keys of any block are unknown
}

func groupOf(blocks []*block) *group {
	g := &group{blocks: slices.Clone(blocks), head: head{span: Range{From: blocks[0].span.From}}}
	places, keys, known := map[kind]int{}, 0, true
	for _, b := range blocks {
		if g.span.To = max(g.span.To, b.span.To); b.number > 0 {
			g.include(&b.head, places)
			keys, known = keys+len(b.keys), known && b.keys != nil
		}
	}
	if known { // twice the usual bits, because every start with a key checks every group
		g.anyKeys = make(filter, (1+2*keys*filterBits/(8*filterLine))*filterLine)
		for _, b := range blocks {
			for _, key := range b.keys {
				g.anyKeys.add(uint64(key))
			}
		}
	}
	return g
}

// grouping caches the groups for the most recently read list of blocks.
type grouping struct {
	size int // groupBlocks, except in tests

	mu     sync.Mutex
	blocks []*block
	groups []*group
}

// of divides blocks into groups. It reuses cached groups, because blocks are usually only appended.
func (x *grouping) of(blocks []*block) []*group {
	x.mu.Lock()
	defer x.mu.Unlock()
	appended := len(blocks) > 0 && len(x.blocks) > 0 && &blocks[0] == &x.blocks[0]
	if appended && len(blocks) == len(x.blocks) {
		return x.groups
	}
	var groups []*group
	rest, old := blocks, map[*block]*group{}
	if last := len(x.groups) - 1; appended && len(blocks) > len(x.blocks) {
		groups, rest = x.groups[:last:last], blocks[len(x.blocks)-len(x.groups[last].blocks):]
	} else {
		for _, g := range x.groups {
			old[g.blocks[0]] = g
		}
	}
	for len(rest) > 0 {
		n := 1
		for n < min(len(rest), x.size) && rest[n].file == rest[0].file {
			n++
		}
		g := old[rest[0]]
		if g == nil || !slices.Equal(g.blocks, rest[:n]) {
			g = groupOf(rest[:n])
		}
		groups, rest = append(groups, g), rest[n:]
	}
	x.blocks, x.groups = blocks, groups
	return groups
}
