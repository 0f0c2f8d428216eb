package access

import (
	"slices"
	"strconv"
	"strings"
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
}

// Deny returns the error for a caller that lacks a permission. The name may be empty.
func (rs *Rules) Deny(c *Caller, permission Permission, name string) *DeniedError {
	return &DeniedError{Subject: c.Subject, Token: c.Token, Permission: permission, Name: name, Patterns: rs.Patterns(c, permission)}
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
