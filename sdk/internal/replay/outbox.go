package replay

import (
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Protocol is the version of the function protocol that this package implements.
const Protocol = 2

// The limits of one AdvanceReport.
const (
	// MaxPayload is the total size of the payloads in bytes.
	MaxPayload    = 10 << 20
	maxCalls      = 256
	maxDrops      = 256
	maxInterrupts = 256
	maxNotes      = 256
	maxUnused     = 100 // the part of maxNotes that is reserved for UNUSED
)

// operation is a new call, a drop or an interrupt that has not been sent.
type operation struct {
	future          *Future
	drop, interrupt *record
}

// restoreOrder moves the last queued call before those that the code has made later. A replay compares the places of values
// and calls, so it needs the records in that order.
func (m *Machine) restoreOrder() {
	for i := len(m.outbox) - 1; i > 0 && m.outbox[i-1].future != nil && m.outbox[i-1].future.serial > m.outbox[i].future.serial; i-- {
		m.outbox[i-1], m.outbox[i] = m.outbox[i], m.outbox[i-1]
	}
}

// Pending reports whether Take has something to send.
func (m *Machine) Pending() bool { return len(m.outbox) > 0 || m.end != nil || m.notesDue }

// Take returns the next report, with as many queued calls and drops as fit. It adds the function's end
// when nothing else is queued. done is the result that was passed to Complete, or nil.
func (m *Machine) Take(done *apiv1.StepResult) *apiv1.AdvanceReport {
	// A result that has arrived since the last run is not known to the code.
	report := &apiv1.AdvanceReport{Protocol: Protocol, Known: m.ran, Done: done}
	if done != nil {
		report.Known--
	}
	notes := min(len(m.notes), maxNotes-maxUnused)
	report.Notes, m.notes = m.notes[:notes:notes], m.notes[notes:]
	if slices.ContainsFunc(m.notes, isUrgent) { // No call may be recorded before the validation that it depends on.
		report.Partial, m.notesDue = true, true
		return report
	}
	m.notesDue = false
	taken, size := m.fill(report)
	clear(m.outbox[:taken])
	if report.Partial = m.salvaged || m.holding || taken < len(m.outbox); report.Partial {
		m.outbox = m.outbox[taken:]
		return report
	}
	m.outbox, report.Notes = m.outbox[:0], append(report.Notes, m.unusedNotes()...)
	if e := m.end; e != nil && fits(size, e.GetReturn().GetOutput()+e.GetReturn().GetEntityState()+e.GetFail().GetOutput()+e.GetContinue().GetInput()) {
		report.Then = e.Then
	}
	return report
}

// isUrgent reports whether a note must not wait for a later report.
func isUrgent(note *apiv1.CallNote) bool {
	return note.Kind == apiv1.CallNote_ACCEPTED || note.Kind == apiv1.CallNote_REJECTED_SIGNAL || note.Kind == apiv1.CallNote_REORDERED || isRelease(note)
}

// unusedNotes names the newest effects that the code has not called. The server lists them as unconfirmed if no
// earlier run has received their results.
func (m *Machine) unusedNotes() (notes []*apiv1.CallNote) {
	m.effects = slices.DeleteFunc(m.effects, func(r *record) bool { return r.future != nil })
	for _, r := range m.effects[max(0, len(m.effects)-maxUnused):] {
		notes = append(notes, &apiv1.CallNote{Ref: r.Ref, Kind: apiv1.CallNote_UNUSED})
	}
	return notes
}

// fill adds the first operations of the outbox to report. It returns their number and the size of all payloads.
func (m *Machine) fill(report *apiv1.AdvanceReport) (taken, size int) {
	size = len(report.Done.GetOutput())
	var drops []*record
	for _, op := range m.outbox {
		if f := op.future; f != nil && len(report.Calls) < maxCalls && fits(size, f.call.Input) && !overtakes(f.call, drops) {
			size += len(f.call.Input)
			report.Calls, f.record.unsent = append(report.Calls, f.call), false
		} else if op.drop != nil && len(drops) < maxDrops {
			drops = append(drops, op.drop)
		} else if op.interrupt != nil && len(report.Interrupts) < maxInterrupts {
			report.Interrupts = append(report.Interrupts, op.interrupt.Ref)
		} else {
			break
		}
		taken++
	}
	slices.SortFunc(drops, newestFirst)
	for _, r := range drops {
		report.Drops = append(report.Drops, r.Ref)
	}
	return taken, size
}

// fits reports whether a payload fits into a report that already has size bytes.
func fits(size int, payload string) bool { return size == 0 || size+len(payload) <= MaxPayload }

// overtakes reports whether call could receive a later signal than the one that a drop returns to the
// inbox. The server applies the calls of a report before its drops.
func overtakes(call *apiv1.NewCall, drops []*record) bool {
	return readsInbox(call.Kind) &&
		slices.ContainsFunc(drops, func(r *record) bool { return r.Kind == call.Kind && r.Name == call.Name })
}
