package transport

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// repairRequest is the request of a retry, rerun, restart or upgrade.
type repairRequest interface {
	reasoned
	GetDryRun() bool
	GetConfirm() string
	GetRequireConfirmation() bool
}

// repairResponse holds the fields that the responses of repairs share.
type repairResponse struct {
	position, warning string
	plan              *apiv1.RepairPlan
}

func confirmationOf(req repairRequest) fsm.Confirmation {
	return fsm.Confirmation{Confirm: req.GetConfirm(), RequireConfirmation: req.GetRequireConfirmation()}
}

// confirmedPlans converts the digests of a bulk request, in a fixed order.
func confirmedPlans(digests map[string]string) (list []fsm.ConfirmedPlan, _ error) {
	for _, text := range slices.Sorted(maps.Keys(digests)) {
		id, err := execID("confirm", text)
		if err != nil {
			return nil, err
		}
		list = append(list, fsm.ConfirmedPlan{Exec: id, Digest: digests[text]})
	}
	return list, nil
}

// repair proposes a retry, restart or rerun, or performs its dry run. Its error is ready for the client.
func (n *Node) repair(ctx context.Context, req repairRequest, body fsm.Body) (repairResponse, error) {
	warnings, err := n.compensationWarnings(ctx, byConnect, body)
	if err != nil {
		return repairResponse{}, readError(n.noted(err))
	}
	var out fsm.Outcome
	if req.GetDryRun() {
		out, err = n.dryRun(ctx, body)
	} else {
		out, err = n.intervene(ctx, req, body)
	}
	return repairResponse{out.Position.String(), withPlanWarning(warnings[0], out.Result.Plan), wirePlan(out.Result.Plan)}, err
}

// withPlanWarning appends the summary of a plan that needs confirmation to another warning, which may be empty.
func withPlanWarning(warning string, plan *fsm.RepairPlan) string {
	if warning != "" && plan.Warning() != "" {
		warning += "; "
	}
	return validText(warning + plan.Warning())
}

// visiblePlans removes the calls from the plans in a result, unless the caller may read executions. It copies whatever
// it changes, because the state machine's result is shared.
func (n *Node) visiblePlans(ctx context.Context, res fsm.Result) fsm.Result {
	hasPlan := func(i fsm.BulkItem) bool { return i.Plan != nil || i.Rejection != nil && i.Rejection.Plan != nil }
	found := hasPlan(fsm.BulkItem{Plan: res.Plan, Rejection: res.Rejection}) || slices.ContainsFunc(res.Items, hasPlan)
	if !found || n.gate.allows(ctx, access.ExecutionRead, "") {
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

func wirePlan(p *fsm.RepairPlan) *apiv1.RepairPlan {
	if p == nil {
		return nil
	}
	m := &apiv1.RepairPlan{
		ExecutionId: p.Exec.String(), Digest: p.Digest, Summary: validText(p.Summary), NeedsConfirmation: p.NeedsConfirmation, Incomplete: p.Incomplete,
	}
	for _, note := range p.Notes {
		m.Notes = append(m.Notes, validText(note))
	}
	for _, g := range p.Groups {
		group := &apiv1.RepairGroup{
			Action: apiv1.RepairGroup_Action(g.Action), Name: validText(g.Name), Definition: validText(g.Definition),
			Count: g.Count, NeedsConfirmation: g.NeedsConfirmation, Strict: g.Strict,
		}
		for _, c := range g.Calls {
			group.Calls = append(group.Calls, &apiv1.PlannedCall{Ref: validText(c.Ref), TaskId: taskIDText(c.Task), Outcome: apiv1.PlannedCall_Outcome(c.Outcome)})
		}
		m.Groups = append(m.Groups, group)
	}
	return m
}
