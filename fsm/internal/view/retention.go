package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Retention returns the rules, ordered by definition and status. Executions without a rule are retained for 30
// days.
//
//go:noinline
func (v View) Retention() iter.Seq[state.RetentionRule] {
	return func(yield func(state.RetentionRule) bool) {
		for k, r := range StateOf(v).Retention.All() {
			if r.Rule && !yield(state.RetentionRule{Definition: k.Definition, Status: k.Status, Retain: r.Retain}) {
				return
			}
		}
	}
}

// RetentionOf returns the most specific rule for executions of a definition that finished with a status.
//
//go:noinline
func (v View) RetentionOf(definition string, status types.Status) state.RetentionRule {
	return StateOf(v).RetentionOf(definition, status)
}

// Retain previews a rule change in the overlay, and expires the rule's executions up to cut.
func (x *Shelf) Retain(c *command.SetRetention, cut types.Micros) *command.Rejection {
	if rej := command.ValidateBody(c); rej != nil {
		return rej
	}
	_, rej := archive.SetRetention(StateOf(x.view), c)
	archive.AdvanceCutoff(StateOf(x.view), state.RetentionKey{Definition: c.Definition, Status: c.Status}, cut)
	return rej
}

// Expiry returns the expiry cutoffs of the View.
//
//go:noinline
func (v View) Expiry() archive.Expiry {
	return archive.CurrentExpiry(StateOf(v))
}

// Stay returns how long finished executions stay in State.
//
//go:noinline
func (v View) Stay() types.Millis { return StateOf(v).StayTime() }
