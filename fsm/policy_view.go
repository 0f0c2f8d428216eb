package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// MaxPolicyKeys limits the keys that View.PolicyKeys returns.
	MaxPolicyKeys = 1000
	// maxOldestScan limits the keys whose first task PolicyUsage reads for OldestWaiting.
	maxOldestScan = 10_000
)

// PolicyInfo describes a registered policy. It is read only.
type PolicyInfo struct {
	Name             string
	Revision         uint32
	Created, Updated Millis
	Policy           *def.Policy
	Hold             *Hold // of all keys
	// Recounting says that the policy grants nothing until the running work has been counted after a change.
	Recounting bool
}

// PolicyUsage sums up the keys of a policy.
type PolicyUsage struct {
	Running, Waiting int // tasks, or executions for a policy with workflows
	Keys             int // with open work, a hold, or a recent lease or failure
	OpenBreakers     int // open or half-open
	// OldestWaiting is the longest wait among the next tasks or executions of up to 10,000 keys.
	OldestWaiting Millis
}

// BreakerState is the state of a key's circuit breaker.
type BreakerState uint8

// The states.
const (
	BreakerNone BreakerState = iota // the policy has no circuit breaker
	BreakerClosed
	BreakerOpen
	BreakerHalfOpen // a probe is running, or may start
)

// String returns the state as the API spells it.
func (b BreakerState) String() string { return [...]string{"", "closed", "open", "half_open"}[b] }

// KeyInfo describes one key of a policy.
type KeyInfo struct {
	Key              string
	Running, Waiting int
	OldestWaiting    Millis // the wait of its next task or execution
	Limits           def.KeyLimits
	UnitsUsed        int64 // in the current window, including reservations; 0 unless the rate has a cost
	// Blocked is the Why word of the rule that leaves the key no permit, or "". Until is the time at which that ends
	// by itself, or 0.
	Blocked           string
	Until             Millis
	Breaker           BreakerState
	Failures, Results int // among the results that the breaker remembers
	LastFailedWorker  string
	Hold              *Hold // of the key, or else of its policy
}

// PolicyByName returns a registered policy.
func (v View) PolicyByName(name string) (PolicyInfo, bool) {
	p, ok := stateOf(v).policies.Get(name)
	if !ok {
		return PolicyInfo{}, false
	}
	return v.policy(p), true
}

// Policies returns all policies, ordered by name.
//
//go:noinline
func (v View) Policies() iter.Seq[PolicyInfo] { return infos(stateOf(v).policies.All(), v.policy) }

func (v View) policy(p *policy) PolicyInfo {
	revision, _ := stateOf(v).newestRevision(DocumentPolicy, p.name)
	return PolicyInfo{Name: p.name, Revision: revision, Created: p.created, Updated: p.updated, Policy: p.parsed, Hold: p.hold, Recounting: p.recounting}
}

// limitsOfPolicy returns the limits of all active keys of a policy.
func (s *State) limitsOfPolicy(p *policy) iter.Seq[*limit] {
	return func(yield func(*limit) bool) {
		prefix := policyLimit(p.parsed, "")
		for k, l := range s.limits.From(prefix) {
			if !k.hasPrefix(prefix) || !yield(l) {
				return
			}
		}
	}
}

// PolicyUsage returns the totals of a policy. It reads each of its keys.
func (v View) PolicyUsage(name string) (u PolicyUsage) {
	s := stateOf(v)
	p, ok := s.policies.Get(name)
	if !ok {
		return u
	}
	scanned := 0
	for l := range s.limitsOfPolicy(p) {
		waiting := s.waitingAt(l)
		u.Keys, u.Running, u.Waiting = u.Keys+1, u.Running+int(l.inflight), u.Waiting+waiting
		if l.state != nil && keyStateOf(l, p).breaker.firstProbe != 0 {
			u.OpenBreakers++
		}
		if waiting > 0 && scanned < maxOldestScan {
			scanned++
			u.OldestWaiting = max(u.OldestWaiting, s.oldestWait(l, p))
		}
	}
	return u
}

func (s *State) waitingAt(l *limit) int {
	if l.name.countsExecutions() {
		return s.parkedCount(l.name)
	}
	return int(l.waiting)
}

