package node

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// A caller that may start a definition may also wait for the results of its executions. Without
// access.ExecutionRead it receives only their status and output.
//
// A repeated start is checked like a separate wait. Request ids are shared by all callers, and State compares
// only a short hash of the request, so the returned execution may belong to another definition.

// AdmitWait refuses a caller that may not wait for an execution. It returns the definition to pass to
// Gate.RequireResult when the wait ends, which is empty if the decision does not depend on it.
func (n *Node) AdmitWait(ctx context.Context, id fsm.ExecID) (definition string, err error) {
	defer fsm.CatchLost(&err)
	if !n.Gate.DependsOnDefinition(ctx) {
		return "", nil
	}
	v, _ := n.Gate.Stale(ctx)
	if definition = v.StartName(id); definition == "" { // this node may lag, or the execution may be archived
		if v, err = n.Gate.Linearizable(ctx); err == nil {
			v, err = v.With(id, n.Past(ctx, v))
		}
		if err != nil {
			return "", err
		}
		if definition = v.StartName(id); definition == "" {
			return "", wire.NotFound("execution", id.String())
		}
	}
	return definition, n.Gate.RequireResult(ctx, definition)
}

// AdmitTaskWait refuses a wait for tasks by a caller that may not read tasks.
func (n *Node) AdmitTaskWait(ctx context.Context, refs []string) error {
	if len(refs) == 0 {
		return nil
	}
	return n.Gate.Require(ctx, access.ExecutionRead, "")
}

// VisibleResult returns as much of the response to a wait as the caller may see now.
func (n *Node) VisibleResult(ctx context.Context, definition string, resp *apiv1.WaitExecutionResponse) (*apiv1.WaitExecutionResponse, error) {
	if err := n.Gate.RequireResult(ctx, definition); err != nil {
		return nil, err
	}
	if !n.Gate.Allows(ctx, access.ExecutionRead, "") {
		x := resp.Execution
		resp.Reached, resp.Execution = nil, &apiv1.Execution{
			Id: x.Id, Definition: x.Definition, Version: x.Version, Status: x.Status, Reason: x.Reason,
			Created: x.Created, Updated: x.Updated, Ended: x.Ended, Output: x.Output,
		}
		if x.BlockingStall != "" {
			resp.Execution.BlockingStall = "reading the error requires the permission " + string(access.ExecutionRead)
		}
	}
	return resp, nil
}

// withoutSuggestion removes the name of a similar definition from a rejection, unless the caller may list definitions.
func (n *Node) withoutSuggestion(ctx context.Context, err error) error {
	r, ok := errors.AsType[*fsm.Rejection](err)
	if !ok || r.Code != fsm.NoDefinition || n.Gate.Allows(ctx, access.DefinitionRead, "") {
		return err
	}
	shortened := *r // the state machine's rejection is shared
	shortened.Message, _, _ = strings.Cut(r.Message, "; did you mean ")
	return &shortened
}

// VisiblePlans removes the calls from the plans in a result, unless the caller may read executions. It copies whatever
// it changes, because the state machine's result is shared.
func (n *Node) VisiblePlans(ctx context.Context, res fsm.Result) fsm.Result {
	hasPlan := func(i fsm.BulkItem) bool { return i.Plan != nil || i.Rejection != nil && i.Rejection.Plan != nil }
	found := hasPlan(fsm.BulkItem{Plan: res.Plan, Rejection: res.Rejection}) || slices.ContainsFunc(res.Items, hasPlan)
	if !found || n.Gate.Allows(ctx, access.ExecutionRead, "") {
		return res
	}
	res.Plan, res.Rejection, res.Items = redactPlan(res.Plan), redactPlanRejection(res.Rejection), slices.Clone(res.Items)
	for i, item := range res.Items {
		res.Items[i].Plan, res.Items[i].Rejection = redactPlan(item.Plan), redactPlanRejection(item.Rejection)
	}
	return res
}

func redactPlan(p *fsm.RepairPlan) *fsm.RepairPlan {
	if p == nil {
		return nil
	}
	redacted := *p
	redacted.Groups, redacted.Notes, redacted.Incomplete = nil, nil, true
	redacted.Summary = "listing the calls of a plan requires the permission " + string(access.ExecutionRead)
	if len(p.Warnings) > 0 {
		redacted.Warnings = []string{"the repair may lose messages, keep outdated results or run calls that the plan cannot know"}
		redacted.Notes, redacted.Summary = redacted.Warnings, redacted.Warnings[0]+"; "+redacted.Summary
	}
	if p.NeedsConfirmation {
		redacted.Summary = "the repair may repeat an effect or continue past an error handler; " + redacted.Summary
	}
	return &redacted
}

func redactPlanRejection(r *fsm.Rejection) *fsm.Rejection {
	if r == nil || r.Plan == nil {
		return r
	}
	redacted := *r
	redacted.Plan = redactPlan(r.Plan)
	redacted.Message = strings.Replace(r.Message, r.Plan.Summary, redacted.Plan.Summary, 1)
	redacted.Conductor = strings.Replace(r.Conductor, r.Plan.Summary, redacted.Plan.Summary, 1)
	return &redacted
}
