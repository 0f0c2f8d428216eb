package service

import (
	"context"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// MaxTasks bounds the tasks of one answer.
	MaxTasks = 1000
	// maxTaskBytes bounds the payloads of those tasks, for a client that pages by size. An answer has at least one task.
	maxTaskBytes = 16 << 20
	// defaultWaitMillis is how long Wait waits when the request does not say.
	defaultWaitMillis = 30_000
)

// executions serves ExecutionService; Session is in session.go.
type executions struct{ node *node.Node }

// Start starts an execution.
func (x *executions) Start(ctx context.Context, req *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) {
	body, err := wire.StartBody(req)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := x.node.CheckInline(ctx, body); err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.ChangeFor(ctx, req.RequestId, gate.Proposal{Body: body, Trace: traceOfStart(req)})
	if err != nil {
		return nil, err
	}
	return &apiv1.StartExecutionResponse{
		ExecutionId:    out.Result.Exec.String(),
		Position:       out.Position.String(),
		Existing:       out.Result.Repeated,
		DifferentInput: out.Result.Mismatch != 0,
		Warnings:       startWarnings(ctx, x.node, body, out.Result),
	}, nil
}

// Get gives an execution and a page of its tasks.
func (x *executions) Get(ctx context.Context, req *apiv1.GetExecutionRequest) (*apiv1.GetExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	if req.TaskLimit < 0 || req.TaskLimit > MaxTasks {
		return nil, wire.ReadError(wire.BadField("taskLimit", "must be from 0 to 1000"))
	}
	v, err := x.node.ViewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	info, ok := v.Execution(id)
	if !ok {
		return nil, wire.ReadError(wire.NotFound("execution", req.ExecutionId))
	}
	resp := &apiv1.GetExecutionResponse{Execution: execution(x.node, &info), Position: wire.Position(v).String()}
	if req.Messages {
		resp.UnreadMessages = wire.UnreadMessages(v, id, fsm.MaxMessages)
	}
	if req.Compensations {
		resp.Compensations = remainingCompensations(v, id)
	}
	if !req.Tasks {
		return resp, nil
	}
	limit := int(req.TaskLimit)
	if limit == 0 {
		limit = MaxTasks
	}
	own, size, first := v.ExecutionSize(id, false), 0, max(req.FirstSerial, 1)
	if err := wire.Reserve(ctx, own+v.TaskSize(fsm.TaskID{Exec: id, Serial: first})); err != nil {
		return nil, wire.ReadError(err)
	}
	for t := range v.Tasks(id, first) {
		if size += len(t.Input) + len(t.Output) + len(t.Checkpoint); len(resp.Tasks) == limit || req.PageBySize && len(resp.Tasks) > 0 && size > maxTaskBytes {
			resp.NextSerial = t.ID.Serial
			break
		}
		next := v.TaskSize(fsm.TaskID{Exec: id, Serial: t.ID.Serial + 1}) // which the loop loads next
		if err := wire.Reserve(ctx, own+size+next); err != nil {
			return nil, wire.ReadError(err)
		}
		resp.Tasks = append(resp.Tasks, wire.Task(&t))
	}
	return resp, nil
}

// Find returns the execution that holds an idempotency key, in State or in the archive.
func (x *executions) Find(ctx context.Context, req *apiv1.FindExecutionRequest) (*apiv1.FindExecutionResponse, error) {
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	id, err := v.FindByKey(req.Definition, req.Key, req.Scope, x.node.Past(ctx, v))
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	return &apiv1.FindExecutionResponse{ExecutionId: id.String(), Position: wire.Position(v).String()}, nil
}

// maxInspectedMessages bounds the unread messages that Inspect returns.
const maxInspectedMessages = 100

// Inspect returns the data that is needed to display an execution.
func (x *executions) Inspect(ctx context.Context, req *apiv1.InspectExecutionRequest) (*apiv1.InspectExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := x.node.ViewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	in, ok := v.Inspect(id)
	if !ok {
		return nil, wire.ReadError(wire.NotFound("execution", req.ExecutionId))
	}
	resp := &apiv1.InspectExecutionResponse{
		Execution: execution(x.node, &in.Execution), Definition: wire.Text(in.Execution.Source), More: in.More,
		Position: wire.Position(v).String(), Now: wire.Timestamp(v.Time()), UnreadMessages: wire.UnreadMessages(v, id, maxInspectedMessages),
		LastCursor: v.LastCursor(id),
	}
	for i := range in.Tasks {
		resp.Tasks = append(resp.Tasks, wire.Task(&in.Tasks[i]))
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
			Verb: i.Verb, Reason: wire.ValidText(i.Reason), Time: wire.Timestamp(i.At), Ref: wire.ValidText(i.Ref), Assignee: i.Assignee, By: i.By,
		})
	}
	return resp, nil
}

func wireBatch(b *fsm.CallBatch) *apiv1.Batch {
	m := &apiv1.Batch{Branch: wire.Branch(b.Branch), Completed: b.Completed, Open: b.Open, Failed: b.Failed, Canceled: b.Canceled}
	for _, x := range b.Items {
		m.Items = append(m.Items, &apiv1.BatchItem{Item: x.Item, Status: apiv1.Task_Status(x.Status), Arguments: wire.ValidText(x.Arguments)})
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

// TraceIDPlaceholder is replaced with the trace id in Deps.TraceURL.
const TraceIDPlaceholder = "{trace_id}"

func traceOfStart(req *apiv1.StartExecutionRequest) gate.TraceHeaders {
	return gate.TraceHeaders{Parent: req.GetTraceparent(), State: req.GetTracestate()}
}

// execution converts x, and adds the link to its trace.
func execution(n *node.Node, x *fsm.ExecutionInfo) *apiv1.Execution {
	m := wire.Execution(x)
	if m.TraceId != "" {
		m.TraceUrl = strings.ReplaceAll(n.Deps.TraceURL, TraceIDPlaceholder, m.TraceId)
	}
	return m
}
