package fsm

// policies adds a reason for each policy that leaves a ready task no permit, and reports whether there is one.
func (x *explainer) policies(t *task) (blocked bool) {
	if x.s.hasStaleLimits(t) {
		x.say(WhyAgenda, "A policy of the task's type has changed. The server is applying the change to open tasks.")
		return true
	}
	for tl := range t.limits().all() {
		l, _ := x.s.limits.Get(tl.name)
		r := x.s.ruleOf(tl.name)
		if free := x.s.policyPermits(r.policy).and(x.s.freeUnder(l, r)); free.free == 0 {
			x.policyReason(l, r, free, "task", "")
			blocked = true
		} else if l.hasYielded(t.queue, t.lane) {
			reason := Reason{Kind: WhyBehind, Text: join(x.policyLabel(l.name), ": the next permit is reserved for a task in another queue.")}
			reason.Policy, reason.Key = l.name.split()
			x.add(reason)
			blocked = true
		}
	}
	return blocked
}

// policyReason explains why a policy's limit has no permit, and names the event that releases the work. unit is
// "task" or "execution", and more is appended to the text.
func (x *explainer) policyReason(l *limit, r rule, free permits, unit, more string) {
	reason := Reason{Kind: free.why, Until: free.until}
	if reason.Until <= x.s.now { // the timer of a hold is late
		reason.Until = 0
	}
	reason.Policy, reason.Key = l.name.split()
	var text string
	switch ks := keyStateOf(l, r.policy); free.why {
	case WhyLimit:
		reason.Count, text = r.concurrency, concurrencyText(int(l.inflight), r.concurrency, unit)
	case WhyRate:
		reason.Count, text = r.rate, join("the rate limit of ", rateText(r), " is reached. The next ", unit, " starts", x.in(free.until), ".")
		if r.cost != nil {
			text = x.costText(l, r, free.until)
		}
	case WhyRetryAfter:
		text = join("a Retry-After has paused it. The pause ends", x.in(free.until), ".")
	case WhyDebounce:
		text = join("starts are debounced. The execution begins", x.in(free.until), " unless a newer start supersedes it.")
	case WhyBreaker:
		reason.Count, _ = ks.breaker.recent(r.policy.parsed.Breaker, x.s.now)
		text = x.breakerText(&ks.breaker, r.policy)
	case WhyHold:
		text = x.holdText(ks, r.policy, reason.Key)
	default:
		text = "the policy has changed, and the server is counting the running work again."
	}
	reason.Text = join(x.policyLabel(l.name), ": ", text, more)
	if free.why == WhyLimit && l.name.kind() == limitOfTasks && l.inflight > 0 {
		x.listHolders(&reason, func(t *task) bool { return t.limits().contains(l.name) })
	}
	x.add(reason)
}

// policyLabel names a policy and its key at the start of a sentence.
func (x *explainer) policyLabel(k limitKey) string {
	name, key := k.split()
	switch p := x.s.ruleOf(k).policy; {
	case p != nil && p.parsed.Key == nil:
		return join("Policy ", quote(name))
	case key == "":
		return join("Policy ", quote(name), ", empty key (its value is missing)")
	}
	return join("Policy ", quote(name), ", key ", quote(cutAt(key, 80)))
}

func concurrencyText(running, most int, unit string) string {
	if most == 0 {
		return "the concurrency is 0. Raise it with `pawl policy set`."
	}
	ends := "one of them ends"
	if running > most {
		ends = join(itoa(int64(running-most+1)), " of them have ended")
	} else if running == 1 {
		ends = "it ends"
	}
	return join("the concurrency limit of ", itoa(int64(most)), " is reached. ", plural(running, join(unit, " is"), join(unit, "s are")),
		" running, and the next one starts when ", ends, ".")
}

func (x *explainer) breakerText(b *breaker, p *policy) string {
	failures, _ := b.recent(p.parsed.Breaker, x.s.now)
	cause := join(itoa(int64(failures)), " of the last ", itoa(int64(p.parsed.Breaker.Of)), " results were failures")
	if b.worker != "" && !ownWorker(b.worker) {
		cause = join(cause, "; the last failure came from worker ", quote(cutAt(b.worker, 80)))
	}
	if b.probe != 0 {
		return join("the circuit breaker is half-open (", cause, "). It closes if the running probe succeeds; without a result, the next probe starts", x.in(b.until), ".")
	}
	return join("the circuit breaker is open (", cause, "). The next probe starts", x.in(b.until), ".")
}

