package dispatch

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
)

// A ready task with a keyed limit is not in the ready table. It is on the waitlist of one of its limits, and the lane
// lists only the front of each waitlist whose limit has a permit. A blocked key therefore adds no cost to a dispatch,
// whatever its backlog, and waking it changes one row.
//
// A task with one keyed limit is a member of that limit's waitlist. Tasks with several keyed limits form a subqueue for
// each combination of keys, and only the first task of a subqueue is a member. A subqueue starts on the waitlist of its
// first limit. If it reaches the front while another of its limits has no permit, it moves to that limit's waitlist.
//
// Fairness is self-clocked fair queueing. A fair key gets the tag clock + tagScale/weight when it gets its first ready
// task and after each lease. The lowest tag is served next and sets the lane's clock. An idle key thus needs no row
// and earns no credit.

const (
	tagScale = 1 << 20
	// maxRetags limits the subqueues whose outdated tag one offer corrects. Beyond that, their order is approximate.
	maxRetags = 16
)

// enterWaitlist adds a ready task that has a keyed limit.
func enterWaitlist(s *state.State, t *state.Task) {
	home, keyed := HomeLimit(t.Limits())
	e := beginEdit(s, home.Name, t)
	if home.Fair {
		if e.Own++; e.Own == 1 {
			nextTag(s, e, false)
		}
	}
	if keyed > 1 {
		enterSubqueue(s, t, e)
		return
	}
	s.WaitlistMembers.Put(state.OrderKey{Group: e.ID, Rank: t.Rank, Task: t.ID}, state.None{})
	e.Ready++
	endEdit(s, e)
}

// leaveWaitlist is the reverse of enterWaitlist. served says that the task is being leased.
func leaveWaitlist(s *state.State, t *state.Task, served bool) {
	home, keyed := HomeLimit(t.Limits())
	e := beginEdit(s, home.Name, t)
	if home.Fair {
		if e.Own = state.AddCount(e.Own, -1); served {
			nextTag(s, e, true)
		}
	}
	if keyed > 1 {
		leaveSubqueue(s, t, e)
		return
	}
	s.WaitlistMembers.Drop(state.OrderKey{Group: e.ID, Rank: t.Rank, Task: t.ID})
	e.Ready = state.AddCount(e.Ready, -1)
	endEdit(s, e)
}

// pickKeyed returns the next task from the waitlists of a lane. If the first front cannot be leased, it closes that waitlist
// or moves that subqueue, and reports again.
func pickKeyed(s *state.State, queue state.QueueID, lane uint32) (k state.ReadyKey, ok, again bool) {
	front, at, ok := FirstFront(s, queue, lane)
	if !ok {
		return state.ReadyKey{}, false, false
	}
	s.Scratch.Offered = front.Task
	if FreePermits(s, at).Free == 0 { // its rule has changed, and the background job has not reached it yet
		refreshLimit(s, MutLimit(s, at), RuleOf(s, at))
		return state.ReadyKey{}, false, true
	}
	t, _ := s.Tasks.Get(front.Task)
	if moveIfBlocked(s, t) {
		return state.ReadyKey{}, false, true
	}
	if home, _ := HomeLimit(t.Limits()); home.Fair && home.Name != at && s.Scratch.Retags < maxRetags && fairTag(s, t) != front.Tag {
		s.Scratch.Retags++
		moveSubqueue(s, t, at)
		return state.ReadyKey{}, false, true
	}
	return t.ReadyKey(), true, false
}

// moveIfBlocked moves the subqueue whose first task is t to another of its limits that has no permit for it. It
// reports whether there is such a limit.
func moveIfBlocked(s *state.State, t *state.Task) bool {
	if _, keyed := HomeLimit(t.Limits()); keyed < 2 {
		return false
	}
	at, _ := PlaceOfSubqueue(s, t.SubqueuedKey().SubqueueKey)
	for x := range EachLimit(t.Limits()) {
		if x.keyed && x.Name != at.Limit && (FreePermits(s, x.Name).Free == 0 || LimitOrUnused(s, x.Name).HasYielded(t.Queue, t.Lane)) {
			moveSubqueue(s, t, x.Name)
			return true
		}
	}
	return false
}

