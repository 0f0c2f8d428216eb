package transport

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// eraseWaitMillis is how long one Erase call waits. A client repeats the call to wait longer.
const eraseWaitMillis = 25_000

// eraseAction names an erasure in the audit log.
const eraseAction = "execution.erase"

// Eraser removes the bytes of deleted and expired executions from the disks of all members. Many
// goroutines may call it at once.
type Eraser interface {
	// Start returns a log index that is later than every deletion and expiry so far.
	Start(ctx context.Context) (index uint64, err error)
	// Await asks every member to erase up to a committed index, and returns their states when all
	// have finished or wait has passed. With index 0 it only returns the states.
	Await(ctx context.Context, index uint64, wait time.Duration) []NodeErasure
}

// NodeErasure is the state of an erasure on one member. See apiv1.NodeErasure for the fields.
type NodeErasure struct {
	Node              fsm.NodeID
	Name, ClientAddr  string
	Unreachable, Done bool
	Error             string
	Warnings          []string
	ErasedUntil       time.Time
	OldDirectories    []string
}

// Erase erases deleted and expired executions on all members.
func (x *retention) Erase(ctx context.Context, req *apiv1.EraseRequest) (*apiv1.EraseResponse, error) {
	at, err := x.erasePosition(ctx, req)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.EraseResponse{}
	if !req.DryRun {
		resp.Position = at.String()
	}
	for _, n := range x.s.deps.Eraser.Await(ctx, at.Index, within(ctx, eraseWaitMillis)) {
		node := &apiv1.NodeErasure{
			NodeId: n.Node.String(), Name: n.Name, ClientAddress: n.ClientAddr, State: apiv1.NodeErasure_RUNNING,
			Error: n.Error, Warnings: n.Warnings, OldDirectories: n.OldDirectories,
		}
		switch {
		case n.Unreachable:
			node.State = apiv1.NodeErasure_UNREACHABLE
		case n.Error != "":
			node.State = apiv1.NodeErasure_FAILED
		case n.Done:
			node.State = apiv1.NodeErasure_ERASED
		case req.DryRun:
			node.State = apiv1.NodeErasure_READY
		}
		if !n.ErasedUntil.IsZero() {
			node.ErasedUntil = timestamppb.New(n.ErasedUntil)
		}
		resp.Nodes = append(resp.Nodes, node)
	}
	return resp, nil
}

// erasePosition returns the committed position to erase up to. Its index is 0 for a dry run.
func (x *retention) erasePosition(ctx context.Context, req *apiv1.EraseRequest) (fsm.Position, error) {
	switch {
	case req.Position != "" && req.DryRun:
		return fsm.Position{}, changeError(badField("position", "cannot be combined with dryRun"))
	case req.Position != "":
		v, err := x.s.view(ctx, nil)
		if err != nil {
			return fsm.Position{}, err
		}
		at, err := fsm.ParsePosition(req.Position)
		if now := position(v); err != nil || at.Incarnation != now.Incarnation || at.Index == 0 || at.Index > now.Index {
			return at, changeError(badField("position", "must be empty, or the position that an earlier Erase call returned"))
		}
		// The caller may pass any committed position, so an earlier call may not have been audited.
		return at, x.s.auditRepeated(ctx, eraseAction, req.Position)
	}
	v, err := x.s.view(ctx, nil) // Without a leader, a dry run fails as the erasure would.
	if err != nil || req.DryRun {
		return fsm.Position{}, err
	}
	if err := x.s.auditRepeated(ctx, eraseAction, ""); err != nil {
		return fsm.Position{}, err
	}
	index, err := x.s.deps.Eraser.Start(ctx)
	if err != nil {
		return fsm.Position{}, changeError(x.s.noted(err))
	}
	return fsm.Position{Incarnation: v.Incarnation(), Index: index}, nil
}
