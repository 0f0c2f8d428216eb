package transport

import (
	"context"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

var parkedActions = map[apiv1.ResolveParkedRequest_Action]fsm.ParkedAction{
	apiv1.ResolveParkedRequest_RESUME: fsm.ResumeParked, apiv1.ResolveParkedRequest_FAIL: fsm.FailParked, apiv1.ResolveParkedRequest_COMPLETE: fsm.CompleteParked,
}

// ResolveParked resumes, fails or completes parked calls.
func (t *tasks) ResolveParked(ctx context.Context, req *apiv1.ResolveParkedRequest) (_ *apiv1.ResolveParkedResponse, err error) {
	c := &fsm.ResolveParked{
		Action: parkedActions[req.Action], Step: req.Step, Definition: req.Definition, Ref: req.Ref, Result: payload(req.Result), Reason: req.Reason,
		NewWork: req.NewWork, SameAs: req.SameAs,
	}
	if req.ExecutionId != "" {
		if c.Exec, err = execID("executionId", req.ExecutionId); err != nil {
			return nil, changeError(err)
		}
		if c.Exec.IsZero() { // It must not count as an omitted filter.
			return nil, changeError(notFound("execution", req.ExecutionId))
		}
	}
	if req.DryRun {
		return t.countParked(ctx, c)
	}
	out, err := t.s.change(ctx, req.RequestId, c)
	if err != nil {
		return nil, err
	}
	return &apiv1.ResolveParkedResponse{Count: uint32(out.Result.Version), Position: out.Position.String()}, nil //nolint:gosec // a count
}

// countParked is the dry run of ResolveParked.
func (t *tasks) countParked(ctx context.Context, c *fsm.ResolveParked) (*apiv1.ResolveParkedResponse, error) {
	command, err := t.s.gate.command(ctx, proposal{body: c})
	if err != nil {
		return nil, readError(t.s.noted(clientFields(err)))
	}
	v, err := t.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	count, rej := v.CountParked(c)
	if rej != nil {
		return nil, readError(rej)
	}
	if _, err := v.Prove(command, func(x *def.Schema, result []byte) ([]fsm.Problem, error) {
		return t.s.deps.Schemas.Check(ctx, x, result)
	}); err != nil {
		return nil, readError(t.s.noted(err))
	}
	return &apiv1.ResolveParkedResponse{Count: uint32(count), Position: position(v).String()}, nil //nolint:gosec // a count
}

// failureReport is a FailReport or a FailTaskRequest.
type failureReport interface {
	GetTerminal() bool
	GetCodeMismatch() bool
	GetUnusableResult() bool
	GetOutput() string
}

// unusableResult returns the value of fsm.FailTask.UnusableResult. It is false while older nodes cannot read the field.
func (n *Node) unusableResult(f failureReport) bool {
	if !f.GetCodeMismatch() || !f.GetUnusableResult() && !describesUnusableResult(f) {
		return false
	}
	v, _ := n.gate.Stale()
	return v.Index() > 0 && v.Version() >= fsm.Repairs
}

// describesUnusableResult recognizes the code mismatch with which the SDKs of version 0.4.0 reject a result. User code
// cannot report a mismatch, so these prefixes always come from an SDK.
func describesUnusableResult(f failureReport) bool {
	output := []byte(f.GetOutput())
	if !f.GetTerminal() || expr.Check(output) != nil {
		return false
	}
	object, _ := expr.Get(output, "error")
	value, _ := expr.Get(object, "message")
	message, _ := expr.Unquote(value)
	return strings.HasPrefix(message, "output: ") || strings.HasPrefix(message, "result of the inline step ")
}
