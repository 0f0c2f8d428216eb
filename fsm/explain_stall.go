package fsm

// stalled explains a stalled task. It reports whether the task waits for its next retry, which needs no further
// explanation. Reason.Until is set only in that case. The quick retries after a code mismatch do not count, nor does
// a stopping function, because both may continue without a deployment.
func (x *explainer) stalled(e *execution, t *task) (inBackoff bool) {
	count := t.stalls()
	switch {
	case x.s.stalled.Has(t.id):
	case e.isFunctionTask(t) && t.inRetryDelay() && x.s.taskAt(e, t.retriedOf).status == TaskStatusFailed: // from before Stalls
		count = t.retry - e.retryBase(t)
	default:
		return false
	}
	r := Reason{Kind: WhyStalled, Count: int(count), Text: "The function is stalled"}
	if e.isCall(t) {
		r.Text = join("The function is stalled at ", quote(t.ref))
	}
	if t.place == placeDelayed && t.ready-t.scheduled >= minStallBackoff && !e.stopping() {
		r.Until, r.Text = t.ready, join(r.Text, ", and is tried again", x.in(t.ready))
	}
	r.Text = join(r.Text, ". Deploy code that fixes this: ", t.reason)
	if q, ok := x.s.queues.Get(t.queue); ok {
		r.Queue = q.name
	}
	x.add(r)
	if r.Until != 0 {
		x.due(t.ready)
	}
	return r.Until != 0
}
