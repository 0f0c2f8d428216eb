package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/redact"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// tasks serves TaskService.
type tasks struct{ node *node.Node }

// Get gives one task.
func (t *tasks) Get(ctx context.Context, req *apiv1.GetTaskRequest) (*apiv1.GetTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := t.node.ViewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := t.node.Gate.RequireTask(ctx, v, id); err != nil {
		return nil, wire.ReadError(err)
	}
	if err := wire.Reserve(ctx, v.TaskSize(id)); err != nil {
		return nil, wire.ReadError(err)
	}
	info, ok := v.Task(id)
	if !ok {
		return nil, wire.ReadError(wire.NotFound("task", req.TaskId))
	}
	return &apiv1.GetTaskResponse{Task: wire.Task(&info), Position: wire.Position(v).String()}, nil
}

// Logs gives what was logged about a task.
func (t *tasks) Logs(ctx context.Context, req *apiv1.TaskLogsRequest) (*apiv1.TaskLogsResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := t.node.ViewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := t.node.Gate.RequireTask(ctx, v, id); err != nil {
		return nil, wire.ReadError(err)
	}
	if _, ok := v.Step(id); !ok {
		return nil, wire.ReadError(wire.NotFound("task", req.TaskId))
	}
	resp := &apiv1.TaskLogsResponse{Position: wire.Position(v).String()}
	for l := range v.Logs(id) {
		line := &apiv1.LogLine{Text: l.Text}
		if at := wire.Timestamp(l.At); at.IsValid() { // its writer may have counted in another unit
			line.Time = at
		}
		resp.Lines = append(resp.Lines, line)
	}
	return resp, nil
}

