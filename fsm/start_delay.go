package fsm

// A delayed execution has no task and no permit. Its timer ends the delay, and then serves its timeout.

// MaxStartDelay limits the delay of a start to 100 years.
const MaxStartDelay Millis = 36_525 * 24 * 3_600_000

// WhyStartDelay is the kind of reason for an execution that waits for the end of its start delay.
const WhyStartDelay = "start_delay"

// delayed reports whether e is open and waits for the end of its start delay.
func (e *execution) delayed() bool {
	return e.links != nil && e.links.options != nil && e.links.options.delayed && !e.status.Terminal()
}

// toleratesFullQueue reports whether rej concerns only the current length of a queue that a delayed start joins later.
func (c *StartExecution) toleratesFullQueue(rej *Rejection) bool {
	return c.Delay > 0 && rej.Code == Exhausted
}

// delayStart marks an execution as delayed. armExecution sets the timer.
func (s *State) delayStart(e *execution, delay Millis) {
	s.changeOptions(e, func(o *startOptions) { o.beginAt, o.delayed = s.now+delay, true })
}

func (s *State) armStartDelay(e *execution) {
	if s.disarmExecution(e); e.isStaged() {
		return
	}
	e.due = s.nextDue(max(s.now, e.options().beginAt))
	s.due.Put(e.due, owner{kind: ownerExecution, task: TaskID{Exec: e.id}})
}

// clearStartDelay removes the delay of an execution that the caller may change. Its timeout counts from now.
func (s *State) clearStartDelay(e *execution) {
	if e.delayed() {
		s.disarmExecution(e)
		s.changeOptions(e, func(o *startOptions) { o.beginAt, o.delayed = s.now, false })
	}
}

// endStartDelay begins a delayed execution that the caller may change. A paused one begins when it is resumed, and
// a staged one when its method commits.
func (s *State) endStartDelay(e *execution) {
	if e.status == Paused || e.isStaged() {
		s.disarmExecution(e)
		s.delayStart(e, 0)
		return
	}
	s.clearStartDelay(e)
	if s.armExecution(e); e.sweep != sweepNone { // the revival creates the first task
		return
	}
	p, _ := s.plans.Get(e.plan)
	if why := s.refusedByQuota(p, e); why != "" {
		r, output := s.enter(e), callErrorOutput(callExhausted, why)
		s.noteRefusal(e.id)
		s.end(r, Failed, join(callExhausted, ": ", why), ending{output: &output, fixed: true})
		s.leave(r)
		return
	}
	s.beginExecution(e)
}

// beginChild handles itemBegin. A child that was paused in the meantime begins when it is resumed.
func (s *State) beginChild(e *execution) {
	switch {
	case e.sweep != sweepNone:
	case e.status == Running:
		s.beginExecution(e)
	case e.status == Paused && e.nextSerial == 1 && s.since(Interaction):
		s.delayStart(s.executions.Mut(e), 0)
	}
}

// refusedWhileDelayed rejects an operation that would create tasks before the start delay ends.
func refusedWhileDelayed(e *execution, operation string) *Rejection {
	if !e.delayed() {
		return nil
	}
	return reject(Conflict, "cannot ", operation, ": execution ", e.id.String(), " has a start delay; end it with `pawl execution reset-callbacks`")
}

func (x *explainer) startDelay(e *execution) {
	r := Reason{Kind: WhyStartDelay, Text: "The start delay has ended. The execution begins as soon as it can run."}
	if method := e.options().stagedBy.Exec; e.isStaged() {
		r.Of, r.Text = []TaskID{{Exec: method}}, join("A strict method has detached this execution. It can begin when call ", method.String(), " completes, and is discarded otherwise.")
	} else if at := e.options().beginAt; at > x.s.now {
		r.Until, r.Text = at, join("The execution's start delay ends", x.in(at), ". `pawl execution reset-callbacks` ends the delay now.")
	}
	x.add(r)
}

func (s *State) verifyStartDelay(e *execution) error {
	if e.delayed() && (e.nextSerial != 1 || e.quotaState != quotaNone || e.status == Running && e.due.at == 0 && !e.isStaged()) {
		return broken("is delayed, but has a task, a permit or no timer")
	}
	return s.verifyStaged(e)
}
