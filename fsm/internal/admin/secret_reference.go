package admin

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// State stores a reference to a secret by name. The value is filled in only for a worker, and only if the reference
// comes from a definition. The same text in data stays plain text.
//
// The package expr encodes the two cases differently, except in executions from State version 1. For those, an input is
// compared with the definitions that it was built from.

// UsesSecretMarkers reports whether an execution marks references to secrets, which distinguishes them from data. An
// execution from State version 1 never does, and neither do its descendants.
func UsesSecretMarkers(s *state.State, e *state.Execution) bool {
	for depth := 0; depth <= state.MaxDepth; depth++ {
		if !s.Since(command.Version2) || s.Raised > 0 && s.CreatedAt(e.ID) <= s.Raised {
			return false
		}
		parent, ok := s.Executions.Get(e.Parent.Exec)
		if !ok {
			return true
		}
		e = parent
	}
	return true
}

// MarkSecrets marks the references to secrets in JSON that comes from a definition and is not a template. It returns
// the JSON unchanged if e does not use markers.
func MarkSecrets(s *state.State, e *state.Execution, definition []byte) []byte {
	if !UsesSecretMarkers(s, e) {
		return definition
	}
	return expr.NameSecrets(definition)
}

// CheckDynamicDefinition checks and normalises a definition that was built while e ran. A reference to a secret must
// come from e's definition and not from data. Otherwise, anyone who can send text to a workflow could read any secret.
func CheckDynamicDefinition(s *state.State, e *state.Execution, source []byte) (definition []byte, failure string) {
	if !UsesSecretMarkers(s, e) {
		return source, ""
	}
	if name, found := expr.SecretInData(source); found {
		return nil, command.Join("is made of data and names ${", command.Truncate(name), "}. Give the value to it as an input, which may be that expression, and name the input there")
	}
	return expr.Normal(source), ""
}
