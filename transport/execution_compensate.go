package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Compensate runs the failed and remaining compensations of a finished execution.
func (x *executions) Compensate(ctx context.Context, req *apiv1.CompensateExecutionRequest) (*apiv1.CompensateExecutionResponse, error) {
	id, err := execID("executionId", req.ExecutionId)
	if err != nil {
		return nil, changeError(err)
	}
	body := &fsm.CompensateExecution{Exec: id, Build: req.Build, DiscardEarlierRounds: req.DiscardEarlierRounds, Undo: req.Undo}
	warnings, err := x.s.compensationWarnings(ctx, byConnect, body)
	if err != nil {
		return nil, readError(x.s.noted(err))
	}
	out, err := x.s.intervene(ctx, req, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.CompensateExecutionResponse{Position: out.Position.String(), Compensations: out.Result.Version, Warning: warnings[0]}, nil
}

func remainingCompensations(v fsm.View, id fsm.ExecID) (list []*apiv1.RemainingCompensation) {
	for _, c := range v.RemainingCompensations(id) {
		list = append(list, &apiv1.RemainingCompensation{Number: c.Number, Name: c.Name, Input: validText(string(c.Input)), EarlierRound: c.EarlierRound})
	}
	return list
}
