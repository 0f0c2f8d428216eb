package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// This file has the rules that a policy adds to the limit of a workflow: rate, debounce and onLimit. Every accepted
// start is an execution. One that must wait is parked, as under a rateLimitConfig; see admission_queue.go.

// maxCancelScan limits the running executions among which CANCEL_RUNNING looks for the oldest top-level one.
const maxCancelScan = 256

// PolicyStartLimit returns the limit of an execution under its workflow's policy.
func PolicyStartLimit(s *state.State, p *state.Policy, e *state.Execution) state.LimitKey {
	key := PolicyKey(s, p.Parsed, e, state.Data{})
	if !s.Since(UniformAdmission) && ancestorHasKey(s, p, e, key) {
		return ""
	}
	return PolicyLimit(p.Parsed, key)
}

// StartPermits returns the permits for the execution that is next in line at a limit.
func StartPermits(s *state.State, l *state.Limit, r Rule, next types.ExecID) Permits {
	p := PolicyPermits(s, r.Policy)
	if until := debouncedUntil(l, r.Policy, next); until > s.Now {
		p = p.And(Permits{Why: state.WhyDebounce, Until: until})
	}
	if e, ok := s.Executions.Get(next); ok && e.Borrows() {
		r = r.withOwnPermit()
	}
	return p.And(FreePermitsUnder(s, l, r))
}

// nextStartEvent returns the time for which a limit with waiting executions needs a timer, or 0.
func nextStartEvent(s *state.State, l *state.Limit, r Rule) types.Millis {
	at := l.SearchAt
	notAfter := func(t types.Millis) {
		if t != 0 && (at == 0 || t < at) {
			at = t
		}
	}
	if next, waiting := FirstParked(s, l.Name); waiting && l.Name.OfPolicy() {
		notAfter(StartPermits(s, l, r, next).Until)
	}
	if until := debouncedUntil(l, r.Policy, KeyStateOf(l, r.Policy).Burst.Newest); until > s.Now && s.Since(UniformAdmission) {
		notAfter(until)
	}
	return at
}

// debouncedUntil returns the end of an execution's debounce time, or 0 if it has none.
func debouncedUntil(l *state.Limit, p *state.Policy, id types.ExecID) types.Millis {
	if p == nil || p.Parsed.Debounce == nil || l.State == nil || id.IsZero() || l.State.Burst.Newest != id {
		return 0
	}
	b, d := l.State.Burst, p.Parsed.Debounce
	return min(b.Last+state.Seconds(d.Seconds), b.First+state.Seconds(d.MaxSeconds))
}

// refusedByPolicy returns the reason why onLimit: REJECT refuses an execution that does not exist yet, or "".
func refusedByPolicy(s *state.State, p *state.Policy, compiled *def.Plan, e *state.Execution) string {
	if p.Parsed.OnLimit != def.OnLimitReject || !e.TopLevel() {
		return ""
	}
	x := *e
	x.Input = state.WithInputTemplate(admin.MarkSecrets(s, e, compiled.InputDefaults), e.Input)
	k := PolicyStartLimit(s, p, &x)
	l, r := LimitOrUnused(s, k), RuleOf(s, k)
	free := StartPermits(s, l, r, e.ID)
	cause := "earlier executions are waiting"
	switch _, waiting := FirstParked(s, k); {
	case free.Free != 0 && !waiting:
		return ""
	case free.Free != 0:
	case free.Why == state.WhyLimit:
		cause = command.Join("the concurrency limit of ", command.Itoa(int64(r.Concurrency)), " is reached")
	case free.Why == state.WhyRate:
		cause = command.Join("the rate limit of ", RateText(r), " is reached; try again in ", DurationText(free.Until-s.Now))
	case free.Why == state.WhyHold:
		cause = "an operator holds it"
	default:
		cause = "the policy has just changed; try again"
	}
	return command.Join(DescribeLimit(s, k), " rejected the start of workflow ", command.Quote(compiled.Name), ": ", cause)
}

// RateText formats the rate of a rule for a message, as in "10 per 60 s".
func RateText(r Rule) string {
	return command.Join(command.Itoa(int64(r.Rate)), " per ", command.Itoa(int64(r.Window/1000)), " s")
}

// leaveBurst ends the burst of an execution that stops waiting.
func leaveBurst(s *state.State, e *state.Execution) {
	if l, ok := s.Limits.Get(e.Quota); ok && l.State != nil && l.State.Burst.Newest == e.ID {
		ks := *l.State
		ks.Burst = state.Burst{}
		s.Limits.Mut(l).SetState(ks)
	}
}

// cancelOldest applies CANCEL_RUNNING: if only the concurrency limit keeps the newest start of a key waiting, it
// cancels the oldest execution that runs. The start begins when that execution has ended.
func cancelOldest(s *state.State, k state.LimitKey) {
	next, waiting := FirstParked(s, k)
	r := RuleOf(s, k)
	if !waiting || r.Policy == nil || r.Policy.Parsed.OnLimit != def.OnLimitCancelRunning || r.Concurrency == 0 {
		return
	}
	l, _ := s.Limits.Get(k)
	newest := KeyStateOf(l, r.Policy).Burst.Newest
	if s.Since(UniformAdmission) {
		if e, ok := s.Executions.Get(newest); !ok || e.Status == types.Paused || KeyIsMissing(k, r.Policy) {
			return
		}
		next = newest
	}
	if newest != next || StartPermits(s, l, r, next).Why != state.WhyLimit {
		return
	}
	scanned := 0
	for row, id := range s.Parked.From(state.ParkedKey{Limit: k, Holds: true}) {
		if scanned++; row.Limit != k || scanned > maxCancelScan {
			return
		}
		if e, _ := s.Executions.Get(id); e.TopLevel() {
			if !e.Canceling() {
				s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemCancel, Exec: id,
					Reason: command.Join("canceled for the newer execution ", next.String(), " under policy ", command.Quote(r.Policy.Name))})
			}
			return
		}
	}
}
