package replay

import (
	"maps"
	"path"
	"slices"
	"strconv"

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
