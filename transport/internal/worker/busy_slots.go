package worker

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// busySlots returns fsm.SlotSpec.Busy for a worker that reconnects. It counts the steps that the worker still runs, but
// not its functions, because a function that waits has no slot. It omits the leases that this node does not know yet.
func busySlots(ctx context.Context, n *node.Node, h *apiv1.Hello) int {
	if len(h.Held) == 0 {
		return 0
	}
	v, _ := n.Gate.Stale(ctx)
	busy := len(h.Local)
	for _, l := range h.Held {
		if id, err := fsm.ParseID(l.TaskId); err == nil && v.IsLeasedStep(id) {
			busy++
		}
	}
	return busy
}
