package table

import "iter"

// All yields every row in ascending order.
//
// As with every iterator here, the tree must not be written to while the loop
// runs. Leaving the loop ends the iteration at once and keeps nothing, so the
// way to change what one walks is to stop at a row, write, and start again with
// From at its key; or to walk a view.
func All[K, V any](t *Tree[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { Scan(t, RangeAll, *new(K), yield) }
}

// From yields the rows whose key is not before k, in ascending order. See All
// for what may happen meanwhile.
func From[K, V any](t *Tree[K, V], k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { Scan(t, RangeFrom, k, yield) }
}

// Backward yields every row in descending order. See All for what may happen
// meanwhile.
func Backward[K, V any](t *Tree[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { Scan(t, RangeBackward, *new(K), yield) }
}

// Before yields the rows whose key is before k, in descending order. See All
// for what may happen meanwhile.
func Before[K, V any](t *Tree[K, V], k K) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { Scan(t, RangeBefore, k, yield) }
}

// Range selects the rows that Scan visits, and their order.
type Range uint8

// The values of Range are named after the iterators with the same rows.
const (
	RangeAll Range = iota
	RangeFrom
	RangeBackward
	RangeBefore
)

// Scan passes a range of rows to yield, until that returns false. RangeAll and RangeBackward ignore k. See All for what
// may happen meanwhile.
func Scan[K, V any](t *Tree[K, V], r Range, k K, yield func(K, V) bool) {
	switch {
	case t.root == nil:
	case r == RangeFrom:
		ascendFrom(t, t.root, k, nil, yield)
	case r == RangeBefore:
		descendBefore(t, t.root, k, yield)
	case r == RangeAll:
		ascend(t.root, nil, yield)
	default:
		descend(t.root, yield)
	}
}

// Min returns the first row and whether there is one.
func Min[K, V any](t *Tree[K, V]) (k K, v V, ok bool) {
	n := t.root
	if n == nil {
		return k, v, false
	}
	for n.kids != nil {
		n = n.kids[0]
	}
	n = readable(n)
	return n.keys[0], n.vals[0], true
}

// Max returns the last row and whether there is one.
func Max[K, V any](t *Tree[K, V]) (k K, v V, ok bool) {
	n := t.root
	if n == nil {
		return k, v, false
	}
	for n.kids != nil {
		n = n.kids[len(n.kids)-1]
	}
	n = readable(n)
	last := len(n.keys) - 1
	return n.keys[last], n.vals[last], true
}

// Rank returns the number of rows whose key is before k, whether or not k is
// there, in logarithmic time.
func Rank[K, V any](t *Tree[K, V], k K) int {
	n := t.root
	if n == nil {
		return 0
	}
	rank := 0
	for n.kids != nil {
		i := child(t, n, k)
		for _, c := range n.counts[:i] {
			rank += c
		}
		n = n.kids[i]
	}
	i, _ := search(t, readable(n), 0, k)
	return rank + i
}

// At returns the row that has i rows before it, in logarithmic time. It panics
// unless 0 ≤ i < Len.
func At[K, V any](t *Tree[K, V], i int) (K, V) {
	if i < 0 || i >= t.rows {
		panic("table: row number out of range")
	}
	n := t.root
	for n.kids != nil {
		kid := 0
		for i >= n.counts[kid] {
			i -= n.counts[kid]
			kid++
		}
		n = n.kids[kid]
	}
	n = readable(n)
	return n.keys[i], n.vals[i]
}

//go:noinline
func ascend[K, V any](n *node[K, V], skip func(frozen any) bool, yield func(K, V) bool) bool {
	if n.frozen != nil {
		return skip != nil && skip(n.frozen) || ascend(readable(n), nil, yield)
	}
	for _, kid := range n.kids {
		if !ascend(kid, skip, yield) {
			return false
		}
	}
	for i, v := range n.vals {
		if !yield(n.keys[i], v) {
			return false
		}
	}
	return true
}

//go:noinline
func descend[K, V any](n *node[K, V], yield func(K, V) bool) bool {
	if n.frozen != nil {
		n = readable(n)
	}
	for i := len(n.kids) - 1; i >= 0; i-- {
		if !descend(n.kids[i], yield) {
			return false
		}
	}
	for i := len(n.vals) - 1; i >= 0; i-- {
		if !yield(n.keys[i], n.vals[i]) {
			return false
		}
	}
	return true
}

func ascendFrom[K, V any](t *Tree[K, V], n *node[K, V], k K, skip func(frozen any) bool, yield func(K, V) bool) bool {
	if n.frozen != nil {
		return skip != nil && skip(n.frozen) || ascendFrom(t, readable(n), k, nil, yield)
	}
	if n.kids == nil {
		first, _ := search(t, n, 0, k)
		for i := first; i < len(n.keys); i++ {
			if !yield(n.keys[i], n.vals[i]) {
				return false
			}
		}
		return true
	}
	first := child(t, n, k)
	if !ascendFrom(t, n.kids[first], k, skip, yield) {
		return false
	}
	for _, kid := range n.kids[first+1:] {
		if !ascend(kid, skip, yield) {
			return false
		}
	}
	return true
}

func descendBefore[K, V any](t *Tree[K, V], n *node[K, V], k K, yield func(K, V) bool) bool {
	if n.frozen != nil {
		n = readable(n)
	}
	if n.kids == nil {
		end, _ := search(t, n, 0, k)
		for i := end - 1; i >= 0; i-- {
			if !yield(n.keys[i], n.vals[i]) {
				return false
			}
		}
		return true
	}
	last := child(t, n, k)
	if !descendBefore(t, n.kids[last], k, yield) {
		return false
	}
	for i := last - 1; i >= 0; i-- {
		if !descend(n.kids[i], yield) {
			return false
		}
	}
	return true
}
