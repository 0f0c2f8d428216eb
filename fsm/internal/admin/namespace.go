package admin

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxNamespaces limits the namespaces that exist at once, including the default one. Every entry visits each of them, and
// a built-in worker serves up to three queues in each on one stream.
const MaxNamespaces = 64

// Namespaces returns the namespaces that exist, ordered by number.
func Namespaces(s *state.State) []access.NamespaceInfo {
	root, _ := s.NamespaceRow(types.DefaultNamespace)
	list := []access.NamespaceInfo{root.NamespaceInfo}
	for _, r := range s.Namespaces.From(types.FirstNamespace) {
		if r.DeletedAt == 0 {
			list = append(list, r.NamespaceInfo)
		}
	}
	return list
}

func namespaceNamed(s *state.State, name string) (state.NamespaceRow, *command.Rejection) {
	if !s.Since(command.Namespaces) {
		return state.NamespaceRow{}, command.FeatureNamespaces.Unavailable()
	}
	for _, x := range Namespaces(s) {
		if x.Name == name {
			r, _ := s.NamespaceRow(x.Number)
			return r, nil
		}
	}
	return state.NamespaceRow{}, state.NotFound("namespace ", command.Quote(name), " not found")
}

// CreateNamespace stores a new namespace. Its tables are created at the end of the entry.
func CreateNamespace(s *state.State, c *command.CreateNamespace) (command.Result, *command.Rejection) {
	last, _, _ := s.Namespaces.Max()
	switch _, rej := namespaceNamed(s, c.Settings.Name); {
	case rej == nil:
		return command.Result{}, command.Reject(command.AlreadyExists, "namespace ", command.Quote(c.Settings.Name), " already exists")
	case rej.Code != command.NotFound:
		return command.Result{}, rej
	case len(Namespaces(s)) >= MaxNamespaces:
		return command.Result{}, state.RegistryFull(MaxNamespaces, "namespaces")
	case last == types.LastNamespace:
		return command.Result{}, command.Reject(command.Exhausted, "this cluster has used all ", command.Itoa(int64(types.LastNamespace-types.FirstNamespace)+1),
			" namespace numbers; reuse an existing namespace")
	}
	r := state.NamespaceRow{NamespaceInfo: access.NamespaceInfo{NamespaceSettings: c.Settings, Number: max(last+1, types.FirstNamespace), Created: int64(s.Now)}}
	for _, earlier := range s.Namespaces.All() {
		if earlier.Name == r.Name {
			r.Generation++
		}
	}
	s.Namespaces.Put(r.Number, r)
	return tokensChanged(s)
}

// UpdateNamespace changes the settings of a namespace.
func UpdateNamespace(s *state.State, c *command.UpdateNamespace) (command.Result, *command.Rejection) {
	r, rej := namespaceNamed(s, c.Settings.Name)
	if rej != nil {
		return command.Result{}, rej
	}
	if c.SetsDescription {
		r.Description = c.Settings.Description
	}
	if c.SetsMaxOpen {
		r.MaxOpen = c.Settings.MaxOpen
	}
	if c.SetsAllowAddresses {
		r.AllowAddresses = c.Settings.AllowAddresses
	}
	s.Namespaces.Put(r.Number, r)
	return tokensChanged(s)
}

// DeleteNamespace deletes an empty namespace with its accounts and bindings. Its tables are dropped at the end of the entry.
func DeleteNamespace(s *state.State, c *command.DeleteNamespace) (command.Result, *command.Rejection) {
	r, rej := namespaceNamed(s, c.Name)
	if rej != nil {
		return command.Result{}, rej
	}
	own := s.In(r.Number)
	if rej := CheckNamespaceIsEmpty(own, 0); rej != nil {
		return command.Result{}, rej
	}
	if own.Executions.Len() > 0 || own.LastArchived > c.CheckedAt {
		return command.Result{}, command.Reject(command.Conflict, "namespace ", command.Quote(c.Name), " was in use a moment ago; try again shortly")
	}
	r.DeletedAt, r.NamespaceSettings = max(s.Now.Micros(), s.LeftAt, 1), access.NamespaceSettings{Name: r.Name}
	s.Namespaces.Put(r.Number, r)
	if s.Access == nil {
		return tokensChanged(s)
	}
	owns := func(x access.Subject) bool { return x.AccountNamespace() == c.Name }
	dropWhere(s, s.Accounts.Rows, func(a *access.Account) bool { return owns(access.AccountSubject(a.Name)) })
	dropSubjects(s, owns)
	dropWhere(s, s.Bindings.Rows, func(b *access.Binding) bool { return b.Namespace == r.Number })
	return rulesChanged(s)
}

// CheckNamespaceIsEmpty rejects the deletion of the current namespace, and lists the contents that prevent it. Queues, task
// types, builds and retention rules do not, because they have no effect without definitions and executions.
func CheckNamespaceIsEmpty(s *state.State, archived int) *command.Rejection {
	if s.Namespace == types.DefaultNamespace {
		return command.BadField("name", "the namespace default cannot be deleted")
	}
	var contents []string
	for _, x := range []struct {
		kind  string
		count int
	}{
		{"executions", s.ByTime.Len() + archived}, {"entities", s.Entities.Len()}, {"definitions", s.Definitions.Len()},
		{"schedules", s.Schedules.Len()}, {"event handlers and webhooks", s.Receivers.Len()}, {"listeners", s.Listeners.Len()},
		{"undelivered notices", s.Outbox.Len()}, {"integrations", s.Integrations.Len()}, {"policies", s.Policies.Len()},
		{"schemas", s.Schemas.Len()}, {"secrets", s.Secrets.Len()}, {"variables", s.Environment.Len()},
	} {
		if x.count > 0 {
			contents = append(contents, command.Join(x.kind, " (", command.Itoa(int64(x.count)), ")"))
		}
	}
	if len(contents) == 0 {
		return nil
	}
	return command.Reject(command.Conflict, "namespace ", command.Quote(namespaceName(s)), " is not empty; first delete its ", strings.Join(contents, ", "))
}

func namespaceName(s *state.State) string {
	r, _ := s.NamespaceRow(s.Namespace)
	return r.Name
}

// storedBinding returns the stored form of a binding in the current namespace. The accounts of a namespace can be bound
// nowhere else, so its administrator cannot create a token with wider rights.
func storedBinding(s *state.State, b access.Binding) (access.Binding, *command.Rejection) {
	here := namespaceName(s)
	b.Namespace, b.Subject = s.Namespace, b.Subject.Absolute(here)
	if owner := b.Subject.AccountNamespace(); owner != here && owner != types.DefaultNamespaceName {
		return b, command.BadField("subject", "the accounts of the namespace ", command.Quote(owner), " can have roles only in that namespace")
	}
	return b, nil
}

// manages reports whether the current namespace may change the account or the tokens of a stored subject. The default
// namespace may change all, because whoever manages its access can become an administrator of the cluster.
func manages(s *state.State, x access.Subject) bool {
	return s.Namespace == types.DefaultNamespace || x.AccountNamespace() == namespaceName(s)
}

// storedAccount returns the stored name of an account of the current namespace.
func storedAccount(s *state.State, written string) (name string, ok bool) {
	x := access.AccountSubject(written).Absolute(namespaceName(s))
	name, _ = x.Account()
	return name, manages(s, x)
}
