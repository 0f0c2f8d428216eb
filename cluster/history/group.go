package history

import (
	"slices"
	"sync"
)

// groupBlocks is how many blocks a reader passes over at one look: ten million executions are some
// hundred groups.
const groupBlocks = 256

// group is blocks of one file that follow each other. Its head is that of all together, with no filter
// of ids. It is derived, and does not change.
type group struct {
	head
	blocks  []*block
	anyKeys filter // of the keys of all; empty if those of some are not known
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
	if known { // twice the usual bits, since every start with a key asks every group
		g.anyKeys = make(filter, (1+2*keys*filterBits/(8*filterLine))*filterLine)
		for _, b := range blocks {
			for _, key := range b.keys {
				g.anyKeys.add(uint64(key))
			}
		}
	}
	return g
}

// grouping keeps the groups of the blocks that a reader saw last.
type grouping struct {
	size int // groupBlocks, but in tests

	mu     sync.Mutex
	blocks []*block
	groups []*group
}

// of gives blocks in groups. Those that it has are used again: blocks are mostly appended.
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
