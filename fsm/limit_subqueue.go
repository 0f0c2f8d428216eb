package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// subqueueKey identifies the ready tasks of one lane that have the same limits, several of them keyed.
// limit_waitlist.go describes their dispatch.
type subqueueKey struct {
	lane   uint64 // laneGroup
	limits taskLimits
}

// subqueuedKey orders the tasks of a subqueue.
type subqueuedKey struct {
	subqueueKey
	rank int64
	task TaskID
}

// subqueuePlace is the waitlist that holds a subqueue, and the tag of its member row. It is stored only for a
// subqueue that is not on the waitlist of its first limit.
type subqueuePlace struct {
	limit limitKey
	tag   uint64
}

func compareSubqueue(a, b subqueueKey) int {
	if a.lane != b.lane {
		return cmp.Compare(a.lane, b.lane)
	}
	return cmp.Compare(a.limits, b.limits)
}

func compareSubqueued(a, b subqueuedKey) int {
	if c := compareSubqueue(a.subqueueKey, b.subqueueKey); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.rank, b.rank), a.task.Compare(b.task))
}

func subqueuedFields(f *store.Codec, k *subqueuedKey, _ *none) {
	store.Num(f, 1, &k.lane)
	store.Str(f, 2, &k.limits)
	store.Signed(f, 3, &k.rank)
	taskID(f, 4, &k.task)
}

func subqueuePlaceFields(f *store.Codec, k *subqueueKey, p *subqueuePlace) {
	store.Num(f, 1, &k.lane)
	store.Str(f, 2, &k.limits)
	store.Str(f, 3, &p.limit)
	store.Num(f, 4, &p.tag)
}

func (t *task) subqueuedKey() subqueuedKey {
	return subqueuedKey{subqueueKey{laneGroup(t.queue, t.lane), t.limits()}, t.rank, t.id}
}

func (k subqueueKey) start() subqueuedKey { return subqueuedKey{subqueueKey: k, rank: -1 << 63} }

func (s *State) firstSubqueued(k subqueueKey) (subqueuedKey, bool) {
	for first := range s.subqueued.From(k.start()) {
		return first, first.subqueueKey == k
	}
	return subqueuedKey{}, false
}

func (s *State) subqueueLength(k subqueueKey) int {
	return s.subqueued.Rank(subqueuedKey{subqueueKey: k, rank: 1<<63 - 1}) - s.subqueued.Rank(k.start())
}

func (s *State) placeOfSubqueue(k subqueueKey) (p subqueuePlace, moved bool) {
	if p, moved = s.movedSubqueues.Get(k); !moved {
		home, _ := k.limits.home()
		p.limit = home.name
	}
	return p, moved
}

func (p subqueuePlace) member(waitlistID uint64, first subqueuedKey) orderKey {
	return orderKey{group: waitlistID, tag: p.tag, rank: first.rank, task: first.task}
}

// enterSubqueue adds a task to its subqueue. It ends e, the edit of the waitlist of the task's first limit.
func (s *State) enterSubqueue(t *task, e waitlistEdit) {
	k := t.subqueuedKey()
	place, moved := s.placeOfSubqueue(k.subqueueKey)
	if moved {
		s.endEdit(e)
		e = s.beginEdit(place.limit, t)
	}
	first, had := s.firstSubqueued(k.subqueueKey)
	if !had || compareSubqueued(k, first) < 0 {
		if had {
			s.waitlistMembers.Drop(place.member(e.id, first))
		}
		s.waitlistMembers.Put(place.member(e.id, k), none{})
	}
	s.subqueued.Put(k, none{})
	e.ready++
	s.endEdit(e)
}

// leaveSubqueue is the reverse of enterSubqueue.
func (s *State) leaveSubqueue(t *task, e waitlistEdit) {
	k, tag := t.subqueuedKey(), e.tag
	place, moved := s.placeOfSubqueue(k.subqueueKey)
	if moved {
		s.endEdit(e)
		e = s.beginEdit(place.limit, t)
	}
	s.subqueued.Drop(k)
	if s.waitlistMembers.Drop(place.member(e.id, k)) {
		next, more := s.firstSubqueued(k.subqueueKey)
		switch {
		case !more:
			s.movedSubqueues.Drop(k.subqueueKey)
		case moved && place.tag != 0 && place.tag != tag:
			place.tag = tag
			s.movedSubqueues.Put(k.subqueueKey, place)
		}
		if more {
			s.waitlistMembers.Put(place.member(e.id, next), none{})
		}
	}
	e.ready = count(e.ready, -1)
	s.endEdit(e)
}

// moveSubqueue moves the subqueue whose first task is t to the waitlist of one of its limits, with the current tag of
// its fair key.
func (s *State) moveSubqueue(t *task, to limitKey) {
	k := t.subqueuedKey()
	from, _ := s.placeOfSubqueue(k.subqueueKey)
	length := s.subqueueLength(k.subqueueKey)
	e := s.beginEdit(from.limit, t)
	s.waitlistMembers.Drop(from.member(e.id, k))
	e.ready = count(e.ready, -length)
	s.endEdit(e)

	place := subqueuePlace{limit: to}
	if home, _ := t.limits().home(); home.name == to {
		s.movedSubqueues.Drop(k.subqueueKey)
	} else {
		place.tag = s.fairTag(t)
		s.movedSubqueues.Put(k.subqueueKey, place)
	}
	e = s.beginEdit(to, t)
	s.waitlistMembers.Put(place.member(e.id, k), none{})
	e.ready = count(e.ready, length)
	s.endEdit(e)
}
