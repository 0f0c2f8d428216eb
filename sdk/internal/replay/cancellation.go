package replay

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// maxIgnored limits the interrupted calls that a branch may select without reading their errors. Such a loop
// would otherwise run until the execution reaches its limit of records.
const maxIgnored = 100

// cancellation is the state of the cancellation records that the run has delivered. A branch is aware of a
// cancellation once it has received its error. Until then, its new calls are interrupted.
type cancellation struct {
	cancellations int
	requested     bool // also set by a protocol 1 cancellation, which has no record
	// halt ends when the function must end as canceled, whatever its code does.
	halt   Future
	forced bool // the server has stopped the function, so shields have no effect
}

// Canceled reports whether a cancellation has been delivered.
func (c *cancellation) Canceled() bool { return c.requested }

// CancelRequested reports whether a cancellation applies to an open call.
func (m *Machine) CancelRequested(ref string) bool {
	r := m.open[ref]
	return r != nil && r.future != nil && m.interrupts(r.future)
}

// interrupts reports whether f is an unshielded call whose branch was unaware of the latest cancellation.
func (m *Machine) interrupts(f *Future) bool {
	return f.awareOf < m.cancellations && !f.call.Shielded && !isInstant(f.call.Kind)
}

// Acknowledge makes the current branch aware of the cancellation that has ended f.
func (m *Machine) Acknowledge(f *Future) {
	b := m.current
	b.awareOf, b.ignored, m.requested = max(b.awareOf, f.endedAfter), 0, true
}

// Shield runs body. A cancellation does not interrupt its calls, or those of the branches that it creates.
func (m *Machine) Shield(body func()) {
	b := m.current
	defer func(before bool) { b.shielded = before }(b.shielded)
	b.shielded = true
	body()
}

func (m *Machine) deliverCancellation(r *record) {
	m.cancellations++
	m.requested = true
	for _, op := range m.outbox {
		if f := op.future; f != nil && m.interrupts(f) {
			f.call.Interrupted = true
		}
	}
	if r.Name == "stop" {
		m.forced = true
		m.finish(&m.halt)
		m.stopOwned(m.root, false)
	}
}

// noteIgnored halts the function if its current branch keeps selecting interrupted calls.
func (m *Machine) noteIgnored(f *Future) {
	if b := m.current; f.canceled() && b.awareOf < m.cancellations {
		if b.ignored++; b.ignored == maxIgnored {
			m.finish(&m.halt)
			m.stopOwned(m.root, false)
		}
	}
}

func (f *Future) canceled() bool {
	return f.record != nil && f.ended > 0 && f.record.Outcome == apiv1.RecordedCall_CANCELED
}

// breakDeadlock ends a deadlocked branch of a function that is canceled or failing, and reports whether it did.
func (m *Machine) breakDeadlock() bool {
	for b := m.newestBranch; b != nil; b = b.older {
		if b.doomed {
			b.interrupted = true
			m.wake(b)
			return true
		}
	}
	if !m.requested || m.halt.ended > 0 {
		return false
	}
	m.finish(&m.halt)
	return true
}
