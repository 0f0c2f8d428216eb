package scheduler

import (
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// ring lists the members of one queue whose workers serve the same functions, in the order of their turns. The search
// for a worker therefore takes one step for each program, regardless of its number of workers.
type ring struct {
	functions   []fsm.CallerID // see fsm.SlotSpec
	application fsm.CallerID   // the application among functions, or 0
	front, back *member
	refs        int // members that belong to it
}

// member is a group's position in one of its queues. It is linked at least while the group has a free slot. head
// unlinks a member without one.
type member struct {
	g          *group
	q          *queue
	ring       *ring
	prev, next *member
	turn       int64 // orders the members of all rings of the queue
	in         bool
}

// serves reports whether the workers of the ring may run the tasks of a caller.
func (r *ring) serves(caller fsm.CallerID) bool {
	_, found := slices.BinarySearch(r.functions, caller)
	return found || caller == 0 || r.application == 0 && caller.IsOpenToUnnamed(len(r.functions) > 0)
}

// head returns the first member with a free slot, or nil.
func (r *ring) head() *member {
	for r.front != nil && len(r.front.g.free) == 0 {
		r.front.unlink()
	}
	return r.front
}

// join returns a new, unlinked member for a group.
func (q *queue) join(g *group, functions []fsm.CallerID) member {
	i := slices.IndexFunc(q.rings, func(r *ring) bool { return slices.Equal(r.functions, functions) })
	if i < 0 {
		i, q.rings = len(q.rings), append(q.rings, &ring{functions: functions, application: fsm.ApplicationAmong(functions)})
	}
	q.rings[i].refs++
	return member{g: g, q: q, ring: q.rings[i]}
}

// leave is the reverse of join.
func (m *member) leave() {
	if m.ring.refs--; m.ring.refs == 0 {
		m.q.rings = slices.DeleteFunc(m.q.rings, func(r *ring) bool { return r == m.ring })
	}
}

// head returns the next member with a free slot, or nil.
func (q *queue) head() *member { return q.headOf(func(*ring) bool { return true }) }

// headOf is like head, but considers only the rings that match.
func (q *queue) headOf(match func(*ring) bool) *member {
	return q.earliest(func(r *ring) *member {
		if m := r.head(); m != nil && match(r) {
			return m
		}
		return nil
	})
}

// earliest returns the member whose turn is next among the candidates of all rings, or nil.
func (q *queue) earliest(candidate func(*ring) *member) (first *member) {
	for _, r := range q.rings {
		if m := candidate(r); m != nil && (first == nil || m.turn < first.turn) {
			first = m
		}
	}
	return first
}

func (m *member) pushFront() {
	r := m.ring
	m.q.turns++
	m.in, m.prev, m.next, m.turn = true, nil, r.front, -m.q.turns
	if r.front != nil {
		r.front.prev = m
	} else {
		r.back = m
	}
	r.front = m
}

func (m *member) pushBack() {
	r := m.ring
	m.q.turns++
	m.in, m.next, m.prev, m.turn = true, nil, r.back, m.q.turns
	if r.back != nil {
		r.back.next = m
	} else {
		r.front = m
	}
	r.back = m
}

func (m *member) unlink() {
	if !m.in {
		return
	}
	if m.prev != nil {
		m.prev.next = m.next
	} else {
		m.ring.front = m.next
	}
	if m.next != nil {
		m.next.prev = m.prev
	} else {
		m.ring.back = m.prev
	}
	m.in, m.prev, m.next = false, nil, nil
}
