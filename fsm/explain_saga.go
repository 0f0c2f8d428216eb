package fsm

import (
	"slices"
	"strings"
)

// compensating explains an execution that will end after its compensations.
func (x *explainer) compensating(e *execution) {
	left := x.s.pendingCompensations(e)
	text := join("The execution is compensating and will end as ", e.saga.status.String(), ". ")
	switch {
	case e.waitsForEntity():
		x.entityLock(e)
	case e.openAll == 0 && x.s.atBarrier(e):
		text = join(text, x.s.barrierText(e))
	case !x.s.hasCompensations(e):
		text = join(text, "It has no compensations, but an ancestor or a policy waits for its running steps and children. ")
	case !e.compensated() && e.openAll > 0:
		text = join(text, "The compensations start when its running steps and children have ended. ")
	}
	if left > 0 {
		text = join(text, plural(left, "compensation is", "compensations are"), " pending. ")
	}
	if n := e.failedCompensations() - int(e.saga.repeats) - x.s.countRows(e, e.saga.unstartedRange(e.status)); n > 0 {
		text = join(text, plural(n, "compensation has", "compensations have"), " failed. ")
	}
	if e.saga.reason != "" {
		text = join(text, "Cause: ", e.saga.reason)
	}
	x.add(Reason{Kind: WhyCompensating, Count: left, Text: strings.TrimSuffix(text, " ")})
}

// barrierText names the work that an execution without open tasks waits for.
func (s *State) barrierText(e *execution) string {
	lease := s.lastRevoked(e)
	switch wait := spanText(max(0, lease.expires-s.now)); {
	case e.liveChildren > 0:
		return join("It waits for the end of execution ", s.liveDescendant(e).String(), ", which a step has started. ")
	case lease.task.IsZero():
		return join("It waits up to ", wait, " for the leases of tasks that their workers may still be running. ")
	default:
		return join("It waits up to ", wait, " for the lease of task ", lease.task.String(), ", which its worker may still be running. ")
	}
}

// liveDescendant returns a descendant of e that has not ended.
func (s *State) liveDescendant(e *execution) ExecID {
	for k := range s.byParent.From(parentKey{parent: e.id}) {
		switch c, ok := s.find(k.exec); {
		case k.parent != e.id:
			return e.id
		case !ok || !c.live:
		case c.status.Terminal():
			return s.liveDescendant(c)
		default:
			return c.id
		}
	}
	return e.id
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
