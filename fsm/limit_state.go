package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
)

// maxHold is longer than any real hold, and keeps its end from overflowing.
const maxHold Millis = 366 * 86_400_000

// keyState holds the circuit breaker, the Retry-After pause, the manual hold and the burst of starts of one key.
// The key's counters are in its limit. A stored keyState is never changed in place.
type keyState struct {
	// epoch is the policy's epoch at the time of the last write. Closing all keys of a policy starts a new epoch,
	// which clears the breaker, the pause and the hold of every key at once.
	epoch       uint64
	breaker     breaker
	pausedUntil Millis
	hold        *Hold
	releasedAt  Millis // when the breaker last closed, or a hold was last released
	burst       burst
}

func (ks *keyState) fields(f *store.Codec) {
	store.Num(f, 1, &ks.epoch)
	f.Message(2, ks.breaker.fields)
	store.Signed(f, 3, &ks.pausedUntil)
	store.Optional(f, 4, &ks.hold, (*Hold).fields)
	store.Signed(f, 5, &ks.releasedAt)
	execID(f, 6, &ks.burst.newest)
	store.Signed(f, 7, &ks.burst.first)
	store.Signed(f, 8, &ks.burst.last)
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

// keyStateOf returns a copy of a limit's keyState, without the parts that its policy has reset or no longer has.
func keyStateOf(l *limit, p *policy) keyState {
	var ks keyState
	if l.state != nil {
		ks = *l.state
	}
	if p == nil {
		return keyState{burst: ks.burst}
	}
	if ks.epoch != p.epoch {
		ks = keyState{epoch: p.epoch, burst: ks.burst}
	}
	if p.parsed.Breaker == nil {
		ks.breaker = breaker{}
	}
	if p.parsed.MaxPauseSeconds == 0 {
		ks.pausedUntil = 0
	}
	return ks
}

func (l *limit) setState(ks keyState) { l.state = &ks }

// statePermits returns the permits that the hold, the breaker and the pause of a key allow.
func (s *State) statePermits(l *limit, p *policy) permits {
	if l.state == nil {
		return unlimited
	}
	switch ks := keyStateOf(l, p); {
	case ks.hold.active(s.now) != nil:
		return permits{why: WhyHold, until: ks.hold.Until}
	case ks.breaker.rejects(s.now):
		return permits{why: WhyBreaker, until: ks.breaker.until}
	case ks.pausedUntil > s.now:
		return permits{why: WhyRetryAfter, until: ks.pausedUntil}
	case ks.breaker.tripped():
		return permits{free: 1}
	}
	return unlimited
}

// stateExpiry returns the time until which an unused key must keep its state. held reports an indefinite hold.
func (s *State) stateExpiry(l *limit, p *policy) (at Millis, held bool) {
	ks := keyStateOf(l, p)
	if at = ks.pausedUntil; ks.hold != nil {
		at, held = max(at, ks.hold.Until), ks.hold.Until == 0
	}
	if b := ks.breaker; b.tripped() || b.results != 0 {
		at = max(at, max(b.until, b.lastResult)+seconds(p.parsed.Breaker.MaxOpenSeconds))
	}
	return at, held
}

// policiesStopPollClocks is the State version from which every rule of a policy suspends the poll timeout. Before it,
// only a breaker, a pause and a hold did.
const policiesStopPollClocks = Version14

// recordBlocked updates limit.blocked at the end of an entry, and returns the current row.
func (s *State) recordBlocked(l *limit, r rule) *limit {
	if l.name.kind() != limitOfTasks || !s.since(policiesStopPollClocks) {
		return l
	}
	blocked := l.waiting > 0 && (len(l.yielded) > 0 || s.policyPermits(r.policy).and(s.freeUnder(l, r)).free == 0)
	if blocked != l.blocked {
		l = s.limits.Mut(l)
		if l.blocked = blocked; !blocked {
			l.unblockedAt = s.now
		}
	}
	return l
}

// lastBlocked returns the latest time, up to now, at which a policy kept a ready task from being leased. The task's
// poll timeout counts from that time.
func (s *State) lastBlocked(t *task) Millis {
	at := t.rareState().unblockedAt
	ended := func(h *Hold) Millis {
		if h == nil {
			return 0
		}
		return cmp.Or(h.Until, s.now)
	}
	for x := range t.limits().all() {
		l, ok := s.limits.Get(x.name)
		if !ok {
			continue
		}
		if l.blocked {
			return s.now
		}
		at = max(at, l.unblockedAt)
		p := s.ruleOf(x.name).policy
		if p == nil {
			continue
		}
		ks := keyStateOf(l, p)
		if at = max(at, p.releasedAt, ended(p.hold), ks.releasedAt, ended(ks.hold), ks.pausedUntil); ks.breaker.tripped() {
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
		ks := keyStateOf(l, r.policy)
		ks.pausedUntil = max(ks.pausedUntil, s.now+min(after, seconds(r.policy.parsed.MaxPauseSeconds)))
		l.setState(ks)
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

func (c *HoldKey) auditAction() string {
	if c.Release {
		return "policy.close"
	}
	return "policy.open"
}

func (c *HoldKey) auditTarget() string {
	if c.Key == "" {
		return "" // the event names the policy
	}
	return join(c.Policy, " key ", c.Key)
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

func (s *State) doHoldKey(c *HoldKey) (Result, *Rejection) {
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
		k, ok := s.namedLimit(p, c.Key)
		if !ok {
			return Result{}, notFound("policy ", quote(p.name), " has no key with the hash ", quote(c.Key), "; list the keys again, or name the key itself")
		}
		s.holdLimit(k, p, hold)
	}
	s.emit(event)
	return Result{}, nil
}

// holdLimit holds one key, or resets its state if hold is nil.
func (s *State) holdLimit(k limitKey, p *policy, hold *Hold) {
	l := s.mutLimit(k)
	ks := keyStateOf(l, p)
	if ks.hold = hold; hold == nil {
		ks.breaker, ks.pausedUntil, ks.releasedAt = breaker{since: s.nextLease()}, 0, s.now
	}
	l.setState(ks)
	s.wakeLimit(k)
}

// holdPolicy holds all keys, or resets the state of all keys if hold is nil.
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

// beginEpoch clears the state of all keys of a policy, and makes their breakers ignore the current leases.
func (s *State) beginEpoch(p *policy) {
	s.nextTie++
	p.epoch, p.epochLease = s.nextTie, s.nextLease()
}

// nextLease returns a number that is above all leases so far, and not above any later one.
func (s *State) nextLease() Lease {
	return newLease(s.index, s.incarnation, 0) + Lease(s.scratch.leases)
}
