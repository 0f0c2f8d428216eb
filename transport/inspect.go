package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxInspectedMessages bounds the unread messages that Inspect returns.
const maxInspectedMessages = 100

// Inspect returns the data that is needed to display an execution.
func (x *executions) Inspect(ctx context.Context, req *apiv1.InspectExecutionRequest) (*apiv1.InspectExecutionResponse, error) {
	id, err := execID("executionId", req.ExecutionId)
	if err != nil {
		return nil, readError(err)
	}
	v, err := x.s.viewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	in, ok := v.Inspect(id)
	if !ok {
		return nil, readError(notFound("execution", req.ExecutionId))
	}
	resp := &apiv1.InspectExecutionResponse{
		Execution: x.s.execution(&in.Execution), Definition: text(in.Execution.Source), More: in.More,
		Position: position(v).String(), Now: instant(v.Time()), UnreadMessages: unreadMessages(v, id, maxInspectedMessages),
		LastCursor: v.LastCursor(id),
	}
	for i := range in.Tasks {
		resp.Tasks = append(resp.Tasks, task(&in.Tasks[i]))
	}
	for i := range in.Folds {
		resp.Folds = append(resp.Folds, fold(&in.Folds[i]))
	}
	for i := range in.Batches {
		resp.Batches = append(resp.Batches, wireBatch(&in.Batches[i]))
	}
	for i := range in.Reasons {
		resp.Reasons = append(resp.Reasons, waitReason(&in.Reasons[i]))
	}
	for _, i := range in.Interventions {
		resp.Interventions = append(resp.Interventions, &apiv1.Intervention{
			Verb: i.Verb, Reason: validText(i.Reason), Time: instant(i.At), Ref: validText(i.Ref), Assignee: i.Assignee, By: i.By,
		})
	}
	return resp, nil
}

func wireBatch(b *fsm.CallBatch) *apiv1.Batch {
	m := &apiv1.Batch{Branch: wireBranch(b.Branch), Completed: b.Completed, Open: b.Open, Failed: b.Failed, Canceled: b.Canceled}
	for _, x := range b.Items {
		m.Items = append(m.Items, &apiv1.BatchItem{Item: x.Item, Status: apiv1.Task_Status(x.Status), Arguments: validText(x.Arguments)})
	}
	return m
}

func fold(f *fsm.Fold) *apiv1.Fold {
	m := &apiv1.Fold{Serial: f.Serial, Hidden: f.Hidden, Counts: map[string]int32{}}
	for status, n := range f.Counts {
		if n > 0 {
			m.Counts[apiv1.Task_Status(status).String()] = n
		}
	}
	return m
}
