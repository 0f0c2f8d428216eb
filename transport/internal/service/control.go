package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Signal ends an open WAIT.
func (x *executions) Signal(ctx context.Context, req *apiv1.SignalExecutionRequest) (*apiv1.SignalExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	status, err := reported(req.Status)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.Signal{
		Exec: id, Ref: req.Ref, Status: status, Output: wire.Payload(req.Output), Reason: req.Reason, Key: req.Key,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.SignalExecutionResponse{
		TaskId: wire.TaskIDText(out.Result.Task), Position: out.Position.String(),
		Kept: out.Result.Task.IsZero() && !out.Result.Ignored, Duplicate: out.Result.Ignored, DifferentInput: out.Result.Mismatch != 0,
	}, nil
}

// PushMessage gives a message to an execution.
func (x *executions) PushMessage(ctx context.Context, req *apiv1.PushMessageRequest) (*apiv1.PushMessageResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PushMessage{Exec: id, Message: wire.Payload(req.Body)})
	if err != nil {
		return nil, err
	}
	return &apiv1.PushMessageResponse{MessageId: wire.TaskIDText(out.Result.Task), Position: out.Position.String()}, nil
}

// Pause stops an execution from making further tasks.
func (x *executions) Pause(ctx context.Context, req *apiv1.PauseExecutionRequest) (*apiv1.PauseExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.PauseExecution{Exec: id})
	if err != nil {
		return nil, err
	}
	return &apiv1.PauseExecutionResponse{Position: out.Position.String()}, nil
}

// Resume lets a paused execution go on.
func (x *executions) Resume(ctx context.Context, req *apiv1.ResumeExecutionRequest) (*apiv1.ResumeExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.ResumeExecution{Exec: id})
	if err != nil {
		return nil, err
	}
	return &apiv1.ResumeExecutionResponse{Position: out.Position.String()}, nil
}

// Cancel asks a function or an execution with compensations to stop, and terminates any other execution.
func (x *executions) Cancel(ctx context.Context, req *apiv1.CancelExecutionRequest) (*apiv1.CancelExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.CancelExecution{Exec: id, Reason: req.Reason, Force: req.Force, Final: req.Final})
	if err != nil {
		return nil, err
	}
	resp := &apiv1.CancelExecutionResponse{Position: out.Position.String()}
	if out.Result.Repeated { // nothing has changed, so the caller can retry after an error
		warnings, err := compensationWarnings(ctx, x.node, node.ByConnect, &fsm.Bulk{Verb: fsm.BulkCancel, IDs: []fsm.ExecID{id}})
		if err != nil {
			return nil, wire.ReadError(x.node.LogInternal(err))
		}
		resp.Warning = warnings[0]
	} else if v, ok := x.viewAfter(ctx, resp.Position); ok {
		resp.Warning, resp.MayContinue = wire.ValidText(v.CancelObstacle(id)), !req.Force && v.MayCatchCancel(id)
	}
	return resp, nil
}