// GroupStart returns the key before all rows of a group.
func GroupStart(group uint64) state.OrderKey { return state.OrderKey{Group: group, Rank: -1 << 63} }

// FirstMember returns the first member of a waitlist, or false if it has none.
func FirstMember(s *state.State, x *state.Waitlist) (state.OrderKey, bool) {
	for k := range s.WaitlistMembers.From(GroupStart(x.ID)) {
		return k, k.Group == x.ID
	}
	return state.OrderKey{}, false
}

// FirstFront returns the first row of a lane in fronts, and the limit of its waitlist.
func FirstFront(s *state.State, queue state.QueueID, lane uint32) (state.OrderKey, state.LimitKey, bool) {
	group := state.LaneGroup(queue, lane)
	for k, limit := range s.Fronts.From(GroupStart(group)) {
		return k, limit, k.Group == group
	}
	return state.OrderKey{}, "", false
}

// FrontOf returns the key of a waitlist's row in fronts, or the zero key if it has none.
func FrontOf(s *state.State, x *state.Waitlist) state.OrderKey {
	if x.Offered == 0 {
		return state.OrderKey{}
	}
	k, _ := FirstMember(s, x)
	k.Group, k.Tag = state.LaneGroup(x.Queue, x.Lane), cmp.Or(k.Tag, x.Tag)
	return k
}

// offerWaitlist updates the front of a waitlist and the count of its lane. before is its front before the change.
func offerWaitlist(s *state.State, l *state.Limit, x *state.Waitlist, before state.OrderKey, free int) {
	if offered := l.Leasable(x, free); offered != x.Offered {
		lane := mutQueue(s, x.Queue).Lane(x.Lane)
		lane.Offered = lane.Offered - x.Offered + offered
		x.Offered = offered
	}
	if after := FrontOf(s, x); after != before {
		if before.Group != 0 {
			s.Fronts.Drop(before)
		}
		if after.Group != 0 {
			s.Fronts.Put(after, l.Name)
		}
	}
}

// waitlistEdit is a change of one waitlist, between beginEdit and endEdit.
type waitlistEdit struct {
	*state.Waitlist
	limit *state.Limit
	rule  Rule
	front state.OrderKey
}

// beginEdit returns the waitlist of a limit in the lane of a task, and creates it if necessary.
func beginEdit(s *state.State, k state.LimitKey, t *state.Task) waitlistEdit {
	l := MutLimit(s, k)
	i := l.WaitlistIndex(t.Queue, t.Lane)
	if i < 0 {
		s.NextTie++
		i, l.Waitlists = len(l.Waitlists), append(l.Waitlists, state.Waitlist{Queue: t.Queue, Lane: t.Lane, ID: s.NextTie})
	}
	return waitlistEdit{Waitlist: &l.Waitlists[i], limit: l, rule: RuleOf(s, k), front: FrontOf(s, &l.Waitlists[i])}
}

func endEdit(s *state.State, e waitlistEdit) {
	if e.Own == 0 {
		e.Tag = 0
	}
	offerWaitlist(s, e.limit, e.Waitlist, e.front, FreePermitsUnder(s, e.limit, e.rule).Free)
	if e.Ready == 0 && e.Own == 0 {
		i := e.limit.WaitlistIndex(e.Queue, e.Lane)
		if e.limit.Waitlists = slices.Delete(e.limit.Waitlists, i, i+1); len(e.limit.Waitlists) == 0 {
			e.limit.Waitlists = nil
		}
	}
	touchLimit(s, e.limit.Name)
}

// nextTag gives a fair key its next turn. If the key was just served, its tag first advances the lane's clock.
func nextTag(s *state.State, e waitlistEdit, served bool) {
	lane := mutQueue(s, e.Queue).Lane(e.Lane)
	if served {
		lane.Clock = max(lane.Clock, e.Tag)
	}
	e.Tag = lane.Clock + tagScale/uint64(e.rule.weight)
}

// fairTag returns the tag of a ready task's fair key, or 0 if it has none.
func fairTag(s *state.State, t *state.Task) uint64 {
	home, _ := HomeLimit(t.Limits())
	if !home.Fair {
		return 0
	}
	l, _ := s.Limits.Get(home.Name)
	return l.Waitlists[l.WaitlistIndex(t.Queue, t.Lane)].Tag
}

