package service

import (
	"context"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Bulk does one verb to many executions. The numbers of the verbs are the same on both
// sides. A text that is no id is judged for itself too, as long as one of them is an id.
func (x *executions) Bulk(ctx context.Context, req *apiv1.BulkExecutionsRequest) (*apiv1.BulkExecutionsResponse, error) {
	body, refused, err := bulkBody(req)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	id, err := wire.RequestID(req.RequestId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := x.node.Gate.Authorize(ctx, body); err != nil { // before the warnings read the executions
		return nil, wire.ChangeError(err)
	}
	warnings, err := compensationWarnings(ctx, x.node, node.ByConnect, body)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	var out fsm.Outcome
	if req.DryRun {
		if out, err = x.node.DryRun(ctx, body); err != nil {
			return nil, err
		}
	} else if out, err = x.node.Propose(ctx, node.ByConnect, gate.Proposal{ID: id, Body: body}); err != nil {
		err = x.node.LogInternal(wire.ClientFields(err))
		if len(out.Result.Items) == 0 {
			return nil, wire.ChangeError(err)
		}
	}
	resp := &apiv1.BulkExecutionsResponse{Position: out.Position.String()}
	view := sync.OnceValues(func() (fsm.View, bool) { return x.viewAfter(ctx, resp.Position) })
	isForwardOnly := func(id fsm.ExecID) bool { v, ok := view(); return ok && v.IsForwardOnly(id) }
	for i, item := range out.Result.Items {
		result := x.bulkResult(item, err)
		if item.Rejection == nil && i < len(warnings) {
			result.Warning = warnings[i]
			result.SkippedCalls = req.Verb == apiv1.BulkExecutionsRequest_RETRY && warnings[i] != "" && isForwardOnly(item.Exec)
		}
		result.Warning, result.Plan = withPlanWarning(result.Warning, item.Plan), wire.RepairPlan(item.Plan)
		resp.Results = append(resp.Results, result)
	}
	for i, err := range refused {
		if err != nil {
			resp.Results = slices.Insert(resp.Results, i, &apiv1.BulkResult{ExecutionId: req.ExecutionIds[i], Error: x.node.DescribeRefusal(err)})
		}
	}
	return resp, nil
}

// bulkBody gives the command for those texts of a request that are ids, and for each text
// why it is none.
func bulkBody(req *apiv1.BulkExecutionsRequest) (*fsm.Bulk, []error, error) {
	if req.Verb <= 0 || req.Verb > apiv1.BulkExecutionsRequest_CANCEL {
		return nil, nil, wire.UnknownValue("verb", req.Verb.Descriptor())
	}
	confirmed, err := confirmedPlans(req.Confirm)
	if err != nil {
		return nil, nil, err
	}
	body := &fsm.Bulk{
		Verb: fsm.BulkVerb(req.Verb), Reason: req.Reason, TriggerFailureWorkflow: req.TriggerFailureWorkflow,
		Latest: req.Latest, ResumeSubworkflows: req.ResumeSubworkflows, Force: req.Force, Ref: req.Ref,
		Input: wire.Payload(req.Input), Output: wire.Payload(req.Output), Append: req.Append, Correlation: req.Correlation, Version: req.Version,
		RetriesOnly: req.RetriesOnly, TaskType: req.TaskType, Steps: req.Steps, Confirmed: confirmed, RequireConfirmation: req.RequireConfirmation,
		Build: req.Build, Drain: req.Drain, Once: req.Once, Final: req.Final,
	}
	refused := make([]error, len(req.ExecutionIds))
	for i, text := range req.ExecutionIds {
		var id fsm.ExecID
		if id, refused[i] = wire.ParseExecID("executionIds", text); refused[i] == nil {
			body.IDs = append(body.IDs, id)
		}
	}
	if len(body.IDs) == 0 && len(refused) > 0 {
		return nil, nil, refused[0]
	}
	return body, refused, nil
}

// bulkResult tells the answer to one execution: what ended the tries, if the machine was busy
// with it until then.
func (x *executions) bulkResult(item fsm.BulkItem, ended error) *apiv1.BulkResult {
	r := &apiv1.BulkResult{ExecutionId: item.Exec.String()}
	if item.Rejection != nil {
		why := error(item.Rejection)
		if ended != nil && node.IsBusy(item.Rejection) {
			why = ended
		}
		r.Error = x.node.DescribeRefusal(why)
	}
	return r
}
