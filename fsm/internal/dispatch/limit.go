package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Rule holds the current settings of one limit.
type Rule struct {
	Concurrency int // or def.Unlimited
	Rate        int // 0 for no rate limit
	Window      types.Millis
	weight      int32
	Reserve     uint32 // 0 without a cost
	Cost        *expr.Template
	Policy      *state.Policy // nil unless the limit belongs to a policy that exists
}

// RuleOf returns the rule of a task type's or a policy's limit.
func RuleOf(s *state.State, k state.LimitKey) Rule {
	r := Rule{Concurrency: def.Unlimited, weight: 1}
	if k.OfPolicy() {
		name, key := k.Split()
		if p, ok := s.Policies.Get(name); ok && (p.Parsed.Workflows != nil) == k.CountsExecutions() {
			l := p.Parsed.LimitsOf(key)
			r = Rule{Concurrency: int(l.Concurrency), Rate: int(l.Rate.Limit), Window: state.Seconds(l.Rate.Seconds), weight: l.Weight, Policy: p}
			r.Cost, r.Reserve = l.Rate.Cost, uint32(l.Rate.Reserve)
		}
	} else if k.Kind() == LimitOfFunctions {
		name, key := k.Split()
		if p, ok := s.Policies.Get(name); ok {
			r.weight = p.Parsed.LimitsOf(key).Weight
		}
	} else if t, ok := s.TaskTypes.Get(string(k)); ok {
		if t.Parsed.ConcurrentLimit > 0 {
			r.Concurrency = int(t.Parsed.ConcurrentLimit)
		}
		if t.Parsed.RateLimit > 0 {
			r.Rate, r.Window = int(t.Parsed.RateLimit), command.AddSeconds(0, int64(t.Parsed.RateWindow))
		}
	}
	return r
}

// Permits is the number of further leases or starts that a limit allows now.
type Permits struct {
	Free int // or def.Unlimited
	// If Free is 0, Why is the Why word of the cause, and Until is the time at which that cause ends by itself, or 0.
	Why   string
	Until types.Millis
}

// Unlimited is the Permits value of a limit that restricts nothing.
var Unlimited = Permits{Free: def.Unlimited}

// And combines two limits. The first one that has no permit names the cause.
func (p Permits) And(o Permits) Permits {
	if p.Free != 0 && o.Free >= 0 && (p.Free < 0 || o.Free < p.Free) {
		return o
	}
	return p
}

// FreePermits returns the permits of a task type's or a policy's limit. It ignores PolicyPermits.
func FreePermits(s *state.State, k state.LimitKey) Permits {
	r := RuleOf(s, k)
	if r.Policy == nil && r.Concurrency < 0 && r.Rate == 0 {
		return Unlimited
	}
	if l, ok := findLimit(s, k); ok {
		return FreePermitsUnder(s, l, r)
	}
	return FreePermitsUnder(s, &state.Limit{}, r)
}

// FreePermitsUnder returns the permits of a limit under the rule r. It combines the state of the key, the rate and the
// concurrency.
func FreePermitsUnder(s *state.State, l *state.Limit, r Rule) Permits {
	p := StatePermits(s, l, r.Policy).And(RatePermits(s, l, r))
	if r.Concurrency >= 0 {
		p = p.And(Permits{Free: max(0, r.Concurrency-int(l.Inflight)), Why: state.WhyLimit})
	}
	return p
}

// TypePermits returns the permits of a task type in the form that the scheduler reads.
func TypePermits(s *state.State, name string) command.LimitFree {
	return command.LimitFree{Type: name, Free: FreePermits(s, TypeLimit(name)).Free}
}

// PolicyPermits returns the permits of a policy as a whole, which has none while it is held or recounting.
func PolicyPermits(s *state.State, p *state.Policy) Permits {
	switch {
	case p == nil:
	case p.Hold != nil:
		return Permits{Why: state.WhyHold, Until: p.Hold.Until}
	case p.Recounting:
		return Permits{Why: state.WhyAgenda}
	}
	return Unlimited
}

