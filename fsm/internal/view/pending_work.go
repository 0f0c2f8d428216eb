package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/types"
)

// Ready gives the ready count of every queue that has any, for a scheduler that takes over.
//
//go:noinline
func (v View) Ready() iter.Seq[command.QueueReady] {
	return func(yield func(command.QueueReady) bool) {
		for _, q := range StateOf(v).Queues.All() {
			if r := dispatch.ReadyReport(StateOf(v), q); r.Ready > 0 && !yield(r) {
				return
			}
		}
	}
}

// Permits gives the free permits of every type that has a limit.
//
//go:noinline
func (v View) Permits() iter.Seq[command.LimitFree] {
	return func(yield func(command.LimitFree) bool) {
		for _, t := range StateOf(v).TaskTypes.All() {
			if p := dispatch.TypePermits(StateOf(v), t.Name); p.Free >= 0 && !yield(p) {
				return
			}
		}
	}
}

// PolicyBacklogs returns the queues that have QueueReady.PolicyBacklog set, even if no task can be leased.
//
//go:noinline
func (v View) PolicyBacklogs() iter.Seq[command.QueueReady] {
	return func(yield func(command.QueueReady) bool) {
		for _, q := range StateOf(v).Queues.All() {
			if dispatch.HasPolicyBacklog(StateOf(v), q) && !yield(dispatch.ReadyReport(StateOf(v), q)) {
				return
			}
		}
	}
}

// NextDue is when an entry with work to spend is needed next, for a timer or because executions
// leave State; 0 when none is.
//
//go:noinline
func (v View) NextDue() types.Millis { return apply.NextDue(StateOf(v)) }

// More reports whether background work is left that an entry should carry on.
func (v View) More() bool {
	at := v.NextDue()
	return StateOf(v).Agenda.Len() > 0 || at != 0 && at <= v.Time()
}

// DueHints names queues of the delayed tasks that come due next.
//
//go:noinline
func (v View) DueHints() []command.Queue {
	return dispatch.DueHints(StateOf(v))
}

// DefinitionHints gives what can become ready when each registered version starts.
//
//go:noinline
func (v View) DefinitionHints() iter.Seq[command.DefinitionHint] {
	return func(yield func(command.DefinitionHint) bool) {
		for k, d := range StateOf(v).Definitions.All() {
			p, _ := StateOf(v).Plans.Get(d.Plan)
			if !yield(deploy.DefinitionHint(StateOf(v), k, p.Compiled.Reach)) {
				return
			}
		}
	}
}
