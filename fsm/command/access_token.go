package command

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of tokens.
const (
	// MaxGroups limits the groups of a login.
	MaxGroups = 64
	// MaxTokenLifetime is a hundred years.
	MaxTokenLifetime types.Millis = 100 * 365 * 24 * 3600 * 1000
)

// IssueToken stores the hash of a new token for an account or a user. The state machine sets its times and author.
type IssueToken struct {
	Token access.Token
	// LifetimeMillis is 0 for a token that never expires.
	LifetimeMillis types.Millis
}

func (c *IssueToken) auditAction() string {
	if c.Token.IsLogin() {
		return "login"
	}
	return "token.issue"
}

func (c *IssueToken) auditTarget() string {
	return Join(c.Token.ID.String(), " for ", string(c.Token.Subject))
}

func (c *IssueToken) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { APITokenFields(f, &c.Token) })
	store.Signed(f, 2, &c.LifetimeMillis)
}

func (c *IssueToken) validate() *Rejection {
	t := &c.Token
	provider, isLogin := t.Subject.Provider()
	_, isAccount := t.Subject.Account()
	switch {
	case !isAccount && !(isLogin && t.Subject.Kind() == access.KindUser):
		return BadField("subject", "must be an account or a user")
	case c.LifetimeMillis < 0 || c.LifetimeMillis > MaxTokenLifetime || isLogin && c.LifetimeMillis == 0:
		return BadField("ttl", "must be positive, and at most 100 years")
	case len(t.Groups) > MaxGroups:
		return tooMany("groups", len(t.Groups), MaxGroups)
	}
	rej := FirstRejection(checkTokenID(t.ID), CheckName("subject", string(t.Subject), true), checkDescription(t.Description))
	for _, g := range t.Groups {
		if p, ok := g.Provider(); !isLogin || !ok || p != provider || g.Kind() != access.KindGroup {
			return BadField("groups", "must be groups of the user's own provider")
		}
		rej = FirstRejection(rej, CheckName("groups", string(g), true))
	}
	return rej
}

// RevokeTokens deletes the tokens that its one selector matches.
type RevokeTokens struct {
	ID      access.TokenID
	Subject access.Subject
	// Logins selects the tokens of all users, and All those of accounts too.
	Logins, All bool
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

func (c *RevokeTokens) validate() *Rejection {
	selectors := 0
	for _, set := range [...]bool{c.ID != 0, c.Subject != "", c.Logins, c.All} {
		if set {
			selectors++
		}
	}
	if selectors != 1 {
		return BadField("id", "exactly one of id and subject is required")
	}
	return CheckName("subject", string(c.Subject), false)
}

// SetTokenStatus disables or enables a token without deleting it.
type SetTokenStatus struct {
	ID       access.TokenID
	Disabled bool
}

func (c *SetTokenStatus) auditAction() string {
	if c.Disabled {
		return "token.disable"
	}
	return "token.enable"
}

func (c *SetTokenStatus) auditTarget() string { return c.ID.String() }

func (c *SetTokenStatus) fields(f *store.Codec) {
	store.Num(f, 1, &c.ID)
	f.Flag(2, &c.Disabled)
}

func (c *SetTokenStatus) validate() *Rejection { return checkTokenID(c.ID) }

// APITokenFields encodes or decodes an API token.
func APITokenFields(f *store.Codec, t *access.Token) {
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

func checkTokenID(id access.TokenID) *Rejection {
	if id == 0 {
		return BadField("id", "must not be empty")
	}
	return nil
}
