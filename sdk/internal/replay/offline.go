package replay

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// Offline controls the replay of a recording. Such a run sends nothing, shows its logs, and may block at a breakpoint.
// The machine calls one method at a time, from the driver or from a branch.
type Offline interface {
	// Matches replaces the comparison of digests. The record has the call's kind, and one of its names.
	Matches(call *apiv1.NewCall, r *apiv1.RecordedCall) bool
	// AllowsPlace reports whether a call that matches no record may use r by its place.
	AllowsPlace(r *apiv1.RecordedCall) bool
	// Verifies reports whether the run must pass the checks that precede a report.
	Verifies() bool
	// Paused reports whether the run must deliver no result for now.
	Paused() bool
	// Called observes each call after it has got a loaded or a new record.
	Called(call *apiv1.NewCall, f *Future)
	// Delivered observes each call whose result has become visible to the code.
	Delivered(f *Future)
}

// Resolve sets the result of a call whose result has not been delivered. A recorded result keeps its position in the
// journal, and any other is delivered first. Only the driver of an Offline run may call it.
func (m *Machine) Resolve(f *Future, outcome apiv1.RecordedCall_Outcome, output, reason string) {
	r := f.record
	if r.Outcome, r.Output, r.Reason = outcome, output, reason; r.Entry == 0 {
		delete(m.open, r.Ref)
		m.deliverResult(f)
	}
}

// byArguments returns the oldest unused record of the group that has the call's arguments, or nil.
func (m *Machine) byArguments(g *group, call *apiv1.NewCall) *record {
	if m.config.Offline == nil || call.Kind == kindValue || call.Kind == kindReply {
		return m.byDigest(g, call)
	}
	g.records.firstUnused() // This removes the used records at the front.
	for _, r := range g.records {
		if r.future == nil && m.config.Offline.Matches(call, r.RecordedCall) {
			return r
		}
	}
	return nil
}

func (m *Machine) allowsPlace(r *record) bool {
	return m.config.Offline == nil || m.config.Offline.AllowsPlace(r.RecordedCall)
}

// IsEffect reports whether a call of this kind can be observed outside the execution.
func IsEffect(kind apiv1.CallKind) bool { return isEffect(kind) }

// IsInstant reports whether a call of this kind ends without a journal entry.
func IsInstant(kind apiv1.CallKind) bool { return isInstant(kind) }
