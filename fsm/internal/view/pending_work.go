package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The methods in this file serve the scheduler. They cover all namespaces, and return scoped names.

// Ready gives the ready count of every queue that has any, for a scheduler that takes over.
//
//go:noinline
func (v View) Ready() iter.Seq[command.QueueReady] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.QueueReady) bool) bool {
		for _, q := range s.Queues.All() {
			if r := apply.ScopedReady(s, q); r.Ready > 0 && !yield(r) {
				return false
			}
		}
		return true
	})
}

// Permits gives the free permits of every type that has a limit.
//
//go:noinline
func (v View) Permits() iter.Seq[command.LimitFree] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.LimitFree) bool) bool {
		for _, t := range s.TaskTypes.All() {
			if p := apply.ScopedPermits(s, t.Name); p.Free >= 0 && !yield(p) {
				return false
			}
		}
		return true
	})
}

// PolicyBacklogs returns the queues that have QueueReady.PolicyBacklog set, even if no task can be leased.
//
//go:noinline
func (v View) PolicyBacklogs() iter.Seq[command.QueueReady] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.QueueReady) bool) bool {
		for _, q := range s.Queues.All() {
			if dispatch.HasPolicyBacklog(s, q) && !yield(apply.ScopedReady(s, q)) {
				return false
			}
		}
		return true
	})
}

// NextDue is when an entry with work to spend is needed next, for a timer or because executions
// leave State; 0 when none is.
//
//go:noinline
func (v View) NextDue() types.Millis { return apply.NextDue(StateOf(v)) }

// More reports whether background work is left that an entry should carry on.
func (v View) More() bool {
	at := v.NextDue()
	return apply.HasAgenda(StateOf(v)) || at != 0 && at <= v.Time()
}

// DueHints names queues of the delayed tasks that come due next.
//
//go:noinline
func (v View) DueHints() []command.Queue {
	return apply.DueHints(StateOf(v))
}

// DefinitionHints gives what can become ready when each registered version starts.
//
//go:noinline
func (v View) DefinitionHints() iter.Seq[command.DefinitionHint] {
	return inAllNamespaces(v, func(s *state.State, yield func(command.DefinitionHint) bool) bool {
		for k, d := range s.Definitions.All() {
			p, _ := s.Plans.Get(d.Plan)
			if !yield(deploy.DefinitionHint(s, k, p.Compiled.Reach)) {
				return false
			}
		}
		return true
	})
}
