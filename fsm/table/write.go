package table

// Owned is the writable form of a [Tree], for use by one goroutine. Create one with [New] or [Init].
type Owned[K, V any] Tree[K, V]

// New returns an empty tree ordered by compare, which must be a strict total
// order, negative for a before b, and must depend on nothing but its arguments.
func New[K, V any](compare func(a, b K) int) *Owned[K, V] { return Init(new(Tree[K, V]), compare) }

// Init is like New for a tree that is a field of another struct. The field shows every change of the result.
func Init[K, V any](t *Tree[K, V], compare func(a, b K) int) *Owned[K, V] {
	*t = Tree[K, V]{search: SearchBy(compare), gen: 1, owned: true}
	return (*Owned[K, V])(t)
}

// Fork replaces the rows of t with those of a view. Later writes never change that view.
func Fork[K, V any](t *Owned[K, V], view *Tree[K, V]) {
	t.root, t.rows, t.gen = view.root, view.rows, view.gen+1
}

// Read returns the readable form of t, which shows every later change.
func Read[K, V any](t *Owned[K, V]) *Tree[K, V] { return (*Tree[K, V])(t) }

// View returns an immutable snapshot of the tree in constant time. Afterwards the owner copies each node once
// before changing it.
func View[K, V any](t *Owned[K, V]) *Tree[K, V] {
	view := Tree[K, V](*t)
	view.owned = false
	t.gen++
	return &view
}

// Gen returns the owner generation, which is at least 1 and is incremented by each View. No view contains data that
// was created or copied in the current generation.
func Gen[K, V any](t *Owned[K, V]) uint64 { return t.gen }

// Set stores v under k. It returns the value it replaced and whether there was
// one; the stored key then stays the old one.
func Set[K, V any](t *Owned[K, V], k K, v V) (old V, had bool) {
	if t.root == nil {
		t.root = &node[K, V]{gen: t.gen}
	}
	had, right := insert(Read(t), own(&t.root, t.gen), k, &v, true)
	if had {
		return v, true
	}
	if t.rows++; right != nil {
		root := &node[K, V]{gen: t.gen}
		insertKid(root, 0, t.root)
		insertKid(root, 1, right)
		t.root = root
	}
	return old, false
}

// Delete removes the row under k. It returns the value it had and whether there
// was one.
func Delete[K, V any](t *Owned[K, V], k K) (old V, had bool) {
	if t.root == nil || !remove(Read(t), own(&t.root, t.gen), k, &old) {
		return old, false
	}
	for len(t.root.kids) == 1 {
		t.root = t.root.kids[0]
	}
	if t.rows--; t.rows == 0 {
		t.root = nil
	}
	return old, true
}

// insert puts a row below n, which the tree owns. If the key exists, it swaps *v with the stored value. If n was full,
// it returns the new right half, whose keys[0] divides the two. last says that n is the rightmost node of its level.
func insert[K, V any](t *Tree[K, V], n *node[K, V], k K, v *V, last bool) (had bool, right *node[K, V]) {
	var i int
	var fresh *node[K, V]
	if n.kids == nil {
		if i, had = search(t, n, 0, k); had {
			*v, n.vals[i] = n.vals[i], *v
			return true, nil
		}
	} else {
		i = child(t, n, k)
		if had, fresh = insert(t, own(&n.kids[i], t.gen), k, v, last && i == len(n.kids)-1); had {
			return true, nil
		}
		if n.counts[i]++; fresh == nil {
			return false, nil
		}
		n.counts[i] -= total(fresh)
		i++
	}
	if len(n.keys) == fanout {
		right, n, i = split(n, i, last)
	}
	if fresh != nil {
		insertKid(n, i, fresh)
	} else {
		insertAt(&n.keys, i, k)
		insertAt(&n.vals, i, *v)
	}
	return false, right
}

// insertKid makes kid the child i of n, which is not full.
func insertKid[K, V any](n *node[K, V], i int, kid *node[K, V]) {
	insertAt(&n.keys, i, kid.keys[0])
	insertAt(&n.kids, i, kid)
	insertAt(&n.counts, i, total(kid))
}

