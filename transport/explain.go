package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Explain says what an execution and its open tasks wait for, or one task.
func (x *executions) Explain(ctx context.Context, req *apiv1.ExplainExecutionRequest) (*apiv1.ExplainExecutionResponse, error) {
	id, err := fsm.ParseID(req.Id)
	switch {
	case err != nil:
		return nil, readError(wrongID("id", req.Id, "an execution or task", "00000000-0006-8000-8000-000000000000"))
	case id.Serial != 0 && req.Ref != "":
		return nil, readError(badField("ref", "requires an execution id, not a task id"))
	}
	v, err := x.s.viewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	whole, ok := v.ExplainExecution(id.Exec)
	if !ok {
		return nil, readError(notFound("execution", id.Exec.String()))
	}
	if req.Ref != "" {
		if id, ok = v.NewestTask(id.Exec, req.Ref); !ok {
			return nil, readError(notFound("task", req.Ref))
		}
	}
	if id.Serial != 0 {
		whole.Reasons, whole.More = v.Explain(id), false
		if len(whole.Reasons) == 0 {
			return nil, readError(notFound("task", req.Id))
		}
	}
	resp := &apiv1.ExplainExecutionResponse{
		Status: apiv1.Execution_Status(whole.Status), More: whole.More, Position: position(v).String(),
	}
	x.s.explainWakers(ctx, v, whole.Reasons)
	x.s.explainWorkers(ctx, whole.Reasons)
	for i := range whole.Reasons {
		resp.Reasons = append(resp.Reasons, waitReason(&whole.Reasons[i]))
	}
	return resp, nil
}

func waitReason(r *fsm.Reason) *apiv1.WaitReason {
	m := &apiv1.WaitReason{
		TaskId: r.Task.String(), Ref: r.Ref, Kind: r.Kind, Text: validText(r.Text), Depth: int32(r.Depth),
		Until: instant(r.Until), Count: int64(r.Count), Queue: string(r.Queue), TaskType: r.Type,
		Policy: r.Policy, Key: validText(r.Key),
	}
	for _, id := range r.Of {
		m.Of = append(m.Of, id.String())
	}
	for _, name := range r.Names {
		m.Names = append(m.Names, validText(name))
	}
	return m
}
