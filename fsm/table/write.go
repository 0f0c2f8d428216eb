package table

// Owned is a writable [Tree], for use by one goroutine. Create one with [New] or [Load].
type Owned[K, V any] struct{ Tree[K, V] }

// New returns an empty tree ordered by compare, which must be a strict total
// order, negative for a before b, and must depend on nothing but its arguments.
func New[K, V any](compare func(a, b K) int) *Owned[K, V] {
	return &Owned[K, V]{Tree[K, V]{compare: compare, gen: 1}}
}

// Fork returns an independent tree that starts with the rows of a view and never changes that view. It is not a
// method, because every user of Tree would then also instantiate Owned.
func Fork[K, V any](t *Tree[K, V]) *Owned[K, V] {
	fork := &Owned[K, V]{*t}
	fork.gen++
	return fork
}

// View returns an immutable snapshot of the tree in constant time. Afterwards the owner copies each node once
// before changing it.
func (t *Owned[K, V]) View() *Tree[K, V] {
	view := t.Tree
	t.gen++
	return &view
}

// Gen returns the owner generation, which is at least 1 and is incremented by each View. No view contains data that
// was created or copied in the current generation.
func (t *Owned[K, V]) Gen() uint64 { return t.gen }

// Set stores v under k. It returns the value it replaced and whether there was
// one; the stored key then stays the old one.
func (t *Owned[K, V]) Set(k K, v V) (old V, had bool) {
	if t.root == nil {
		t.root = &node[K, V]{gen: t.gen}
	}
	t.root = t.own(t.root)
	old, had, right := t.insert(t.root, k, v, true)
	if right != nil {
		left := t.root
		t.root = &node[K, V]{
			gen:    t.gen,
			keys:   append(make([]K, 0, minFill), left.keys[0], right.keys[0]),
			kids:   append(make([]*node[K, V], 0, minFill), left, right),
			counts: append(make([]int, 0, minFill), total(left), total(right)),
		}
	}
	if !had {
		t.rows++
	}
	return old, had
}

// Delete removes the row under k. It returns the value it had and whether there
// was one.
func (t *Owned[K, V]) Delete(k K) (old V, had bool) {
	if t.root == nil {
		return old, false
	}
	t.root = t.own(t.root)
	if old, had = t.remove(t.root, k); !had {
		return old, false
	}
	for len(t.root.kids) == 1 {
		t.root = t.root.kids[0]
	}
	if len(t.root.keys) == 0 {
		t.root = nil
	}
	t.rows--
	return old, true
}

// insert puts a row below n, which the tree owns. If n was full it returns the
// new right half, whose keys[0] divides the two. last says that n is the
// rightmost node of its level.
func (t *Owned[K, V]) insert(n *node[K, V], k K, v V, last bool) (old V, had bool, right *node[K, V]) {
	if n.kids == nil {
		i, found := search(&t.Tree, n, 0, k)
		n.near = uint8(i)
		if found {
			old, n.vals[i] = n.vals[i], v
			return old, true, nil
		}
		to := n
		if len(n.keys) == fanout {
			right, to, i = t.split(n, i, last)
		}
		to.keys = insertAt(to.keys, i, k)
		to.vals = insertAt(to.vals, i, v)
		return old, false, right
	}
	i := child(&t.Tree, n, k)
	kid := t.ownKid(n, i)
	old, had, fresh := t.insert(kid, k, v, last && i == len(n.kids)-1)
	if had {
		return old, true, nil
	}
	if fresh == nil {
		n.counts[i]++
		return old, false, nil
	}
	n.counts[i] = total(kid)
	to, at := n, i+1
	if len(n.kids) == fanout {
		right, to, at = t.split(n, at, last)
	}
	to.keys = insertAt(to.keys, at, fresh.keys[0])
	to.kids = insertAt(to.kids, at, fresh)
	to.counts = insertAt(to.counts, at, total(fresh))
	return old, false, right
}

// split divides the full node n before an insertion at i, and returns the half and the position for that insertion.
// At the right end of the tree the left half stays full, so that ascending keys leave no half-empty nodes.
// Elsewhere that would strand one row per node when keys descend towards a gap.
func (t *Owned[K, V]) split(n *node[K, V], i int, last bool) (right, to *node[K, V], at int) {
	cut := fanout / 2
	if last && i == fanout {
		cut = fanout
	}
	right = &node[K, V]{gen: t.gen}
	right.keys, n.keys = cutAt(n.keys, cut, i > cut)
	if n.kids == nil {
		right.vals, n.vals = cutAt(n.vals, cut, i > cut)
	} else {
		right.kids, n.kids = cutAt(n.kids, cut, i > cut)
		right.counts, n.counts = cutAt(n.counts, cut, i > cut)
	}
	if i > cut || cut == fanout {
		return right, right, i - cut
	}
	return right, n, i
}

