package access

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/types"
)

// NamespaceSettings are the properties of a namespace that an administrator sets.
type NamespaceSettings struct {
	Name        string
	Description string
	// MaxOpen is the number of open executions from which new starts are refused, or 0 for no quota.
	MaxOpen uint64
	// AllowAddresses are the private address ranges that its built-in tasks may reach, if the node allows them too.
	AllowAddresses []string
}

// NamespaceInfo describes a namespace.
type NamespaceInfo struct {
	NamespaceSettings
	Number  types.Namespace
	Created int64 // 0 for the default namespace
}

// The stored name of an account has the form NAMESPACE/NAME, except in the default namespace. Inside another namespace,
// callers write its own accounts without that prefix, and those of the default namespace as default/NAME.

// AccountNamespace returns the name of the namespace that owns the subject, which is default unless it is an account.
func (s Subject) AccountNamespace() string {
	if name, ok := s.Account(); ok {
		if namespace, _, qualified := strings.Cut(name, "/"); qualified {
			return namespace
		}
	}
	return types.DefaultNamespaceName
}

// Absolute returns the stored form of a subject that was written in a namespace.
func (s Subject) Absolute(namespace string) Subject {
	name, ok := s.Account()
	if plain, ofDefault := strings.CutPrefix(name, types.DefaultNamespaceName+"/"); ok && ofDefault {
		return AccountSubject(plain)
	}
	if !ok || strings.Contains(name, "/") || namespace == types.DefaultNamespaceName {
		return s
	}
	return AccountSubject(namespace + "/" + name)
}

// Relative reverses Absolute.
func (s Subject) Relative(namespace string) Subject {
	name, ok := s.Account()
	switch {
	case !ok || namespace == types.DefaultNamespaceName:
		return s
	case !strings.Contains(name, "/"):
		return AccountSubject(types.DefaultNamespaceName + "/" + name)
	}
	return AccountSubject(strings.TrimPrefix(name, namespace+"/"))
}

// IsOfCluster reports whether the permission concerns the cluster. Only a binding in the default namespace gives it.
func (p Permission) IsOfCluster() bool { return p == ClusterRead || p == ClusterAdmin }

// In returns the rules of a namespace, or nil if it does not exist.
func (rs *Rules) In(n types.Namespace) *Rules { return rs.byNumber[n] }

// Named returns the rules of the namespace with a name, or nil if it does not exist.
func (rs *Rules) Named(name string) *Rules { return rs.byName[name] }

// EachNamespace returns the rules of all namespaces, starting with the default one. Code that needs every account, token
// or binding of the cluster must use it, because each Rules has only those of its own namespace.
func (rs *Rules) EachNamespace() []*Rules {
	all := make([]*Rules, len(rs.Namespaces))
	for i := range rs.Namespaces {
		all[i] = rs.In(rs.Namespaces[i].Number)
	}
	return all
}

// ownContents returns the contents with only the accounts, tokens and bindings of one namespace, and with relative subjects.
func ownContents(all Contents, namespace *NamespaceInfo) Contents {
	c := all
	c.Accounts, c.Tokens, c.Bindings = nil, nil, nil
	for _, a := range all.Accounts {
		if x := AccountSubject(a.Name); x.AccountNamespace() == namespace.Name {
			a.Name, _ = x.Relative(namespace.Name).Account()
			c.Accounts = append(c.Accounts, a)
		}
	}
	for _, t := range all.Tokens {
		if t.Subject.AccountNamespace() == namespace.Name {
			t.Subject = t.Subject.Relative(namespace.Name)
			c.Tokens = append(c.Tokens, t)
		}
	}
	for _, b := range all.Bindings {
		if b.Namespace == namespace.Number {
			b.Subject = b.Subject.Relative(namespace.Name)
			c.Bindings = append(c.Bindings, b)
		}
	}
	return c
}

// HasAnyPermission reports whether a caller has a permission in the namespace of the rules.
func (rs *Rules) HasAnyPermission(c *Caller) bool {
	return slices.ContainsFunc(Permissions(), func(p Permission) bool { return !p.IsOfCluster() && rs.Allows(c, p) })
}
