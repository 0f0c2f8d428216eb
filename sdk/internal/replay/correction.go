package replay

import apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"

// A recorded step keeps its arguments. After an operator has recorded that it had no effect, the code may replace it
// with a call that has other arguments.

// correctable returns the record of the group that f may replace, or nil.
func (m *Machine) correctable(g *group, f *Future) *record {
	if !m.forwardOnly() || !isStepOrTask(f.call.Kind) {
		return nil
	}
	r := g.records.firstUnused()
	if r != nil && r.Key != f.call.Key {
		r = g.withKey(f.call.Key).records.firstUnused()
	}
	// A lenient call or a removed name has never stalled on a finished record, so the code has already acted on its error.
	if r == nil || !r.NotHappened || r.Outcome != apiv1.RecordedCall_OPEN && (g.removed || !m.isStrict(f)) {
		return nil
	}
	return r
}

// correct queues f as a new call that takes the place of r. The code never receives the outcome of the old call.
func (m *Machine) correct(f *Future, r *record) {
	delete(m.open, r.Ref)
	f.record, f.call.Replaces = r, r.Ref
	m.locate(f.call)
	m.queueCall(f, r.Ref+againSuffix)
	m.use(f, r)
}

// isCorrection reports whether this run has replaced a record with f.
func (f *Future) isCorrection() bool { return f.call.Replaces != "" && isStepOrTask(f.call.Kind) }

// correctionAdvice returns the part of a stall message that explains how to correct the arguments of r, or "".
func (m *Machine) correctionAdvice(r *record) string {
	if !m.forwardOnly() || !isStepOrTask(r.Kind) || r.Outcome != apiv1.RecordedCall_OPEN && !r.UnknownOutcome {
		return ""
	}
	return "; if the arguments of " + r.Ref + " were wrong and it had no effect, record that with `pawl execution resolve --not-happened`"
}

// Replacement returns the reference name of the call that replaces the dropped call ref.
func Replacement(ref string) string { return ref + againSuffix }

func isStepOrTask(kind apiv1.CallKind) bool { return kind == kindStep || kind == kindTask }
