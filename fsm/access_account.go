package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of accounts.
const (
	// MaxAccounts limits the accounts of a cluster.
	MaxAccounts = 5000
	// MaxDescription limits the description of an account, token or role, in bytes.
	MaxDescription = 500
	// maxAccessName limits the name of an account, role or provider, so that a subject fits MaxName.
	maxAccessName = 100
	maxTags       = 50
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

// DeleteAccount deletes an account with its tokens and bindings, so that a new account of the same name
// inherits nothing.
type DeleteAccount struct{ Name string }

func accountFields(f *store.Codec, a *access.Account) {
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

func accountRowFields(f *store.Codec, name *string, a *access.Account) {
	if accountFields(f, a); f.Reading() {
		*name = a.Name
	}
}

func (c *PutAccount) auditTarget() string {
	target := string(access.AccountSubject(c.Account.Name))
	if len(c.Roles) > 0 {
		target = bindingTarget(&access.Binding{Subject: access.Subject(target), Role: joinTexts(c.Roles), Patterns: c.Patterns})
	}
	if c.Account.Disabled {
		return join(target, " (disabled)")
	}
	return target
}

func (c *PutAccount) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { accountFields(f, &c.Account) })
	f.Flag(2, &c.CreateOnly)
	f.Flag(3, &c.UpdateOnly)
	store.Each(f, 4, &c.Roles, store.Str)
	store.Each(f, 5, &c.Patterns, store.Str)
	f.Flag(6, &c.KeepStatus)
}

func (c *DeleteAccount) auditTarget() string { return string(access.AccountSubject(c.Name)) }

func (c *DeleteAccount) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *DeleteAccount) validate() *Rejection  { return checkName("name", c.Name, true) }

func (c *PutAccount) validate() *Rejection {
	switch {
	case len(c.Account.Tags) > maxTags:
		return tooMany("tags", len(c.Account.Tags), maxTags)
	case len(c.Roles) > MaxRoles:
		return tooMany("roles", len(c.Roles), MaxRoles)
	case len(c.Patterns) > 0 && len(c.Roles) == 0:
		return badField("patterns", "need a role to restrict")
	}
	rej := first(checkAccessName("name", c.Account.Name), checkDescription(c.Account.Description), checkPatterns(c.Patterns))
	for _, t := range c.Account.Tags {
		rej = first(rej, checkName("tags", t.Key, true), checkName("tags", t.Value, false))
	}
	for _, role := range c.Roles {
		rej = first(rej, checkName("roles", role, true))
	}
	return rej
}

func tooMany(field string, n, limit int) *Rejection {
	return badField(field, "has ", itoa(int64(n)), " entries; at most ", itoa(int64(limit)), " are allowed")
}

// checkAccessName excludes the separators of subjects, and characters that a shell or a URL would change.
func checkAccessName(field, name string) *Rejection {
	if len(name) > maxAccessName {
		return badField(field, "has ", itoa(int64(len(name))), " bytes; at most ", itoa(maxAccessName), " are allowed")
	}
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case i > 0 && (c == '.' || c == '_' || c == '@' || c == '-'):
		default:
			return badField(field, "must start with a letter or digit, and may contain only letters, digits and . _ @ -")
		}
	}
	return checkName(field, name, true)
}

func checkDescription(text string) *Rejection {
	if len(text) > MaxDescription {
		return badField("description", "has ", itoa(int64(len(text))), " bytes; at most ", itoa(MaxDescription), " are allowed")
	}
	return checkText("description", text)
}

func noAccount(name string) *Rejection { return notFound("account ", quote(name), " not found") }

func (s *State) doPutAccount(c *PutAccount) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	a := c.Account
	old, known := s.accounts.Get(a.Name)
	switch {
	case known && c.CreateOnly:
		return Result{}, reject(AlreadyExists, "account ", quote(a.Name), " already exists")
	case !known && c.UpdateOnly:
		return Result{}, noAccount(a.Name)
	case !known && s.accounts.Len() >= MaxAccounts:
		return Result{}, crowded(MaxAccounts, "accounts")
	case !known:
		old.Created, old.CreatedBy = int64(s.now), s.actor()
	case c.KeepStatus:
		a.Disabled = old.Disabled
	}
	a.Tags = slices.Clone(a.Tags)
	a.Created, a.CreatedBy, a.Updated, a.UpdatedBy = old.Created, old.CreatedBy, int64(s.now), s.actor()
	s.accounts.Put(a.Name, a)
	for _, role := range c.Roles {
		if rej := s.bind(access.Binding{Subject: access.AccountSubject(a.Name), Role: role, Patterns: c.Patterns}); rej != nil {
			return Result{}, rej
		}
	}
	return s.rulesChanged()
}

func (s *State) doDeleteAccount(c *DeleteAccount) (Result, *Rejection) {
	if !s.accounts.Drop(c.Name) {
		return Result{}, noAccount(c.Name)
	}
	s.dropSubjects(func(x access.Subject) bool { return x == access.AccountSubject(c.Name) })
	return s.rulesChanged()
}

// dropSubjects deletes the tokens and bindings of the matching subjects.
func (s *State) dropSubjects(matches func(access.Subject) bool) {
	dropWhere(s, s.apiTokens.Rows, func(t *access.Token) bool { return matches(t.Subject) })
	dropWhere(s, s.bindings.Rows, func(b *access.Binding) bool { return matches(b.Subject) })
}

// checkSubjectExists rejects the subject of an unknown account or provider.
func (s *State) checkSubjectExists(x access.Subject) *Rejection {
	if name, ok := x.Account(); ok {
		if _, known := s.accounts.Get(name); !known {
			return noAccount(name)
		}
	}
	if name, ok := x.Provider(); ok {
		if _, known := s.providers.Get(name); !known {
			return noProvider(name)
		}
	}
	return nil
}

// clusterSubject is the author of a change that no caller has requested.
const clusterSubject access.Subject = "cluster"

// actor returns the subject that has requested the current command.
func (s *State) actor() access.Subject {
	return cmp.Or(access.Subject(s.scratch.principal), clusterSubject)
}
