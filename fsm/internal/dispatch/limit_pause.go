package dispatch

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// HoldKey blocks or releases one key of a policy, or all its keys. A release also resets the circuit breaker and ends a
// Retry-After pause.
func HoldKey(s *state.State, c *command.HoldKey) (command.Result, *command.Rejection) {
	if c.KeepKeys && !s.Since(command.FeatureKeepKeys.Since) {
		return command.Result{}, command.FeatureKeepKeys.Unavailable()
	}
	p, rej := findPolicy(s, c.Policy)
	if rej != nil {
		return command.Result{}, rej
	}
	var hold *state.Hold
	event := command.Event{Kind: command.KeyReleased, Ref: p.Name}
	if !c.Release {
		hold, event.Kind = &state.Hold{By: s.Scratch.Principal, Reason: command.Truncate(c.Reason)}, command.KeyHeld
		if c.Millis > 0 {
			hold.Until = s.Now + c.Millis
		}
	}
	switch keyed := p.Parsed.Key != nil; {
	case !keyed && c.Key != "":
		return command.Result{}, command.BadField("key", "policy ", command.Quote(p.Name), " has no key; omit it")
	case c.KeepKeys:
		s.Due.Drop(p.Due)
		FirePolicy(s, p.Name)
	case !keyed || c.AllKeys:
		holdPolicy(s, s.Policies.Mut(p), hold)
	case c.Release && p.Hold.Active(s.Now) != nil:
		return command.Result{}, command.Reject(command.Conflict, "all keys of policy ", command.Quote(p.Name), " are held; close the policy without a key")
	default:
		k, ok := NamedLimit(s, p, c.Key)
		if !ok {
			return command.Result{}, state.NotFound("policy ", command.Quote(p.Name), " has no key with the hash ", command.Quote(c.Key), "; list the keys again, or name the key itself")
		}
		holdLimit(s, k, p, hold)
	}
	s.Emit(event)
	return command.Result{}, nil
}

// holdLimit holds one key, or resets its state if hold is nil.
func holdLimit(s *state.State, k state.LimitKey, p *state.Policy, hold *state.Hold) {
	l := MutLimit(s, k)
	ks := KeyStateOf(l, p)
	if ks.Hold = hold; hold == nil {
		ks.Breaker, ks.PausedUntil, ks.ReleasedAt = state.Breaker{Since: nextLease(s)}, 0, s.Now
	}
	l.SetState(ks)
	wakeLimit(s, k)
}

// holdPolicy holds all keys, or resets the state of all keys if hold is nil.
func holdPolicy(s *state.State, p *state.Policy, hold *state.Hold) {
	s.Due.Drop(p.Due)
	p.Hold, p.Due = hold, state.DueKey{}
	switch {
	case hold == nil:
		beginEpoch(s, p)
		p.ReleasedAt = s.Now
	case hold.Until != 0:
		p.Due = NextDue(s, hold.Until)
		s.Due.Put(p.Due, state.Owner{Kind: OwnerPolicy, Limit: p.Name})
	}
	wakePolicy(s, p.Parsed)
}

// FirePolicy ends the hold of a policy, and keeps the state of its keys.
func FirePolicy(s *state.State, name string) {
	p := s.Policies.Mut(PolicyNamed(s, name))
	p.Hold, p.Due, p.ReleasedAt = nil, state.DueKey{}, s.Now
	wakePolicy(s, p.Parsed)
}

// PauseKeys applies a Retry-After to the keys of a running task. It reports whether a policy honours it.
func PauseKeys(s *state.State, t *state.Task, after types.Millis) (paused bool) {
	if after <= 0 {
		return false
	}
	for x := range EachLimit(t.Limits()) {
		r := RuleOf(s, x.Name)
		if r.Policy == nil || r.Policy.Parsed.MaxPauseSeconds == 0 {
			continue
		}
		l := MutLimit(s, x.Name)
		ks := KeyStateOf(l, r.Policy)
		ks.PausedUntil = max(ks.PausedUntil, s.Now+min(after, state.Seconds(r.Policy.Parsed.MaxPauseSeconds)))
		l.SetState(ks)
		refreshLimit(s, l, r)
		paused = true
	}
	return paused
}

// RetryAfterOf returns the delay that a failed task's output asks for with retryAfterSeconds, or 0.
func RetryAfterOf(output []byte) types.Millis {
	value, _ := expr.Get(output, "retryAfterSeconds")
	text, quoted := expr.Unquote(value)
	if !quoted {
		text = string(value)
	}
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n > 0) {
		return 0
	}
	return max(1, types.Millis(min(n*1000, float64(command.MaxHold))))
}

// KeyStateOf returns a copy of a limit's state.KeyState, without the parts that its policy has reset or no longer has.
func KeyStateOf(l *state.Limit, p *state.Policy) state.KeyState {
	var ks state.KeyState
	if l.State != nil {
		ks = *l.State
	}
	if p == nil {
		return state.KeyState{Burst: ks.Burst}
	}
	if ks.Epoch != p.Epoch {
		ks = state.KeyState{Epoch: p.Epoch, Burst: ks.Burst}
	}
	if p.Parsed.Breaker == nil {
		ks.Breaker = state.Breaker{}
	}
	if p.Parsed.MaxPauseSeconds == 0 {
		ks.PausedUntil = 0
	}
	return ks
}

// StatePermits returns the permits that the hold, the breaker and the pause of a key allow.
func StatePermits(s *state.State, l *state.Limit, p *state.Policy) Permits {
	if l.State == nil {
		return Unlimited
	}
	switch ks := KeyStateOf(l, p); {
	case ks.Hold.Active(s.Now) != nil:
		return Permits{Why: state.WhyHold, Until: ks.Hold.Until}
	case ks.Breaker.Rejects(s.Now):
		return Permits{Why: state.WhyBreaker, Until: ks.Breaker.Until}
	case ks.PausedUntil > s.Now:
		return Permits{Why: state.WhyRetryAfter, Until: ks.PausedUntil}
	case ks.Breaker.Tripped():
		return Permits{Free: 1}
	}
	return Unlimited
}

// stateExpiry returns the time until which an unused key must keep its state. held reports an indefinite hold.
func stateExpiry(s *state.State, l *state.Limit, p *state.Policy) (at types.Millis, held bool) {
	ks := KeyStateOf(l, p)
	if at = ks.PausedUntil; ks.Hold != nil {
		at, held = max(at, ks.Hold.Until), ks.Hold.Until == 0
	}
	if b := ks.Breaker; b.Tripped() || b.Results != 0 {
		at = max(at, max(b.Until, b.LastResult)+state.Seconds(p.Parsed.Breaker.MaxOpenSeconds))
	}
	return at, held
}

// beginEpoch clears the state of all keys of a policy, and makes their breakers ignore the current leases.
func beginEpoch(s *state.State, p *state.Policy) {
	s.NextTie++
	p.Epoch, p.EpochLease = s.NextTie, nextLease(s)
}

// nextLease returns a number that is above all leases so far, and not above any later one.
func nextLease(s *state.State) command.Lease {
	return state.NewLease(s.Index, s.Incarnation, 0) + command.Lease(s.Scratch.Leases)
}
