package admin

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// MaxBindings limits the bindings of a cluster.
const MaxBindings = 10_000

// PutRole creates or replaces a custom role.
func PutRole(s *state.State, c *command.PutRole) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	r := c.Role
	r.Permissions = sortedSet(r.Permissions)
	old, known := s.Roles.Get(r.Name)
	switch {
	case !known && s.Roles.Len() >= command.MaxRoles:
		return command.Result{}, state.RegistryFull(command.MaxRoles, "roles")
	case known && old.Description == r.Description && slices.Equal(old.Permissions, r.Permissions):
		return command.Result{Repeated: true}, nil
	}
	if p, unrestricted := r.WithoutPatterns(); unrestricted {
		for _, b := range s.Bindings.All() {
			if b.Role == r.Name && len(b.Patterns) > 0 {
				return command.Result{}, command.Reject(command.Conflict, "role ", command.Quote(r.Name), " cannot get the permission ", string(p), ", which takes no patterns: ",
					string(b.Subject), " has the role with patterns")
			}
		}
	}
	s.Roles.Put(r.Name, r)
	return rulesChanged(s)
}

// DeleteRole deletes a custom role and its bindings.
func DeleteRole(s *state.State, c *command.DeleteRole) (command.Result, *command.Rejection) {
	if !s.Roles.Drop(c.Name) {
		return command.Result{}, noRole(s, c.Name)
	}
	dropWhere(s, s.Bindings.Rows, func(b *access.Binding) bool { return b.Role == c.Name })
	return rulesChanged(s)
}

// RoleNamed returns the built-in or custom role with a name.
func RoleNamed(s *state.State, name string) (access.Role, bool) {
	if r, ok := access.BuiltInRole(name); ok {
		return r, true
	}
	return s.Roles.Get(name)
}

func noRole(s *state.State, name string) *command.Rejection {
	var names []string
	for _, r := range slices.Concat(access.BuiltInRoles(), CollectValues(s.Roles.All())) {
		names = append(names, r.Name)
	}
	return state.NotFound("role ", command.Quote(name), " not found; the roles are ", command.Truncate(strings.Join(names, ", ")))
}

// PutBinding grants a role to a subject. It replaces the patterns of an existing binding, or extends them if c.Add is
// set.
func PutBinding(s *state.State, c *command.PutBinding) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	b, rej := storedBinding(s, c.Binding)
	if rej != nil {
		return command.Result{}, rej
	}
	old, known := s.Bindings.Get(state.KeyOfBinding(&b))
	switch {
	case !known || !c.Add:
	case len(old.Patterns) == 0 || len(b.Patterns) == 0:
		b.Patterns = nil
	default:
		b.Patterns = slices.Concat(old.Patterns, b.Patterns)
	}
	if known && slices.Equal(old.Patterns, sortedSet(b.Patterns)) {
		return command.Result{Repeated: true}, nil
	}
	if rej := bind(s, b); rej != nil {
		return command.Result{}, rej
	}
	return rulesChanged(s)
}

// bind stores a binding. Its subject and role must exist, or their later creation would activate it unnoticed.
func bind(s *state.State, b access.Binding) *command.Rejection {
	b.Patterns = sortedSet(b.Patterns)
	if rej := command.FirstRejection(CheckSubjectExists(s, b.Subject), command.CheckPatterns(b.Patterns)); rej != nil {
		return rej
	}
	role, ok := RoleNamed(s, b.Role)
	if !ok {
		return noRole(s, b.Role)
	}
	if p, unrestricted := role.WithoutPatterns(); unrestricted && len(b.Patterns) > 0 {
		return command.BadField("patterns", "cannot restrict role ", command.Quote(b.Role), ", which has the permission ", string(p),
			"; patterns apply only to execution.start, event.publish and task.work")
	}
	key := state.KeyOfBinding(&b)
	if _, known := s.Bindings.Get(key); !known && s.Bindings.Len() >= MaxBindings {
		return state.RegistryFull(MaxBindings, "bindings")
	}
	s.Bindings.Put(key, b)
	return nil
}

// DeleteBinding removes the given patterns from a binding. It deletes the binding if none are given or none remain.
func DeleteBinding(s *state.State, c *command.DeleteBinding) (command.Result, *command.Rejection) {
	stored, rej := storedBinding(s, c.Binding)
	if rej != nil {
		return command.Result{}, rej
	}
	key, removed := state.KeyOfBinding(&stored), c.Binding.Patterns
	b, ok := s.Bindings.Get(key)
	switch {
	case !ok:
		return command.Result{}, state.NotFound(string(key.Subject), " does not have the role ", command.Quote(key.Role))
	case len(removed) > 0 && len(b.Patterns) == 0:
		return command.Result{}, command.Reject(command.Conflict, string(key.Subject), " has the role ", command.Quote(key.Role), " for all names, so single names cannot be removed")
	}
	left := slices.DeleteFunc(slices.Clone(b.Patterns), func(p string) bool { return slices.Contains(removed, p) })
	switch {
	case len(removed) == 0 || len(left) == 0: // a binding without patterns would allow everything
		s.Bindings.Drop(key)
	case len(left) == len(b.Patterns):
		return command.Result{}, state.NotFound(string(key.Subject), " does not have the role ", command.Quote(key.Role), " for ", command.Truncate(strings.Join(removed, ", ")))
	default:
		b.Patterns = left
		s.Bindings.Put(key, b)
	}
	return rulesChanged(s)
}

func sortedSet[T cmp.Ordered](list []T) []T {
	list = slices.Clone(list)
	slices.Sort(list)
	return slices.Compact(list)
}
