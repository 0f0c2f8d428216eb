package pawl

import (
	"context"

	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
)

// pollingSession translates ExecutionService.Session into Start and Wait calls.
type pollingSession struct {
	stream     *unaryStream
	executions apiv1client.ExecutionServiceClient
}

// handle sends the starts one at a time, which keeps their order.
func (p *pollingSession) handle(request any) {
	req, s := request.(*apiv1.SessionRequest), p.stream
	for _, start := range req.Starts {
		resp, err := p.executions.Start(context.WithValue(s.ctx, sessionStartKey{}, true), proto.CloneOf(start.Start))
		s.respond(&apiv1.SessionResponse{Started: []*apiv1.SessionStarted{{
			Call: start.Call, ExecutionId: resp.GetExecutionId(), Position: resp.GetPosition(), Existing: resp.GetExisting(), Error: s.detail(err),
		}}})
		if err == nil && start.Wait {
			s.calls.Go(func() { p.wait(start.Call, resp.ExecutionId, resp.Position) })
		}
	}
	for _, w := range req.Waits {
		s.calls.Go(func() { p.wait(w.Call, w.ExecutionId, "") })
	}
}

// wait reports the end of an execution. It frees its slot after each long poll, so that long-running
// executions do not block the others.
func (p *pollingSession) wait(call uint64, id, position string) {
	s := p.stream
	var resp *apiv1.WaitExecutionResponse
	var err error
	for err == nil && !resp.GetEnded() {
		s.limited(func() {
			resp, err = p.executions.Wait(s.ctx, &apiv1.WaitExecutionRequest{ExecutionId: id, AtLeast: position, TimeoutMillis: pollMillis})
		})
	}
	e := resp.GetExecution()
	s.respond(&apiv1.SessionResponse{Ended: []*apiv1.SessionEnded{{
		Call: call, ExecutionId: id, Status: e.GetStatus(), Output: e.GetOutput(), Reason: e.GetReason(), Position: resp.GetPosition(), Error: s.detail(err),
	}}})
}
