package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// In returns the View of another namespace at the same index. It is empty if the namespace does not exist.
//
//go:noinline
func (v View) In(n types.Namespace) View {
	if v.of == nil {
		return v
	}
	return View{StateOf(v).In(n)}
}

// Namespace returns the namespace whose names and executions the View shows.
//
//go:noinline
func (v View) Namespace() types.Namespace { return StateOf(v).Namespace }

// NamespaceInfo describes the namespace of the View. A deleted one has only its name and number.
//
//go:noinline
func (v View) NamespaceInfo() access.NamespaceInfo {
	r, _ := StateOf(v).NamespaceRow(v.Namespace())
	return r.NamespaceInfo
}

// EachNamespace returns a View of every namespace, starting with the default one.
//
//go:noinline
func (v View) EachNamespace() iter.Seq[View] {
	return func(yield func(View) bool) {
		for _, x := range StateOf(v).AllNamespaces() {
			if !yield(v.In(x.Namespace)) {
				return
			}
		}
	}
}

// OpenExecutions returns the number of executions that count against the quota of the namespace.
//
//go:noinline
func (v View) OpenExecutions() int { return StateOf(v).OpenExecutions() }

// CheckNamespaceIsEmpty rejects the deletion of the View's namespace, which has so many archived executions.
//
//go:noinline
func (v View) CheckNamespaceIsEmpty(archived int) *command.Rejection {
	return admin.CheckNamespaceIsEmpty(StateOf(v), archived)
}

// inAllNamespaces joins the items of all namespaces. each returns false if yield has.
func inAllNamespaces[T any](v View, each func(s *state.State, yield func(T) bool) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for own := range v.EachNamespace() {
			if !each(StateOf(own), yield) {
				return
			}
		}
	}
}

// CheckNamespaceChange returns the rejection that a command which manages a namespace would get.
//
//go:noinline
func (x *Shelf) CheckNamespaceChange(b command.Body) *command.Rejection {
	_, rej := apply.DoCommand(StateOf(x.view), b)
	return rej
}
