package transport

import (
	"context"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// queues serves QueueService.
type queues struct{ s *Node }

// List gives all queues.
func (q *queues) List(ctx context.Context, req *apiv1.ListQueuesRequest) (*apiv1.ListQueuesResponse, error) {
	v, err := q.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListQueuesResponse{Position: position(v).String(), AllPaused: v.DispatchPaused()}
	for info := range v.Queues() {
		resp.Queues = append(resp.Queues, queue(&info, v.Time()))
	}
	slices.SortFunc(resp.Queues, func(a, b *apiv1.Queue) int { return strings.Compare(a.Name, b.Name) })
	return resp, nil
}

// Get gives one queue.
func (q *queues) Get(ctx context.Context, req *apiv1.GetQueueRequest) (*apiv1.GetQueueResponse, error) {
	v, err := q.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, ok := v.Queue(fsm.Queue(req.Name))
	if !ok {
		return nil, readError(notFound("queue", req.Name))
	}
	return &apiv1.GetQueueResponse{Queue: queue(&info, v.Time()), Position: position(v).String()}, nil
}

// Pause stops the hand-out of a queue's tasks.
func (q *queues) Pause(ctx context.Context, req *apiv1.PauseQueueRequest) (*apiv1.PauseQueueResponse, error) {
	at, err := q.s.changed(ctx, req.RequestId, switchQueue(fsm.Queue(req.Name), false))
	return &apiv1.PauseQueueResponse{Position: at}, err
}

// Resume undoes Pause.
func (q *queues) Resume(ctx context.Context, req *apiv1.ResumeQueueRequest) (*apiv1.ResumeQueueResponse, error) {
	at, err := q.s.changed(ctx, req.RequestId, switchQueue(fsm.Queue(req.Name), true))
	return &apiv1.ResumeQueueResponse{Position: at}, err
}

// switchQueue returns the command that pauses or resumes one queue, or all of them.
func switchQueue(name fsm.Queue, resume bool) fsm.Body {
	switch {
	case name == fsm.AllQueues:
		return &fsm.PauseDispatch{Resume: resume}
	case resume:
		return &fsm.ResumeQueue{Queue: name}
	}
	return &fsm.PauseQueue{Queue: name}
}