// acquirePermits takes all permits of a task that is leased or awaited. The caller has checked that they are free.
func acquirePermits(s *state.State, t *state.Task) {
	q, _ := s.Queues.Get(t.Queue)
	name := LimitOf(s, t, q)
	if name == "" {
		return
	}
	if t.Place == state.PlaceLeased {
		EndReservations(s, t)
	}
	for x := range EachLimit(t.Limits()) { // first, because the table caches the row that was used last
		l, r := MutLimit(s, x.Name), RuleOf(s, x.Name)
		l.Inflight++
		if t.Place == state.PlaceLeased {
			noteGrant(s, l, r)
			reserve(s, t, l, r)
			beginProbe(s, l, r.Policy, t.Lease)
			recordTurn(s, l, q.ID)
		}
		refreshLimit(s, l, r)
	}
	l := MutLimit(s, TypeLimit(name))
	l.Inflight++
	if r := RuleOf(s, l.Name); t.Place == state.PlaceLeased && r.Rate > 0 {
		l.Grants, l.Queue = AddGrant(l.Grants, s.Now, 1, r.Rate, r.Window), q.ID
		ArmTypeLimit(s, l)
	}
	touchLimit(s, l.Name)
}

// releasePermits is the reverse of acquirePermits.
func releasePermits(s *state.State, t *state.Task) {
	q, _ := s.Queues.Get(t.Queue)
	name := LimitOf(s, t, q)
	if name == "" {
		return
	}
	l := MutLimit(s, TypeLimit(name))
	l.Inflight = state.AddCount(l.Inflight, -1)
	touchLimit(s, l.Name)
	for x := range EachLimit(t.Limits()) {
		l, r := MutLimit(s, x.Name), RuleOf(s, x.Name)
		l.Inflight = state.AddCount(l.Inflight, -1)
		abandonProbe(s, l, r.Policy, t.Lease)
		refreshLimit(s, l, r)
	}
}

// refreshLimit applies a change of a limit's permits to its waiting tasks, and ends its reservations.
func refreshLimit(s *state.State, l *state.Limit, r Rule) {
	l.Yielded, l.YieldUntil = nil, 0
	offerWaitlists(s, l, r)
}

// offerWaitlists opens or closes the waitlists of a limit.
func offerWaitlists(s *state.State, l *state.Limit, r Rule) {
	if len(l.Waitlists) > 0 {
		free := FreePermitsUnder(s, l, r).Free
		for i := range l.Waitlists {
			if x := &l.Waitlists[i]; x.Offered != l.Leasable(x, free) {
				offerWaitlist(s, l, x, FrontOf(s, x), free)
			}
		}
	}
	touchLimit(s, l.Name)
}

// LimitOrUnused returns the row of a limit for reading, or an empty one if it has none.
func LimitOrUnused(s *state.State, k state.LimitKey) *state.Limit {
	l, ok := findLimit(s, k)
	switch {
	case !ok:
		return &state.Limit{Name: k}
	case l.Name != k: // its key is hashed
		return &state.Limit{Name: k, Grants: l.Grants, State: l.State}
	}
	return l
}

// MutLimit returns the row of a limit for writing. It creates a missing row, and restores a hashed key.
func MutLimit(s *state.State, k state.LimitKey) *state.Limit {
	l, ok := findLimit(s, k)
	switch {
	case !ok:
		return s.Limits.Insert(&state.Limit{Name: k})
	case l.Name != k: // its key is hashed
		return renameLimit(s, l, k)
	}
	return s.Limits.Mut(l)
}

// touchLimit marks a limit as changed. The end of the entry updates its timer and reports it to the scheduler.
func touchLimit(s *state.State, k state.LimitKey) {
	const recent = 3 // A step alternates between the limits of its key and its task types.
	if touched := s.TouchedLimits; !slices.Contains(touched[max(0, len(touched)-recent):], k) {
		s.TouchedLimits = append(s.TouchedLimits, k)
	}
}

// WaitingAt returns the number of tasks or executions that wait at a limit.
func WaitingAt(s *state.State, l *state.Limit) int {
	if l.Name.CountsExecutions() {
		return parkedCount(s, l.Name)
	}
	return int(l.Waiting)
}
