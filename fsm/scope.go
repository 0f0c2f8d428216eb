package fsm

import "github.com/pawlhq/pawl/fsm/types"

// These functions are generic, so aliases.go cannot export them.

// Scope returns the form in which a component that serves all namespaces stores a name; see types.Scope.
func Scope[S ~string](n Namespace, name S) S { return types.Scope(n, name) }

// Unscope reverses Scope.
func Unscope[S ~string](scoped S) (Namespace, S) { return types.Unscope(scoped) }

// ScopeAll applies Scope to a list. It does not change the list, but may return it.
func ScopeAll[S ~string](n Namespace, names []S) []S { return types.ScopeAll(n, names) }

// UnscopeAll returns the plain form of those scoped names that belong to a namespace.
func UnscopeAll[S ~string](n Namespace, scoped []S) []S { return types.UnscopeAll(n, scoped) }
