package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of tokens. Logins have their own limit, so that they cannot prevent the rotation of an account's token.
const (
	// MaxAccountTokens limits the tokens of all accounts together, and MaxLogins those of all users.
	MaxAccountTokens = 10_000
	MaxLogins        = 10_000
	// MaxTokensPerSubject limits the tokens of one account. A user's oldest login makes way for a new one.
	MaxTokensPerSubject = 50
	// MaxGroups limits the groups of a login.
	MaxGroups = 64
	// MaxTokenLifetime is a hundred years.
	MaxTokenLifetime Millis = 100 * 365 * 24 * 3600 * 1000
	// keepExpiredTokens is how long an account's expired token stays, so that its caller learns why it fails.
	keepExpiredTokens = 30 * 24 * 3600 * 1000
)

// IssueToken stores the hash of a new token for an account or a user. The state machine sets its times and author.
type IssueToken struct {
	Token access.Token
	// LifetimeMillis is 0 for a token that never expires.
	LifetimeMillis Millis
}

// RevokeTokens deletes the tokens that its one selector matches.
type RevokeTokens struct {
	ID      access.TokenID
	Subject access.Subject
	// Logins selects the tokens of all users, and All those of accounts too.
	Logins, All bool
}

// SetTokenStatus disables or enables a token without deleting it.
type SetTokenStatus struct {
	ID       access.TokenID
	Disabled bool
}

func apiTokenFields(f *store.Codec, t *access.Token) {
	store.Num(f, 1, &t.ID)
	f.Fixed(2, t.Hash[:])
	store.Str(f, 3, &t.Subject)
	store.Each(f, 4, &t.Groups, store.Str)
	store.Str(f, 5, &t.Description)
	f.Flag(6, &t.Disabled)
	store.Signed(f, 7, &t.Created)
	store.Signed(f, 8, &t.Expires)
	store.Str(f, 9, &t.CreatedBy)
}

func apiTokenRowFields(f *store.Codec, id *access.TokenID, t *access.Token) {
	if apiTokenFields(f, t); f.Reading() {
		*id = t.ID
	}
}

func (c *IssueToken) auditAction() string {
	if c.Token.IsLogin() {
		return "login"
	}
	return "token.issue"
}

func (c *IssueToken) auditTarget() string {
	return join(c.Token.ID.String(), " for ", string(c.Token.Subject))
}

func (c *IssueToken) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { apiTokenFields(f, &c.Token) })
	store.Signed(f, 2, &c.LifetimeMillis)
}

func (c *RevokeTokens) auditTarget() string {
	switch {
	case c.All:
		return "all tokens"
	case c.Logins:
		return "all logins"
	}
	return cmp.Or(c.ID.String(), string(c.Subject))
}

func (c *RevokeTokens) fields(f *store.Codec) {
	store.Num(f, 1, &c.ID)
	store.Str(f, 2, &c.Subject)
	f.Flag(3, &c.Logins)
	f.Flag(4, &c.All)
}

func (c *SetTokenStatus) auditTarget() string { return c.ID.String() }

func (c *SetTokenStatus) auditAction() string {
	if c.Disabled {
		return "token.disable"
	}
	return "token.enable"
}

func (c *SetTokenStatus) fields(f *store.Codec) {
	store.Num(f, 1, &c.ID)
	f.Flag(2, &c.Disabled)
}

func (c *IssueToken) validate() *Rejection {
	t := &c.Token
	provider, isLogin := t.Subject.Provider()
	_, isAccount := t.Subject.Account()
	switch {
	case !isAccount && !(isLogin && t.Subject.Kind() == access.KindUser):
		return badField("subject", "must be an account or a user")
	case c.LifetimeMillis < 0 || c.LifetimeMillis > MaxTokenLifetime || isLogin && c.LifetimeMillis == 0:
		return badField("ttl", "must be positive, and at most 100 years")
	case len(t.Groups) > MaxGroups:
		return tooMany("groups", len(t.Groups), MaxGroups)
	}
	rej := first(checkTokenID(t.ID), checkName("subject", string(t.Subject), true), checkDescription(t.Description))
	for _, g := range t.Groups {
		if p, ok := g.Provider(); !isLogin || !ok || p != provider || g.Kind() != access.KindGroup {
			return badField("groups", "must be groups of the user's own provider")
		}
		rej = first(rej, checkName("groups", string(g), true))
	}
	return rej
}

