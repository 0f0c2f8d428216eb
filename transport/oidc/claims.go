package oidc

import (
	"slices"
	"strings"
	"unicode"

	"github.com/pawlhq/pawl/fsm/access"
)

// maxNameBytes is the state machine's limit for a name, such as a subject with its prefix.
const maxNameBytes = 255

// claims is the payload of a token, or a userinfo response.
type claims map[string]any

// find returns a claim by its name or by a dotted path, such as realm_access.roles. The name takes
// precedence, because some providers use URLs as names.
func (c claims) find(name string) any {
	if value, ok := c[name]; ok {
		return value
	}
	outer, inner, _ := strings.Cut(name, ".")
	if object, ok := c[outer].(map[string]any); ok {
		return claims(object).find(inner)
	}
	return nil
}

// groups returns the sorted groups in a provider's groups claim, which is a string or a list of strings. It
// skips names that no binding could contain.
func (c claims) groups(p *access.Provider) []access.Subject {
	value := c.find(p.GroupsClaim)
	items, isList := value.([]any)
	if !isList {
		items = []any{value}
	}
	var groups []access.Subject
	for _, item := range items {
		name, _ := item.(string)
		if group := access.GroupSubject(p.Name, name); name != "" && validName(string(group)) {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}

// displayName returns a person's email address or name. It is for display only, and never grants access.
func (c claims) displayName() string {
	for _, claim := range []string{"email", "preferred_username", "name"} {
		if name, _ := c[claim].(string); validName(name) {
			return name
		}
	}
	return ""
}

func validName(name string) bool {
	return name != "" && len(name) <= maxNameBytes && !strings.ContainsFunc(name, unicode.IsControl)
}
