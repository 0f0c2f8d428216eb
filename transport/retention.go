package transport

import (
	"context"
	"errors"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// retention serves RetentionService.
type retention struct{ s *Node }

// List returns the retention rules.
func (x *retention) List(ctx context.Context, req *apiv1.ListRetentionRequest) (*apiv1.ListRetentionResponse, error) {
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListRetentionResponse{MemorySeconds: int64(v.Stay() / 1000), Position: position(v).String()}
	for r := range v.Retention() {
		resp.Rules = append(resp.Rules, &apiv1.RetentionRule{Definition: r.Definition, Status: apiv1.Execution_Status(r.Status),
			AgeSeconds: int64(r.Age / 1000), Number: r.Number, Bytes: r.Bytes})
	}
	return resp, nil
}

// Set creates or replaces a rule.
func (x *retention) Set(ctx context.Context, req *apiv1.SetRetentionRequest) (*apiv1.SetRetentionResponse, error) {
	if req.Rule == nil {
		return nil, changeError(badField("rule", "required"))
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
func (x *retention) change(ctx context.Context, c *fsm.SetRetention, dry bool, requestID string) (freed HistoryUsage, at string, err error) {
	if err := x.s.gate.checkVersion(ctx, c); err != nil { // also for a dry run
		return freed, "", readError(x.s.noted(err))
	}
	v, err := x.s.view(ctx, nil)
	if err != nil {
		return freed, "", err
	}
	freed, cut, err := x.s.deps.History.Frees(v, c)
	if !dry && errors.As(err, new(*fsm.IncompleteHistoryError)) { // a shorter rule is one way to end a gap
		freed.Missing, err = 1, nil
	}
	if err != nil {
		return freed, "", changeError(x.s.noted(err))
	}
	if !dry {
		at, err = x.s.changed(ctx, requestID, c)
	}
	if at != "" && cut != nil {
		at, err = x.s.changed(ctx, "", cut)
	}
	return freed, at, err
}

// SetMemory sets how long finished executions stay in memory.
func (x *retention) SetMemory(ctx context.Context, req *apiv1.SetMemoryRequest) (*apiv1.SetMemoryResponse, error) {
	if req.Seconds != 0 && (req.Seconds < int64(fsm.MinStay/1000) || req.Seconds > int64(fsm.MaxStay/1000)) {
		return nil, changeError(badField("seconds", "must be from 1 to 86400, or 0 for the default of 300"))
	}
	at, err := x.s.changed(ctx, req.RequestId, &fsm.SetStay{For: fsm.Millis(req.Seconds * 1000)})
	return &apiv1.SetMemoryResponse{Position: at}, err
}
