package trigger

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxIntegrations limits the number of integrations, because every node may hold a connection for each.
const MaxIntegrations = 1000

// The events of integrations. Ref is the name.
const (
	IntegrationPut command.EventKind = 105 + iota
	IntegrationDeleted
)

// PutIntegration creates or replaces an integration.
func PutIntegration(s *state.State, c *command.PutIntegration) (command.Result, *command.Rejection) {
	parsed, problems := def.ParseIntegration(c.Source)
	if parsed == nil {
		rej := command.Invalid(problems)
		rej.Message = "the integration is not valid"
		return command.Result{}, rej
	}
	old, known := s.Integrations.Get(parsed.Name)
	switch {
	case !known && s.Integrations.Len() >= MaxIntegrations:
		return command.Result{}, state.RegistryFull(MaxIntegrations, "integrations")
	case !known:
		old.Created = s.Now
	case s.SameDocument(def.ShapeIntegration, old.Parsed.Source, parsed.Source):
		return command.Result{Repeated: true}, nil
	}
	s.Integrations.Put(parsed.Name, state.Integration{Parsed: parsed, Created: old.Created, Updated: s.Now})
	s.Emit(command.Event{Kind: IntegrationPut, Ref: parsed.Name})
	return command.Result{}, nil
}

// DeleteIntegration deletes an integration.
func DeleteIntegration(s *state.State, c *command.DeleteIntegration) (command.Result, *command.Rejection) {
	if !s.Integrations.Drop(c.Name) {
		return command.Result{}, state.NotFound("integration ", command.Quote(c.Name), " not found")
	}
	s.Emit(command.Event{Kind: IntegrationDeleted, Ref: c.Name})
	return command.Result{}, nil
}

// HasIntegration reports whether an enabled integration has the type.
func HasIntegration(s *state.State, typ string) bool {
	for _, i := range s.Integrations.All() {
		if i.Parsed.Type == typ && i.Parsed.Enabled {
			return true
		}
	}
	return false
}
