package command

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of roles and bindings.
const (
	// MaxRoles limits the custom roles of a cluster.
	MaxRoles = 200
	// MaxPatterns limits the patterns of one binding. Each report of a restricted worker carries them.
	MaxPatterns = 100
)

// PutRole creates or replaces a custom role.
type PutRole struct{ Role access.Role }

func (c *PutRole) auditTarget() string { return Join(c.Role.Name, ": ", joinTexts(c.Role.Permissions)) }

func (c *PutRole) fields(f *store.Codec) { RoleFields(f, &c.Role) }

func (c *PutRole) validate() *Rejection {
	r, known := &c.Role, access.Permissions()
	var names []string
	for _, p := range known {
		names = append(names, string(p))
	}
	for _, p := range r.Permissions {
		if !slices.Contains(known, p) {
			return BadField("permissions", Quote(Truncate(string(p))), " is not a permission; the permissions are ", strings.Join(names, ", "))
		}
	}
	if len(r.Permissions) == 0 {
		return BadField("permissions", "needs at least one of ", strings.Join(names, ", "))
	}
	return FirstRejection(checkAccessName("name", r.Name), checkCustomRole(r.Name), checkDescription(r.Description))
}

// DeleteRole deletes a custom role with its bindings.
type DeleteRole struct{ Name string }

func (c *DeleteRole) auditTarget() string { return c.Name }

func (c *DeleteRole) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteRole) validate() *Rejection {
	return FirstRejection(CheckName("name", c.Name, true), checkCustomRole(c.Name))
}

// RoleFields encodes or decodes a role.
func RoleFields(f *store.Codec, r *access.Role) {
	store.Str(f, 1, &r.Name)
	store.Str(f, 2, &r.Description)
	store.Each(f, 3, &r.Permissions, store.Str)
}

func checkCustomRole(name string) *Rejection {
	if _, builtIn := access.BuiltInRole(name); builtIn {
		return BadField("name", Quote(name), " is a built-in role, which cannot be changed or deleted")
	}
	return nil
}

// PutBinding grants a role to a subject, and replaces the patterns of an existing binding.
type PutBinding struct {
	Binding access.Binding
	// Add keeps the patterns of an existing binding too. A binding without patterns stays unrestricted.
	Add bool
}

func (c *PutBinding) auditTarget() string { return BindingTarget(&c.Binding) }

func (c *PutBinding) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { BindingFields(f, &c.Binding) })
	f.Flag(2, &c.Add)
}

func (c *PutBinding) validate() *Rejection { return checkBinding(&c.Binding) }

// DeleteBinding removes a role from a subject. With patterns, it removes only those, and deletes the binding
// if none is left.
type DeleteBinding struct{ Binding access.Binding }

func (c *DeleteBinding) auditTarget() string { return BindingTarget(&c.Binding) }

func (c *DeleteBinding) fields(f *store.Codec) { BindingFields(f, &c.Binding) }

func (c *DeleteBinding) validate() *Rejection { return checkBinding(&c.Binding) }

// BindingFields encodes or decodes a role binding.
func BindingFields(f *store.Codec, b *access.Binding) {
	store.Num(f, 1, &b.Namespace)
	store.Str(f, 2, &b.Subject)
	store.Str(f, 3, &b.Role)
	store.Each(f, 4, &b.Patterns, store.Str)
}

// BindingTarget describes a role binding for the audit log, as "SUBJECT as ROLE", followed by any patterns.
func BindingTarget(b *access.Binding) string {
	if len(b.Patterns) == 0 {
		return Join(string(b.Subject), " as ", b.Role)
	}
	return Join(string(b.Subject), " as ", b.Role, " for ", joinTexts(b.Patterns))
}

func checkBinding(b *access.Binding) *Rejection {
	if rej := CheckName("subject", string(b.Subject), true); rej != nil {
		return rej
	}
	if !b.Subject.Bindable() {
		return BadField("subject", "is ", Quote(string(b.Subject)), "; it must be account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME")
	}
	return FirstRejection(checkNamespace(b.Namespace), CheckName("role", b.Role, true), CheckPatterns(b.Patterns))
}

// CheckPatterns validates the patterns of a role binding. A pattern must not start with $, which marks internal queues.
func CheckPatterns(patterns []string) *Rejection {
	if len(patterns) > MaxPatterns {
		return tooMany("patterns", len(patterns), MaxPatterns)
	}
	for _, p := range patterns {
		if rej := CheckName("patterns", p, true); rej != nil {
			return rej
		}
		if p[0] == '$' {
			return BadField("patterns", Quote(p), " must not start with $, which marks the server's own queues")
		}
	}
	return nil
}
