package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/store"
)

// Limits of roles and bindings.
const (
	// MaxRoles limits the custom roles of a cluster.
	MaxRoles = 200
	// MaxBindings limits the bindings of a cluster.
	MaxBindings = 10_000
	// MaxPatterns limits the patterns of one binding. Each report of a restricted worker carries them.
	MaxPatterns = 100
)

// PutRole creates or replaces a custom role.
type PutRole struct{ Role access.Role }

// DeleteRole deletes a custom role with its bindings.
type DeleteRole struct{ Name string }

// PutBinding grants a role to a subject, and replaces the patterns of an existing binding.
type PutBinding struct {
	Binding access.Binding
	// Add keeps the patterns of an existing binding too. A binding without patterns stays unrestricted.
	Add bool
}

// DeleteBinding removes a role from a subject. With patterns, it removes only those, and deletes the binding
// if none is left.
type DeleteBinding struct{ Binding access.Binding }

type bindingKey struct {
	namespace access.Namespace
	subject   access.Subject
	role      string
}

func keyOfBinding(b *access.Binding) bindingKey { return bindingKey{b.Namespace, b.Subject, b.Role} }

func compareBinding(a, b bindingKey) int {
	return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.subject, b.subject), cmp.Compare(a.role, b.role))
}

func roleFields(f *store.Codec, r *access.Role) {
	store.Str(f, 1, &r.Name)
	store.Str(f, 2, &r.Description)
	store.Each(f, 3, &r.Permissions, store.Str)
}

func roleRowFields(f *store.Codec, name *string, r *access.Role) {
	if roleFields(f, r); f.Reading() {
		*name = r.Name
	}
}

func bindingFields(f *store.Codec, b *access.Binding) {
	store.Num(f, 1, &b.Namespace)
	store.Str(f, 2, &b.Subject)
	store.Str(f, 3, &b.Role)
	store.Each(f, 4, &b.Patterns, store.Str)
}

func bindingRowFields(f *store.Codec, k *bindingKey, b *access.Binding) {
	if bindingFields(f, b); f.Reading() {
		*k = keyOfBinding(b)
	}
}

func (c *PutRole) auditTarget() string { return join(c.Role.Name, ": ", joinTexts(c.Role.Permissions)) }

func (c *PutRole) fields(f *store.Codec) { roleFields(f, &c.Role) }

func (c *DeleteRole) auditTarget() string { return c.Name }

func (c *DeleteRole) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }

func (c *DeleteBinding) auditTarget() string { return bindingTarget(&c.Binding) }

func (c *DeleteBinding) fields(f *store.Codec) { bindingFields(f, &c.Binding) }

func (c *PutBinding) auditTarget() string { return bindingTarget(&c.Binding) }

func (c *PutBinding) fields(f *store.Codec) {
	f.Message(1, func(f *store.Codec) { bindingFields(f, &c.Binding) })
	f.Flag(2, &c.Add)
}

func (c *DeleteRole) validate() *Rejection {
	return first(checkName("name", c.Name, true), checkCustomRole(c.Name))
}
func (c *PutBinding) validate() *Rejection    { return checkBinding(&c.Binding) }
func (c *DeleteBinding) validate() *Rejection { return checkBinding(&c.Binding) }

func (c *PutRole) validate() *Rejection {
	r, known := &c.Role, access.Permissions()
	var names []string
	for _, p := range known {
		names = append(names, string(p))
	}
	for _, p := range r.Permissions {
		if !slices.Contains(known, p) {
			return badField("permissions", quote(cut(string(p))), " is not a permission; the permissions are ", strings.Join(names, ", "))
		}
	}
	if len(r.Permissions) == 0 {
		return badField("permissions", "needs at least one of ", strings.Join(names, ", "))
	}
	return first(checkAccessName("name", r.Name), checkCustomRole(r.Name), checkDescription(r.Description))
}

func checkCustomRole(name string) *Rejection {
	if _, builtIn := access.BuiltInRole(name); builtIn {
		return badField("name", quote(name), " is a built-in role, which cannot be changed or deleted")
	}
	return nil
}

func checkBinding(b *access.Binding) *Rejection {
	if rej := checkName("subject", string(b.Subject), true); rej != nil {
		return rej
	}
	if !b.Subject.Bindable() {
		return badField("subject", "is ", quote(string(b.Subject)), "; it must be account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME")
	}
	return first(checkNamespace(b.Namespace), checkName("role", b.Role, true), checkPatterns(b.Patterns))
}

func checkPatterns(patterns []string) *Rejection {
	if len(patterns) > MaxPatterns {
		return tooMany("patterns", len(patterns), MaxPatterns)
	}
	for _, p := range patterns {
		if rej := checkName("patterns", p, true); rej != nil {
			return rej
		}
		if p[0] == '$' {
			return badField("patterns", quote(p), " must not start with $, which marks the server's own queues")
		}
	}
	return nil
}

