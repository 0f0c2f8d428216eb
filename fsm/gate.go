package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// maxHold is longer than any real hold, and keeps its end from overflowing.
const maxHold Millis = 366 * 86_400_000

// gate holds the state of a key that is not a count: its circuit breaker, its Retry-After pause, its manual hold
// and its burst of starts. It is never changed in place.
type gate struct {
	// epoch is that of the policy when the gate was written. Closing all keys of a policy starts a new epoch,
	// which clears the breaker, the pause and the hold of every gate at once.
	epoch       uint64
	breaker     breaker
	pausedUntil Millis
	hold        *Hold
	releasedAt  Millis // when the breaker last closed, or a hold was last released
	burst       burst
}

func (g *gate) fields(f *store.Codec) {
	store.Num(f, 1, &g.epoch)
	f.Message(2, g.breaker.fields)
	store.Signed(f, 3, &g.pausedUntil)
	store.Optional(f, 4, &g.hold, (*Hold).fields)
	store.Signed(f, 5, &g.releasedAt)
	execID(f, 6, &g.burst.newest)
	store.Signed(f, 7, &g.burst.first)
	store.Signed(f, 8, &g.burst.last)
}

// Hold is an operator's order to lease or start nothing for one key, or for all keys of a policy.
type Hold struct {
	Until      Millis // 0: until it is released
	By, Reason string
}

func (h *Hold) fields(f *store.Codec) {
	store.Signed(f, 1, &h.Until)
	store.Str(f, 2, &h.By)
	store.Str(f, 3, &h.Reason)
}

// active returns the hold if it is in force, and otherwise nil.
func (h *Hold) active(now Millis) *Hold {
	if h == nil || h.Until != 0 && h.Until <= now {
		return nil
	}
	return h
}

// gateOf returns a copy of a limit's gate, without the parts that its policy has reset or no longer has.
func gateOf(l *limit, p *policy) gate {
	var g gate
	if l.gate != nil {
		g = *l.gate
	}
	if p == nil {
		return gate{burst: g.burst}
	}
	if g.epoch != p.epoch {
		g = gate{epoch: p.epoch, burst: g.burst}
	}
	if p.parsed.Breaker == nil {
		g.breaker = breaker{}
	}
	if p.parsed.MaxPauseSeconds == 0 {
		g.pausedUntil = 0
	}
	return g
}

func (l *limit) setGate(g gate) { l.gate = &g }

// gatePermits returns the permits that the hold, the breaker and the pause of a key allow.
func (s *State) gatePermits(l *limit, p *policy) permits {
	if l.gate == nil {
		return unlimited
	}
	switch g := gateOf(l, p); {
	case g.hold.active(s.now) != nil:
		return permits{why: WhyHold, until: g.hold.Until}
	case g.breaker.rejects(s.now):
		return permits{why: WhyBreaker, until: g.breaker.until}
	case g.pausedUntil > s.now:
		return permits{why: WhyRetryAfter, until: g.pausedUntil}
	case g.breaker.tripped():
		return permits{free: 1}
	}
	return unlimited
}

// gateExpiry returns the time until which an unused key must keep its gate. held says that no time ends it.
func (s *State) gateExpiry(l *limit, p *policy) (at Millis, held bool) {
	g := gateOf(l, p)
	if at = g.pausedUntil; g.hold != nil {
		at, held = max(at, g.hold.Until), g.hold.Until == 0
	}
	if b := g.breaker; b.tripped() || b.results != 0 {
		at = max(at, max(b.until, b.lastResult)+seconds(p.parsed.Breaker.MaxOpenSeconds))
	}
	return at, held
}

// lastBlocked returns the latest time, up to now, at which a breaker, a pause or a hold kept a ready task from
// being leased. The task's poll timeout counts from that time.
func (s *State) lastBlocked(t *task) (at Millis) {
	ended := func(h *Hold) Millis {
		if h == nil {
			return 0
		}
		return cmp.Or(h.Until, s.now)
	}
	for x := range t.limits().all() {
		l, ok := s.limits.Get(x.name)
		p := s.ruleOf(x.name).policy
		if !ok || p == nil {
			continue
		}
		g := gateOf(l, p)
		if at = max(at, p.releasedAt, ended(p.hold), g.releasedAt, ended(g.hold), g.pausedUntil); g.breaker.tripped() {
			return s.now
		}
	}
	return min(at, s.now)
}

