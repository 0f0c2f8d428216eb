package replay

import (
	"maps"
	"slices"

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

// UnreadErrors returns the branches that have ended with an error that no code has read, oldest first.
func (m *Machine) UnreadErrors() []*Future {
	return slices.SortedFunc(maps.Keys(m.unreadErrors), byCreation)
}
