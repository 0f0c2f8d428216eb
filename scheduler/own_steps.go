package scheduler

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// State leases a function's own step only to a worker of that function, or to a worker without functions. It leases
// the tasks of a named application only to its workers. The leader counts these tasks for each caller, so that it offers only slots that can take them. It counts the retries of stalled
// calls in the same way; see stalled_retries.go.

// maxIdleCallers limits the callers that a queue remembers although they have no task. An offer also lists them, so
// that a task can be leased in the entry that makes it ready.
const maxIdleCallers = 16

// caller holds the counts for the own steps of one function in one queue, or for stalled retries.
type caller struct {
	fsm.CallerReady
	pollTimes
	waiting bool // it has tasks, although a limit may block them
	flying  int
}

// setCallers applies fsm.QueueReady.Callers.
func (q *queue) setCallers(ready []fsm.CallerReady) {
	for _, c := range q.callers {
		c.CallerReady, c.waiting = fsm.CallerReady{Caller: c.Caller, Stalled: c.Stalled}, false
	}
	for _, r := range ready {
		i := slices.IndexFunc(q.callers, func(c *caller) bool { return c.Caller == r.Caller && c.Stalled == r.Stalled })
		if i < 0 {
			i, q.callers = len(q.callers), append(q.callers, &caller{})
		}
		c := q.callers[i]
		if c.Ready > 0 { // Several lanes of a queue can have the same caller.
			if r.Ready == 0 || c.First < r.First {
				r.First = c.First
			}
			r.Ready, r.Begun = r.Ready+c.Ready, r.Begun+c.Begun
		}
		c.CallerReady, c.waiting = r, true
	}
	excess := len(q.callers) - len(ready) - maxIdleCallers
	q.callers = slices.DeleteFunc(q.callers, func(c *caller) bool {
		if c.waiting || c.flying > 0 {
			return false
		}
		excess--
		return excess >= 0
	})
}

// unrestricted returns the counts of the tasks that any worker may run.
func (q *queue) unrestricted() (ready, flying int) {
	ready, flying = q.ready, q.flying
	for _, c := range q.callers {
		ready, flying = ready-c.Ready, flying-c.flying
	}
	return ready, flying
}

// demand returns the number of tasks that have no offer yet, and that a member may take.
func (q *queue) demand(m *member) int {
	ordinary, stalled := q.demandOf(m.ring)
	if stalled > 0 && m.g.takesStalled() {
		return ordinary + stalled
	}
	return ordinary
}

// demandOf counts the tasks that have no offer yet, and that the workers of a ring may run.
func (q *queue) demandOf(r *ring) (ordinary, stalled int) {
	ready, flying := q.unrestricted()
	ordinary = max(0, ready-flying)
	for _, c := range q.callers {
		switch {
		case c.Ready <= c.flying || !r.serves(c.Caller):
		case c.Stalled:
			stalled += c.Ready - c.flying
		default:
			ordinary += c.Ready - c.flying
		}
	}
	return ordinary, stalled
}

// needed returns the next member that has a free slot for a waiting task, or nil.
func (q *queue) needed() *member {
	if q.ready == 0 {
		return nil
	}
	return q.earliest(func(r *ring) *member {
		switch ordinary, stalled := q.demandOf(r); {
		case ordinary > 0:
			return r.head()
		case stalled > 0:
			return r.headForStalled()
		}
		return nil
	})
}

// likely returns the best member for a task that is not ready yet, or nil. It prefers the workers of callers
// whose tasks wait for a permit.
func (q *queue) likely() *member {
	if m := q.needed(); m != nil {
		return m
	}
	if m := q.headOf(func(r *ring) bool {
		return slices.ContainsFunc(q.callers, func(c *caller) bool { return c.waiting && r.serves(c.Caller) })
	}); m != nil {
		return m
	}
	return q.head()
}

func (q *queue) hasSlotFor(c *caller) bool {
	return q.headOf(func(r *ring) bool { return r.serves(c.Caller) }) != nil
}

// mayOffer is like hasSlotFor, but excludes the slots that stalled retries must leave free.
func (q *queue) mayOffer(c *caller) bool {
	return q.headOf(func(r *ring) bool { return r.serves(c.Caller) && (!c.Stalled || r.headForStalled() != nil) }) != nil
}

// front describes the tasks for which a slot is free. It returns the number of those of started executions that have
// no offer yet, and the lowest rank.
func (q *queue) front() (begun int, first int64) {
	first = math.MaxInt64
	if ready, flying := q.unrestricted(); ready > 0 {
		begun, first = max(0, q.begun-flying), q.first
	}
	for _, c := range q.callers {
		if c.Ready > 0 && q.mayOffer(c) {
			begun, first = begun+max(0, c.Begun-c.flying), min(first, c.First)
		}
	}
	return begun, first
}

// restrict adds the callers of a member to its offer. It returns the caller whose task the offer is expected to take,
// or nil. State may choose another task, and then reports the new counts.
func (m *member) restrict(o *fsm.Offer) (expected *caller) {
	if o.Restricted = len(m.ring.functions) > 0; m.ring.application != 0 {
		o.Callers = append(o.Callers, m.ring.application)
	}
	// Only a State of Version20 reports stalled retries, so every member can then decode the field.
	o.SkipsStalled = !m.g.takesStalled() && (m.g.stalled > 0 || slices.ContainsFunc(m.q.callers, func(c *caller) bool { return c.Stalled }))
	for _, c := range m.q.callers {
		if !m.ring.serves(c.Caller) {
			continue
		}
		if o.Restricted && c.Caller != 0 && !slices.Contains(o.Callers, c.Caller) {
			o.Callers = append(o.Callers, c.Caller)
		}
		if c.Ready > c.flying && (!c.Stalled || !o.SkipsStalled) && (expected == nil || c.First < expected.First) {
			expected = c
		}
	}
	return expected
}

// withholdRestrictions removes the restrictions from offers while some member may be unable to decode them.
func (s *Scheduler) withholdRestrictions(offers []fsm.Offer) {
	if s.ownSteps.Load() || !slices.ContainsFunc(offers, func(o fsm.Offer) bool { return o.Restricted }) {
		return
	}
	if v := s.view(); v.Index() > 0 && v.Version() >= fsm.OwnSteps {
		s.ownSteps.Store(true)
		return
	}
	for i := range offers {
		offers[i].Restricted, offers[i].Callers = false, nil
	}
}
