package replay

import (
	"container/heap"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// signals tracks the signal and request waits that have lost a Select.
type signals struct {
	lostWaits  []*Future
	newestWait map[groupKey]*Future // has a key for each name in lostWaits
}

func (f *Future) key() groupKey { return groupKey{f.call.Name, f.call.Kind} }

// lose marks a future that the code has waited for, but that did not end first.
func (m *Machine) lose(f *Future) {
	m.noteAbandoned(f)
	if f.lost = true; !readsInbox(f.call.GetKind()) || f.listed {
		return
	}
	if m.newestWait == nil {
		m.newestWait = make(map[groupKey]*Future)
	}
	f.listed, m.lostWaits = true, append(m.lostWaits, f)
	if m.newestWait[f.key()] == nil {
		m.newestWait[f.key()] = f
	}
}

// releaseLostWaits drops each lost wait that would take the signal of a newer wait. Otherwise a loop that calls
// Receive in every round would lose signals. If the code waits for the older future later, reopen makes its call again.
func (m *Machine) releaseLostWaits() {
	if len(m.lostWaits) == 0 || len(m.results) > 0 && !m.holding || !m.reachedEnd() {
		return
	}
	m.lostWaits = slices.DeleteFunc(m.lostWaits, func(f *Future) bool {
		r, newer := f.record, m.newestWait[f.key()]
		if f.owner == nil || f.polled || r.dropped || strings.HasSuffix(r.Ref, againSuffix) || r.Outcome != apiv1.RecordedCall_OPEN && !r.holdsSignal() {
			return true
		}
		if len(f.waiters) > 0 || newer.serial <= f.serial || len(newer.waiters) == 0 {
			return false
		}
		// The signal must return to the inbox before the newer wait takes a later one.
		i := slices.IndexFunc(m.outbox, func(op operation) bool { return op.future == newer })
		if i < 0 {
			i = len(m.outbox)
		}
		m.outbox = slices.Insert(m.outbox, i, operation{drop: r})
		delete(m.open, r.Ref)
		if i := slices.Index(m.results, r); i >= 0 {
			heap.Remove(&m.results, i)
		}
		delete(m.inboxWaits, f)
		r.Arrival, r.DeliverAt, f.taken = 0, 0, false
		r.Outcome, r.Entry, f.ended = apiv1.RecordedCall_DROPPED, 0, 0
		m.noteOrphan(f)
		return true
	})
}

// NoteBadSignal notes that the current branch has received an error because the signal of f does not fit its type.
func (m *Machine) NoteBadSignal(f *Future) {
	b := m.current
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
