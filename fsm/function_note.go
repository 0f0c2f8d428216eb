package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// CallNote is a fact about a recorded call that a replay has found.
type CallNote struct {
	Ref    string
	Kind   NoteKind
	Reason string // NoteRejectedSignal: the field and the problem
	// DeliverAt is the journal number at which a result with NoteReordered is delivered.
	DeliverAt uint32
}

// NoteKind is the kind of a CallNote. The numbers are stored.
type NoteKind uint8

// The kinds of notes.
const (
	NoteChangedArguments NoteKind = 1 + iota // a call with other arguments has used the record
	NoteCleanup                              // the call may have run only because of a bug
	NoteRejectedSignal                       // the signal does not fit its type, so the call waits again
	NoteUnused                               // the code has not made the call
	NoteAccepted                             // the request or callback fits its type
	NoteReached                              // the code has made the held call
	NoteReordered                            // the SDK has changed the delivery of the result to keep messages in arrival order
)

func (n *CallNote) fields(f *store.Codec) {
	store.Str(f, 1, &n.Ref)
	store.Num(f, 2, &n.Kind)
	store.Str(f, 3, &n.Reason)
	store.Num(f, 10, &n.DeliverAt)
}

func (n *CallNote) validate() *Rejection {
	if n.Kind < NoteChangedArguments || n.Kind > NoteReordered {
		return badField("notes.kind", "must be CHANGED_ARGUMENTS, CLEANUP, REJECTED_SIGNAL, UNUSED, ACCEPTED, REACHED or REORDERED")
	}
	return first(checkName("notes.ref", n.Ref, true), checkText("notes.reason", n.Reason))
}

// applyNote applies one note of a report.
func (s *State) applyNote(r *run, n *CallNote, report *AdvanceFunction) *Rejection {
	t, rej := s.callNamed(r.e, "notes.ref", n.Ref)
	if rej != nil {
		return rej
	}
	switch x, f := r.e.function, s.callOf(t); {
	case n.Kind == NoteAccepted: // see answerRequests
	case n.Kind == NoteRejectedSignal && (f.call.kind == def.CallRequest || f.call.kind == def.CallCallback):
		s.rejectPayload(r, t, n.Reason, report.Known)
	case n.Kind == NoteRejectedSignal:
		return s.rejectSignal(r, t, n.Reason, report.Known)
	case n.Kind == NoteReordered:
		return s.reorderResult(r.e, t, n.DeliverAt, report.delivered())
	case n.Kind == NoteReached:
		s.releaseHeld(r, t)
	case n.Kind == NoteUnused: // see also noteSkippedResults
		s.holdUnusedRepeat(r, t)
	case n.Kind == NoteCleanup:
		s.fragments.Mut(f).call.cleanup = true
	case !f.call.changedArguments:
		s.fragments.Mut(f).call.changedArguments = true
		if len(x.changedArguments) < maxListedCalls && !slices.Contains(x.changedArguments, t.ref) {
			x.changedArguments = append(slices.Clip(x.changedArguments), t.ref)
		}
	}
	return nil
}

// rejectSignal fails the attempt that has received a malformed signal, and waits again until the same deadline.
func (s *State) rejectSignal(r *run, t *task, reason string, known uint32) *Rejection {
	f := s.callOf(t)
	switch {
	case f.call.kind != def.CallSignal:
		return badField("notes.ref", "must name a wait for a signal if the kind is REJECTED_SIGNAL; ", quote(t.ref), " is another call")
	case t.status != TaskStatusCompleted || t.entry == 0 || t.entry > known: // a repeated report must not reject the next signal
		return nil
	}
	if rej := s.admitCall(r.e, &Call{Kind: def.CallSignal}); rej != nil {
		return rej
	}
	s.releaseSignalKeys(r.e, func(number uint32) bool { return number == f.call.signal })
	s.fragments.Mut(f).call.signal = 0
	t = s.tasks.Mut(t)
	t.status, t.reason, t.updated = TaskStatusFailed, cut(join("the function rejected the signal: ", reason)), s.now
	s.bad.Put(t.id, none{})
	s.emitTask(TaskFailed, t)
	s.attemptAgain(r, t)
	s.interruptCall(r, s.taskAt(r.e, r.e.nextSerial-1), false)
	return nil
}
