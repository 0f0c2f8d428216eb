package fsm

import (
	"bytes"
	"strings"
)

// A kept signal lasts as long as the work that it was sent for. If a descendant keeps a signal, the executions up to
// the one that the sender addressed keep a copy, and give it to a child that replaces a failed one. The name of a
// copy is the path to the WAIT step, such as "payment > approval".

// keptSignalsFollowWork is the State version from which these copies exist, and new input discards kept signals.
const keptSignalsFollowWork = Version13

const signalPathSeparator = " > "

// signalPrefix returns the start of the names of the copies for the child of t.
func (s *State) signalPrefix(t *task) string { return join(visibleRef(s, t), signalPathSeparator) }

// startingTask returns the task that has started e, if it belongs to a JSON execution and has not been replaced.
func (s *State) startingTask(e *execution) (*task, bool) {
	t, ok := s.findTask(e.parent)
	return t, ok && t.child == e.id && !t.retried && s.execOf(t).function == nil && s.since(keptSignalsFollowWork)
}

// copySignalUp copies the newest kept signal of an execution to its ancestors, up to the addressed one.
func (s *State) copySignalUp(keeper ExecID, addressed *execution) *Rejection {
	e, _ := s.find(keeper)
	m, _ := s.inbox.Get(inboxKey{exec: e.id, list: inboxSignals, n: e.received})
	for t, ok := s.startingTask(e); ok && e.depth > addressed.depth && t.open(); t, ok = s.startingTask(e) {
		e = s.executions.Mut(s.execOf(t))
		if why := s.fullInbox(e, m.body.size()); why != "" {
			return reject(Exhausted, why)
		}
		m.name = join(s.signalPrefix(t), m.name)
		s.putInbox(e, inboxSignals, e.nextMessageNumber(), m)
	}
	return nil
}

// copySignalsDown gives the new child of t the signals that an earlier child of its step did not receive.
func (s *State) copySignalsDown(e *execution, t *task, child *execution) {
	if e.inboxBytes == 0 || child.function != nil || !s.since(keptSignalsFollowWork) {
		return
	}
	prefix := s.signalPrefix(t)
	for _, m := range s.messagesOf(e) {
		name, found := strings.CutPrefix(m.name, prefix)
		if m.list == inboxSignals && found && (strings.Contains(name, signalPathSeparator) || s.keepingStep(child.id, name) != nil) {
			m.name = name
			s.putInbox(child, inboxSignals, child.nextMessageNumber(), m.message)
			s.spend(1)
		}
	}
}

// dropSignalCopies deletes the copies of a signal that e no longer keeps.
func (s *State) dropSignalCopies(e *execution, m message) {
	for t, ok := s.startingTask(e); ok; t, ok = s.startingTask(e) {
		e, m.name = s.execOf(t), join(s.signalPrefix(t), m.name)
		_, oldest, found := s.firstRow(e.id, inboxSignals, withName(m.name))
		if !found || oldest.at != m.at || !bytes.Equal(oldest.body.given(), m.body.given()) {
			return
		}
		s.takeInbox(s.executions.Mut(s.changing(e)), inboxSignals, withName(m.name))
	}
}

// discardSignals deletes the kept signals whose names have a prefix, if an operation changes the input that they were
// sent for. The interventions record that.
func (s *State) discardSignals(e *execution, prefix string, before, after []byte) {
	if len(after) == 0 || bytes.Equal(before, after) || !s.since(keptSignalsFollowWork) {
		return
	}
	e, discarded := s.executions.Mut(e), 0
	for _, m := range s.messagesOf(e) {
		if m.list == inboxSignals && strings.HasPrefix(m.name, prefix) {
			s.takeInbox(e, inboxSignals, withName(m.name))
			s.dropSignalCopies(e, m.message)
			discarded++
		}
	}
	if s.spend(discarded); discarded > 0 {
		s.intervened(e.id, Intervention{Verb: "discard", At: s.now, By: s.scratch.principal,
			Reason: join(plural(discarded, "kept signal was", "kept signals were"), " sent for the earlier input")})
	}
}