// remove deletes the row of k, if there is one, from below n, which the tree owns.
func (t *Owned[K, V]) remove(n *node[K, V], k K) (old V, had bool) {
	if n.kids == nil {
		i, found := search(&t.Tree, n, 0, k)
		n.near = uint8(i)
		if !found {
			return old, false
		}
		old = n.vals[i]
		n.keys = deleteAt(n.keys, i)
		n.vals = deleteAt(n.vals, i)
		return old, true
	}
	i := child(&t.Tree, n, k)
	kid := t.ownKid(n, i)
	if old, had = t.remove(kid, k); !had {
		return old, false
	}
	n.counts[i]--
	switch outer := i == 0 || i == len(n.kids)-1; {
	case len(kid.keys) == 0:
		n.keys, n.kids, n.counts = deleteAt(n.keys, i), deleteAt(n.kids, i), deleteAt(n.counts, i)
	case len(kid.keys) < minFill && !outer: // rows moved to the end of a queue would be deleted next
		t.refill(n, i)
	}
	return old, true
}

// refill rebalances the underfull child r of n with its left sibling, or merges the two. The tree must own n.
func (t *Owned[K, V]) refill(n *node[K, V], r int) {
	left, right := t.ownKid(n, r-1), n.kids[r]
	if right.kids != nil {
		right.keys[0] = n.keys[r] // this key is about to be used, as it may no longer be first
	}
	have, others := len(left.keys), len(right.keys)
	if have+others <= mergeFill {
		takeFront(left, right, others)
		n.counts[r-1] += n.counts[r]
		n.keys = deleteAt(n.keys, r)
		n.kids = deleteAt(n.kids, r)
		n.counts = deleteAt(n.counts, r)
		return
	}
	if have < others {
		takeFront(left, right, (others-have)/2)
	} else {
		takeBack(right, left, (have-others)/2)
	}
	n.keys[r] = right.keys[0]
	n.counts[r-1], n.counts[r] = total(left), total(right)
}

// takeFront moves the first count entries of right to the end of n.
func takeFront[K, V any](n, right *node[K, V], count int) {
	n.keys, right.keys = moveFront(n.keys, right.keys, count)
	if right.kids == nil && n.kids == nil {
		n.vals, right.vals = moveFront(n.vals, right.vals, count)
		return
	}
	n.kids, right.kids = moveFront(n.kids, right.kids, count)
	n.counts, right.counts = moveFront(n.counts, right.counts, count)
}

// takeBack moves the last count entries of left to the front of n.
func takeBack[K, V any](n, left *node[K, V], count int) {
	n.keys, left.keys = moveBack(n.keys, left.keys, count)
	if left.kids == nil && n.kids == nil {
		n.vals, left.vals = moveBack(n.vals, left.vals, count)
		return
	}
	n.kids, left.kids = moveBack(n.kids, left.kids, count)
	n.counts, left.counts = moveBack(n.counts, left.counts, count)
}

// ownKid applies own to the child of n that a write descends into.
func (t *Owned[K, V]) ownKid(n *node[K, V], i int) *node[K, V] {
	n.near = uint8(i)
	if n.kids[i].gen != t.gen {
		n.kids[i] = t.own(n.kids[i])
	}
	return n.kids[i]
}

// own returns n if no view can see it, and otherwise a private copy.
func (t *Owned[K, V]) own(n *node[K, V]) *node[K, V] {
	if n.gen == t.gen {
		return n
	}
	c := &node[K, V]{gen: t.gen, near: n.near, keys: clone(n.keys)}
	if n.kids == nil {
		c.vals = clone(n.vals)
	} else {
		c.kids, c.counts = clone(n.kids), clone(n.counts)
	}
	return c
}

// total returns the number of rows at and below n.
func total[K, V any](n *node[K, V]) int {
	if n.kids == nil {
		return len(n.keys)
	}
	sum := 0
	for _, c := range n.counts {
		sum += c
	}
	return sum
}
