package replay

import (
	"cmp"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Blocked reports whether the run has stalled because a branch did not return control. That branch may still be running.
func (m *Machine) Blocked() bool { return m.blocked }

// Difference describes the first difference between a run and its records, or returns "". The text contains no payload.
// mayContinue allows new calls and a successful end after the last record. The run must not be Blocked.
func (m *Machine) Difference(mayContinue bool) string {
	if m.FaultKind() == Bug {
		return "the function stalls"
	}
	missing := slices.IndexFunc(m.loaded, func(r *record) bool { return r.future == nil && !r.Undecided && !(r.AfterFailure && r.Handler) })
	changed, last := m.changedCall(mayContinue)
	switch d := cmp.Or(m.addedCall(mayContinue && missing < 0, last), changed); {
	case d != "":
		return d
	case missing >= 0 && m.Fault() != "":
		return "the function stalls without making the recorded call " + m.loaded[missing].Name
	case missing >= 0:
		return "the function does not make the recorded call " + m.loaded[missing].Name
	case m.Fault() != "":
		return "the function stalls"
	case m.end.GetFail() != nil:
		return "the function fails"
	case m.end != nil && !mayContinue:
		return "the function ends instead of waiting"
	}
	return ""
}

// addedCall describes the first new call. If mayContinue is set, it ignores the calls with a serial above last.
func (m *Machine) addedCall(mayContinue bool, last uint64) string {
	for _, op := range m.outbox {
		if f := op.future; f != nil && (!mayContinue || f.serial < last) && !keepsOldCode(f.call) {
			return "the function makes the new call " + f.call.Name
		}
	}
	return ""
}

// keepsOldCode reports whether a call is a change guard that is false.
func keepsOldCode(call *apiv1.NewCall) bool {
	return call.Kind == kindValue && strings.HasPrefix(call.Name, GuardPrefix) && strings.Contains(call.Input, "false")
}

// changedCall describes the first call that differs from its record. It also returns the highest serial of the calls
// that have used a record.
func (m *Machine) changedCall(mayContinue bool) (difference string, last uint64) {
	var previous uint64
	for _, r := range m.loaded {
		f := r.future
		if f == nil {
			continue
		}
		ordered := !r.AfterFailure && !r.Retried && (r.Kind != kindValue || isOrdered(r.Kind, r.Name))
		switch call := f.call; {
		case difference != "":
		case call.Digest != r.Digest:
			difference = "the call " + r.Name + " has other arguments"
		case call.Name != r.Name, call.CompensatedBy != r.CompensatedBy, call.Inline != r.Inline, (r.Kind == kindStep || r.Kind == kindTask) && call.Key != r.Key:
			difference = "the call " + r.Name + " has other options"
		case ordered && f.serial < previous:
			difference = "the call " + r.Name + " is made in another order"
		case !mayContinue && r.dropped && (r.Outcome == apiv1.RecordedCall_OPEN || r.holdsSignal()):
			difference = "the function no longer waits for " + r.Name
		}
		if last = max(last, f.serial); ordered {
			previous = f.serial
		}
	}
	return difference, last
}
