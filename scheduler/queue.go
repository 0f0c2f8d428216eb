package scheduler

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// nodeBoot names one start of a node.
type nodeBoot struct {
	id   fsm.NodeID
	boot uint32
}

// nodeBook is what the leader knows of one node's slots in this term.
type nodeBook struct {
	id     fsm.NodeID
	boot   uint32
	seq    uint64 // 0: it must register anew
	gaps   int    // sets since the last one that could be used
	groups map[fsm.StreamID]*group
	slots  map[uint64]*slot
	lost   []uint64 // given up by relapse: the node is told until it has replaced them
}

// group is the slots of one stream.
type group struct {
	node    *nodeBook
	id      fsm.StreamID
	worker  string
	owner   string
	number  uint64 // see fsm.SlotSpec
	lease   fsm.LeaseRequest
	members []member
	once    bool
	shut    bool // nothing is offered any more: a poll had its first grant, or the worker has left
	closed  bool // by its node: goes when nothing flies
	away    bool // with its node: goes when nothing flies and no grant is unacknowledged
	told    bool // the node knows that nothing flies
	lost    bool // a slot ended without a grant after the group was shut or closed
	any     uint64
	free    []*slot // the last is taken first
	flying  int
	used    map[uint64]struct{} // granted slots that the node has not acknowledged

	capacity   int  // all slots of the stream: the announced number, or the most that were free at once
	stalled    int  // its leases in books.stalled
	passedOver bool // a stalled retry could not have one of its free slots
}

type slotState uint8

const (
	slotFree slotState = iota
	slotOffered
	slotUsed // granted; kept until its node acknowledges, as a set under way may still list it
)

type slot struct {
	g      *group
	n      uint64
	state  slotState
	gone   bool    // dropped by its node while offered
	q      *queue  // while offered
	caller *caller // while offered for an own step
}

// queue is what the leader knows of one queue.
type queue struct {
	name      fsm.Queue
	kind      *kind // nil until State has named the task type
	ready     int
	begun     int   // of ready, those at the front whose executions have begun
	first     int64 // rank of the first; see fsm.QueueReady
	flying    int   // slots offered, not yet observed
	callers   []*caller
	rings     []*ring
	turns     int64  // the source of member.turn
	leasedAt  uint64 // the index of the entry with its last lease
	matchable bool   // in kind.matchable
	seen      fsm.Millis
	polled    fsm.Millis
	unseen    bool // in books.polled
	backlog   bool // see fsm.QueueReady.PolicyBacklog
	tracked   bool // in books.backlogs
	pollTimes
}

// kind is a task type: the limit that its queues share.
type kind struct {
	name      string
	free      int // permits; negative: no limit
	flying    int
	matchable []*queue // have tasks and slots; some may have changed since
	listed    bool     // in books.matchable
	leasedAt  uint64   // the index of the entry with its last lease
}

// room is how many more offers make sense under the limit.
func (k *kind) room() int {
	if k.free < 0 {
		return math.MaxInt
	}
	return k.free - k.flying
}

// eligible reports whether q has a task without an offer, and a slot for it.
func (q *queue) eligible() bool { return q.needed() != nil }

// takeLocked appends offers for up to n waiting tasks of q.
func (b *books) takeLocked(q *queue, n int, offers []fsm.Offer) []fsm.Offer {
	for ; n > 0; n-- {
		m := q.needed()
		if m == nil {
			break
		}
		offers = append(offers, b.offerLocked(m))
	}
	return offers
}

// offerLocked offers a free slot of a member. Streams take turns, but a poll keeps its turn so that its batch is filled.
func (b *books) offerLocked(m *member) fsm.Offer {
	g, q := m.g, m.q
	s := g.free[len(g.free)-1]
	o := fsm.Offer{Slot: fsm.Slot{Node: g.node.id, Boot: g.node.boot, N: s.n}, Queue: q.name, Worker: g.worker, Lease: g.lease}
	s.state, s.q, s.caller = slotOffered, q, m.restrict(&o)
	g.free = g.free[:len(g.free)-1]
	g.flying++
	q.flying++
	if s.caller != nil {
		s.caller.flying++
	}
	if q.kind != nil {
		q.kind.flying++
	}
	if len(g.free) == 0 {
		m.unlink()
	} else if !g.once {
		m.unlink()
		m.pushBack()
	}
	return o
}

// landLocked takes an offered slot out of the air.
func (b *books) landLocked(s *slot) *queue {
	q := s.q
	if s.caller != nil {
		s.caller.flying--
	}
	s.q, s.caller = nil, nil
	s.g.flying--
	q.flying--
	if q.kind != nil {
		q.kind.flying--
	}
	return q
}

// checkLocked lists q if there is something to offer for it.
func (b *books) checkLocked(q *queue) {
	if q.kind == nil {
		return
	}
	if !q.matchable && q.eligible() {
		q.matchable = true
		q.kind.matchable = append(q.kind.matchable, q)
	}
	b.listLocked(q.kind)
}

func (b *books) listLocked(k *kind) {
	if !k.listed && len(k.matchable) > 0 && k.room() > 0 {
		k.listed = true
		b.matchable = append(b.matchable, k)
	}
}

