package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// accessSettings holds the scalars of access control. State has none until RequireKey is applied. A value
// is never changed in place, so a savepoint copies only the pointer.
type accessSettings struct {
	enforced bool
	// changes counts the changes of accounts, roles, bindings, providers and the mode.
	changes   uint64
	auditSink string
	chains    [auditChains]chainCursor // by access.Chain - 1
}

func (a *accessSettings) fields(f *store.Codec) {
	f.Flag(1, &a.enforced)
	store.Num(f, 2, &a.changes)
	store.Str(f, 3, &a.auditSink)
	for i := range a.chains {
		store.Num(f, 4+2*i, &a.chains[i].last)
		store.Num(f, 5+2*i, &a.chains[i].delivered)
	}
}

// revision is never 0, which a Stamp reserves for the cluster's own commands.
func (a accessSettings) revision() uint64 { return a.changes + 1 }

func (s *State) settingsOfAccess() accessSettings {
	if s.access == nil {
		return accessSettings{}
	}
	return *s.access
}

func (s *State) changeAccess(change func(*accessSettings)) {
	a := s.settingsOfAccess()
	change(&a)
	s.access = &a
}

// rulesChanged outdates every Stamp that was made before this command.
func (s *State) rulesChanged() (Result, *Rejection) {
	s.changeAccess(func(a *accessSettings) { a.changes++ })
	return s.tokensChanged()
}

// tokensChanged makes the replica publish new access rules. It leaves stamps valid, so that logins and
// logouts do not disturb other callers.
func (s *State) tokensChanged() (Result, *Rejection) {
	s.out.AccessChanged = true
	return Result{}, nil
}

// needsKey rejects the management of access in a cluster whose peer port is still open.
func (s *State) needsKey() *Rejection {
	if s.access == nil {
		return reject(Conflict, "access control needs a cluster key on every node: run \"pawl init DIR\" and restart each node with --keys DIR")
	}
	return nil
}

// RequireKey records that every member has proven the cluster key. From then on, nodes refuse peers without
// it, access can be managed, and the audit log is written. It cannot be undone.
type RequireKey struct {
	// Enforce also sets the enforced mode, for a cluster that was bootstrapped with a key.
	Enforce bool
}

func (c *RequireKey) auditTarget() string { return modeName(c.Enforce) }

func (c *RequireKey) fields(f *store.Codec) { f.Flag(1, &c.Enforce) }
func (c *RequireKey) validate() *Rejection  { return nil }

func (s *State) doRequireKey(c *RequireKey) (Result, *Rejection) {
	switch {
	case !s.since(AccessControl):
		return Result{}, featureAccess.Unavailable()
	case s.access != nil:
		return Result{Repeated: true}, nil
	}
	s.access = &accessSettings{enforced: c.Enforce}
	return s.rulesChanged()
}

// SetAccessMode switches between the open and the enforced mode.
type SetAccessMode struct{ Enforced bool }

func (c *SetAccessMode) auditTarget() string { return modeName(c.Enforced) }

func (c *SetAccessMode) fields(f *store.Codec) { f.Flag(1, &c.Enforced) }
func (c *SetAccessMode) validate() *Rejection  { return nil }

func (s *State) doSetAccessMode(c *SetAccessMode) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	if s.access.enforced == c.Enforced {
		return Result{Repeated: true}, nil
	}
	s.changeAccess(func(a *accessSettings) { a.enforced = c.Enforced })
	return s.rulesChanged()
}

// AccessSettings returns the cluster-wide switches of access control.
//
//go:noinline
func (v View) AccessSettings() access.Settings {
	a := stateOf(v).settingsOfAccess()
	return access.Settings{KeyRequired: stateOf(v).access != nil, Enforced: a.enforced, Revision: a.revision()}
}

// AccessRules copies and indexes all access tables. A node calls it only after an entry with
// Applied.AccessChanged, and shares the result.
func (v View) AccessRules() *access.Rules {
	s := stateOf(v)
	return access.NewRules(access.Contents{
		Settings: v.AccessSettings(), Accounts: values(s.accounts.All()), Tokens: values(s.apiTokens.All()),
		Roles: values(s.roles.All()), Bindings: values(s.bindings.All()), Providers: values(s.providers.All()),
	})
}

func values[K, V any](rows iter.Seq2[K, V]) (list []V) {
	for _, v := range rows {
		list = append(list, v)
	}
	return list
}

// dropWhere deletes the matching rows of an access table, and returns their number. The limits of these
// tables bound the scan.
func dropWhere[K comparable, V any](s *State, t *store.Rows[K, V], matches func(*V) bool) int {
	var keys []K
	for k, v := range table.All(&t.Tree) {
		if matches(&v) {
			keys = append(keys, k)
		}
	}
	for _, k := range keys {
		t.Drop(k)
	}
	s.spend(len(keys))
	return len(keys)
}
