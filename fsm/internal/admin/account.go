package admin

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxAccounts limits the accounts of a cluster.
const MaxAccounts = 5000

// PutAccount creates or updates an account, and binds it to the roles that the command lists.
func PutAccount(s *state.State, c *command.PutAccount) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	a := c.Account
	a.Name, _ = storedAccount(s, a.Name) // A valid name has no prefix.
	old, known := s.Accounts.Get(a.Name)
	switch {
	case known && c.CreateOnly:
		return command.Result{}, command.Reject(command.AlreadyExists, "account ", command.Quote(c.Account.Name), " already exists")
	case !known && c.UpdateOnly:
		return command.Result{}, noAccount(a.Name)
	case !known && s.Accounts.Len() >= MaxAccounts:
		return command.Result{}, state.RegistryFull(MaxAccounts, "accounts")
	case !known:
		old.Created, old.CreatedBy = int64(s.Now), actor(s)
	case c.KeepStatus:
		a.Disabled = old.Disabled
	}
	a.Tags = slices.Clone(a.Tags)
	a.Created, a.CreatedBy, a.Updated, a.UpdatedBy = old.Created, old.CreatedBy, int64(s.Now), actor(s)
	s.Accounts.Put(a.Name, a)
	for _, role := range c.Roles {
		if rej := bind(s, access.Binding{Namespace: s.Namespace, Subject: access.AccountSubject(a.Name), Role: role, Patterns: c.Patterns}); rej != nil {
			return command.Result{}, rej
		}
	}
	return rulesChanged(s)
}

// DeleteAccount deletes an account with its tokens and bindings.
func DeleteAccount(s *state.State, c *command.DeleteAccount) (command.Result, *command.Rejection) {
	name, ok := storedAccount(s, c.Name)
	if !ok || !s.Accounts.Drop(name) {
		return command.Result{}, noAccount(c.Name)
	}
	dropSubjects(s, func(x access.Subject) bool { return x == access.AccountSubject(name) })
	return rulesChanged(s)
}

// CheckSubjectExists rejects the subject of an unknown account or provider.
func CheckSubjectExists(s *state.State, x access.Subject) *command.Rejection {
	if name, ok := x.Account(); ok {
		if _, known := s.Accounts.Get(name); !known {
			return noAccount(name)
		}
	}
	if name, ok := x.Provider(); ok {
		if _, known := s.Providers.Get(name); !known {
			return noProvider(name)
		}
	}
	return nil
}

func noAccount(name string) *command.Rejection {
	return state.NotFound("account ", command.Quote(name), " not found")
}

// dropSubjects deletes the tokens and bindings of the matching subjects.
func dropSubjects(s *state.State, matches func(access.Subject) bool) {
	dropWhere(s, s.APITokens.Rows, func(t *access.Token) bool { return matches(t.Subject) })
	dropWhere(s, s.Bindings.Rows, func(b *access.Binding) bool { return matches(b.Subject) })
}

// clusterSubject is the author of a change that no caller has requested.
const clusterSubject access.Subject = "cluster"

// actor returns the subject that has requested the current command.
func actor(s *state.State) access.Subject {
	return cmp.Or(access.Subject(s.Scratch.Principal), clusterSubject)
}
