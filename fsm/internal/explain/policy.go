package explain

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// policies adds a reason for each policy that leaves a ready task no permit, and reports whether there is one.
func (x *Explainer) policies(t *state.Task) (blocked bool) {
	if dispatch.HasStaleLimits(x.S, t) {
		x.say(state.WhyAgenda, "A policy of the task's type has changed. The server is applying the change to open tasks.")
		return true
	}
	for tl := range dispatch.EachLimit(t.Limits()) {
		l, _ := x.S.Limits.Get(tl.Name)
		r := dispatch.RuleOf(x.S, tl.Name)
		if free := dispatch.PolicyPermits(x.S, r.Policy).And(dispatch.FreePermitsUnder(x.S, l, r)); free.Free == 0 {
			x.policyReason(l, r, free, "task", "")
			blocked = true
		} else if l.HasYielded(t.Queue, t.Lane) {
			reason := Reason{Kind: WhyBehind, Text: command.Join(x.policyLabel(l.Name), ": the next permit is reserved for a task in another queue.")}
			reason.Policy, reason.Key = l.Name.Split()
			x.add(reason)
			blocked = true
		}
	}
	return blocked
}

// behindKeyed explains the position of a ready task that has a keyed limit. It reports whether other tasks are ahead.
func (x *Explainer) behindKeyed(q *state.Queue, t *state.Task, blocked bool) bool {
	home, keyed := dispatch.HomeLimit(t.Limits())
	var own int
	if k := t.SubqueuedKey(); keyed > 1 {
		own = x.S.Subqueued.Rank(k) - x.S.Subqueued.Rank(k.Start())
	} else {
		l, _ := x.S.Limits.Get(home.Name)
		id := l.Waitlists[l.WaitlistIndex(t.Queue, t.Lane)].ID
		own = x.S.WaitlistMembers.Rank(state.OrderKey{Group: id, Rank: t.Rank, Task: t.ID}) - x.S.WaitlistMembers.Rank(dispatch.GroupStart(id))
	}
	group := state.LaneGroup(t.Queue, t.Lane)
	competing := x.S.Fronts.Rank(dispatch.GroupStart(group+1)) - x.S.Fronts.Rank(dispatch.GroupStart(group))
	front, _, _ := dispatch.FirstFront(x.S, t.Queue, t.Lane)
	otherTypes := dispatch.LeasableExcept(x.S, q, dispatch.UnservedLanes(x.S, q, t)) > int(q.Lane(t.Lane).Offered)
	if own == 0 && (blocked || front.Task == t.ID && !otherTypes) {
		return false
	}
	text := "this task is the next of its key"
	if own > 0 {
		text = command.Join(state.Plural(own, "task of this key is", "tasks of this key are"), " ahead of this one")
	}
	switch {
	case blocked:
	case competing > 1 && home.Fair:
		text = command.Join(text, ", and ", command.Itoa(int64(competing)), " keys take turns")
	case competing > 1:
		text = command.Join(text, ", and ", command.Itoa(int64(competing)), " keys compete")
	case otherTypes:
		text = command.Join(text, ", and other task types compete")
	}
	r := Reason{Kind: WhyBehind, Queue: q.Name, Count: own, Text: command.Join(x.policyLabel(home.Name), ": ", text, " in queue ", command.Quote(string(q.Name)), ". ", running(q))}
	r.Policy, r.Key = home.Name.Split()
	x.addQueued(q, t, r)
	return true
}

// parkedByPolicy explains an execution that waits at the limit of a policy.
func (x *Explainer) parkedByPolicy(e *state.Execution, holders []types.TaskID, position string) {
	l, _ := x.S.Limits.Get(e.Quota)
	r := dispatch.RuleOf(x.S, e.Quota)
	free := dispatch.StartPermits(x.S, l, r, e.ID)
	if next, _ := dispatch.FirstParked(x.S, e.Quota); free.Free != 0 {
		free = dispatch.StartPermits(x.S, l, r, next)
	}
	switch {
	case free.Free != 0:
		x.say(state.WhyAgenda, "The execution is now within its limits and is about to start.")
		return
	case free.Why == state.WhyDebounce && dispatch.KeyStateOf(l, r.Policy).Burst.Newest != e.ID:
		x.add(Reason{Kind: WhyQuota, Until: free.Until, Policy: r.Policy.Name, Key: x.S.QuotaKey(e), Count: dispatch.ExecutionsAhead(x.S, e),
			Text: command.Join(x.policyLabel(e.Quota), ": a debounced execution begins first,", x.in(free.Until), ". ", position)})
		return
	case free.Why == state.WhyDebounce:
		position = ""
	default:
		position = command.Join(" ", position)
	}
	at := len(x.Reasons)
	if x.policyReason(l, r, free, "execution", position); len(x.Reasons) > at && free.Why == state.WhyLimit {
		reason := &x.Reasons[at]
		reason.Kind, reason.Count, reason.Of, reason.Names = WhyQuota, dispatch.ExecutionsAhead(x.S, e), holders, []string{reason.Key}
	}
}

