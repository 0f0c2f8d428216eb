package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxSpared limits the attempts of one step that do not count against its retries.
const MaxSpared = 100

// NoteFailure passes the failure of a task that is about to end to its policies. A neutral failure says nothing
// about the health of the provider.
func NoteFailure(s *state.State, t *state.Task, neutral bool, retryAfter types.Millis) {
	if t.Limits() == "" || t.Place == state.PlaceReady {
		return
	}
	spare := PauseKeys(s, t, retryAfter)
	if !spare && !neutral {
		spare = RecordBreakerResult(s, t, true)
	}
	if rare := *t.Rare; spare && rare.Spared.Earlier < MaxSpared {
		rare.Spared.Role = state.IsSpared
		t.Rare = &rare
	}
}

// RecordBreakerResult passes the success or failure of a running task to the breakers of its keys. It reports whether
// the task was a probe.
func RecordBreakerResult(s *state.State, t *state.Task, failed bool) (probe bool) {
	for x := range EachLimit(t.Limits()) {
		r := RuleOf(s, x.Name)
		if r.Policy == nil || r.Policy.Parsed.Breaker == nil {
			continue
		}
		l, _ := s.Limits.Get(x.Name)
		ks := KeyStateOf(l, r.Policy)
		b := &ks.Breaker
		wasTripped := b.Tripped()
		probe = probe || wasTripped && t.Last >= b.FirstProbe
		if t.Last < max(b.Since, r.Policy.EpochLease) || !failed && !wasTripped && b.Results == 0 {
			continue
		}
		if recordBreakerResult(b, r.Policy.Parsed.Breaker, failed, s.Now, nextLease(s)); failed {
			b.Worker = t.Worker
		}
		switch {
		case b.Tripped() && !wasTripped:
			s.Emit(command.Event{Kind: command.BreakerTripped, Ref: r.Policy.Name})
		case !b.Tripped() && wasTripped:
			ks.ReleasedAt = s.Now
			s.Emit(command.Event{Kind: command.BreakerReset, Ref: r.Policy.Name})
		}
		l = s.Limits.Mut(l)
		l.SetState(ks)
		refreshLimit(s, l, r)
		failWaiting(s, l, r.Policy)
	}
	return probe
}

// beginProbe makes a new lease the probe of a half-open breaker. No other task is leased until the probe ends, or
// until it has run for openSeconds.
func beginProbe(s *state.State, l *state.Limit, p *state.Policy, lease command.Lease) {
	if l.State == nil {
		return
	}
	if ks := KeyStateOf(l, p); ks.Breaker.Tripped() {
		ks.Breaker.Probe, ks.Breaker.Until = lease, s.Now+state.Seconds(p.Parsed.Breaker.OpenSeconds)
		l.SetState(ks)
		failWaiting(s, l, p)
	}
}

// abandonProbe allows the next probe if a lease that ends without a result was the current one.
func abandonProbe(s *state.State, l *state.Limit, p *state.Policy, lease command.Lease) {
	if l.State == nil || lease == 0 {
		return
	}
	if ks := KeyStateOf(l, p); ks.Breaker.Probe == lease {
		ks.Breaker.Probe, ks.Breaker.Until = 0, s.Now
		l.SetState(ks)
	}
}

// ItemFailWaiting fails the ready tasks of the limit in the item's cursor, while its circuit is open.
const ItemFailWaiting state.ItemKind = 81

// FirstFailFast returns the first ready task that must fail, instead of waiting, if the limit is blocked.
func FirstFailFast(s *state.State, k state.LimitKey) (types.TaskID, bool) {
	for row := range s.FailFast.From(state.FailFastKey{Limit: k}) {
		return row.Task, row.Limit == k
	}
	return types.TaskID{}, false
}

// FailsNow reports whether the ready tasks of a limit must fail instead of waiting.
func FailsNow(s *state.State, l *state.Limit, p *state.Policy) bool {
	if p == nil || !p.Parsed.FailsFast() {
		return false
	}
	why := StatePermits(s, l, p).Why
	return why == state.WhyHold || why == state.WhyBreaker || p.Hold.Active(s.Now) != nil
}

// failWaiting starts an ItemFailWaiting if the limit has tasks that must fail.
func failWaiting(s *state.State, l *state.Limit, p *state.Policy) {
	if !FailsNow(s, l, p) {
		return
	}
	if _, found := FirstFailFast(s, l.Name); found {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: ItemFailWaiting, Cursor: string(l.Name)})
	}
}

// recordBreakerResult applies the result of a lease. next is the number of the next lease.
func recordBreakerResult(b *state.Breaker, c *def.Breaker, failed bool, now types.Millis, next command.Lease) {
	switch {
	case !b.Tripped():
		if failures, _ := b.Recent(c, now); failures == 0 {
			b.Results, b.Count = 0, 0
		}
		b.Results, b.Count, b.LastResult = b.Results<<1, min(b.Count+1, def.MaxBreakerResults), now
		if failed {
			b.Results |= 1
		}
		if failures, _ := b.Recent(c, now); failed && failures >= int(c.Failures) {
			b.FirstProbe = next
			openBreaker(b, state.Seconds(c.OpenSeconds), now, next)
		}
	case failed:
		openBreaker(b, max(state.Seconds(c.OpenSeconds), min(2*b.OpenFor, state.Seconds(c.MaxOpenSeconds))), now, next)
	case int32(b.Successes)+1 >= c.Probes:
		*b = state.Breaker{Since: next}
	default:
		b.Successes++
		b.Probe, b.Until = 0, now
	}
}

func openBreaker(b *state.Breaker, duration, now types.Millis, next command.Lease) {
	b.Since, b.OpenFor, b.Until, b.LastResult = next, duration, now+duration, now
	b.Probe, b.Successes = 0, 0
}
