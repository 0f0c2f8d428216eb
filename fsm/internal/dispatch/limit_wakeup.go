package dispatch

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// IdleLimitsAreRemoved is the State version from which a limit's row exists only while it is needed.
const IdleLimitsAreRemoved = command.Version11

// SettleLimits runs at the end of an entry. It removes the changed limits that are no longer needed, and sets the
// timers of the others. A limit that is released and taken again within the entry thus keeps its row.
func SettleLimits(s *state.State) {
	if !s.Since(IdleLimitsAreRemoved) {
		return
	}
	slices.Sort(s.TouchedLimits)
	s.TouchedLimits = slices.Compact(s.TouchedLimits)
	for _, k := range s.TouchedLimits { // the task types that the loop appends need no visit
		l, ok := s.Limits.Get(k)
		if !ok {
			continue
		}
		r := RuleOf(s, k)
		if r.Policy != nil && r.Policy.Parsed.Key == nil {
			touchTypes(s, r.Policy.Parsed)
		}
		l = recordBlocked(s, l, r)
		switch at, needed := NextLimitEvent(s, l, r); {
		case !needed:
			s.Due.Drop(l.Due)
			s.Limits.Remove(l)
		case at != 0 && (l.Due.At == 0 || at < l.Due.At): // a timer that fires early is harmless
			armLimit(s, s.Limits.Mut(l), at)
		}
	}
}

// NextLimitEvent reports whether a limit needs its row, and returns the time for which it needs a timer, or 0.
func NextLimitEvent(s *state.State, l *state.Limit, r Rule) (at types.Millis, needed bool) {
	switch {
	case l.Name.CountsExecutions() && parkedCount(s, l.Name) > 0:
		return nextStartEvent(s, l, r), true
	case !l.Name.OfPolicy():
		return 0, l.Inflight > 0 || l.Waiting > 0 || len(l.Lanes) > 0 || r.Rate > 0 && len(l.Grants) > 0
	case len(l.Yielded) > 0:
		return l.YieldUntil, true
	case l.Waiting > 0:
		return FreePermitsUnder(s, l, r).Until, true
	case l.Inflight > 0:
		return 0, true
	}
	at, held := stateExpiry(s, l, r.Policy)
	if n := len(l.Grants); n > 0 && r.Rate > 0 {
		at = max(at, l.Grants[n-1].At+r.Window)
	}
	if held {
		return 0, true
	}
	return at, at > s.Now
}

// touchTypes reports the queues of a policy's task types to the scheduler again.
func touchTypes(s *state.State, p *def.Policy) {
	for _, name := range p.TaskTypes {
		touchLimit(s, TypeLimit(name))
	}
}

// armLimit replaces the timer of a limit. The time 0 only removes it.
func armLimit(s *state.State, l *state.Limit, at types.Millis) {
	if l.Due.At != 0 {
		s.Due.Drop(l.Due)
		l.Due = state.DueKey{}
	}
	if at != 0 {
		l.Due = NextDue(s, at)
		s.Due.Put(l.Due, state.Owner{Kind: OwnerLimit, Limit: string(l.Name)})
	}
}

// ArmTypeLimit sets the time at which a task type whose window is full has a permit again.
func ArmTypeLimit(s *state.State, l *state.Limit) {
	armLimit(s, l, RatePermits(s, l, RuleOf(s, l.Name)).Until)
}

// FireLimit handles the timer of a limit.
func FireLimit(s *state.State, due state.DueKey, k state.LimitKey) {
	l, ok := s.Limits.Get(k)
	if !ok || l.Due != due {
		panic("fsm: timer of a limit that did not set it")
	}
	s.Limits.Mut(l).Due = state.DueKey{}
	wakeLimit(s, k)
	searchIfDue(s, MutLimit(s, k))
}

// wakeLimit applies a change of a limit's rule or state, or the passing of time, to the work that waits for it.
func wakeLimit(s *state.State, k state.LimitKey) {
	l, ok := s.Limits.Get(k)
	switch touchLimit(s, k); {
	case !ok:
	case k.Kind() == state.LimitOfType:
		ArmTypeLimit(s, s.Limits.Mut(l))
	case k.Kind() == state.LimitOfTasks:
		l, r := s.Limits.Mut(l), RuleOf(s, k)
		refreshLimit(s, l, r)
		failWaiting(s, l, r.Policy)
	case k.Kind() == state.LimitOfStarts:
		AdmitLater(s, k)
	}
}

// wakePolicy applies a change of a policy to all its keys.
func wakePolicy(s *state.State, p *def.Policy) {
	touchTypes(s, p)
	WakeLimits(s, PolicyLimit(p, ""))
}

// ItemWakeLimits wakes the limits whose keys start with the item's reason, from its cursor on.
const ItemWakeLimits state.ItemKind = 80

// WakeLimits starts an ItemWakeLimits, if any limit has the prefix.
func WakeLimits(s *state.State, prefix state.LimitKey) {
	for k := range s.Limits.From(prefix) {
		if k.HasPrefix(prefix) {
			s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemWakeLimits, Reason: string(prefix), Cursor: string(prefix)})
		}
		return
	}
}

// WakeMoreLimits runs one batch of an ItemWakeLimits, and reports whether it has queued the item again.
func WakeMoreLimits(s *state.State, i state.Item) (again bool) {
	batch, next := limitBatch(s, state.LimitKey(i.Reason), state.LimitKey(i.Cursor))
	for _, k := range batch {
		wakeLimit(s, k)
		SuspectDeadlock(s, k)
	}
	if i.Cursor = string(next); next != "" {
		s.Push(i)
	}
	return next != ""
}

// limitBatch returns the limits with a prefix that the current agenda item may process, and the first key of the
// next batch, or "".
func limitBatch(s *state.State, prefix, from state.LimitKey) (batch []state.LimitKey, next state.LimitKey) {
	for k := range s.Limits.From(from) {
		if !k.HasPrefix(prefix) {
			break
		}
		if len(batch) >= BatchSize(s) {
			next = k
			break
		}
		batch = append(batch, k)
	}
	s.Spend(len(batch))
	return batch, next
}

// BatchSize returns the number of rows that the current agenda item may process. It is at least 1.
func BatchSize(s *state.State) int { return max(1, min(state.Quantum, s.Scratch.Steps)) }