// pauseKeys applies a Retry-After to the keys of a running task. It reports whether a policy honours it.
func (s *State) pauseKeys(t *task, after Millis) (paused bool) {
	if after <= 0 {
		return false
	}
	for x := range t.limits().all() {
		r := s.ruleOf(x.name)
		if r.policy == nil || r.policy.parsed.MaxPauseSeconds == 0 {
			continue
		}
		l := s.mutLimit(x.name)
		g := gateOf(l, r.policy)
		g.pausedUntil = max(g.pausedUntil, s.now+min(after, seconds(r.policy.parsed.MaxPauseSeconds)))
		l.setGate(g)
		s.refreshLimit(l, r)
		paused = true
	}
	return paused
}

// HoldKey opens the circuit of a key by hand: nothing is leased or started for it, and no probe is sent. With
// Release, it ends the hold and the Retry-After pause, and closes the circuit breaker.
type HoldKey struct {
	Policy string
	Key    string
	// AllKeys applies the command to the whole policy, including the keys that appear later.
	AllKeys bool
	Release bool
	Millis  Millis // the duration of the hold; 0 lasts until it is released
	Reason  string
}

func (c *HoldKey) fields(f *store.Codec) {
	store.Str(f, 1, &c.Policy)
	store.Str(f, 2, &c.Key)
	f.Flag(3, &c.AllKeys)
	f.Flag(4, &c.Release)
	store.Signed(f, 5, &c.Millis)
	store.Str(f, 6, &c.Reason)
}

func (c *HoldKey) validate() *Rejection {
	switch {
	case c.AllKeys && c.Key != "":
		return badField("key", "must be empty when all keys are selected")
	case len(c.Key) > MaxName:
		return badField("key", "has more than ", itoa(MaxName), " bytes; use the hashed form that the list of keys shows")
	case c.Millis < 0 || c.Millis > maxHold:
		return badField("duration", "must be from 0, which holds until the key is closed, to 366 days")
	}
	return first(checkName("policy", c.Policy, true), checkText("key", c.Key), checkText("reason", c.Reason))
}

func (c *HoldKey) do(s *State) (Result, *Rejection) {
	p, rej := s.findPolicy(c.Policy)
	if rej != nil {
		return Result{}, rej
	}
	var hold *Hold
	event := Event{Kind: KeyReleased, Ref: p.name}
	if !c.Release {
		hold, event.Kind = &Hold{By: s.scratch.principal, Reason: cut(c.Reason)}, KeyHeld
		if c.Millis > 0 {
			hold.Until = s.now + c.Millis
		}
	}
	switch keyed := p.parsed.Key != nil; {
	case !keyed && c.Key != "":
		return Result{}, badField("key", "policy ", quote(p.name), " has no key; omit it")
	case !keyed || c.AllKeys:
		s.holdPolicy(s.policies.Mut(p), hold)
	case c.Release && p.hold.active(s.now) != nil:
		return Result{}, reject(Conflict, "all keys of policy ", quote(p.name), " are held; close the policy without a key")
	default:
		s.holdLimit(policyLimit(p.parsed, c.Key), p, hold)
	}
	s.emit(event)
	return Result{}, nil
}

// holdLimit holds one key, or resets its gate if hold is nil.
func (s *State) holdLimit(k limitKey, p *policy, hold *Hold) {
	l := s.mutLimit(k)
	g := gateOf(l, p)
	if g.hold = hold; hold == nil {
		g.breaker, g.pausedUntil, g.releasedAt = breaker{since: s.nextLease()}, 0, s.now
	}
	l.setGate(g)
	s.wakeLimit(k)
}

// holdPolicy holds all keys, or resets all gates if hold is nil.
func (s *State) holdPolicy(p *policy, hold *Hold) {
	s.due.Drop(p.due)
	p.hold, p.due = hold, dueKey{}
	switch {
	case hold == nil:
		s.beginEpoch(p)
		p.releasedAt = s.now
	case hold.Until != 0:
		p.due = s.nextDue(hold.Until)
		s.due.Put(p.due, owner{kind: ownerPolicy, limit: p.name})
	}
	s.wakePolicy(p.parsed)
}

// firePolicy ends the hold of a policy at its time.
func (s *State) firePolicy(name string) {
	p := s.policies.Mut(s.policyNamed(name))
	p.hold, p.due, p.releasedAt = nil, dueKey{}, s.now
	s.wakePolicy(p.parsed)
}

// beginEpoch clears the gates of all keys of a policy, and makes their breakers ignore the current leases.
func (s *State) beginEpoch(p *policy) {
	s.nextTie++
	p.epoch, p.epochLease = s.nextTie, s.nextLease()
}

// nextLease returns a number that is above all leases so far, and not above any later one.
func (s *State) nextLease() Lease {
	return newLease(s.index, s.incarnation, 0) + Lease(s.scratch.leases)
}
