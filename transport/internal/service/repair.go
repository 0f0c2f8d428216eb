package service

import (
	"context"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// repairRequest is the request of a retry, rerun, restart or upgrade.
type repairRequest interface {
	node.Reasoned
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
		id, err := wire.ParseExecID("confirm", text)
		if err != nil {
			return nil, err
		}
		list = append(list, fsm.ConfirmedPlan{Exec: id, Digest: digests[text]})
	}
	return list, nil
}

// repair proposes a retry, restart or rerun, or performs its dry run. Its error is ready for the client.
func repair(ctx context.Context, n *node.Node, req repairRequest, body fsm.Body) (repairResponse, error) {
	warnings, err := compensationWarnings(ctx, n, node.ByConnect, body)
	if err != nil {
		return repairResponse{}, wire.ReadError(n.LogInternal(err))
	}
	var out fsm.Outcome
	if req.GetDryRun() {
		out, err = n.DryRun(ctx, body)
	} else {
		out, err = n.Intervene(ctx, req, body)
	}
	return repairResponse{out.Position.String(), withPlanWarning(warnings[0], out.Result.Plan), wire.RepairPlan(out.Result.Plan)}, err
}

// withPlanWarning appends the summary of a plan that needs confirmation or has warnings to another warning, which may be empty.
func withPlanWarning(warning string, plan *fsm.RepairPlan) string {
	if warning != "" && plan.Warning() != "" {
		warning += "; "
	}
	return wire.ValidText(warning + plan.Warning())
}

// Compensate runs the failed and remaining compensations of a finished execution.
func (x *executions) Compensate(ctx context.Context, req *apiv1.CompensateExecutionRequest) (*apiv1.CompensateExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.CompensateExecution{Exec: id, Build: req.Build, DiscardEarlierRounds: req.DiscardEarlierRounds, Undo: req.Undo}
	warnings, err := compensationWarnings(ctx, x.node, node.ByConnect, body)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	out, err := x.node.Intervene(ctx, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.CompensateExecutionResponse{Position: out.Position.String(), Compensations: out.Result.Version, Warning: warnings[0]}, nil
}

// ResolveCompensations runs or dismisses the named compensations. It is a separate RPC, because an older node would ignore
// new fields of Compensate and run all compensations.
func (x *executions) ResolveCompensations(ctx context.Context, req *apiv1.ResolveCompensationsRequest) (*apiv1.ResolveCompensationsResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	body := &fsm.CompensateExecution{Exec: id, Build: req.Build, Run: req.Run, Dismiss: req.Dismiss}
	if err == nil && !body.Selects() {
		err = wire.BadField("run", "run and dismiss are both empty; name at least one compensation by its number")
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	warnings, err := compensationWarnings(ctx, x.node, node.ByConnect, body)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	var out fsm.Outcome
	if req.DryRun {
		out, err = x.node.DryRun(ctx, body)
	} else {
		out, err = x.node.Intervene(ctx, req, body)
	}
	if err != nil {
		return nil, err
	}
	return &apiv1.ResolveCompensationsResponse{Position: out.Position.String(), Compensations: out.Result.Version, Warning: warnings[0]}, nil
}

func remainingCompensations(v fsm.View, id fsm.ExecID) (list []*apiv1.RemainingCompensation) {
	for _, c := range v.RemainingCompensations(id) {
		list = append(list, &apiv1.RemainingCompensation{
			Number: c.Number, Name: wire.ValidText(c.Name), Input: wire.ValidText(string(c.Input)), EarlierRound: c.EarlierRound, InDoubt: c.InDoubt,
			Reason: wire.ValidText(c.Reason), IdempotencyKey: c.Key, CompensatedKey: c.CompensatedKey,
		})
	}
	return list
}
