package transport

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Bulk does one verb to many executions. The numbers of the verbs are the same on both
// sides. A text that is no id is judged for itself too, as long as one of them is an id.
func (x *executions) Bulk(ctx context.Context, req *apiv1.BulkExecutionsRequest) (*apiv1.BulkExecutionsResponse, error) {
	body, refused, err := bulkBody(req)
	if err != nil {
		return nil, changeError(err)
	}
	id, err := RequestID(req.RequestId)
	if err != nil {
		return nil, changeError(err)
	}
	if err := x.s.gate.authorize(ctx, body); err != nil { // before the warnings read the executions
		return nil, changeError(err)
	}
	warnings, err := x.s.compensationWarnings(ctx, byConnect, body)
	if err != nil {
		return nil, readError(x.s.noted(err))
	}
	var out fsm.Outcome
	if req.DryRun {
		if out, err = x.s.dryRun(ctx, body); err != nil {
			return nil, err
		}
	} else if out, err = x.s.propose(ctx, byConnect, proposal{id: id, body: body}); err != nil {
		err = x.s.noted(clientFields(err))
		if len(out.Result.Items) == 0 {
			return nil, changeError(err)
		}
	}
	resp := &apiv1.BulkExecutionsResponse{Position: out.Position.String()}
	for i, item := range out.Result.Items {
		result := x.bulkResult(item, err)
		if item.Rejection == nil && i < len(warnings) {
			result.Warning = warnings[i]
		}
		result.Warning, result.Plan = withPlanWarning(result.Warning, item.Plan), wirePlan(item.Plan)
		resp.Results = append(resp.Results, result)
	}
	for i, err := range refused {
		if err != nil {
			resp.Results = slices.Insert(resp.Results, i, &apiv1.BulkResult{ExecutionId: req.ExecutionIds[i], Error: x.s.refused(err)})
		}
	}
	return resp, nil
}

// bulkBody gives the command for those texts of a request that are ids, and for each text
// why it is none.
func bulkBody(req *apiv1.BulkExecutionsRequest) (*fsm.Bulk, []error, error) {
	if req.Verb <= 0 || req.Verb > apiv1.BulkExecutionsRequest_CANCEL {
		return nil, nil, unknownValue("verb", req.Verb.Descriptor())
	}
	confirmed, err := confirmedPlans(req.Confirm)
	if err != nil {
		return nil, nil, err
	}
	body := &fsm.Bulk{
		Verb: fsm.BulkVerb(req.Verb), Reason: req.Reason, TriggerFailureWorkflow: req.TriggerFailureWorkflow,
		Latest: req.Latest, ResumeSubworkflows: req.ResumeSubworkflows, Force: req.Force, Ref: req.Ref,
		Input: payload(req.Input), Output: payload(req.Output), Append: req.Append, Correlation: req.Correlation, Version: req.Version,
		RetriesOnly: req.RetriesOnly, TaskType: req.TaskType, Steps: req.Steps, Confirmed: confirmed, RequireConfirmation: req.RequireConfirmation,
		Build: req.Build, Drain: req.Drain,
	}
	refused := make([]error, len(req.ExecutionIds))
	for i, text := range req.ExecutionIds {
		var id fsm.ExecID
		if id, refused[i] = execID("executionIds", text); refused[i] == nil {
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
		if ended != nil && isBusy(item.Rejection) {
			why = ended
		}
		r.Error = x.s.refused(why)
	}
	return r
}

// partly gives the tries of a Bulk: each further one is for those executions that the machine
// was busy with. Each answers for all, as far as it is known, next to an error too.
func (n *Node) partly(ctx context.Context, c *fsm.Command) func() (fsm.Outcome, error) {
	var known fsm.Outcome
	return func() (fsm.Outcome, error) {
		out, err := n.gate.propose(ctx, c)
		known.Result.Rejection = out.Result.Rejection
		if err != nil || out.Result.Rejection != nil {
			return known, err
		}
		answers := out.Result.Items
		for i, item := range known.Result.Items {
			if isBusy(item.Rejection) {
				known.Result.Items[i], answers = answers[0], answers[1:]
			}
		}
		known.Result.Items = append(known.Result.Items, answers...) // of the first try, all
		known.Position = out.Position
		rest := *c.Body.(*fsm.Bulk)
		rest.IDs = nil
		for _, item := range known.Result.Items {
			if isBusy(item.Rejection) {
				rest.IDs = append(rest.IDs, item.Exec)
			}
		}
		next := *c // keeps the stamp, which also covers a part of the same request
		next.RequestID, next.Body = nextID(c.RequestID), &rest
		c = &next
		return known, nil
	}
}

// nextID gives the request id of a further part of a request: the same for the same
// request, so that all of it can be repeated.
func nextID(id fsm.RequestID) fsm.RequestID {
	if id.IsZero() {
		return id
	}
	sum := sha256.Sum256(id[:])
	copy(id[:], sum[:])
	return id
}
