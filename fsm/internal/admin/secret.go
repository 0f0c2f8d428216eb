package admin

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Secrets and environment variables are both settings: named values with the same row type and the same limit.

// MaxSettings bounds the secrets, and the variables of the environment.
const MaxSettings = 10_000

// PutSecret stores an encrypted secret, and keeps its previous value for masking.
func PutSecret(s *state.State, c *command.PutSecret) (command.Result, *command.Rejection) {
	keepOldSecret(s, c.Name, c.Value)
	return putSetting(s, s.Secrets, command.SecretPut, c.Name, c.Value)
}

// DeleteSecret deletes a secret, and keeps its last value for masking.
func DeleteSecret(s *state.State, c *command.DeleteSecret) (command.Result, *command.Rejection) {
	keepOldSecret(s, c.Name, "")
	return deleteSetting(s, s.Secrets, command.SecretDeleted, "secret", c.Name)
}

// PutVariable creates or updates an environment variable.
func PutVariable(s *state.State, c *command.PutVariable) (command.Result, *command.Rejection) {
	return putSetting(s, s.Environment, command.VariablePut, c.Name, c.Value)
}

// DeleteVariable deletes an environment variable.
func DeleteVariable(s *state.State, c *command.DeleteVariable) (command.Result, *command.Rejection) {
	return deleteSetting(s, s.Environment, command.VariableDeleted, "variable", c.Name)
}

// EnvironmentValue answers ${workflow.env.NAME} and a path into its value.
func EnvironmentValue(s *state.State, p *expr.Path, b *expr.Budget) (v expr.Value, ok bool, err error) {
	if p.Root() != "workflow" {
		return v, false, nil
	}
	if second, _ := p.Second(); second != "env" {
		return v, false, nil
	}
	name, rest, ok := p.Third()
	x, known := s.Environment.Get(name)
	if !ok || !known {
		return expr.Raw([]byte("null")), true, nil
	}
	v, err = expr.Setting(x.Value, rest, b)
	return v, true, err
}

func putSetting(s *state.State, t state.SettingTable, kind command.EventKind, name, value string) (command.Result, *command.Rejection) {
	old, known := t.Get(name)
	switch {
	case !known && t.Len() >= MaxSettings:
		return command.Result{}, state.RegistryFull(MaxSettings, "entries")
	case !known:
		old.Created = s.Now
	case old.Value == value:
		return command.Result{Repeated: true}, nil
	}
	t.Put(name, state.Setting{Value: value, Created: old.Created, Updated: s.Now})
	s.Emit(command.Event{Kind: kind, Ref: name})
	return command.Result{}, nil
}

func deleteSetting(s *state.State, t state.SettingTable, kind command.EventKind, what, name string) (command.Result, *command.Rejection) {
	if !t.Drop(name) {
		return command.Result{}, state.NotFound(what, " ", command.Quote(name), " not found").
			InConductor("No such ", what, ": ", name)
	}
	s.Emit(command.Event{Kind: kind, Ref: name})
	return command.Result{}, nil
}
