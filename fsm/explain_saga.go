package fsm

import "slices"

// compensating explains an execution that will end after its compensations.
func (x *explainer) compensating(e *execution) {
	left := x.s.pendingCompensations(e)
	text := join("The execution is compensating and will end as ", e.saga.status.String(), ". ")
	if !e.compensated() && e.openAll > 0 {
		text = join(text, "The compensations start when its running steps and children have ended. ")
	}
	if left > 0 {
		text = join(text, plural(left, "compensation is", "compensations are"), " pending. ")
	}
	if n := int(e.saga.failed); n > 0 {
		text = join(text, plural(n, "compensation has", "compensations have"), " failed. ")
	}
	x.add(Reason{Kind: WhyCompensating, Count: left, Text: join(text, "Cause: ", e.saga.reason)})
}

// keptSignals adds the signals that an execution keeps for its WAIT steps.
func (x *explainer) keptSignals(e *execution) {
	r := Reason{Kind: WhyKeptSignals, Count: x.s.keptSignals(e.id)}
	if r.Count == 0 {
		return
	}
	var list names
	for _, m := range x.s.messagesOf(e) {
		if m.list == inboxSignals && !list.full() && !slices.Contains(r.Names, m.name) && list.add(m.name) {
			r.Names = append(r.Names, m.name)
		}
	}
	next := "A step receives its oldest signal when it starts."
	if e.status.Terminal() {
		next = "They are kept for a retry, restart or rerun."
	}
	r.Text = join("The execution has ", plural(r.Count, "early signal", "early signals"), " for ", list.text, ". ", next)
	x.add(r)
}
