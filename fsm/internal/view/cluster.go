package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// Members returns the desired members and the most recently removed nodes, in id order. It is empty until the first
// leader at Version2 has recorded the members.
//
//go:noinline
func (v View) Members() iter.Seq[command.Member] {
	return func(yield func(command.Member) bool) {
		for _, m := range StateOf(v).Members.All() {
			if !yield(m) {
				return
			}
		}
	}
}

// Member returns the member with an id.
//
//go:noinline
func (v View) Member(id types.NodeID) (command.Member, bool) { return StateOf(v).Members.Get(id) }

// ClusterSize returns the desired number of voters, or 0 if it has not been set since the cluster was created or restored.
//
//go:noinline
func (v View) ClusterSize() int { return int(StateOf(v).ClusterSize) }

// TracingStatus returns the status as of the View.
//
//go:noinline
func (v View) TracingStatus() stream.TracingStatus { return stream.TracingStatusOf(StateOf(v)) }
