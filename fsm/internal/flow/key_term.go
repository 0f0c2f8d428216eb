package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

const errorsNameExecutionKeys = command.Version20

// ExecutionKeyTerm returns the term with which messages refer to the key of a start. State stores some of these
// messages, so the entries of earlier versions keep the earlier term.
func ExecutionKeyTerm(s *state.State) string {
	if s.Since(errorsNameExecutionKeys) {
		return "execution key"
	}
	return "idempotency key"
}
