package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// Now returns cluster time, as this node knows it.
func (n *Node) Now() fsm.Millis { return n.parts.Clock.Now() }

// StreamWorkers returns the names of the workers that have an open stream to this node.
func (n *Node) StreamWorkers() (names []string) {
	for _, w := range n.sched.Workers() {
		if !w.Polls {
			names = append(names, w.Name)
		}
	}
	return names
}

// PostponeShortLeases keeps short leases from expiring while a test clock skips to a time. Their response
// timeouts continue to run. Leases that have ended are ignored.
func (n *Node) PostponeShortLeases(ctx context.Context, leases []fsm.Extension, until fsm.Millis) error {
	for items := range slices.Chunk(leases, fsm.MaxExtensions) {
		for _, c := range fsm.ExtendCommands(items, until) {
			if _, err := n.parts.Proposer.Propose(ctx, c); err != nil {
				return fmt.Errorf("postpone short leases: %w", err)
			}
		}
	}
	return nil
}
