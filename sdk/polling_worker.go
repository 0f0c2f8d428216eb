package pawl

import (
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxPollCount is the largest number of tasks that a node dispatches in one poll.
const maxPollCount = 100

// pollingWorker translates WorkerService.Work into calls of TaskService.
type pollingWorker struct {
	stream *unaryStream
	client *Client
	name   string       // set by the first request
	credit atomic.Int32 // free slots of the worker
	wake   chan struct{}
}

func (w *pollingWorker) handle(request any) {
	req := request.(*apiv1.WorkRequest)
	w.credit.Add(req.Credit)
	token(w.wake)
	if h := req.Hello; h != nil {
		w.name = h.Worker
		w.stream.calls.Go(func() { w.poll(h.Queues) })
		for _, held := range h.Held {
			w.report(&apiv1.Report{Call: held.Call, TaskId: held.TaskId, Lease: held.Lease, What: &apiv1.Report_Extend{}})
		}
	}
	for _, r := range req.Reports {
		w.report(r)
	}
}

// poll fetches tasks while the worker has credit. It asks the worker to reconnect when a real stream is possible.
func (w *pollingWorker) poll(queues []string) {
	s, probed := w.stream, time.Now()
	for s.isOpen() {
		if time.Since(probed) >= http2RetryInterval {
			if w.client.streamsAreAvailable(s.ctx) {
				s.respond(&apiv1.WorkResponse{GoElsewhere: new(apiv1.GoElsewhere)})
				return
			}
			probed = time.Now()
			continue // The stream may have been closed meanwhile.
		}
		credit := w.credit.Load()
		if credit <= 0 {
			select {
			case <-w.wake:
			case <-s.closing:
			case <-s.ctx.Done():
			}
			continue
		}
		// The queue names already include the domain.
		resp, err := w.client.tasks.Poll(s.ctx, &apiv1.PollTasksRequest{Worker: w.name, Types: queues, Count: min(credit, maxPollCount), TimeoutMillis: pollMillis})
		if err != nil {
			s.cancel(err)
			return
		}
		w.credit.Add(-int32(len(resp.Tasks))) //nolint:gosec // at most maxPollCount
		// The readiness probe needs an empty response too, because it shows that the worker is connected.
		s.respond(&apiv1.WorkResponse{Tasks: resp.Tasks})
	}
}

// report sends one report in the background. A worker has at most one result and one renewal per lease.
func (w *pollingWorker) report(r *apiv1.Report) {
	s := w.stream
	s.calls.Go(func() {
		s.limited(func() {
			res := &apiv1.ReportResult{Call: r.Call}
			position, err := w.send(r, res)
			res.Position, res.Error = position, s.detail(err)
			s.respond(&apiv1.WorkResponse{Results: []*apiv1.ReportResult{res}})
		})
	})
}

// send makes the call for a report. It copies the notices of a renewal to res.
func (w *pollingWorker) send(r *apiv1.Report, res *apiv1.ReportResult) (position string, err error) {
	ctx := w.stream.ctx
	if c := r.GetComplete(); c != nil {
		resp, err := w.client.tasks.Complete(ctx, &apiv1.CompleteTaskRequest{TaskId: r.TaskId, Lease: r.Lease, Output: c.Output, Worker: w.name})
		return resp.GetPosition(), err
	}
	if f := r.GetFail(); f != nil {
		resp, err := w.client.tasks.Fail(ctx, &apiv1.FailTaskRequest{TaskId: r.TaskId, Lease: r.Lease, Reason: f.Reason, Terminal: f.Terminal, Output: f.Output, Worker: w.name,
			RetryAfterMillis: f.RetryAfterMillis, CodeMismatch: f.CodeMismatch, UnusableResult: f.UnusableResult})
		return resp.GetPosition(), err
	}
	extended, err := w.client.tasks.Extend(ctx, &apiv1.ExtendTaskRequest{TaskId: r.TaskId, Lease: r.Lease})
	if _, renewal := r.What.(*apiv1.Report_Extend); renewal || err != nil {
		res.CancelRequested, res.Dropped = extended.GetCancelRequested(), extended.GetDropped()
		return extended.GetPosition(), err
	}
	// Only Update returns a task to its queue, and it takes no lease. The renewal above has shown that
	// this worker holds the lease, and reserves it for another response timeout.
	resp, err := w.client.tasks.Update(ctx, &apiv1.UpdateTaskRequest{TaskId: r.TaskId, Status: apiv1.Task_IN_PROGRESS,
		Output: r.GetProgress().GetOutput(), CallbackSeconds: r.GetProgress().GetCallbackSeconds(), Worker: w.name})
	return resp.GetPosition(), err
}