// FirstSubqueued returns the first task of a subqueue, or false if the subqueue is empty.
func FirstSubqueued(s *state.State, k state.SubqueueKey) (state.SubqueuedKey, bool) {
	for first := range s.Subqueued.From(k.Start()) {
		return first, first.SubqueueKey == k
	}
	return state.SubqueuedKey{}, false
}

func subqueueLength(s *state.State, k state.SubqueueKey) int {
	return s.Subqueued.Rank(state.SubqueuedKey{SubqueueKey: k, Rank: 1<<63 - 1}) - s.Subqueued.Rank(k.Start())
}

// PlaceOfSubqueue returns the limit on whose waitlist a subqueue is, and whether the subqueue has moved there from its
// first limit.
func PlaceOfSubqueue(s *state.State, k state.SubqueueKey) (p state.SubqueuePlace, moved bool) {
	if p, moved = s.MovedSubqueues.Get(k); !moved {
		home, _ := HomeLimit(k.Limits)
		p.Limit = home.Name
	}
	return p, moved
}

// enterSubqueue adds a task to its subqueue. It ends e, the edit of the waitlist of the task's first limit.
func enterSubqueue(s *state.State, t *state.Task, e waitlistEdit) {
	k := t.SubqueuedKey()
	place, moved := PlaceOfSubqueue(s, k.SubqueueKey)
	if moved {
		endEdit(s, e)
		e = beginEdit(s, place.Limit, t)
	}
	first, had := FirstSubqueued(s, k.SubqueueKey)
	if !had || state.CompareSubqueued(k, first) < 0 {
		if had {
			s.WaitlistMembers.Drop(place.Member(e.ID, first))
		}
		s.WaitlistMembers.Put(place.Member(e.ID, k), state.None{})
	}
	s.Subqueued.Put(k, state.None{})
	e.Ready++
	endEdit(s, e)
}

// leaveSubqueue is the reverse of enterSubqueue.
func leaveSubqueue(s *state.State, t *state.Task, e waitlistEdit) {
	k, tag := t.SubqueuedKey(), e.Tag
	place, moved := PlaceOfSubqueue(s, k.SubqueueKey)
	if moved {
		endEdit(s, e)
		e = beginEdit(s, place.Limit, t)
	}
	s.Subqueued.Drop(k)
	if s.WaitlistMembers.Drop(place.Member(e.ID, k)) {
		next, more := FirstSubqueued(s, k.SubqueueKey)
		switch {
		case !more:
			s.MovedSubqueues.Drop(k.SubqueueKey)
		case moved && place.Tag != 0 && place.Tag != tag:
			place.Tag = tag
			s.MovedSubqueues.Put(k.SubqueueKey, place)
		}
		if more {
			s.WaitlistMembers.Put(place.Member(e.ID, next), state.None{})
		}
	}
	e.Ready = state.AddCount(e.Ready, -1)
	endEdit(s, e)
}

// moveSubqueue moves the subqueue whose first task is t to the waitlist of one of its limits, with the current tag of
// its fair key.
func moveSubqueue(s *state.State, t *state.Task, to state.LimitKey) {
	k := t.SubqueuedKey()
	from, _ := PlaceOfSubqueue(s, k.SubqueueKey)
	length := subqueueLength(s, k.SubqueueKey)
	e := beginEdit(s, from.Limit, t)
	s.WaitlistMembers.Drop(from.Member(e.ID, k))
	e.Ready = state.AddCount(e.Ready, -length)
	endEdit(s, e)

	place := state.SubqueuePlace{Limit: to}
	if home, _ := HomeLimit(t.Limits()); home.Name == to {
		s.MovedSubqueues.Drop(k.SubqueueKey)
	} else {
		place.Tag = fairTag(s, t)
		s.MovedSubqueues.Put(k.SubqueueKey, place)
	}
	e = beginEdit(s, to, t)
	s.WaitlistMembers.Put(place.Member(e.ID, k), state.None{})
	e.Ready = state.AddCount(e.Ready, length)
	endEdit(s, e)
}
