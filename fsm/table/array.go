package table

// The functions in this file change the arrays of a node. They are not inlined, so that the tables with the same key
// or value type share their code. Inlined, they would be a sixth of the state machine's code.

// room is the capacity given to a part of a node that holds n entries: small
// tables stay small, and a part is allocated at most three times.
func room(n int) int {
	for _, size := range [...]int{minFill, fanout / 2} {
		if n < size {
			return size
		}
	}
	return fanout
}

// clone returns a copy of s with the given capacity, which must be at least len(s).
//
//go:noinline
func clone[E any](s []E, capacity int) []E {
	c := make([]E, len(s), capacity)
	copy(c, s)
	return c
}

// insertAt puts e into s, which holds less than fanout entries.
//
//go:noinline
func insertAt[E any](s *[]E, i int, e E) {
	n := len(*s)
	if n == cap(*s) {
		*s = clone(*s, room(n))
	}
	if *s = (*s)[:n+1]; i < n {
		copy((*s)[i+1:], (*s)[i:])
	}
	(*s)[i] = e
}

// deleteAt also clears the slot it frees, so that nothing is kept alive by it. A full part of a queue
// loses its first without moving the others.
//
//go:noinline
func deleteAt[E any](s *[]E, i int) {
	var zero E
	a, last := *s, len(*s)-1
	if i == 0 && len(a) > minFill {
		a[0], *s = zero, a[1:]
		return
	}
	if i < last {
		copy(a[i:], a[i+1:])
	}
	a[last] = zero
	*s = (*s)[:last]
}

// transfer describes the move of count entries from the index from of one node to the index to of another.
type transfer struct {
	from, to, count int
	// capacity is that of the destination's new array, if the old one is too small or there is none.
	capacity int
}

// moveEntries applies a transfer to one array of each node, and clears the slots that it frees.
//
//go:noinline
func moveEntries[E any](destination, source *[]E, t *transfer) {
	to, from := *destination, *source
	if to == nil || len(to)+t.count > cap(to) {
		to = clone(to, t.capacity)
	}
	to = to[:len(to)+t.count]
	copy(to[t.to+t.count:], to[t.to:])
	copy(to[t.to:], from[t.from:][:t.count])
	kept := t.from + copy(from[t.from:], from[t.from+t.count:])
	clear(from[kept:])
	*destination, *source = to, from[:kept]
}
