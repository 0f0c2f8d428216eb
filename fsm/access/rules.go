package access

import (
	"errors"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// The reasons why a credential is not accepted.
var (
	ErrUnknownToken  = errors.New("the token is unknown or has been revoked")
	ErrExpiredToken  = errors.New("the token has expired")
	ErrDisabledToken = errors.New("the token or its account is disabled")
)

// Settings are the cluster-wide switches of access control.
type Settings struct {
	// KeyRequired is set once every member has proven the cluster key. It is never cleared.
	KeyRequired bool
	// Enforced denies every call that no binding allows. Otherwise the mode is open, and anybody may do
	// everything except manage access. It implies KeyRequired.
	Enforced bool
	// Revision increases with each change of accounts, roles, bindings, providers or the mode, but not with
	// changes of tokens. It is at least 1.
	Revision uint64
}

// Contents is everything that State stores about access, with each list in a stable order.
type Contents struct {
	Settings
	// Namespaces starts with the default namespace. An empty list stands for that one alone.
	Namespaces []NamespaceInfo
	Accounts   []Account
	Tokens     []Token
	Roles      []Role // without the built-in roles
	Bindings   []Binding
	Providers  []Provider
}

// Caller is an authenticated caller. It is immutable.
type Caller struct {
	Subject Subject
	Groups  []Subject
	// Token is 0 for Root, Anonymous, a JWT and a client certificate.
	Token TokenID
	// Name is a person's name or email address, if it is known.
	Name string
	// Expires is the time at which the credential expires, or 0.
	Expires int64
}

// Rules authenticates callers, and authorises them in one namespace. It is immutable and safe for concurrent use, so its
// Contents must not be modified. Authenticate, Check and the Allows methods do not allocate, except for the queue of a build.
type Rules struct {
	// Contents has only the accounts, tokens and bindings of the namespace, with relative subjects.
	Contents
	Namespace NamespaceInfo
	grants    map[grantKey][]string // the patterns, which are Everything for a binding without any
	// The rules of all namespaces share these indexes.
	tokens   map[TokenID]*indexedToken
	byNumber map[types.Namespace]*Rules
	byName   map[string]*Rules
}

type indexedToken struct {
	hash     Hash
	disabled bool
	caller   Caller
}

type grantKey struct {
	subject    Subject
	permission Permission
}

// NewRules indexes the contents, and takes ownership of them. It returns the rules of the default namespace.
func NewRules(c Contents) *Rules {
	if len(c.Namespaces) == 0 {
		c.Namespaces = []NamespaceInfo{{NamespaceSettings: NamespaceSettings{Name: types.DefaultNamespaceName}}}
	}
	tokens, byNumber, byName := indexTokens(&c), map[types.Namespace]*Rules{}, map[string]*Rules{}
	for _, x := range c.Namespaces {
		rs := &Rules{Contents: ownContents(c, &x), Namespace: x, grants: map[grantKey][]string{}, tokens: tokens, byNumber: byNumber, byName: byName}
		byNumber[x.Number], byName[x.Name] = rs, rs
	}
	root := byNumber[types.DefaultNamespace]
	root.indexBindings(c.Bindings)
	return root
}

func indexTokens(c *Contents) map[TokenID]*indexedToken {
	tokens := make(map[TokenID]*indexedToken, len(c.Tokens))
	disabled := map[Subject]bool{}
	for _, a := range c.Accounts {
		disabled[AccountSubject(a.Name)] = a.Disabled
	}
	for i := range c.Tokens {
		t := &c.Tokens[i]
		caller := Caller{Subject: t.Subject, Groups: t.Groups, Token: t.ID, Expires: t.Expires}
		if t.IsLogin() {
			caller.Name = t.Description
		}
		tokens[t.ID] = &indexedToken{hash: t.Hash, disabled: t.Disabled || disabled[t.Subject], caller: caller}
	}
	return tokens
}

// indexBindings fills the grants of all namespaces. Only a binding in the default namespace gives a permission on the
// cluster, and only ClusterAdmin gives permissions in other namespaces.
func (rs *Rules) indexBindings(bindings []Binding) {
	roles := map[string]Role{}
	for _, r := range slices.Concat(rs.Roles, BuiltInRoles()) {
		roles[r.Name] = r
	}
	for _, b := range bindings {
		patterns, own := b.Patterns, rs.In(b.Namespace)
		if len(patterns) == 0 {
			patterns = []string{Everything}
		}
		for _, permission := range roles[b.Role].Permissions {
			switch {
			case !permission.IsOfCluster():
				own.grant(b.Subject, permission, patterns)
			case own == rs:
				for _, x := range rs.Namespaces {
					rs.In(x.Number).grantOnCluster(b.Subject, permission)
				}
			}
		}
	}
}

func (rs *Rules) grant(x Subject, permission Permission, patterns []string) {
	key := grantKey{x, permission}
	rs.grants[key] = append(rs.grants[key], patterns...)
}

func (rs *Rules) grantOnCluster(x Subject, permission Permission) {
	granted := []Permission{permission}
	if permission == ClusterAdmin && rs.Namespace.Number != types.DefaultNamespace {
		granted = slices.DeleteFunc(Permissions(), func(p Permission) bool { return p == ClusterRead })
	}
	for _, p := range granted {
		rs.grant(x, p, []string{Everything})
	}
}

// Authenticate returns the caller that a credential identifies at a time.
func (rs *Rules) Authenticate(c Credential, now int64) (*Caller, error) {
	t := rs.tokens[c.ID]
	// The comparison need not take constant time: knowing the hash of a random secret does not reveal the secret.
	if t == nil || t.hash != c.Hash {
		return nil, ErrUnknownToken
	}
	if err := rs.Check(&t.caller, now); err != nil {
		return nil, err
	}
	return &t.caller, nil
}

// Check returns an error if the credential of a caller is no longer valid. The caller may have been
// authenticated under earlier rules.
func (rs *Rules) Check(c *Caller, now int64) error {
	if c.Token != 0 {
		switch t := rs.tokens[c.Token]; {
		case t == nil:
			return ErrUnknownToken
		case t.disabled:
			return ErrDisabledToken
		}
	}
	if c.Expires != 0 && now >= c.Expires {
		return ErrExpiredToken
	}
	return nil
}

// Allows reports whether a caller has a permission for at least some names. Like the following methods, it
// looks only at bindings. It ignores the mode, and does not check the credential.
func (rs *Rules) Allows(c *Caller, permission Permission) bool {
	return rs.anyGrant(c, permission, func(patterns []string) bool { return len(patterns) > 0 })
}

// AllowsName reports whether a caller has a permission for the name of a definition, event or queue.
func (rs *Rules) AllowsName(c *Caller, permission Permission, name string) bool {
	if permission == TaskWork {
		return rs.allowsQueue(c, name)
	}
	return rs.anyGrant(c, permission, func(patterns []string) bool { return MatchAny(patterns, name) })
}

// AllowsAll reports whether a caller has a permission without a restriction by patterns.
func (rs *Rules) AllowsAll(c *Caller, permission Permission) bool {
	return rs.anyGrant(c, permission, func(patterns []string) bool { return slices.Contains(patterns, Everything) })
}

func (rs *Rules) anyGrant(c *Caller, permission Permission, accepts func(patterns []string) bool) bool {
	if c.Subject == Root || accepts(rs.grants[grantKey{c.Subject, permission}]) {
		return true
	}
	for _, group := range c.Groups {
		if accepts(rs.grants[grantKey{group, permission}]) {
			return true
		}
	}
	return false
}

// Patterns returns the sorted patterns for which a caller has a permission. The result is empty without the
// permission, and only Everything without a restriction. To match queues, use QueuePatterns instead.
func (rs *Rules) Patterns(c *Caller, permission Permission) []string {
	if rs.AllowsAll(c, permission) {
		return []string{Everything}
	}
	patterns := slices.Clone(rs.grants[grantKey{c.Subject, permission}])
	for _, group := range c.Groups {
		patterns = append(patterns, rs.grants[grantKey{group, permission}]...)
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// Account returns the account of the namespace with a name.
func (rs *Rules) Account(name string) (Account, bool) {
	return find(rs.Accounts, func(a Account) bool { return a.Name == name })
}

// Token returns the token with an id.
func (rs *Rules) Token(id TokenID) (Token, bool) {
	return find(rs.Tokens, func(t Token) bool { return t.ID == id })
}

// Provider returns the identity provider with a name.
func (rs *Rules) Provider(name string) (Provider, bool) {
	return find(rs.Providers, func(x Provider) bool { return x.Name == name })
}

func find[T any](list []T, matches func(T) bool) (found T, ok bool) {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return list[i], true
	}
	return found, false
}
