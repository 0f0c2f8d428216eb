package transport

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// propagationTimeout is how long a change that reduces permissions waits for the other members.
	propagationTimeout = 2 * time.Second
	// propagationPoll is a fraction of the 100 ms in which members report their applied index.
	propagationPoll = 20 * time.Millisecond
)

// reduceAccess proposes a change that can reduce permissions, and waits for all members to apply it. Its
// errors are ready for the client.
func (n *Node) reduceAccess(ctx context.Context, requestID string, body fsm.Body) (*apiv1.AccessChangeResponse, error) {
	out, err := n.change(ctx, requestID, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.AccessChangeResponse{Position: out.Position.String(), PendingNodes: n.awaitMembers(ctx, out.Position.Index)}, nil
}

// awaitMembers waits until all members have applied a committed log index, and returns the names of those that
// have not. It does not wait for a member that is already known to be down.
func (n *Node) awaitMembers(ctx context.Context, index uint64) []string {
	ctx, cancel := withPropagationTimeout(ctx)
	defer cancel()
	appliedHere := n.awaitOwnNode(ctx, index)
	poll := time.NewTicker(propagationPoll)
	defer poll.Stop()
	for {
		var pending []string
		anyAlive := false
		for _, m := range n.deps.Cluster.Status().Members {
			if m.Applied < index && !(m.Self && appliedHere) {
				pending, anyAlive = append(pending, m.Name), anyAlive || m.Alive
			}
		}
		if !anyAlive {
			return pending
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return pending
		}
	}
}

// awaitOwnNode reports whether this node has applied a committed log index in time. A follower can receive the
// result of a command from the leader before it applies the entry.
func (n *Node) awaitOwnNode(ctx context.Context, index uint64) bool {
	ctx, cancel := withPropagationTimeout(ctx)
	defer cancel()
	v, _ := n.gate.Stale()
	// The error is ignored, because it also occurs after a change that revokes the caller's own permission.
	_, _ = n.gate.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: index})
	v, _ = n.gate.Stale()
	return v.Index() >= index
}

// withPropagationTimeout leaves time for the response to reach the client before the client's deadline.
func withPropagationTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, within(ctx, int32(propagationTimeout.Milliseconds())))
}
