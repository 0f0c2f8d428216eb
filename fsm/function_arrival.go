package fsm

import "slices"

// A function reads its messages in arrival order, also across names. The journal alone cannot guarantee that: an open
// wait takes its message immediately, while older messages of other names may still be in the inbox. Only the SDK knows
// which waits compete. It therefore corrects the order, and records each correction with NoteReordered for later replays.

// inboxIsOrdered is the State version from which records have arrival numbers, and waits that end together get their
// journal entries in arrival order.
const inboxIsOrdered = Version18

// arrivalOf returns the inbox number of the message that a task has received, or 0.
func (s *State) arrivalOf(e *execution, t *task) uint32 {
	if e.received == 0 || !e.isCall(t) || t.status != TaskStatusCompleted || !s.since(inboxIsOrdered) {
		return 0
	}
	return s.callOf(t).call.signal
}

// takeFinished removes and returns the first task of r.fin. If that task has received a message, the task with the
// oldest message is returned instead.
func (s *State) takeFinished(r *run) *task {
	next, index := s.taskAt(r.e, r.fin[0]), 0
	for i, oldest := 1, s.arrivalOf(r.e, next); oldest != 0 && i < len(r.fin); i++ {
		t := s.taskAt(r.e, r.fin[i])
		if arrival := s.arrivalOf(r.e, t); arrival != 0 && arrival < oldest {
			next, index, oldest = t, i, arrival
		}
	}
	r.fin = slices.Delete(r.fin, index, index+1)
	return next
}

// journalReceivedMessages finishes the waits that have received a message, even if the log entry has no budget left.
// The SDK assumes that the inbox has no message for a wait that is still open after its report.
func (s *State) journalReceivedMessages(e *execution, report *AdvanceFunction) {
	if !e.advancing || e.received == 0 || e.stopping() || report.Protocol < FunctionProtocol || !s.since(inboxIsOrdered) {
		return
	}
	r := s.enter(e)
	for _, k := range s.heldRows(e, heldFin, heldFin, maxHeld) {
		if s.arrivalOf(e, s.taskAt(e, k.serial)) != 0 {
			s.held.Drop(k)
			r.fin = append(r.fin, k.serial)
		}
	}
	for len(r.fin) > 0 {
		s.continueFrom(r, s.takeFinished(r))
	}
	s.leave(r)
}

// reorderResult applies NoteReordered. It ignores a result that the worker cannot know, so that a repeated report does
// not affect the message that follows a rejected one.
func (s *State) reorderResult(e *execution, t *task, deliverAt, known uint32) *Rejection {
	switch {
	case t.entry == 0 || t.entry > known:
		return nil
	case deliverAt == 0 || deliverAt > t.entry:
		return badField("notes.deliver_at", "must be from 1 to ", itoa(int64(t.entry)), ", which is the entry of ", quote(t.ref))
	}
	c := &s.fragments.Mut(s.callOf(t)).call
	c.deliverAt, c.deliverAtFor = deliverAt, t.entry
	e.function.reorderedResults = true
	return nil
}

// refuseUnorderedReplay rejects the read of a worker that would ignore RecordedCall.DeliverAt.
func refuseUnorderedReplay(e *execution, q CallQuery) *Rejection {
	if !e.function.reorderedResults || q.OrderedInbox {
		return nil
	}
	return reject(Conflict, "execution ", e.id.String(), " has read messages of several names in arrival order, which this worker cannot replay; upgrade this worker's SDK")
}