func (s *State) doPutRole(c *PutRole) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	r := c.Role
	r.Permissions = sortedSet(r.Permissions)
	old, known := s.roles.Get(r.Name)
	switch {
	case !known && s.roles.Len() >= MaxRoles:
		return Result{}, crowded(MaxRoles, "roles")
	case known && old.Description == r.Description && slices.Equal(old.Permissions, r.Permissions):
		return Result{Repeated: true}, nil
	}
	if p, unrestricted := r.WithoutPatterns(); unrestricted {
		for _, b := range s.bindings.All() {
			if b.Role == r.Name && len(b.Patterns) > 0 {
				return Result{}, reject(Conflict, "role ", quote(r.Name), " cannot get the permission ", string(p), ", which takes no patterns: ",
					string(b.Subject), " has the role with patterns")
			}
		}
	}
	s.roles.Put(r.Name, r)
	return s.rulesChanged()
}

func sortedSet[T cmp.Ordered](list []T) []T {
	list = slices.Clone(list)
	slices.Sort(list)
	return slices.Compact(list)
}

func (s *State) doDeleteRole(c *DeleteRole) (Result, *Rejection) {
	if !s.roles.Drop(c.Name) {
		return Result{}, s.noRole(c.Name)
	}
	dropWhere(s, s.bindings.Rows, func(b *access.Binding) bool { return b.Role == c.Name })
	return s.rulesChanged()
}

func (s *State) roleNamed(name string) (access.Role, bool) {
	if r, ok := access.BuiltInRole(name); ok {
		return r, true
	}
	return s.roles.Get(name)
}

func (s *State) noRole(name string) *Rejection {
	var names []string
	for _, r := range slices.Concat(access.BuiltInRoles(), values(s.roles.All())) {
		names = append(names, r.Name)
	}
	return notFound("role ", quote(name), " not found; the roles are ", cut(strings.Join(names, ", ")))
}

func (s *State) doPutBinding(c *PutBinding) (Result, *Rejection) {
	if rej := s.needsKey(); rej != nil {
		return Result{}, rej
	}
	b := c.Binding
	old, known := s.bindings.Get(keyOfBinding(&b))
	switch {
	case !known || !c.Add:
	case len(old.Patterns) == 0 || len(b.Patterns) == 0:
		b.Patterns = nil
	default:
		b.Patterns = slices.Concat(old.Patterns, b.Patterns)
	}
	if known && slices.Equal(old.Patterns, sortedSet(b.Patterns)) {
		return Result{Repeated: true}, nil
	}
	if rej := s.bind(b); rej != nil {
		return Result{}, rej
	}
	return s.rulesChanged()
}

// bind stores a binding. Its subject and role must exist, or their later creation would activate it unnoticed.
func (s *State) bind(b access.Binding) *Rejection {
	b.Patterns = sortedSet(b.Patterns)
	if rej := first(s.checkSubjectExists(b.Subject), checkPatterns(b.Patterns)); rej != nil {
		return rej
	}
	role, ok := s.roleNamed(b.Role)
	if !ok {
		return s.noRole(b.Role)
	}
	if p, unrestricted := role.WithoutPatterns(); unrestricted && len(b.Patterns) > 0 {
		return badField("patterns", "cannot restrict role ", quote(b.Role), ", which has the permission ", string(p),
			"; patterns apply only to execution.start, event.publish and task.work")
	}
	key := keyOfBinding(&b)
	if _, known := s.bindings.Get(key); !known && s.bindings.Len() >= MaxBindings {
		return crowded(MaxBindings, "bindings")
	}
	s.bindings.Put(key, b)
	return nil
}

func (s *State) doDeleteBinding(c *DeleteBinding) (Result, *Rejection) {
	key, removed := keyOfBinding(&c.Binding), c.Binding.Patterns
	b, ok := s.bindings.Get(key)
	switch {
	case !ok:
		return Result{}, notFound(string(key.subject), " does not have the role ", quote(key.role))
	case len(removed) > 0 && len(b.Patterns) == 0:
		return Result{}, reject(Conflict, string(key.subject), " has the role ", quote(key.role), " for all names, so single names cannot be removed")
	}
	left := slices.DeleteFunc(slices.Clone(b.Patterns), func(p string) bool { return slices.Contains(removed, p) })
	switch {
	case len(removed) == 0 || len(left) == 0: // a binding without patterns would allow everything
		s.bindings.Drop(key)
	case len(left) == len(b.Patterns):
		return Result{}, notFound(string(key.subject), " does not have the role ", quote(key.role), " for ", cut(strings.Join(removed, ", ")))
	default:
		b.Patterns = left
		s.bindings.Put(key, b)
	}
	return s.rulesChanged()
}
