package fsm

import "github.com/pawlhq/pawl/fsm/def"

// A function receives signals by name. The execution's inbox keeps the signals that no call has taken, and
// lists the calls that wait for one. It never holds a signal and a waiting call with the same name.

// signalFunction gives a signal to the oldest call that waits for its name, or keeps it.
func (s *State) signalFunction(e *execution, c *Signal) (Result, *Rejection) {
	switch {
	case c.Ref == "":
		return Result{}, badField("ref", "is required: execution ", e.id.String(), " is a function, which receives signals by name")
	case c.ends() != TaskStatusCompleted:
		return Result{}, badField("status", "must be COMPLETED for a function; put the outcome into the signal's payload")
	}
	body := raw(c.Output).bytes()
	waiting, waits := s.firstSignalWait(e, c.Ref)
	if t, ok := s.callbackNamed(e, c.Ref); ok && !waits {
		return s.completeCallback(t, body)
	}
	if why := s.fullInbox(e, len(body)); why != "" && !waits {
		return Result{}, reject(Exhausted, why)
	}
	r := s.enter(e)
	s.putInbox(r.e, inboxMessages, r.e.nextMessageNumber(), message{at: s.now, body: raw(body), name: c.Ref, sender: s.senderToKeep(e)})
	res := Result{Exec: e.id}
	if waits {
		res.Task = waiting.id
		s.takeSignal(r, waiting)
	} else {
		s.emit(Event{Kind: MessageStored, Exec: e.id, Ref: messageID(e.id, r.e.received).String()})
	}
	s.leave(r)
	return res, nil
}

// signalWaits returns the number of calls that wait for a signal.
func (s *State) signalWaits(id ExecID) int {
	return s.inbox.Rank(inboxKey{exec: id, list: inboxPulls + 1}) - s.inbox.Rank(inboxKey{exec: id, list: inboxPulls})
}

func (s *State) firstSignalWait(e *execution, name string) (*task, bool) {
	return s.firstInboxWait(e, withName(name))
}

func (s *State) firstInboxWait(e *execution, filter inboxFilter) (*task, bool) {
	k, _, ok := s.firstRow(e.id, inboxPulls, filter)
	if !ok {
		return nil, false
	}
	return s.taskAt(e, k.n), true
}

// awaitSignal gives a new wait the oldest kept signal of its name, or lists it as waiting.
func (s *State) awaitSignal(r *run, t *task) {
	if s.takeSignal(r, t) {
		return
	}
	c := &s.callOf(t).call
	row := message{name: c.name}
	if c.kind == def.CallRequest {
		row.request = &inboxRequest{}
	}
	s.inbox.Put(pullKey(t.id), row)
}

// takeSignal completes a wait with the oldest kept signal of its name, and reports whether there was one.
func (s *State) takeSignal(r *run, t *task) bool {
	k, m, ok := s.takeInbox(r.e, inboxMessages, s.callOf(t).call.inboxFilter())
	if !ok {
		return false
	}
	s.fragments.Mut(s.callOf(t)).call.signal = k.n
	s.pinReceivedSecrets(r.e, m.body)
	if m.request != nil {
		s.takeRequest(r.e, t, k, m.request)
	}
	s.emit(Event{Kind: SignalReceived, Exec: r.e.id, Serial: t.id.Serial, Ref: t.ref})
	s.completeInline(r, t, m.body.given())
	s.linkSender(t.id, m.sender)
	return true
}

// deliverSignal passes a returned signal to the oldest call that waits for its name.
func (s *State) deliverSignal(r *run, filter inboxFilter) {
	if t, ok := s.firstInboxWait(r.e, filter); ok {
		s.takeSignal(r, t)
	}
}

// returnSignal puts the signal that an attempt has received back at its old place in the inbox, even if the
// inbox is full. It reports whether the attempt had one.
func (s *State) returnSignal(e *execution, t *task) bool {
	if !e.isCall(t) || t.status != TaskStatusCompleted {
		return false
	}
	f := s.callOf(t)
	if f.call.signal == 0 {
		return false
	}
	s.putInbox(e, inboxMessages, f.call.signal, message{at: t.end, body: raw(t.output.bytes()), name: f.call.name, request: s.returnRequest(e, &f.call)})
	c := &s.fragments.Mut(f).call
	c.signal, c.reception = 0, nil
	return true
}

// beginCalledWait starts the timer of a sleep or of a wait for a signal, whose deadline is already set.
func (s *State) beginCalledWait(r *run, t *task, n *def.Node) {
	if t.ready != 0 && t.ready <= s.now {
		s.endWait(r, t, n)
		return
	}
	s.waitFor(r, t, t.ready)
}

// endWait ends a wait whose deadline has passed.
func (s *State) endWait(r *run, t *task, n *def.Node) {
	if n.Called.Receives() {
		s.emitTask(TaskTimedOut, s.endTask(r, t, TaskStatusTimedOut, join("no ", awaitedText(n), " arrived in time")))
		return
	}
	s.emitTask(TaskCompleted, s.endTask(r, t, TaskStatusCompleted, ""))
}