// policyReason explains why a policy's limit has no permit, and names the event that releases the work. unit is
// "task" or "execution", and more is appended to the text.
func (x *Explainer) policyReason(l *state.Limit, r dispatch.Rule, free dispatch.Permits, unit, more string) {
	reason := Reason{Kind: free.Why, Until: free.Until}
	if reason.Until <= x.S.Now { // the timer of a hold is late
		reason.Until = 0
	}
	reason.Policy, reason.Key = l.Name.Split()
	var text string
	switch ks := dispatch.KeyStateOf(l, r.Policy); free.Why {
	case state.WhyLimit:
		reason.Count, text = r.Concurrency, concurrencyText(int(l.Inflight), r.Concurrency, unit)
	case state.WhyRate:
		reason.Count, text = r.Rate, command.Join("the rate limit of ", dispatch.RateText(r), " is reached. The next ", unit, " starts", x.in(free.Until), ".")
		if r.Cost != nil {
			text = x.costText(l, r, free.Until)
		}
	case state.WhyRetryAfter:
		text = command.Join("a Retry-After has paused it. The pause ends", x.in(free.Until), ".")
	case state.WhyDebounce:
		text = command.Join("starts are debounced. The execution begins", x.in(free.Until), " unless a newer start supersedes it.")
	case state.WhyBreaker:
		reason.Count, _ = ks.Breaker.Recent(r.Policy.Parsed.Breaker, x.S.Now)
		text = x.breakerText(&ks.Breaker, r.Policy)
	case state.WhyHold:
		hold := x.holdText(ks, r.Policy, reason.Key)
		text, reason.Advice = hold.Words, hold.Commands
	default:
		text = "the policy has changed, and the server is counting the running work again."
	}
	reason.Text = command.Join(x.policyLabel(l.Name), ": ", text, more)
	if free.Why == state.WhyLimit && l.Name.Kind() == state.LimitOfTasks && l.Inflight > 0 {
		x.listHolders(&reason, func(t *state.Task) bool { return dispatch.HasLimit(t.Limits(), l.Name) })
	}
	x.add(reason)
}

// policyLabel names a policy and its key at the start of a sentence.
func (x *Explainer) policyLabel(k state.LimitKey) string {
	name, key := k.Split()
	switch p := dispatch.RuleOf(x.S, k).Policy; {
	case p != nil && p.Parsed.Key == nil:
		return command.Join("Policy ", command.Quote(name))
	case key == "":
		return command.Join("Policy ", command.Quote(name), ", empty key (its value is missing)")
	}
	return command.Join("Policy ", command.Quote(name), ", key ", command.Quote(command.TruncateTo(key, 80)))
}

func concurrencyText(running, most int, unit string) string {
	if most == 0 {
		return "the concurrency is 0. Raise it with `pawl policy set`."
	}
	ends := "one of them ends"
	if running > most {
		ends = command.Join(command.Itoa(int64(running-most+1)), " of them have ended")
	} else if running == 1 {
		ends = "it ends"
	}
	return command.Join("the concurrency limit of ", command.Itoa(int64(most)), " is reached. ", state.Plural(running, command.Join(unit, " is"), command.Join(unit, "s are")),
		" running, and the next one starts when ", ends, ".")
}

// costText explains a rate with a cost that has no permit.
func (x *Explainer) costText(l *state.Limit, r dispatch.Rule, until types.Millis) string {
	earlier := ""
	if l.Inflight > 0 {
		earlier = ", or earlier if running tasks use less than they have reserved"
	}
	return command.Join(command.Itoa(dispatch.UnitsUsed(x.S, l, r)), " of ", command.Itoa(int64(r.Rate)), " units per ", command.Itoa(int64(r.Window/1000)), " s are used or reserved, and a task reserves ",
		command.Itoa(int64(r.Reserve)), ". The next task starts", x.in(until), earlier, ".")
}

func (x *Explainer) breakerText(b *state.Breaker, p *state.Policy) string {
	failures, _ := b.Recent(p.Parsed.Breaker, x.S.Now)
	cause := command.Join(command.Itoa(int64(failures)), " of the last ", command.Itoa(int64(p.Parsed.Breaker.Of)), " results were failures")
	if b.Worker != "" && !state.OwnWorker(b.Worker) {
		cause = command.Join(cause, "; the last failure came from worker ", command.Quote(command.TruncateTo(b.Worker, 80)))
	}
	if b.Probe != 0 {
		return command.Join("the circuit breaker is half-open (", cause, "). It closes if the running probe succeeds; without a result, the next probe starts", x.in(b.Until), ".")
	}
	return command.Join("the circuit breaker is open (", cause, "). The next probe starts", x.in(b.Until), ".")
}

func (x *Explainer) holdText(ks state.KeyState, p *state.Policy, key string) advice.Text {
	h, body, caveat := p.Hold, advice.To("policy close", p.Name), ""
	switch {
	case h == nil:
		h, body = ks.Hold, body.With("key", keyArgument(key))
	case p.Parsed.Key == nil:
	case x.S.Since(command.FeatureKeepKeys.Since):
		body = body.WithSwitch("keep-keys")
	default:
		body, caveat = body.If("no key must stay on hold"), " That also ends the separate holds of single keys, so check those first."
	}
	text := "an operator opened the circuit"
	if h.By != "" {
		text = command.Join(command.TruncateTo(h.By, 80), " opened the circuit")
	}
	if h.Reason != "" {
		text = command.Join(text, " (", command.TruncateTo(h.Reason, 100), ")")
	}
	if h.Until != 0 {
		return advice.Join(text, ". It closes", x.in(h.Until), ", or earlier with ", body, ".", caveat)
	}
	return advice.Join(text, ". Close it with ", body, ".", caveat)
}

// keyArgument returns the value of --key for a key. The CLI removes one level of double quotes from that value.
func keyArgument(key string) string {
	if key == "" || key[0] == '"' {
		return string(expr.AppendString(nil, key))
	}
	return key
}