// needLocked appends offers for what waits, until there are max. Each queue it looks
// at in vain was listed by a change, so the work is bounded by changes.
func (b *books) needLocked(max int, offers []fsm.Offer) []fsm.Offer {
	offers = b.begunLocked(max, offers)
	b.rotateLocked()
	for len(b.matchable) > 0 && len(offers) < max {
		k := b.matchable[0]
		b.matchable = b.matchable[1:]
		k.listed = false
		offers = b.feedLocked(k, max, offers)
		b.listLocked(k)
	}
	return offers
}

// maxCompared bounds the queues that are compared by what is first in them.
const maxCompared = 64

// begunLocked appends offers for the tasks of executions that have begun, the oldest first: these
// are finished before others begin, also by workers of several queues. Where something older
// waits for the same workers, the queues take turns as always.
func (b *books) begunLocked(max int, offers []fsm.Offer) []fsm.Offer {
	type front struct {
		q     *queue
		begun int
		first int64
	}
	var begun []front
	oldest, seen := int64(math.MaxInt64), 0
	for _, k := range b.matchable {
		for _, q := range k.matchable {
			if seen++; seen > maxCompared {
				break
			}
			if !q.eligible() {
				continue
			}
			if n, first := q.front(); n > 0 {
				begun = append(begun, front{q, n, first})
			} else {
				oldest = min(oldest, first)
			}
		}
	}
	slices.SortStableFunc(begun, func(x, y front) int { return cmp.Compare(x.first, y.first) })
	for _, f := range begun {
		if n := min(f.begun, f.q.kind.room(), max-len(offers)); n > 0 && f.first <= oldest {
			offers = b.takeLocked(f.q, n, offers)
		}
	}
	return offers
}

func (b *books) feedLocked(k *kind, max int, offers []fsm.Offer) []fsm.Offer {
	k.rotate()
	for len(k.matchable) > 0 && len(offers) < max && k.room() > 0 {
		q := k.matchable[0]
		offers = b.takeLocked(q, min(k.room(), max-len(offers)), offers)
		k.matchable = k.matchable[1:]
		if q.eligible() {
			k.matchable = append(k.matchable, q) // others first
			continue
		}
		q.matchable = false
		b.pruneLocked(q)
	}
	return offers
}

// freeLocked makes s free, or ends it when its group or node wants no more of it.
// With first it is the next to be taken.
func (b *books) freeLocked(s *slot, first bool) {
	g := s.g
	if s.gone || g.shut || g.closed {
		delete(g.node.slots, s.n)
		g.lost, g.any = true, s.n
		b.resolveLocked(g)
		return
	}
	s.state = slotFree
	g.free = append(g.free, s)
	g.capacity = max(g.capacity, len(g.free))
	if len(g.free) > 1 {
		b.reconsiderLocked(g)
		return // its queues know
	}
	for i := range g.members {
		m := &g.members[i]
		if !m.in {
			if first {
				m.pushFront()
			} else {
				m.pushBack()
			}
		}
		b.checkLocked(m.q)
	}
}

// usedLocked ends a slot by a grant.
func (b *books) usedLocked(s *slot) {
	g := s.g
	s.markUsed()
	if g.once && !g.shut {
		g.shut = true
		b.emptyLocked(g)
	}
	b.resolveLocked(g)
}

func (s *slot) markUsed() {
	s.state = slotUsed
	if s.g.used == nil {
		s.g.used = map[uint64]struct{}{}
	}
	s.g.used[s.n] = struct{}{}
}

// emptyLocked ends the free slots of g and takes it out of the rings.
func (b *books) emptyLocked(g *group) {
	for _, s := range g.free {
		delete(g.node.slots, s.n)
		g.lost, g.any = true, s.n
	}
	hadSlot := len(g.free) > 0
	g.free = nil
	for i := range g.members {
		m := &g.members[i]
		m.unlink()
		if g.once && hadSlot && m.q.backlog { // a poll can begin and end between two entries
			m.q.freeAt = b.clock.Now()
			for _, c := range m.q.callers { // A poll serves no function, so it counts for all callers.
				c.freeAt = m.q.freeAt
			}
		}
	}
}

// resolveLocked lets g go when its node has closed it and nothing of it flies, and
// tells a poll so.
func (b *books) resolveLocked(g *group) {
	closed := g.closed || g.away && len(g.used) == 0
	if g.flying > 0 || !g.shut && !closed {
		return
	}
	if g.once && g.lost && !g.told {
		g.told = true
		b.notes = append(b.notes, note{node: g.node.id, boot: g.node.boot, n: g.any})
	}
	if !closed {
		return
	}
	delete(g.node.groups, g.id)
	if key := (workerKey{g.owner, g.worker}); b.newest[key] == g {
		delete(b.newest, key)
	}
	for n := range g.used {
		delete(g.node.slots, n)
	}
	for i := range g.members {
		g.members[i].leave()
		b.pruneLocked(g.members[i].q)
	}
	g.members = nil
	b.forgetNodeLocked(g.node)
}

// pruneLocked forgets a queue that nothing is known of.
func (b *books) pruneLocked(q *queue) {
	if len(q.rings) == 0 && q.ready == 0 && q.flying == 0 && !q.matchable && !q.unseen && !q.tracked {
		delete(b.queues, q.name)
	}
}