func checkTokenID(id access.TokenID) *Rejection {
	if id == 0 {
		return badField("id", "must not be empty")
	}
	return nil
}

func (c *SetTokenStatus) validate() *Rejection { return checkTokenID(c.ID) }

func (c *RevokeTokens) validate() *Rejection {
	selectors := 0
	for _, set := range [...]bool{c.ID != 0, c.Subject != "", c.Logins, c.All} {
		if set {
			selectors++
		}
	}
	if selectors != 1 {
		return badField("id", "exactly one of id and subject is required")
	}
	return checkName("subject", string(c.Subject), false)
}

func noToken(id access.TokenID) *Rejection { return notFound("token ", id.String(), " not found") }

func (s *State) doIssueToken(c *IssueToken) (Result, *Rejection) {
	t := c.Token
	if rej := first(s.needsKey(), s.checkSubjectExists(t.Subject)); rej != nil {
		return Result{}, rej
	}
	if old, taken := s.apiTokens.Get(t.ID); taken {
		if old.Hash == t.Hash && old.Subject == t.Subject {
			return Result{Repeated: true}, nil
		}
		return Result{}, reject(AlreadyExists, "token ", t.ID.String(), " already exists")
	}
	s.dropExpiredTokens()
	if rej := s.reserveToken(&t); rej != nil {
		return Result{}, rej
	}
	t.Groups, t.Created, t.CreatedBy, t.Expires = slices.Clone(t.Groups), int64(s.now), s.actor(), 0
	if c.LifetimeMillis != 0 {
		t.Expires = int64(s.now + c.LifetimeMillis)
	}
	s.apiTokens.Put(t.ID, t)
	return s.tokensChanged()
}

func (s *State) dropExpiredTokens() {
	dropWhere(s, s.apiTokens.Rows, func(t *access.Token) bool {
		age := int64(s.now) - t.Expires
		return t.Expires != 0 && age >= 0 && (t.IsLogin() || age >= keepExpiredTokens)
	})
}

// reserveToken checks the limits for a new token, and deletes a user's oldest login if that is necessary.
func (s *State) reserveToken(t *access.Token) *Rejection {
	var sameKind, sameSubject int
	var oldest access.Token
	for _, other := range s.apiTokens.All() {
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
		s.apiTokens.Drop(oldest.ID)
	case t.IsLogin() && sameKind >= MaxLogins:
		return crowded(MaxLogins, "logins")
	case sameSubject >= MaxTokensPerSubject:
		return crowded(MaxTokensPerSubject, join("tokens of ", string(t.Subject)))
	case !t.IsLogin() && sameKind >= MaxAccountTokens:
		return crowded(MaxAccountTokens, "tokens")
	}
	return nil
}

func (s *State) doRevokeTokens(c *RevokeTokens) (Result, *Rejection) {
	dropped := dropWhere(s, s.apiTokens.Rows, func(t *access.Token) bool {
		return c.All || c.Logins && t.IsLogin() || t.ID == c.ID || t.Subject == c.Subject
	})
	switch {
	case dropped > 0:
		return s.tokensChanged()
	case c.ID != 0:
		return Result{}, noToken(c.ID)
	case c.Subject != "":
		return Result{}, notFound(quote(string(c.Subject)), " has no token")
	}
	return Result{Repeated: true}, nil
}

func (s *State) doSetTokenStatus(c *SetTokenStatus) (Result, *Rejection) {
	t, ok := s.apiTokens.Get(c.ID)
	switch {
	case !ok:
		return Result{}, noToken(c.ID)
	case t.Disabled == c.Disabled:
		return Result{Repeated: true}, nil
	}
	t.Disabled = c.Disabled
	s.apiTokens.Put(c.ID, t)
	return s.tokensChanged()
}
