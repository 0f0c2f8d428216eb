package table

import "iter"

// Frozen holds the rows of an idle leaf in a compact form. It is immutable, and safe for concurrent use. A reader
// decodes a temporary copy of the rows, and a write makes the leaf an ordinary one again.
type Frozen[K, V any] interface {
	// Get returns the value of a key, and whether there is one.
	Get(k K) (V, bool)
	// Thaw returns all rows in ascending order. The caller owns the slices.
	Thaw() (keys []K, vals []V)
}

// Freezer returns the frozen form of a leaf, or nil to leave it as it is. gen is the tree's generation at the leaf's
// last change. A Freezer must not change or retain the slices.
type Freezer[K, V any] = func(keys []K, vals []V, gen uint64) Frozen[K, V]

// Freeze passes the ordinary leaves to freeze, starting with the leaf of the key from. It stops after about budget
// leaves and rows, and then returns the key at which to continue. Views do not change.
func Freeze[K, V any](t *Owned[K, V], from K, budget int, freeze Freezer[K, V]) (next K, more bool) {
	p := freezePass[K, V]{tree: Read(t), freeze: freeze, budget: budget, next: from}
	if t.root != nil {
		t.root = freezeBelow(&p, t.root, true)
	}
	return p.next, p.stopped
}

type freezePass[K, V any] struct {
	tree    *Tree[K, V]
	freeze  Freezer[K, V]
	budget  int
	next    K
	stopped bool
}

// freezeBelow returns the node that replaces n. If seek is set, it skips the children before p.next.
func freezeBelow[K, V any](p *freezePass[K, V], n *node[K, V], seek bool) *node[K, V] {
	if n.kids == nil {
		if p.budget -= 1 + len(n.keys); n.frozen == nil {
			if frozen := p.freeze(n.keys, n.vals, n.gen); frozen != nil {
				return &node[K, V]{frozen: frozen}
			}
		}
		return n
	}
	first := 0
	if seek {
		first = child(p.tree, n, p.next)
	}
	for i := first; i < len(n.kids) && !p.stopped; i++ {
		if i > first && p.budget <= 0 {
			p.next, p.stopped = n.keys[i], true
		} else if kid := freezeBelow(p, n.kids[i], seek && i == first); kid != n.kids[i] {
			own(&n, p.tree.gen).kids[i] = kid
		}
	}
	return n
}

// FromExcept is like [From], but omits the frozen leaves for which skip returns true.
func FromExcept[K, V any](t *Tree[K, V], k K, skip func(frozen any) bool) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if t.root != nil {
			ascendFrom(t, t.root, k, skip, yield)
		}
	}
}

// readable returns n, or a temporary ordinary leaf with its rows if it is frozen.
//
//go:noinline
func readable[K, V any](n *node[K, V]) *node[K, V] {
	if n.frozen == nil {
		return n
	}
	keys, vals := n.frozen.(Frozen[K, V]).Thaw()
	return &node[K, V]{keys: keys, vals: vals}
}
