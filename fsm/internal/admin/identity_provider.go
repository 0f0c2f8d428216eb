package admin

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxProviders limits the identity providers of a cluster.
const MaxProviders = 20

// PutProvider creates or updates an identity provider. A change of its issuer or subject claim revokes its logins.
func PutProvider(s *state.State, c *command.PutProvider) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	if command.SelectedFeature(c) == command.FeatureProviderOptions && !s.Since(command.ProviderOptions) {
		return command.Result{}, command.FeatureProviderOptions.Unavailable()
	}
	p := c.Provider
	old, known := s.Providers.Get(p.Name)
	switch {
	case !known && s.Providers.Len() >= MaxProviders:
		return command.Result{}, state.RegistryFull(MaxProviders, "identity providers")
	case !known:
		old.Created = int64(s.Now)
	case old.Issuer != p.Issuer, old.SubjectClaim != p.SubjectClaim: // the subjects of existing logins may now name other people
		dropWhere(s, s.APITokens.Rows, func(t *access.Token) bool { return belongsTo(t.Subject, p.Name) })
	}
	p.Scopes, p.Audiences, p.Algorithms = slices.Clone(p.Scopes), slices.Clone(p.Audiences), slices.Clone(p.Algorithms)
	// Nodes key their caches by Updated, so it must increase even within one millisecond.
	p.Created, p.Updated = old.Created, max(int64(s.Now), old.Updated+1)
	s.Providers.Put(p.Name, p)
	return rulesChanged(s)
}

// DeleteProvider deletes an identity provider with the logins and bindings of its subjects.
func DeleteProvider(s *state.State, c *command.DeleteProvider) (command.Result, *command.Rejection) {
	if !s.Providers.Drop(c.Name) {
		return command.Result{}, noProvider(c.Name)
	}
	dropSubjects(s, func(x access.Subject) bool { return belongsTo(x, c.Name) })
	return rulesChanged(s)
}

func noProvider(name string) *command.Rejection {
	return state.NotFound("identity provider ", command.Quote(name), " not found")
}

func belongsTo(x access.Subject, provider string) bool {
	name, ok := x.Provider()
	return ok && name == provider
}
