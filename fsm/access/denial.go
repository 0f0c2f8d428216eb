package access

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/types"
)

// DeniedError is the refusal of a call by an authenticated caller. It names the missing permission.
type DeniedError struct {
	Subject    Subject
	Token      TokenID
	Permission Permission
	// Name is the definition, event or queue of the call, if the permission takes patterns.
	Name string
	// Patterns are the names for which the caller does have the permission.
	Patterns []string
	// Namespace is the name of the call's namespace. It is empty for the default one.
	Namespace string
}

// Deny returns the error for a caller that lacks a permission. The name may be empty.
func (rs *Rules) Deny(c *Caller, permission Permission, name string) *DeniedError {
	e := &DeniedError{Subject: c.Subject, Token: c.Token, Permission: permission, Name: name, Patterns: rs.Patterns(c, permission)}
	if rs.Namespace.Number != types.DefaultNamespace && !permission.IsOfCluster() {
		e.Namespace = rs.Namespace.Name
	}
	return e
}

func (e *DeniedError) Error() string {
	text := string(e.Subject)
	if e.Token != 0 {
		text += " (token " + e.Token.String() + ")"
	}
	text += " lacks the permission " + string(e.Permission)
	if e.Name != "" {
		text += " for " + strconv.Quote(e.Name)
	}
	if e.Namespace != "" {
		text += " in the namespace " + e.Namespace
	}
	if owner := e.Subject.AccountNamespace(); owner != types.DefaultNamespaceName && (e.Namespace != owner || e.Permission.IsOfCluster()) {
		return text + "; this account has permissions only in the namespace " + owner
	}
	if len(e.Patterns) > 0 {
		text += "; it has the permission only for " + strings.Join(e.Patterns, ", ")
		if e.Permission == TaskWork {
			text += buildPatternHint(e.Patterns, e.Name)
		}
		return text
	}
	for _, r := range BuiltInRoles() {
		if slices.Contains(r.Permissions, e.Permission) {
			return text + "; the role " + r.Name + " has it"
		}
	}
	return text
}
