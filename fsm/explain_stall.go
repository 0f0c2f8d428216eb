package fsm

// stalled explains a stalled task. It reports whether the task is inactive or waits for its next retry, which needs no further
// explanation. Reason.Until is set only for a retry. The quick retries after a code mismatch do not count, nor does
// a stopping function, because both may continue without a deployment.
func (x *explainer) stalled(e *execution, t *task) (inBackoff bool) {
	count := t.stalls()
	switch {
	case t.isParkedCall():
		x.parkedCall(e, t)
		return true
	case t.isHeld():
		x.say(WhyHeld, "The retry of this call is held until a worker replays the function and its code reaches the call. Otherwise the call does not run again.")
		return true
	case t.isLinked():
		original := x.s.originalOf(e, t)
		x.add(Reason{Kind: WhyCalls, Count: 1, Of: []TaskID{original.id}, Text: join("The call is the same work as ", quote(original.ref), ", and waits for its outcome.")})
		return true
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
	r.Text = join(r.Text, ". ", stallAdvice(e), t.reason)
	if q, ok := x.s.queues.Get(t.queue); ok {
		r.Queue = q.name
	}
	x.add(r)
	if r.Until != 0 {
		x.due(t.ready)
	}
	return r.Until != 0
}

// parkedCall explains a parked call. It is the only stall with Reason.Names, which has the call's reference name.
func (x *explainer) parkedCall(e *execution, t *task) {
	if x.s.parkedClassOf(t) != parkedFailure {
		x.add(Reason{Kind: WhyStalled, Names: []string{t.ref}, Text: join("The function is stalled at a parked call. ", t.reason)})
		return
	}
	selection := join(" --execution ", e.id.String(), " --call ", quote(t.ref))
	advice := join("Run it again with `pawl task parked resume", selection, "`, or use `fail` or `complete`.")
	if x.s.taskAt(e, t.retriedOf).parkingRole() == unusableResult {
		advice = join("The step has run, but its result cannot be stored. Supply it with `pawl task parked complete", selection,
			" --result JSON`; `resume` runs the step again.")
	}
	x.add(Reason{Kind: WhyStalled, Count: int(t.retry), Names: []string{t.ref},
		Text: join("The function is stalled at ", quote(t.ref), ", which is parked. ", advice, " Last error: ", t.reason)})
}

// IsLastingStall reports whether r describes a stall that probably needs a deployment or an operator. After any other
// stall, a worker with other code may be about to continue.
func (r *Reason) IsLastingStall() bool {
	return r.Kind == WhyStalled && (r.Until != 0 || len(r.Names) > 0)
}
