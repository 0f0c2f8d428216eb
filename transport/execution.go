package transport

import (
	"context"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxTasks bounds the tasks of one answer.
	maxTasks = 1000
	// maxTaskBytes bounds the payloads of those tasks, for a client that pages by size. An answer has at least one task.
	maxTaskBytes = 16 << 20
	// defaultWaitMillis is how long Wait waits when the request does not say.
	defaultWaitMillis = 30_000
)

// executions serves ExecutionService; Session is in session.go.
type executions struct{ s *Node }

func startBody(req *apiv1.StartExecutionRequest) (*fsm.StartExecution, error) {
	if req.Strategy < apiv1.StartExecutionRequest_FAIL || req.Strategy > apiv1.StartExecutionRequest_FAIL_ON_RUNNING {
		return nil, unknownValue("strategy", req.Strategy.Descriptor())
	}
	if len(req.TaskToDomain) > fsm.MaxDomains {
		return nil, badField("taskToDomain", "has "+strconv.Itoa(len(req.TaskToDomain))+" entries; at most "+strconv.Itoa(fsm.MaxDomains)+" are allowed")
	}
	definition := payload(req.Definition)
	if req.Job {
		var err error
		if definition, err = jobDefinition(req); err != nil {
			return nil, err
		}
	}
	return &fsm.StartExecution{
		Name:        req.Name,
		Version:     req.Version,
		Definition:  definition,
		Input:       payload(req.Input),
		Correlation: req.Correlation,
		Priority:    req.Priority,
		Domains:     domains(req.TaskToDomain),
		Key:         req.Key,
		Strategy:    fsm.Strategy(req.Strategy),
		CreatedBy:   req.CreatedBy,
		Context:     requestContext(req.Context),
		Delay:       fsm.Millis(req.DelayMillis),
		Build:       req.Build,
	}, nil
}

// Start starts an execution.
func (x *executions) Start(ctx context.Context, req *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) {
	body, err := startBody(req)
	if err != nil {
		return nil, changeError(err)
	}
	if err := x.s.checkInline(ctx, body); err != nil {
		return nil, changeError(err)
	}
	out, err := x.s.changeFor(ctx, req.RequestId, proposal{body: body, trace: traceOfStart(req)})
	if err != nil {
		return nil, err
	}
	return &apiv1.StartExecutionResponse{
		ExecutionId:    out.Result.Exec.String(),
		Position:       out.Position.String(),
		Existing:       out.Result.Repeated,
		DifferentInput: out.Result.Mismatch != 0,
		Warnings:       x.s.startWarnings(body, out.Result),
	}, nil
}

// Get gives an execution and a page of its tasks.
func (x *executions) Get(ctx context.Context, req *apiv1.GetExecutionRequest) (*apiv1.GetExecutionResponse, error) {
	id, err := execID("executionId", req.ExecutionId)
	if err != nil {
		return nil, readError(err)
	}
	if req.TaskLimit < 0 || req.TaskLimit > maxTasks {
		return nil, readError(badField("taskLimit", "must be from 0 to 1000"))
	}
	v, err := x.s.viewOf(ctx, req.Read, id)
	if err != nil {
		return nil, err
	}
	info, ok := v.Execution(id)
	if !ok {
		return nil, readError(notFound("execution", req.ExecutionId))
	}
	resp := &apiv1.GetExecutionResponse{Execution: x.s.execution(&info), Position: position(v).String()}
	if req.Messages {
		resp.UnreadMessages = unreadMessages(v, id, fsm.MaxMessages)
	}
	if req.Compensations {
		resp.Compensations = remainingCompensations(v, id)
	}
	if !req.Tasks {
		return resp, nil
	}
	limit := int(req.TaskLimit)
	if limit == 0 {
		limit = maxTasks
	}
	own, size, first := v.ExecutionSize(id, false), 0, max(req.FirstSerial, 1)
	if err := reserve(ctx, own+v.TaskSize(fsm.TaskID{Exec: id, Serial: first})); err != nil {
		return nil, readError(err)
	}
	for t := range v.Tasks(id, first) {
		if size += len(t.Input) + len(t.Output) + len(t.Checkpoint); len(resp.Tasks) == limit || req.PageBySize && len(resp.Tasks) > 0 && size > maxTaskBytes {
			resp.NextSerial = t.ID.Serial
			break
		}
		next := v.TaskSize(fsm.TaskID{Exec: id, Serial: t.ID.Serial + 1}) // which the loop loads next
		if err := reserve(ctx, own+size+next); err != nil {
			return nil, readError(err)
		}
		resp.Tasks = append(resp.Tasks, task(&t))
	}
	return resp, nil
}
