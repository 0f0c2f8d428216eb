package command

import (
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// PutAccount creates or replaces an account. The state machine sets its times and authors.
type PutAccount struct {
	Account access.Account
	// CreateOnly rejects an existing name, and UpdateOnly an unknown one.
	CreateOnly, UpdateOnly bool
	// KeepStatus keeps Disabled of an existing account, so that renaming it cannot undo a concurrent change.
	KeepStatus bool
	// Roles are granted in the same change, each restricted to Patterns.
	Roles, Patterns []string
}

func (c *PutAccount) auditTarget() string {
	target := string(access.AccountSubject(c.Account.Name))
	if len(c.Roles) > 0 {
		target = BindingTarget(&access.Binding{Subject: access.Subject(target), Role: joinTexts(c.Roles), Patterns: c.Patterns})
	}
	if c.Account.Disabled {
		return Join(target, " (disabled)")
	}
	return target
}

func (c *PutAccount) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { AccountFields(f, &c.Account) })
	f.Flag(2, &c.CreateOnly)
	f.Flag(3, &c.UpdateOnly)
	store.Each(f, 4, &c.Roles, store.Str)
	store.Each(f, 5, &c.Patterns, store.Str)
	f.Flag(6, &c.KeepStatus)
}

func (c *PutAccount) validate() *Rejection {
	switch {
	case len(c.Account.Tags) > maxTags:
		return tooMany("tags", len(c.Account.Tags), maxTags)
	case len(c.Roles) > MaxRoles:
		return tooMany("roles", len(c.Roles), MaxRoles)
	case len(c.Patterns) > 0 && len(c.Roles) == 0:
		return BadField("patterns", "need a role to restrict")
	}
	rej := FirstRejection(checkAccessName("name", c.Account.Name), checkDescription(c.Account.Description), CheckPatterns(c.Patterns))
	for _, t := range c.Account.Tags {
		rej = FirstRejection(rej, CheckName("tags", t.Key, true), CheckName("tags", t.Value, false))
	}
	for _, role := range c.Roles {
		rej = FirstRejection(rej, CheckName("roles", role, true))
	}
	return rej
}

// maxTags limits the tags of an account.
const maxTags = 50

// DeleteAccount deletes an account with its tokens and bindings, so that a new account of the same name
// inherits nothing.
type DeleteAccount struct{ Name string }

func (c *DeleteAccount) auditTarget() string { return string(access.AccountSubject(c.Name)) }

func (c *DeleteAccount) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *DeleteAccount) validate() *Rejection  { return CheckName("name", c.Name, true) }

// AccountFields encodes or decodes an account.
func AccountFields(f *store.Codec, a *access.Account) {
	store.Str(f, 1, &a.Name)
	store.Str(f, 2, &a.Description)
	f.Flag(3, &a.Disabled)
	store.List(f, 4, &a.Tags, func(t *access.Tag, f *store.Codec) {
		store.Str(f, 1, &t.Key)
		store.Str(f, 2, &t.Value)
	})
	store.Signed(f, 5, &a.Created)
	store.Signed(f, 6, &a.Updated)
	store.Str(f, 7, &a.CreatedBy)
	store.Str(f, 8, &a.UpdatedBy)
}
