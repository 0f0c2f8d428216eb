package replay

import (
	"container/heap"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxReopenings limits how often a wait is released and reopened, because each reopening lengthens its reference name.
const maxReopenings = 8

// signals keeps abandoned signal and request waits from taking the messages of newer waits.
type signals struct {
	lostWaits    []*Future
	resumedWaits []*Future            // dropped waits that the code has awaited again
	newestWait   map[groupKey]*Future // has a key for each name in lostWaits
	consumers    []*Future            // branches that returned a value directly after reading a message
}

func (f *Future) key() groupKey { return groupKey{f.call.Name, f.call.Kind} }

// lose marks a future that the code has waited for, but that did not end first.
func (m *Machine) lose(f *Future) {
	m.noteAbandoned(f)
	if f.lost = true; !readsInbox(f.call.GetKind()) {
		return
	}
	if m.newestWait == nil {
		m.newestWait = make(map[groupKey]*Future)
	}
	if f.gaveUp, f.minOrder = true, m.highestSince(0); !f.listed {
		f.listed, m.lostWaits = true, append(m.lostWaits, f)
	}
	if m.newestWait[f.key()] == nil {
		m.newestWait[f.key()] = f
	}
}

func (f *Future) isReleasable() bool {
	r := f.record
	return f.owner != nil && !r.dropped && (r.Outcome == apiv1.RecordedCall_OPEN || r.holdsSignal()) &&
		strings.Count(r.Ref, againSuffix) < maxReopenings
}

// isPolled reports whether the code polls f. For a lost wait, only a poll after the newest wait for its name counts.
func (m *Machine) isPolled(f *Future) bool {
	return f.polledAt > 0 && (!f.gaveUp || f.polledAt >= m.newestWait[f.key()].serial)
}

// obstructs reports whether a lost wait would keep a message from f.
func (m *Machine) obstructs(lost, f *Future) bool {
	return len(lost.waiters) == 0 && lost.key() == f.key() && lost.isReleasable() && !m.isPolled(lost) &&
		(lost.serial < f.serial || strings.HasSuffix(f.record.Ref, againSuffix))
}

// releaseLostWaits drops each lost wait that would take the signal of a newer wait. Otherwise a loop that calls
// Receive in every round would lose signals. If the code waits for the older future later, its call is made again.
func (m *Machine) releaseLostWaits() {
	if len(m.lostWaits) == 0 || len(m.results) > 0 && !m.holding || !m.reachedEnd() {
		return
	}
	m.pruneLostWaits()
	for _, lost := range m.lostWaits {
		if len(lost.waiters) > 0 {
			continue
		}
		for f := range m.inboxWaits {
			if len(f.waiters) > 0 && m.obstructs(lost, f) {
				m.releaseWait(lost)
				break
			}
		}
	}
}

func (m *Machine) pruneLostWaits() {
	m.lostWaits = slices.DeleteFunc(m.lostWaits, func(f *Future) bool {
		f.listed = f.isReleasable()
		return !f.listed
	})
}

// releaseWait queues the drop of f ahead of the newer waits for its name. The code can still wait for f.
func (m *Machine) releaseWait(f *Future) {
	r, position := f.record, len(m.outbox)
	for i := position - 1; i >= 0 && m.outbox[i].future != f; i-- {
		if other := m.outbox[i].future; other != nil && other.key() == f.key() {
			position = i
		}
	}
	// The drop needs its own record, because callAgain reuses r.
	m.outbox = slices.Insert(m.outbox, position, operation{drop: &record{RecordedCall: r.RecordedCall, future: f}})
	delete(m.open, r.Ref)
	if i := slices.Index(m.results, r); i >= 0 {
		heap.Remove(&m.results, i)
	}
	delete(m.inboxWaits, f)
	r.Arrival, r.DeliverAt, f.taken = 0, 0, false
	r.Outcome, r.Entry, f.ended = apiv1.RecordedCall_DROPPED, 0, 0
	m.noteOrphan(f)
}

// prepareWaits must be called before a branch waits for futures.
func (m *Machine) prepareWaits(futures []*Future) {
	var lost []*Future
	if slices.ContainsFunc(futures, func(f *Future) bool { return readsInbox(f.call.GetKind()) }) && m.decidesOrder() && m.cancellations == 0 {
		m.pruneLostWaits()
		lost = slices.DeleteFunc(slices.Clone(m.lostWaits), func(f *Future) bool { return slices.Contains(futures, f) })
	}
	for _, f := range futures {
		switch f.lost = false; {
		case !readsInbox(f.call.GetKind()) || f.record.unsent:
		case f.isReleasable():
			m.transferMessage(f, lost)
		case f.gaveUp && f.ended == 0 && m.newestWait[f.key()] != f:
			m.resumedWaits = append(m.resumedWaits, f)
		}
	}
}

// transferMessage reopens a recorded wait that has missed a message because one of the lost waits holds it.
func (m *Machine) transferMessage(f *Future, lost []*Future) {
	older := slices.DeleteFunc(slices.Clone(lost), func(l *Future) bool { return !m.obstructs(l, f) })
	if !slices.ContainsFunc(older, func(l *Future) bool {
		return l.record.Arrival > 0 && (f.record.Arrival == 0 || l.record.Arrival < f.record.Arrival)
	}) {
		return
	}
	for other := range m.inboxWaits {
		if other != f && other.key() == f.key() && !slices.Contains(older, other) {
			return // That wait would receive the returned message first.
		}
	}
	for _, wait := range append(older, f) {
		m.releaseWait(wait)
	}
	m.callAgain(f)
}

// reopenResumedWaits lets the released waits that the code awaits again compete with the undelivered messages.
func (m *Machine) reopenResumedWaits() {
	if len(m.resumedWaits) == 0 || !m.decidesOrder() {
		return
	}
	slices.SortFunc(m.resumedWaits, byCreation)
	for _, f := range m.resumedWaits {
		if len(f.waiters) > 0 && !f.record.dropped && f.record.Outcome == apiv1.RecordedCall_DROPPED {
			m.callAgain(f)
		}
	}
	m.resumedWaits = nil
}

// trackConsumer notes a branch of a strict function whose result may be the only copy of a message.
func (m *Machine) trackConsumer(f *Future) {
	_, empty := f.Value.(struct{})
	if r := f.lastRead; m.config.Strict && r != nil && readsInbox(r.Kind) && r.holdsSignal() && f.Value != nil && !empty {
		m.consumers = append(slices.DeleteFunc(m.consumers, func(other *Future) bool { return other.seen }), f)
	}
}

// checkSkippedMessage stalls a strict function whose new wait would skip the message of a losing branch.
func (m *Machine) checkSkippedMessage(wait *Future) {
	for _, f := range m.consumers {
		if r := f.lastRead; f.lost && !f.seen && wait.record.unsent && r.Kind == wait.call.Kind && r.Name == wait.call.Name {
			m.abort(Ambiguous, "the strict function waits for "+r.Name+" again, but a branch that lost a Select has consumed the message "+
				r.Ref+"; pass that branch to the next Select, call Get on it first, or use Race")
		}
	}
}

// CheckConsumedMessages stalls a strict function that would lose the message of a losing branch if it continued.
func (m *Machine) CheckConsumedMessages() {
	for _, f := range m.consumers {
		if f.lost && !f.seen {
			m.abort(Ambiguous, "the strict function continues, but has not read the result of a branch that consumed the message "+
				f.lastRead.Ref+"; call Get on each branch that is Ready before ContinueWith")
		}
	}
}

// NoteBadSignal notes that the current branch has received an error because the signal of f does not fit its type.
// reason is empty if the error is a timeout after such a signal.
func (m *Machine) NoteBadSignal(f *Future, reason string) {
	b := m.current
	if reason != "" && m.forwardOnly() && !f.listedAsBad {
		f.listedAsBad, m.notes = true, append(m.notes, &apiv1.CallNote{Ref: f.record.Ref, Kind: apiv1.CallNote_ACCEPTED, Reason: reason})
	}
	f.actedOn = f.actedOn || f.reader != b || f.readerEffects != b.effects
	b.badSignals = append(b.badSignals, f)
}

// noteEffect counts an effect or a registration, which may be a response to the bad signals that b has received.
func (b *branch) noteEffect() {
	for _, f := range b.badSignals {
		f.actedOn = true
	}
	b.effects, b.badSignals = b.effects+1, nil
}

// RejectSignal handles a bad signal whose error the function has returned. It returns only if the function must
// fail, because it has already acted on the error. Otherwise it ends the run, and the call waits for the next signal.
func (m *Machine) RejectSignal(f *Future, reason string) {
	if !m.reachedEnd() && f.record.place > 0 {
		m.Mismatch("the recorded signal " + f.record.Ref + " was accepted by an earlier run, but no longer fits its type: " + reason)
	}
	if f.actedOn {
		return
	}
	if mismatch := m.verify(false); mismatch != "" {
		m.Mismatch(mismatch)
	}
	m.notes = append(m.notes, &apiv1.CallNote{Ref: f.record.Ref, Kind: apiv1.CallNote_REJECTED_SIGNAL, Reason: reason})
	m.abort(RejectedSignal, "the function rejects the signal "+f.record.Ref+": "+reason)
}
