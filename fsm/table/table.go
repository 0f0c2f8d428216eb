// Package table holds the ordered tables that the state machine keeps its
// records in: a B+-tree with row counts and cheap immutable views.
//
// # Views
//
// Every node carries the generation of the tree at the time it was made. As
// long as the two agree no view can reach the node, and writes change it in
// place. [View] raises the generation, which costs the same for an empty
// tree and for one of a million rows; from then on the first write to a node
// copies it, once. Values that are pointers can play by the same rule: a record
// that stores [Gen] when it is made or copied may be changed in place for
// as long as it still equals Gen.
//
// # Concurrency
//
// One goroutine owns a tree and may write to it, as an [Owned]. A view never changes and may
// be read by any number of goroutines while the owner writes on, provided that
// it was handed to them by something that orders memory, as a channel, a lock
// or an atomic pointer does. Nothing here locks, allocates lazily on reads, or
// keeps state outside the tree.
package table

// fanout is the most rows of a leaf and the most children of an inner node.
// It keeps a copied path within a few KiB and a million rows within four levels.
// One less than 48 leaves room for the allocator's header in its size classes, and
// keeps leaves out of those of records: a leaf that stays would pin the page of
// records that were packed.
const fanout = 47

// minFill is the fill below which a node that lost a row looks to a sibling, unless
// it is a first or a last child. A quarter, not a half, so that rows coming and going
// at a border do not make nodes split and merge in turns.
const minFill = fanout / 4

// mergeFill is the most that two siblings may hold together to become one. It
// leaves room, so that the next insert does not split them again.
const mergeFill = fanout * 3 / 4

// Tree is the readable form of an ordered map from K to V.
//
// The types of this package have no methods and hold no generic interface. The compiler would generate those methods
// again for every tree, in every package that can reach a struct with trees.
type Tree[K, V any] struct {
	search Search[K]
	root   *node[K, V] // nil when the tree is empty
	rows   int
	gen    uint64 // of an owned tree, what its nodes of now have; of a view, that of when it was taken
	owned  bool   // false in a view
}

// node is a leaf when kids is nil. A leaf has as many vals as keys. An inner
// node has as many kids and counts as keys: keys[i] is at most the smallest key
// below kids[i] and greater than every key below kids[i-1] (keys[0] is never
// looked at), counts[i] is the number of rows below kids[i].
type node[K, V any] struct {
	gen    uint64
	near   uint8 // about where the owner last read or wrote
	keys   []K
	vals   []V
	kids   []*node[K, V]
	counts []int
	// frozen is a Frozen[K, V] that replaces the keys and vals of an idle leaf. Such a leaf has generation 0, so every
	// write copies it.
	frozen any
}

// Len returns the number of rows.
func Len[K, V any](t *Tree[K, V]) int { return t.rows }

// Get returns the value stored under k and whether there is one.
func Get[K, V any](t *Tree[K, V], k K) (V, bool) {
	for n := t.root; n != nil; {
		if n.kids == nil {
			if n.frozen != nil {
				return n.frozen.(Frozen[K, V]).Get(k)
			}
			if i, found := search(t, n, 0, k); found {
				return n.vals[i], true
			}
			break
		}
		n = n.kids[child(t, n, k)]
	}
	var none V
	return none, false
}

// Has reports whether there is a row under k.
func Has[K, V any](t *Tree[K, V], k K) bool {
	_, ok := Get(t, k)
	return ok
}