// Complete finishes a leased task with success.
func (t *tasks) Complete(ctx context.Context, req *apiv1.CompleteTaskRequest) (*apiv1.CompleteTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := t.report(ctx, req.RequestId, &fsm.CompleteTask{
		Task: id, Lease: fsm.Lease(req.Lease), Output: wire.Payload(req.Output), Worker: req.Worker,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.CompleteTaskResponse{Position: out.Position.String()}, nil
}

// report hands to the machine what a worker says of a leased task.
func (t *tasks) report(ctx context.Context, requestID string, body fsm.Body) (fsm.Outcome, error) {
	id, err := wire.RequestID(requestID)
	if err != nil {
		return fsm.Outcome{}, wire.ChangeError(err)
	}
	out, err := t.node.Propose(ctx, node.ByConnect, gate.Proposal{ID: id, Body: body})
	if fail, told := worker.FailureForOversizeOutput(body, err); fail != nil {
		if _, late := t.node.Change(ctx, requestID, fail); late != nil {
			return fsm.Outcome{}, late
		}
		err = told
	}
	if err != nil {
		return out, wire.ChangeError(t.node.LogInternal(wire.ClientFields(err)))
	}
	return out, nil
}

// Fail finishes a leased task without success.
func (t *tasks) Fail(ctx context.Context, req *apiv1.FailTaskRequest) (*apiv1.FailTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := t.report(ctx, req.RequestId, &fsm.FailTask{
		Task: id, Lease: fsm.Lease(req.Lease), Reason: req.Reason, Terminal: req.Terminal,
		Output: wire.Payload(req.Output), Worker: req.Worker, RetryAfter: worker.RetryAfter(t.node, req.RetryAfterMillis),
		CodeMismatch: worker.CodeMismatch(t.node, req.CodeMismatch), UnusableResult: worker.UnusableResult(t.node, req),
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.FailTaskResponse{Position: out.Position.String()}, nil
}

// Update reports from outside, without a lease.
func (t *tasks) Update(ctx context.Context, req *apiv1.UpdateTaskRequest) (*apiv1.UpdateTaskResponse, error) {
	body := &fsm.UpdateTask{
		Ref: req.Ref, Output: wire.Payload(req.Output), Reason: req.Reason, Worker: req.Worker,
		Replace: req.Replace, ExtendLease: req.ExtendLease, CallbackSeconds: req.CallbackSeconds,
	}
	var err error
	if req.TaskId != "" {
		body.Task, err = wire.ParseTaskID("taskId", req.TaskId)
	} else {
		body.Exec, err = wire.ParseExecID("executionId", req.ExecutionId)
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if body.Status, err = reported(req.Status); err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := t.node.Change(ctx, req.RequestId, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.UpdateTaskResponse{
		TaskId:   wire.TaskIDText(out.Result.Task),
		Kept:     out.Result.Task.IsZero(),
		Position: out.Position.String(),
		Ignored:  out.Result.Ignored,
	}, nil
}

// Extend starts the response clock of a leased task anew.
func (t *tasks) Extend(ctx context.Context, req *apiv1.ExtendTaskRequest) (*apiv1.ExtendTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := t.node.Change(ctx, req.RequestId, &fsm.ExtendLeases{Items: []fsm.Extension{{Task: id, Lease: fsm.Lease(req.Lease)}}})
	if err != nil {
		return nil, err
	}
	notice := out.Result.Notice(0)
	return &apiv1.ExtendTaskResponse{Position: out.Position.String(), CancelRequested: notice.CancelRequested, Dropped: notice.Dropped}, nil
}

// Poll leases tasks to a worker.
func (t *tasks) Poll(ctx context.Context, req *apiv1.PollTasksRequest) (*apiv1.PollTasksResponse, error) {
	spec, err := worker.PollSpec(req)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	got, err := worker.Poll(ctx, t.node, spec, wire.PollTimeout(ctx, req.TimeoutMillis))
	if err != nil {
		return nil, wire.ChangeError(t.node.LogInternal(err))
	}
	resp := &apiv1.PollTasksResponse{Tasks: make([]*apiv1.LeasedTask, len(got))}
	for i := range got {
		resp.Tasks[i] = &apiv1.LeasedTask{}
		wire.FillLeasedTask(resp.Tasks[i], &got[i])
	}
	return resp, nil
}

var parkedActions = map[apiv1.ResolveParkedRequest_Action]fsm.ParkedAction{
	apiv1.ResolveParkedRequest_RESUME: fsm.ResumeParked, apiv1.ResolveParkedRequest_FAIL: fsm.FailParked, apiv1.ResolveParkedRequest_COMPLETE: fsm.CompleteParked,
}

// ResolveParked resumes, fails or completes parked calls.
func (t *tasks) ResolveParked(ctx context.Context, req *apiv1.ResolveParkedRequest) (_ *apiv1.ResolveParkedResponse, err error) {
	c := &fsm.ResolveParked{
		Action: parkedActions[req.Action], Step: req.Step, Definition: req.Definition, Ref: req.Ref, Result: wire.Payload(req.Result), Reason: req.Reason,
		NewWork: req.NewWork, SameAs: req.SameAs,
	}
	if req.ExecutionId != "" {
		if c.Exec, err = wire.ParseExecID("executionId", req.ExecutionId); err != nil {
			return nil, wire.ChangeError(err)
		}
		if c.Exec.IsZero() { // It must not count as an omitted filter.
			return nil, wire.ChangeError(wire.NotFound("execution", req.ExecutionId))
		}
	}
	if req.DryRun {
		return t.countParked(ctx, c)
	}
	out, err := t.node.Change(ctx, req.RequestId, c)
	if err != nil {
		return nil, err
	}
	return &apiv1.ResolveParkedResponse{Count: uint32(out.Result.Version), Position: out.Position.String()}, nil //nolint:gosec // a count
}

// countParked is the dry run of ResolveParked.
func (t *tasks) countParked(ctx context.Context, c *fsm.ResolveParked) (*apiv1.ResolveParkedResponse, error) {
	command, err := t.node.Gate.Command(ctx, gate.Proposal{Body: c})
	if err != nil {
		return nil, wire.ReadError(t.node.LogInternal(wire.ClientFields(err)))
	}
	v, err := t.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	count, rej := v.CountParked(c)
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	if _, err := v.Prove(command, func(x *def.Schema, result []byte) ([]fsm.Problem, error) {
		return t.node.Deps.Schemas.Check(ctx, x, result)
	}); err != nil {
		return nil, wire.ReadError(t.node.LogInternal(err))
	}
	return &apiv1.ResolveParkedResponse{Count: uint32(count), Position: wire.Position(v).String()}, nil //nolint:gosec // a count
}

// Checkpoint stores the progress of a leased task.
func (t *tasks) Checkpoint(ctx context.Context, req *apiv1.CheckpointTaskRequest) (*apiv1.CheckpointTaskResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	at, err := changed(ctx, t.node, "", &fsm.CheckpointTask{Task: id, Lease: fsm.Lease(req.Lease), Number: req.Number, Value: wire.Payload(req.Value)})
	return &apiv1.CheckpointTaskResponse{Position: at}, err
}

// AppendLogs adds lines to the log of a task.
func (t *tasks) AppendLogs(ctx context.Context, req *apiv1.AppendLogsRequest) (*apiv1.AppendLogsResponse, error) {
	id, err := wire.ParseTaskID("taskId", req.TaskId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	lines := make([]fsm.LogLine, len(req.Lines))
	for i, line := range req.Lines {
		lines[i] = fsm.LogLine{At: fsm.Millis(max(0, line.Time.AsTime().UnixMilli())), Text: line.Text}
	}
	// The lines are masked before they are shortened, because a part of a secret would not be recognised.
	fields := fsm.MaskedFields{Task: id, Lease: fsm.Lease(req.Lease), Lines: lines}
	secrets, _, err := t.node.SecretsOf(ctx, &fields)
	if err != nil {
		return nil, wire.ChangeError(t.node.LogInternal(err))
	}
	node.MaskFields(&fields, &secrets)
	for i := range lines {
		lines[i].Text = redact.Shorten(lines[i].Text, fsm.MaxLogLine)
	}
	at, err := changed(ctx, t.node, req.RequestId, &fsm.AppendLogs{Task: id, Lines: lines})
	return &apiv1.AppendLogsResponse{Position: at}, err
}
