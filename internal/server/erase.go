package server

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/transport"
)

// eraser adapts the node's Eraser to the API.
type eraser struct{ *cluster.Eraser }

// Await implements transport.Eraser.
func (e eraser) Await(ctx context.Context, index uint64, wait time.Duration) (nodes []transport.NodeErasure) {
	for _, n := range e.Eraser.Await(ctx, index, wait) {
		nodes = append(nodes, transport.NodeErasure{
			Node: n.Node, Name: nameOf(n.Node), ClientAddr: n.ClientAddr, Unreachable: n.Unreachable, Done: n.Done,
			Error: n.Error, Warnings: n.Warnings, ErasedUntil: n.ErasedUntil, OldDirectories: n.OldDirectories,
		})
	}
	return nodes
}
