package admin

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// Limits of tokens. Logins have their own limit, so that they cannot prevent the rotation of an account's token.
const (
	// MaxAccountTokens limits the tokens of all accounts together, and MaxLogins those of all users.
	MaxAccountTokens = 10_000
	MaxLogins        = 10_000
	// MaxTokensPerSubject limits the tokens of one account. A user's oldest login makes way for a new one.
	MaxTokensPerSubject = 50
	// keepExpiredTokens is how long an account's expired token stays, so that its caller learns why it fails.
	keepExpiredTokens = 30 * 24 * 3600 * 1000
)

// IssueToken stores a new API token or login, and deletes expired ones.
func IssueToken(s *state.State, c *command.IssueToken) (command.Result, *command.Rejection) {
	t := c.Token
	if t.Subject = t.Subject.Absolute(namespaceName(s)); !manages(s, t.Subject) {
		return command.Result{}, command.BadField("subject", "must be an account of the namespace ", command.Quote(namespaceName(s)))
	}
	if rej := command.FirstRejection(needsKey(s), CheckSubjectExists(s, t.Subject)); rej != nil {
		return command.Result{}, rej
	}
	if old, taken := s.APITokens.Get(t.ID); taken {
		if old.Hash == t.Hash && old.Subject == t.Subject {
			return command.Result{Repeated: true}, nil
		}
		return command.Result{}, command.Reject(command.AlreadyExists, "token ", t.ID.String(), " already exists")
	}
	dropExpiredTokens(s)
	if rej := reserveToken(s, &t); rej != nil {
		return command.Result{}, rej
	}
	t.Groups, t.Created, t.CreatedBy, t.Expires = slices.Clone(t.Groups), int64(s.Now), actor(s), 0
	if c.LifetimeMillis != 0 {
		t.Expires = int64(s.Now + c.LifetimeMillis)
	}
	s.APITokens.Put(t.ID, t)
	return tokensChanged(s)
}

func dropExpiredTokens(s *state.State) {
	dropWhere(s, s.APITokens.Rows, func(t *access.Token) bool {
		age := int64(s.Now) - t.Expires
		return t.Expires != 0 && age >= 0 && (t.IsLogin() || age >= keepExpiredTokens)
	})
}

// reserveToken checks the limits for a new token, and deletes a user's oldest login if that is necessary.
func reserveToken(s *state.State, t *access.Token) *command.Rejection {
	var sameKind, sameSubject int
	var oldest access.Token
	for _, other := range s.APITokens.All() {
		if other.IsLogin() == t.IsLogin() {
			sameKind++
		}
		if other.Subject == t.Subject {
			if sameSubject++; sameSubject == 1 || other.Created < oldest.Created {
				oldest = other
			}
		}
	}
	switch {
	case t.IsLogin() && sameSubject >= MaxTokensPerSubject:
		s.APITokens.Drop(oldest.ID)
	case t.IsLogin() && sameKind >= MaxLogins:
		return state.RegistryFull(MaxLogins, "logins")
	case sameSubject >= MaxTokensPerSubject:
		return state.RegistryFull(MaxTokensPerSubject, command.Join("tokens of ", string(t.Subject)))
	case !t.IsLogin() && sameKind >= MaxAccountTokens:
		return state.RegistryFull(MaxAccountTokens, "tokens")
	}
	return nil
}

// RevokeTokens deletes the API tokens and logins that the command selects.
func RevokeTokens(s *state.State, c *command.RevokeTokens) (command.Result, *command.Rejection) {
	subject := c.Subject.Absolute(namespaceName(s))
	dropped := dropWhere(s, s.APITokens.Rows, func(t *access.Token) bool {
		return (c.All || c.Logins && t.IsLogin() || t.ID == c.ID || t.Subject == subject) && manages(s, t.Subject)
	})
	switch {
	case dropped > 0:
		return tokensChanged(s)
	case c.ID != 0:
		return command.Result{}, noToken(c.ID)
	case c.Subject != "":
		return command.Result{}, state.NotFound(command.Quote(string(c.Subject)), " has no token")
	}
	return command.Result{Repeated: true}, nil
}

// SetTokenStatus disables or enables a token.
func SetTokenStatus(s *state.State, c *command.SetTokenStatus) (command.Result, *command.Rejection) {
	t, ok := s.APITokens.Get(c.ID)
	switch {
	case !ok || !manages(s, t.Subject):
		return command.Result{}, noToken(c.ID)
	case t.Disabled == c.Disabled:
		return command.Result{Repeated: true}, nil
	}
	t.Disabled = c.Disabled
	s.APITokens.Put(c.ID, t)
	return tokensChanged(s)
}

func noToken(id access.TokenID) *command.Rejection {
	return state.NotFound("token ", id.String(), " not found")
}
