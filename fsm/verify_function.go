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
	entries := map[uint32]bool{}
	for t := range (View{s}).recordsOf(e, 1) {
		if t.entry != 0 && (entries[t.entry] || t.entry > e.function.entries || !e.isCall(t) || !t.passedOn) {
			return broken(t.id.String(), ": has journal entry ", itoa(int64(t.entry)), ", which it cannot have")
		}
		entries[t.entry] = true
		if e.isCall(t) {
			if err := s.verifyCall(e, t); err != nil {
				return err
			}
		}
	}
	fn, ok := s.functionTask(e)
	if ok && fn.suspended && fn.place == placeWaiting && s.mayRun(e) && e.open < 2 {
		return broken("is suspended, and no call will wake it")
	}
	return nil
}

func (s *State) verifyCall(e *execution, t *task) error {
	c, id := s.callOf(t).call, t.id.String()
	_, _, kept := s.firstRow(e.id, inboxMessages, withName(c.name))
	switch {
	case c.after > e.function.entries || t.entry != 0 && t.entry <= c.after:
		return broken(id, ": has ended before it was made")
	case c.kind.Immediate() && (t.entry != 0 || t.status != TaskStatusCompleted):
		return broken(id, ": is a value or a state change, and is open or has a journal entry")
	case t.suspended || t.local && c.kind != def.CallStep:
		return broken(id, ": is suspended or local, and cannot be")
	case c.kind == def.CallSignal && t.open() && !s.inbox.Has(pullKey(t.id)):
		return broken(id, ": waits for a signal without a row in the inbox")
	case c.kind == def.CallSignal && !e.over(t) && kept:
		return broken(id, ": waits for a signal that the inbox has")
	case !t.open() && !t.passedOn && !t.retried && s.mayRun(e):
		return broken(id, ": has ended without a journal entry")
	}
	return nil
}
