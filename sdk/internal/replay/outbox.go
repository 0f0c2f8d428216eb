package replay

import (
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// The limits of one AdvanceReport.
const (
	// MaxPayload is the total size of the payloads in bytes.
	MaxPayload = 10 << 20
	maxCalls   = 256
	maxDrops   = 256
)

// operation is a new call or a drop that has not been sent.
type operation struct {
	call *apiv1.NewCall
	drop *record
}

// Pending reports whether Take has something to send.
func (m *Machine) Pending() bool { return len(m.outbox) > 0 || m.end != nil }

// Take returns the next report, with as many queued calls and drops as fit. It adds the function's end
// when nothing else is queued. done is the result that was passed to Complete, or nil.
func (m *Machine) Take(done *apiv1.StepResult) *apiv1.AdvanceReport {
	report := &apiv1.AdvanceReport{Known: m.known, Done: done}
	if done != nil {
		report.Known--
	}
	size, taken := len(done.GetOutput()), 0
	var drops []*record
	for _, op := range m.outbox {
		if op.drop != nil {
			if len(drops) == maxDrops {
				break
			}
			drops = append(drops, op.drop)
		} else {
			if len(report.Calls) == maxCalls || !fits(size, op.call.Input) || overtakes(op.call, drops) {
				break
			}
			size += len(op.call.Input)
			report.Calls = append(report.Calls, op.call)
		}
		taken++
	}
	slices.SortFunc(drops, newestFirst)
	for _, r := range drops {
		report.Drops = append(report.Drops, r.Ref)
	}
	clear(m.outbox[:taken])
	if taken < len(m.outbox) {
		m.outbox = m.outbox[taken:]
		return report
	}
	m.outbox = m.outbox[:0]
	if e := m.end; e != nil && fits(size, e.GetReturn().GetOutput()+e.GetFail().GetOutput()+e.GetContinue().GetInput()) {
		report.Then = e.Then
	}
	return report
}

// fits reports whether a payload fits into a report that already has size bytes.
func fits(size int, payload string) bool { return size == 0 || size+len(payload) <= MaxPayload }

// overtakes reports whether call could receive a later signal than the one that a drop returns to the
// inbox. The server applies the calls of a report before its drops.
func overtakes(call *apiv1.NewCall, drops []*record) bool {
	return call.Kind == apiv1.CallKind_CALL_KIND_SIGNAL &&
		slices.ContainsFunc(drops, func(r *record) bool { return r.Kind == call.Kind && r.Name == call.Name })
}
