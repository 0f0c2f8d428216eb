package service

import (
	"context"
	"errors"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// retention serves RetentionService.
type retention struct{ node *node.Node }

// List returns the retention rules.
func (x *retention) List(ctx context.Context, req *apiv1.ListRetentionRequest) (*apiv1.ListRetentionResponse, error) {
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListRetentionResponse{MemorySeconds: int64(v.Stay() / 1000), Position: wire.Position(v).String()}
	for r := range v.Retention() {
		resp.Rules = append(resp.Rules, &apiv1.RetentionRule{Definition: r.Definition, Status: apiv1.Execution_Status(r.Status),
			AgeSeconds: int64(r.Age / 1000), Number: r.Number, Bytes: r.Bytes})
	}
	return resp, nil
}

// Set creates or replaces a rule.
func (x *retention) Set(ctx context.Context, req *apiv1.SetRetentionRequest) (*apiv1.SetRetentionResponse, error) {
	if req.Rule == nil {
		return nil, wire.ChangeError(wire.BadField("rule", "required"))
	}
	r := req.Rule
	age := fsm.Millis(seconds(r.AgeSeconds).Milliseconds())
	c := &fsm.SetRetention{Definition: r.Definition, Status: statusOf(r.Status), Retain: fsm.Retain{Age: age, Number: r.Number, Bytes: r.Bytes}}
	freed, at, err := x.change(ctx, c, req.DryRun, req.RequestId)
	if err != nil {
		return nil, err
	}
	return &apiv1.SetRetentionResponse{Executions: freed.Executions, Bytes: freed.Bytes, Position: at, Incomplete: freed.Missing > 0}, nil
}

// statusOf converts a status, and clamps it so that the state machine can reject an invalid value.
func statusOf(s apiv1.Execution_Status) fsm.Status { return fsm.Status(max(0, min(s, 255))) }

// Remove deletes a rule.
func (x *retention) Remove(ctx context.Context, req *apiv1.RemoveRetentionRequest) (*apiv1.RemoveRetentionResponse, error) {
	c := &fsm.SetRetention{Definition: req.Definition, Status: statusOf(req.Status), Remove: true}
	freed, at, err := x.change(ctx, c, req.DryRun, req.RequestId)
	if err != nil {
		return nil, err
	}
	return &apiv1.RemoveRetentionResponse{Executions: freed.Executions, Bytes: freed.Bytes, Position: at, Incomplete: freed.Missing > 0}, nil
}

// change computes the history that a rule change expires, and applies the change unless this is a dry run.
func (x *retention) change(ctx context.Context, c *fsm.SetRetention, dry bool, requestID string) (freed node.HistoryUsage, at string, err error) {
	if err := x.node.Gate.CheckVersion(ctx, c); err != nil { // also for a dry run
		return freed, "", wire.ReadError(x.node.LogInternal(err))
	}
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return freed, "", err
	}
	freed, cut, err := x.node.Deps.History.Frees(v, c)
	if !dry && errors.As(err, new(*fsm.IncompleteHistoryError)) { // a shorter rule is one way to end a gap
		freed.Missing, err = 1, nil
	}
	if err != nil {
		return freed, "", wire.ChangeError(x.node.LogInternal(err))
	}
	if !dry {
		at, err = changed(ctx, x.node, requestID, c)
	}
	if at != "" && cut != nil {
		at, err = changed(ctx, x.node, "", cut)
	}
	return freed, at, err
}

// SetMemory sets how long finished executions stay in memory.
func (x *retention) SetMemory(ctx context.Context, req *apiv1.SetMemoryRequest) (*apiv1.SetMemoryResponse, error) {
	if req.Seconds != 0 && (req.Seconds < int64(fsm.MinStay/1000) || req.Seconds > int64(fsm.MaxStay/1000)) {
		return nil, wire.ChangeError(wire.BadField("seconds", "must be from 1 to 86400, or 0 for the default of 300"))
	}
	at, err := changed(ctx, x.node, req.RequestId, &fsm.SetStay{For: fsm.Millis(req.Seconds * 1000)})
	return &apiv1.SetMemoryResponse{Position: at}, err
}

// eraseWaitMillis is how long one Erase call waits. A client repeats the call to wait longer.
const eraseWaitMillis = 25_000

// eraseAction names an erasure in the audit log.
const eraseAction = "execution.erase"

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
	for _, n := range x.node.Deps.Eraser.Await(ctx, at.Index, wire.PollTimeout(ctx, eraseWaitMillis)) {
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
		return fsm.Position{}, wire.ChangeError(wire.BadField("position", "cannot be combined with dryRun"))
	case req.Position != "":
		v, err := x.node.View(ctx, nil)
		if err != nil {
			return fsm.Position{}, err
		}
		at, err := fsm.ParsePosition(req.Position)
		if now := wire.Position(v); err != nil || at.Incarnation != now.Incarnation || at.Index == 0 || at.Index > now.Index {
			return at, wire.ChangeError(wire.BadField("position", "must be empty, or the position that an earlier Erase call returned"))
		}
		// The caller may pass any committed position, so an earlier call may not have been audited.
		return at, x.node.AuditRepeated(ctx, eraseAction, req.Position)
	}
	v, err := x.node.View(ctx, nil) // Without a leader, a dry run fails as the erasure would.
	if err != nil || req.DryRun {
		return fsm.Position{}, err
	}
	if err := x.node.AuditRepeated(ctx, eraseAction, ""); err != nil {
		return fsm.Position{}, err
	}
	index, err := x.node.Deps.Eraser.Start(ctx)
	if err != nil {
		return fsm.Position{}, wire.ChangeError(x.node.LogInternal(err))
	}
	return fsm.Position{Incarnation: v.Incarnation(), Index: index}, nil
}