// split divides the full node n before an insertion at i, and returns the half and the position for that insertion.
// At the right end of the tree the left half stays full, so that ascending keys leave no half-empty nodes.
// Elsewhere that would strand one row per node when keys descend towards a gap.
//
// The half that grows keeps the arrays. The other gets little spare capacity, because ascending or descending keys
// never return to it.
func split[K, V any](n *node[K, V], i int, last bool) (right, to *node[K, V], at int) {
	const half = fanout / 2
	right = &node[K, V]{gen: n.gen}
	switch {
	case last && i == fanout:
		move(right, n, transfer{from: fanout, capacity: fanout})
		return right, right, 0
	case i > half:
		*right, *n = *n, *right
		move(n, right, transfer{count: half, capacity: fanout - half})
		return right, right, i - half
	}
	move(right, n, transfer{from: half, count: fanout - half, capacity: fanout - half})
	return right, n, i
}

// remove deletes the row of k, if there is one, from below n, which the tree owns. It stores the row's value in old.
func remove[K, V any](t *Tree[K, V], n *node[K, V], k K, old *V) (had bool) {
	if n.kids == nil {
		i, found := search(t, n, 0, k)
		if found {
			*old = n.vals[i]
			deleteAt(&n.keys, i)
			deleteAt(&n.vals, i)
		}
		return found
	}
	i := child(t, n, k)
	kid := own(&n.kids[i], t.gen)
	if !remove(t, kid, k, old) {
		return false
	}
	n.counts[i]--
	// The outer children are not refilled, because rows that move to the end of a queue would be deleted next.
	if fill := len(kid.keys); 0 < fill && fill < minFill && 0 < i && i < len(n.kids)-1 {
		refill(n, i)
	}
	if len(kid.keys) == 0 {
		deleteAt(&n.keys, i)
		deleteAt(&n.kids, i)
		deleteAt(&n.counts, i)
	}
	return true
}

// refill rebalances the underfull child r of n with its left sibling, or moves all its entries to that sibling.
// The tree must own n and the child.
func refill[K, V any](n *node[K, V], r int) {
	left, right := own(&n.kids[r-1], n.gen), n.kids[r]
	if right.kids != nil {
		right.keys[0] = n.keys[r] // this key is about to be used, as it may no longer be first
	}
	if have, others := len(left.keys), len(right.keys); have+others <= mergeFill {
		move(left, right, transfer{to: have, count: others, capacity: fanout})
	} else {
		count := (have - others) / 2 // positive, because mergeFill is more than twice minFill
		move(right, left, transfer{from: have - count, count: count, capacity: fanout})
		n.keys[r] = right.keys[0]
	}
	n.counts[r-1], n.counts[r] = total(left), total(right)
}

// move applies a transfer to two nodes of one level.
func move[K, V any](to, from *node[K, V], t transfer) {
	moveEntries(&to.keys, &from.keys, &t)
	if from.kids == nil {
		moveEntries(&to.vals, &from.vals, &t)
		return
	}
	moveEntries(&to.kids, &from.kids, &t)
	moveEntries(&to.counts, &from.counts, &t)
}

// own returns the node *at, after replacing it with a private copy if a view can see it.
func own[K, V any](at **node[K, V], gen uint64) *node[K, V] {
	if (*at).gen != gen {
		unshare(at, gen)
	}
	return *at
}

// unshare replaces the node *at with a copy that has capacity for one more entry. Most copies are made for one change.
func unshare[K, V any](at **node[K, V], gen uint64) {
	n := *at
	if n.frozen != nil {
		*at = readable(n)
		(*at).gen = gen
		return
	}
	capacity := min(len(n.keys)+1, fanout)
	c := &node[K, V]{gen: gen, near: n.near, keys: clone(n.keys, capacity)}
	if n.kids == nil {
		c.vals = clone(n.vals, capacity)
	} else {
		c.kids, c.counts = clone(n.kids, capacity), clone(n.counts, capacity)
	}
	*at = c
}

// total returns the number of rows at and below n.
//
//go:noinline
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
