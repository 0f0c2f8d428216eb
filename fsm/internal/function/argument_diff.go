package function

import (
	"bytes"
	"math/bits"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
)

// Replicated State never depends on a call of Diff, so the algorithm can change without a State version.

const (
	// diffBlock is the size of the blocks of the base that Diff indexes.
	diffBlock = 64
	// minCopy is the shortest match that Diff uses, apart from a common prefix or suffix. Shorter ones would fragment the
	// stored input.
	minCopy = 256
)

// Diff returns at most command.MaxEdits edits that produce target from base. It takes linear time.
func Diff(base, target []byte) []command.Edit {
	prefix := commonPrefix(base, target)
	suffix := commonSuffix(base[prefix:], target[prefix:])
	edits, rest := []command.Edit{{Copy: uint32(prefix)}}, target[prefix:len(target)-suffix]
	if len(base)-prefix-suffix >= minCopy && len(rest) >= minCopy {
		for index := newBlockIndex(base); len(edits) < command.MaxEdits-1; {
			x, found := index.nextMatch(rest)
			if !found {
				break
			}
			edits, rest = append(edits, x), rest[x.Insert+x.Copy:]
		}
	}
	return append(edits, command.Edit{Insert: uint32(len(rest)), From: uint32(len(base) - suffix), Copy: uint32(suffix)})
}

// blockIndex is a hash table of the aligned blocks of a base. In a collision, the first block wins.
type blockIndex struct {
	base    []byte
	offsets []uint32
}

func newBlockIndex(base []byte) blockIndex {
	blocks := len(base) / diffBlock
	x := blockIndex{base: base, offsets: make([]uint32, 2<<bits.Len(uint(blocks)))}
	for i := blocks - 1; i >= 0; i-- {
		*x.slot(base[i*diffBlock:]) = uint32(i * diffBlock)
	}
	return x
}

func (x blockIndex) slot(b []byte) *uint32 {
	return &x.offsets[store.HashPayload(b[:diffBlock])&uint64(len(x.offsets)-1)]
}

// nextMatch returns an edit that produces a prefix of target. Its stride grows while nothing matches, so unrelated
// data is cheap. The stride is odd, so it still visits every alignment.
func (x blockIndex) nextMatch(target []byte) (command.Edit, bool) {
	for at := 0; at+diffBlock <= len(target); at += min(at>>11, diffBlock) | 1 {
		from := int(*x.slot(target[at:]))
		if after := commonPrefix(x.base[from:], target[at:]); after >= diffBlock {
			if before := commonSuffix(x.base[:from], target[:at]); before+after >= minCopy {
				return command.Edit{Insert: uint32(at - before), From: uint32(from - before), Copy: uint32(before + after)}, true
			}
		}
	}
	return command.Edit{}, false
}

func commonPrefix(a, b []byte) (n int) {
	limit := min(len(a), len(b))
	for n+minCopy <= limit && bytes.Equal(a[n:n+minCopy], b[n:n+minCopy]) {
		n += minCopy
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}

func commonSuffix(a, b []byte) (n int) {
	for n < min(len(a), len(b)) && a[len(a)-1-n] == b[len(b)-1-n] {
		n++
	}
	return n
}
