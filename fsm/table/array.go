package table

import "slices"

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

// clone leaves room for one entry more: most copies are made for one change.
func clone[E any](s []E) []E { return append(make([]E, 0, min(len(s)+1, fanout)), s...) }

// insertAt puts e into s, which holds less than fanout entries.
func insertAt[E any](s []E, i int, e E) []E {
	if len(s) == cap(s) {
		s = append(make([]E, 0, room(len(s))), s...)
	}
	s = s[:len(s)+1]
	copy(s[i+1:], s[i:])
	s[i] = e
	return s
}

// deleteAt also clears the slot it frees, so that nothing is kept alive by it. A full part of a queue
// loses its first without moving the others.
func deleteAt[E any](s []E, i int) []E {
	if i == 0 && len(s) > minFill {
		clear(s[:1])
		return s[1:]
	}
	return slices.Delete(s, i, i+1)
}

// cutAt returns the entries from i on, and the others. The part that grows keeps the array, and the
// other gets no room to spare: keys that ascend or descend never come back to it.
func cutAt[E any](s []E, i int, tailGrows bool) (tail, head []E) {
	switch {
	case i == len(s):
		return make([]E, 0, fanout), s
	case tailGrows:
		head = slices.Clone(s[:i])
		return slices.Delete(s, 0, i), head
	}
	tail = slices.Clone(s[i:])
	return tail, slices.Delete(s, i, len(s))
}

// moveFront moves the first count entries of b behind those of a.
func moveFront[E any](a, b []E, count int) (grownA, shrunkB []E) {
	if len(a)+count > cap(a) {
		a = append(make([]E, 0, fanout), a...)
	}
	return append(a, b[:count]...), slices.Delete(b, 0, count)
}

// moveBack moves the last count entries of b before those of a.
func moveBack[E any](a, b []E, count int) (grownA, shrunkB []E) {
	if len(a)+count > cap(a) {
		a = append(make([]E, 0, fanout), a...)
	}
	from := len(b) - count
	a = a[:len(a)+count]
	copy(a[count:], a)
	copy(a, b[from:])
	return a, slices.Delete(b, from, len(b))
}
