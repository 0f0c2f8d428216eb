package replay

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// forwardOnly reports whether the execution follows the rules V0_6. The server implements most of them.
func (m *Machine) forwardOnly() bool {
	return m.config.Rules == apiv1.FunctionRules_FUNCTION_RULES_V0_6
}

// advice selects the remedy in a stall message, because a forward-only execution refuses the classic repairs.
func (m *Machine) advice(classic, forwardOnly string) string {
	if m.forwardOnly() {
		return forwardOnly
	}
	return classic
}

// replacedCall describes a new call that takes the place of the unused record r. It never advises Dropped, because the
// new call would probably repeat the work of r.
func (m *Machine) replacedCall(call *apiv1.NewCall, r *record, mayBeRenamed bool) string {
	text := fmt.Sprintf("the function makes the new call %s before or in place of the recorded call %s, and may do the same work again; ", call.Ref, r.Ref)
	if mayBeRenamed {
		text += fmt.Sprintf("if the step was only renamed, add Was(%q) to it; otherwise ", r.Name)
	}
	text += "guard the change with Since, and keep the recorded call for open executions"
	for _, op := range m.outbox {
		if f := op.future; f != nil && keepsOldCode(f.call) {
			return text + fmt.Sprintf("; if this execution ran the changed code before Since(%q) was added, let the older executions finish, and then remove that guard",
				strings.TrimPrefix(f.call.Name, GuardPrefix))
		}
	}
	return text
}

// readOnlyAdvice returns the part of a stall message that lets a read be repeated, or "".
func (m *Machine) readOnlyAdvice(call *apiv1.NewCall) string {
	if !m.forwardOnly() || call.Kind != kindStep {
		return ""
	}
	return "; if the step only reads, add ReadOnly to its declaration"
}

// locate sets the source line of a new call. It skips steps, because they are frequent and a stack walk is slow.
func (m *Machine) locate(call *apiv1.NewCall) {
	if !m.forwardOnly() || isInstant(call.Kind) || call.Kind == apiv1.CallKind_CALL_KIND_STEP {
		return
	}
	for frame := range UserFrames {
		call.Location = path.Base(frame.File) + ":" + strconv.Itoa(frame.Line)
		return
	}
}

// UnreadErrors returns the branches that have ended with an error that no code has read, oldest first.
func (m *Machine) UnreadErrors() []*Future {
	return slices.SortedFunc(maps.Keys(m.unreadErrors), byCreation)
}
