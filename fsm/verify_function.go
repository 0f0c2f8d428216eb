package fsm

import "github.com/pawlhq/pawl/fsm/def"

// verifyFunction checks the journal and the calls of an execution whose counters are valid.
func (s *State) verifyFunction(e *execution) error {
	if (e.function != nil) != s.planOf(e).Function {
		return broken("has the state of a function although its plan is none, or the reverse")
	}
	if e.function == nil {
		return nil
	}
	entries, dropped := map[uint32]bool{}, uint32(0)
	for t := range s.recordsOf(e, 1) {
		if t.entry != 0 && (entries[t.entry] || t.entry > e.function.entries || !e.isCall(t) || !t.passedOn) {
			return broken(t.id.String(), ": has journal entry ", itoa(int64(t.entry)), ", which it cannot have")
		}
		entries[t.entry] = true
		if e.isCall(t) {
			if err := s.verifyCall(e, t); err != nil {
				return err
			}
			if s.callOf(t).call.dropped && !t.passedOn && !t.retried {
				dropped++
			}
		}
	}
	fn, ok := s.functionTask(e)
	if ok && fn.suspended && fn.place == placeWaiting && s.mayRun(e) && e.open < 2 {
		return broken("is suspended, and no call will wake it")
	}
	if dropped != e.function.dropped && !e.status.Terminal() && e.sweep == sweepNone && !e.compensating() {
		return broken("has ", itoa(int64(e.function.dropped)), " dropped attempts, recounted ", itoa(int64(dropped)))
	}
	return s.verifyStop(e, ok && fn.open())
}

// verifyStop checks that a stop precedes the compensations, and that something will end it.
func (s *State) verifyStop(e *execution, taskIsOpen bool) error {
	switch x := e.function; {
	case x.acted > x.entries || x.lastEffect > x.entries || x.cancelEntry > x.entries:
		return broken("refers to a journal entry that does not exist")
	case e.compensating() && taskIsOpen && e.parkedTask == 0 && s.since(FunctionSagas):
		return broken("is compensating while its function runs")
	case x.stop == nil:
	case e.status.Terminal() || e.compensating():
		return broken("is stopping, and has ended or is compensating")
	case s.mayRun(e) && taskIsOpen && e.openAll == 1 && e.due.at == 0 && !s.hasItem(e, itemCancel):
		return broken("is stopping, and waits for its code without a grace period")
	}
	return nil
}

func (s *State) verifyCall(e *execution, t *task) error {
	c, id := s.callOf(t).call, t.id.String()
	_, _, kept := s.firstRow(e.id, inboxMessages, c.inboxFilter())
	switch {
	case c.after > e.function.entries || t.entry != 0 && t.entry <= c.after:
		return broken(id, ": has ended before it was made")
	case c.kind.Immediate() && (t.entry != 0 || t.status != TaskStatusCompleted):
		return broken(id, ": is a value or a state change, and is open or has a journal entry")
	case c.inline && (c.kind != def.CallStep || c.compensation || !s.since(InlineSteps)):
		return broken(id, ": is inline, but is not an ordinary step or precedes that State version")
	case t.suspended || t.local && c.kind != def.CallStep:
		return broken(id, ": is suspended or local, and cannot be")
	case c.kind.ReadsInbox() && t.open() && !s.inbox.Has(pullKey(t.id)):
		return broken(id, ": waits for a signal without a row in the inbox")
	case c.kind.ReadsInbox() && !e.over(t) && kept:
		return broken(id, ": waits for a signal that the inbox has")
	case c.unstarted && (t.open() || t.last != 0), c.dropped && !t.retried && t.entry != 0:
		return broken(id, ": has run although it was interrupted, or has a result although it was dropped")
	case e.stopping() && s.mayRun(e) && s.mustInterrupt(e, t) && t.child.IsZero() && !s.hasItem(e, itemCancel):
		return broken(id, ": is open, and nothing will interrupt it for the stop")
	case !t.open() && !t.passedOn && !t.retried && s.mayRun(e) && !e.compensating():
		return broken(id, ": has ended without a journal entry")
	}
	return s.verifyInactive(e, t)
}