// Terminate ends an execution.
func (x *executions) Terminate(ctx context.Context, req *apiv1.TerminateExecutionRequest) (*apiv1.TerminateExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.TerminateExecution{
		Exec: id, Reason: req.Reason, TriggerFailureWorkflow: req.TriggerFailureWorkflow,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.TerminateExecutionResponse{Position: out.Position.String()}, nil
}

// Restart runs an execution from its first step.
func (x *executions) Restart(ctx context.Context, req *apiv1.RestartExecutionRequest) (*apiv1.RestartExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.RestartExecution{Exec: id, Latest: req.Latest, Build: req.Build, Confirmation: confirmationOf(req)}
	r, err := repair(ctx, x.node, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.RestartExecutionResponse{Position: r.position, Warning: r.warning, Plan: r.plan}, nil
}

// Retry gives failed steps a further attempt.
func (x *executions) Retry(ctx context.Context, req *apiv1.RetryExecutionRequest) (*apiv1.RetryExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.RetryExecution{Exec: id, ResumeSubworkflows: req.ResumeSubworkflows, Calls: req.Calls, Steps: req.Steps, Build: req.Build, Confirmation: confirmationOf(req)}
	r, err := repair(ctx, x.node, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.RetryExecutionResponse{Position: r.position, Warning: r.warning, Plan: r.plan, Skipped: x.skippedCalls(ctx, id, r)}, nil
}

// Rerun runs an execution again from one of its tasks.
func (x *executions) Rerun(ctx context.Context, req *apiv1.RerunExecutionRequest) (*apiv1.RerunExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.RerunExecution{
		Exec: id, TaskInput: wire.Payload(req.TaskInput), WorkflowInput: wire.Payload(req.WorkflowInput), Correlation: req.Correlation,
		DiscardMessages: req.DiscardMessages, AllLater: req.AllLater, Build: req.Build, Confirmation: confirmationOf(req),
	}
	if req.Result != "" {
		if req.TaskInput != "" {
			return nil, wire.ChangeError(wire.BadField("result", "cannot be combined with taskInput, because the task does not run"))
		}
		body.TaskInput, body.AsResult = wire.Payload(req.Result), true
	}
	if req.TaskId != "" {
		if body.Task, err = wire.ParseTaskID("taskId", req.TaskId); err != nil {
			return nil, wire.ChangeError(err)
		}
	}
	r, err := repair(ctx, x.node, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.RerunExecutionResponse{Position: r.position, Warning: r.warning, Plan: r.plan}, nil
}

// Skip lets an execution pass over a step.
func (x *executions) Skip(ctx context.Context, req *apiv1.SkipExecutionRequest) (*apiv1.SkipExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.SkipTask{
		Exec: id, Ref: req.Ref, Input: wire.Payload(req.Input), Output: wire.Payload(req.Output),
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.SkipExecutionResponse{TaskId: wire.TaskIDText(out.Result.Task), Position: out.Position.String()}, nil
}

// Jump lets an execution go on at a later step.
func (x *executions) Jump(ctx context.Context, req *apiv1.JumpExecutionRequest) (*apiv1.JumpExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.JumpTo{Exec: id, Ref: req.Ref, Input: wire.Payload(req.Input)})
	if err != nil {
		return nil, err
	}
	return &apiv1.JumpExecutionResponse{Position: out.Position.String()}, nil
}

// Upgrade lets an execution go on by another version of its definition.
func (x *executions) Upgrade(ctx context.Context, req *apiv1.UpgradeExecutionRequest) (*apiv1.UpgradeExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.UpgradeExecution{Exec: id, Version: req.Version, Output: wire.Payload(req.Output), Input: wire.Payload(req.Input), Build: req.Build, Confirmation: confirmationOf(req)}
	if req.DryRun {
		v, err := x.node.ViewOf(ctx, nil, id)
		if err != nil {
			return nil, err
		}
		u, rej := v.JudgeUpgrade(body)
		res := x.node.VisiblePlans(ctx, fsm.Result{Plan: u.Plan, Rejection: rej})
		if rej != nil {
			return nil, wire.ChangeError(res.Rejection)
		}
		return &apiv1.UpgradeExecutionResponse{
			Version: u.Version, Skipped: u.Skipped, Position: wire.Position(v).String(), Plan: wire.RepairPlan(res.Plan), Warning: withPlanWarning("", res.Plan),
		}, nil
	}
	out, err := x.node.Intervene(ctx, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.UpgradeExecutionResponse{
		Version: out.Result.Version, Position: out.Position.String(), Plan: wire.RepairPlan(out.Result.Plan), Warning: withPlanWarning("", out.Result.Plan),
	}, nil
}

// SetVariables writes variables of an execution.
func (x *executions) SetVariables(ctx context.Context, req *apiv1.SetExecutionVariablesRequest) (*apiv1.SetExecutionVariablesResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.SetVariables{
		Exec: id, Variables: wire.Payload(req.Variables), Append: req.Append,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.SetExecutionVariablesResponse{Position: out.Position.String()}, nil
}

// ResetCallbacks makes waiting tasks ready at once.
func (x *executions) ResetCallbacks(ctx context.Context, req *apiv1.ResetExecutionCallbacksRequest) (*apiv1.ResetExecutionCallbacksResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Intervene(ctx, req, &fsm.ResetCallbacks{Exec: id, RetriesOnly: req.RetriesOnly, TaskType: req.TaskType})
	if err != nil {
		return nil, err
	}
	return &apiv1.ResetExecutionCallbacksResponse{Position: out.Position.String()}, nil
}

// Decide lets an execution go on as far as it can.
func (x *executions) Decide(ctx context.Context, req *apiv1.DecideExecutionRequest) (*apiv1.DecideExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.Decide{Exec: id})
	if err != nil {
		return nil, err
	}
	return &apiv1.DecideExecutionResponse{Position: out.Position.String()}, nil
}

// Delete removes an execution.
func (x *executions) Delete(ctx context.Context, req *apiv1.DeleteExecutionRequest) (*apiv1.DeleteExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.DeleteExecution{Exec: id, Force: req.Force})
	if err != nil {
		return nil, err
	}
	return &apiv1.DeleteExecutionResponse{Position: out.Position.String()}, nil
}

// reported converts a status that a client may report; unspecified is 0.
func reported(st apiv1.Task_Status) (fsm.TaskStatus, error) {
	switch st {
	case apiv1.Task_STATUS_UNSPECIFIED, apiv1.Task_IN_PROGRESS, apiv1.Task_COMPLETED, apiv1.Task_FAILED, apiv1.Task_FAILED_WITH_TERMINAL_ERROR:
		return fsm.TaskStatus(st), nil
	}
	return 0, wire.BadField("status", "cannot be reported; allowed are COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR and IN_PROGRESS")
}