// oldestWait returns the longest wait among the next tasks or the next execution of a limit.
func (s *State) oldestWait(l *limit, p *policy) Millis {
	since := s.now
	note := func(id TaskID, ok bool) {
		if t, found := s.tasks.Get(id); ok && found {
			since = min(since, t.ready)
		}
	}
	if id, ok := s.firstParked(l.name); ok {
		e, _ := s.executions.Get(id)
		since = max(e.created, e.lastRetried)
	}
	for i := range l.waitlists {
		k, ok := s.firstMember(&l.waitlists[i])
		note(k.task, ok)
	}
	if p.parsed.Key != nil {
		return s.now - since
	}
	for _, name := range p.parsed.TaskTypes {
		for q, lane := range s.lanesOf(name) {
			k, ok := s.firstOfLane(q, lane)
			note(k.task, ok)
		}
	}
	return s.now - since
}

// lanesOf returns the lanes of a task type, each with its queue.
func (s *State) lanesOf(taskType string) iter.Seq2[*queue, lane] {
	return func(yield func(*queue, lane) bool) {
		l, ok := s.limits.Get(typeLimit(taskType))
		if !ok {
			return
		}
		for _, id := range l.lanes {
			q, _ := s.queues.Get(id)
			for _, in := range q.lanes {
				if in.limit == taskType && !yield(q, in) {
					return
				}
			}
		}
	}
}

// PolicyKeys returns up to most keys of a policy. Keys with a hold, a tripped breaker or a pause come first, and
// then those with the most open work.
func (v View) PolicyKeys(name string, most int) []KeyInfo {
	s := stateOf(v)
	p, ok := s.policies.Get(name)
	if most = min(most, MaxPolicyKeys); !ok || most <= 0 {
		return nil
	}
	type ranked struct {
		l      *limit
		weight int64
	}
	var top []ranked
	least := int64(-1)
	trim := func() {
		slices.SortFunc(top, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.weight, a.weight), cmp.Compare(a.l.name, b.l.name)) })
		if len(top) >= most {
			top, least = top[:most], top[most-1].weight
		}
	}
	for l := range s.limitsOfPolicy(p) {
		weight := int64(l.inflight) + int64(s.waitingAt(l))
		if s.statePermits(l, p) != unlimited {
			weight += 1 << 40
		}
		if weight <= least {
			continue
		}
		if top = append(top, ranked{l, weight}); len(top) == 2*most {
			trim()
		}
	}
	trim()
	keys := make([]KeyInfo, len(top))
	for i, x := range top {
		keys[i] = s.keyInfo(x.l)
	}
	return keys
}

// PolicyKey returns one key of a policy, which need not be active. It reports whether the policy exists.
func (v View) PolicyKey(name, key string) (KeyInfo, bool) {
	p, ok := stateOf(v).policies.Get(name)
	if !ok {
		return KeyInfo{}, false
	}
	k, _ := stateOf(v).namedLimit(p, key)
	return stateOf(v).keyInfo(stateOf(v).limitOrUnused(k)), true
}

// keyInfo describes the limit of a policy that exists.
func (s *State) keyInfo(l *limit) KeyInfo {
	r := s.ruleOf(l.name)
	p, ks := r.policy, keyStateOf(l, r.policy)
	_, key := l.name.split()
	next, _ := s.firstParked(l.name)
	i := KeyInfo{
		Key: key, Running: int(l.inflight), Waiting: s.waitingAt(l), OldestWaiting: s.oldestWait(l, p),
		Limits: p.parsed.LimitsOf(key), Hold: cmp.Or(ks.hold.active(s.now), p.hold), LastFailedWorker: ks.breaker.worker,
	}
	if free := s.startPermits(l, r, next); free.free == 0 && free.why != WhyAgenda {
		i.Blocked, i.Until = free.why, free.until
	}
	if r.cost != nil {
		i.UnitsUsed = s.unitsUsed(l, r)
	}
	if c := p.parsed.Breaker; c != nil {
		i.Breaker = ks.breaker.state(s.now)
		i.Failures, i.Results = ks.breaker.recent(c, s.now)
	}
	return i
}

func (b *breaker) state(now Millis) BreakerState {
	switch {
	case !b.tripped():
		return BreakerClosed
	case b.probe == 0 && now < b.until:
		return BreakerOpen
	}
	return BreakerHalfOpen
}

// PolicyConflicts returns the reasons why PutPolicy would refuse a valid document.
//
//go:noinline
func (v View) PolicyConflicts(p *def.Policy) []def.Problem { return stateOf(v).policyConflicts(p) }