func (x *explainer) holdText(ks keyState, p *policy, key string) string {
	h, command := p.hold, join("`pawl policy close ", p.name, "`")
	if h == nil {
		h, command = ks.hold, join("`pawl policy close ", p.name, " --key ", quote(cutAt(key, 80)), "`")
	}
	text := "an operator opened the circuit"
	if h.By != "" {
		text = join(cutAt(h.By, 80), " opened the circuit")
	}
	if h.Reason != "" {
		text = join(text, " (", cutAt(h.Reason, 100), ")")
	}
	if h.Until != 0 {
		return join(text, ". It closes", x.in(h.Until), ", or earlier with ", command, ".")
	}
	return join(text, ". Close it with ", command, ".")
}

// behindKeyed explains the position of a ready task that has a keyed limit. It reports whether other tasks are ahead.
func (x *explainer) behindKeyed(q *queue, t *task, blocked bool) bool {
	home, keyed := t.limits().home()
	var own int
	if k := t.subqueuedKey(); keyed > 1 {
		own = x.s.subqueued.Rank(k) - x.s.subqueued.Rank(k.start())
	} else {
		l, _ := x.s.limits.Get(home.name)
		id := l.waitlists[l.waitlistIndex(t.queue, t.lane)].id
		own = x.s.waitlistMembers.Rank(orderKey{group: id, rank: t.rank, task: t.id}) - x.s.waitlistMembers.Rank(groupStart(id))
	}
	group := laneGroup(t.queue, t.lane)
	competing := x.s.fronts.Rank(groupStart(group+1)) - x.s.fronts.Rank(groupStart(group))
	front, _, _ := x.s.firstFront(t.queue, t.lane)
	otherTypes := x.s.leasableExcept(q, x.s.unservedLanes(q, t)) > int(q.lane(t.lane).offered)
	if own == 0 && (blocked || front.task == t.id && !otherTypes) {
		return false
	}
	text := "this task is the next of its key"
	if own > 0 {
		text = join(plural(own, "task of this key is", "tasks of this key are"), " ahead of this one")
	}
	switch {
	case blocked:
	case competing > 1 && home.fair:
		text = join(text, ", and ", itoa(int64(competing)), " keys take turns")
	case competing > 1:
		text = join(text, ", and ", itoa(int64(competing)), " keys compete")
	case otherTypes:
		text = join(text, ", and other task types compete")
	}
	r := Reason{Kind: WhyBehind, Queue: q.name, Count: own, Text: join(x.policyLabel(home.name), ": ", text, " in queue ", quote(string(q.name)), ". ", running(q))}
	r.Policy, r.Key = home.name.split()
	x.addQueued(q, t, r)
	return true
}

// parkedByPolicy explains an execution that waits at the limit of a policy.
func (x *explainer) parkedByPolicy(e *execution, holders []TaskID, position string) {
	l, _ := x.s.limits.Get(e.quota)
	r := x.s.ruleOf(e.quota)
	free := x.s.startPermits(l, r, e.id)
	if next, _ := x.s.firstParked(e.quota); free.free != 0 {
		free = x.s.startPermits(l, r, next)
	}
	switch {
	case free.free != 0:
		x.say(WhyAgenda, "The execution is now within its limits and is about to start.")
		return
	case free.why == WhyDebounce && keyStateOf(l, r.policy).burst.newest != e.id:
		x.add(Reason{Kind: WhyQuota, Until: free.until, Policy: r.policy.name, Key: x.s.quotaKey(e), Count: x.s.aheadOf(e),
			Text: join(x.policyLabel(e.quota), ": a debounced execution begins first,", x.in(free.until), ". ", position)})
		return
	case free.why == WhyDebounce:
		position = ""
	default:
		position = join(" ", position)
	}
	at := len(x.out)
	if x.policyReason(l, r, free, "execution", position); len(x.out) > at && free.why == WhyLimit {
		reason := &x.out[at]
		reason.Kind, reason.Count, reason.Of, reason.Names = WhyQuota, x.s.aheadOf(e), holders, []string{reason.Key}
	}
}
