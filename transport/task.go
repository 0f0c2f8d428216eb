package transport

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxPoll bounds the tasks of one poll.
	maxPoll = 100
	// shortPoll is the wait of a poll that does not want to wait: a task that is ready
	// takes one entry to be leased.
	shortPoll = 100 * time.Millisecond
	// maxQueueName bounds the name of a queue: a domain, a colon and a type.
	maxQueueName = 2*fsm.MaxName + 1
)

// tasks serves TaskService.
type tasks struct{ s *Node }

// Get gives one task.
func (t *tasks) Get(ctx context.Context, req *apiv1.GetTaskRequest) (*apiv1.GetTaskResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, readError(err)
	}
	v, err := t.s.viewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := t.s.gate.requireTask(ctx, v, id); err != nil {
		return nil, readError(err)
	}
	if err := reserve(ctx, v.TaskSize(id)); err != nil {
		return nil, readError(err)
	}
	info, ok := v.Task(id)
	if !ok {
		return nil, readError(notFound("task", req.TaskId))
	}
	return &apiv1.GetTaskResponse{Task: task(&info), Position: position(v).String()}, nil
}

// Logs gives what was logged about a task.
func (t *tasks) Logs(ctx context.Context, req *apiv1.TaskLogsRequest) (*apiv1.TaskLogsResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, readError(err)
	}
	v, err := t.s.viewOf(ctx, req.Read, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := t.s.gate.requireTask(ctx, v, id); err != nil {
		return nil, readError(err)
	}
	if _, ok := v.Step(id); !ok {
		return nil, readError(notFound("task", req.TaskId))
	}
	resp := &apiv1.TaskLogsResponse{Position: position(v).String()}
	for l := range v.Logs(id) {
		line := &apiv1.LogLine{Text: l.Text}
		if at := instant(l.At); at.IsValid() { // its writer may have counted in another unit
			line.Time = at
		}
		resp.Lines = append(resp.Lines, line)
	}
	return resp, nil
}

// Complete finishes a leased task with success.
func (t *tasks) Complete(ctx context.Context, req *apiv1.CompleteTaskRequest) (*apiv1.CompleteTaskResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, changeError(err)
	}
	out, err := t.report(ctx, req.RequestId, &fsm.CompleteTask{
		Task: id, Lease: fsm.Lease(req.Lease), Output: payload(req.Output), Worker: req.Worker,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.CompleteTaskResponse{Position: out.Position.String()}, nil
}

// report hands to the machine what a worker says of a leased task.
func (t *tasks) report(ctx context.Context, requestID string, body fsm.Body) (fsm.Outcome, error) {
	id, err := RequestID(requestID)
	if err != nil {
		return fsm.Outcome{}, changeError(err)
	}
	out, err := t.s.propose(ctx, byConnect, proposal{id: id, body: body})
	if fail, told := unkept(body, err); fail != nil {
		if _, late := t.s.change(ctx, requestID, fail); late != nil {
			return fsm.Outcome{}, late
		}
		err = told
	}
	if err != nil {
		return out, changeError(t.s.noted(clientFields(err)))
	}
	return out, nil
}

// unkept gives what fails a task for good when a report on it was refused because its output
// will never be taken: it is too large or nested too deeply. Workers would only send it again,
// lose it in the end and leave the task to its time-out. They are told with the refusal.
func unkept(report fsm.Body, refused error) (*fsm.FailTask, error) {
	if fail := releaseFunction(report, refused); fail != nil {
		return fail, refused
	}
	var r *fsm.Rejection
	if !errors.As(refused, &r) || r.Code != fsm.TooLarge && !strings.Contains(r.Message, "nested deeper") {
		return nil, nil
	}
	fail := &fsm.FailTask{Reason: "The output cannot be stored: " + r.Message, Terminal: true}
	if !copyLease(fail, report) {
		return nil, nil
	}
	told := *r
	told.Message += "; the task has failed"
	return fail, &told
}

// Fail finishes a leased task without success.
func (t *tasks) Fail(ctx context.Context, req *apiv1.FailTaskRequest) (*apiv1.FailTaskResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, changeError(err)
	}
	out, err := t.report(ctx, req.RequestId, &fsm.FailTask{
		Task: id, Lease: fsm.Lease(req.Lease), Reason: req.Reason, Terminal: req.Terminal,
		Output: payload(req.Output), Worker: req.Worker, RetryAfter: t.s.retryAfter(req.RetryAfterMillis),
		CodeMismatch: t.s.codeMismatch(req.CodeMismatch), UnusableResult: t.s.unusableResult(req),
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.FailTaskResponse{Position: out.Position.String()}, nil
}

// maxRetryAfter is longer than any pause of a policy.
const maxRetryAfter = 365 * 24 * time.Hour

// retryAfter converts the delay of a failure report. The delay usually comes from a provider, so a value out of range
// does not invalidate the report. It is dropped while older nodes cannot read it.
func (n *Node) retryAfter(millis int64) fsm.Millis {
	if millis <= 0 {
		return 0
	}
	if v, _ := n.gate.Stale(); v.Index() == 0 || v.Version() < fsm.Policies {
		return 0
	}
	return fsm.Millis(min(millis, maxRetryAfter.Milliseconds()))
}

// Update reports from outside, without a lease.
func (t *tasks) Update(ctx context.Context, req *apiv1.UpdateTaskRequest) (*apiv1.UpdateTaskResponse, error) {
	body := &fsm.UpdateTask{
		Ref: req.Ref, Output: payload(req.Output), Reason: req.Reason, Worker: req.Worker,
		Replace: req.Replace, ExtendLease: req.ExtendLease, CallbackSeconds: req.CallbackSeconds,
	}
	var err error
	if req.TaskId != "" {
		body.Task, err = taskID("taskId", req.TaskId)
	} else {
		body.Exec, err = execID("executionId", req.ExecutionId)
	}
	if err != nil {
		return nil, changeError(err)
	}
	if body.Status, err = reported(req.Status); err != nil {
		return nil, changeError(err)
	}
	out, err := t.s.change(ctx, req.RequestId, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.UpdateTaskResponse{
		TaskId:   taskIDText(out.Result.Task),
		Kept:     out.Result.Task.IsZero(),
		Position: out.Position.String(),
		Ignored:  out.Result.Ignored,
	}, nil
}

// Extend starts the response clock of a leased task anew.
func (t *tasks) Extend(ctx context.Context, req *apiv1.ExtendTaskRequest) (*apiv1.ExtendTaskResponse, error) {
	id, err := taskID("taskId", req.TaskId)
	if err != nil {
		return nil, changeError(err)
	}
	out, err := t.s.change(ctx, req.RequestId, &fsm.ExtendLeases{Items: []fsm.Extension{{Task: id, Lease: fsm.Lease(req.Lease)}}})
	if err != nil {
		return nil, err
	}
	notice := out.Result.Notice(0)
	return &apiv1.ExtendTaskResponse{Position: out.Position.String(), CancelRequested: notice.CancelRequested, Dropped: notice.Dropped}, nil
}

// Poll leases tasks to a worker.
func (t *tasks) Poll(ctx context.Context, req *apiv1.PollTasksRequest) (*apiv1.PollTasksResponse, error) {
	spec, err := pollSpec(req)
	if err != nil {
		return nil, changeError(err)
	}
	got, err := t.s.poll(ctx, spec, within(ctx, req.TimeoutMillis))
	if err != nil {
		return nil, changeError(t.s.noted(err))
	}
	resp := &apiv1.PollTasksResponse{Tasks: make([]*apiv1.LeasedTask, len(got))}
	for i := range got {
		resp.Tasks[i] = &apiv1.LeasedTask{}
		leased(resp.Tasks[i], &got[i])
	}
	return resp, nil
}

// poll leases tasks to a worker that asks once, with their secrets filled in. None in time
// are no error.
func (n *Node) poll(ctx context.Context, spec fsm.SlotSpec, wait time.Duration) ([]fsm.Leased, error) {
	if n.isDraining() {
		return nil, errDraining
	}
	if n.isAdrift() {
		return nil, fsm.ErrAdrift
	}
	ctx, stop := n.gate.follow(ctx)
	defer stop()
	parked, cancel := context.WithTimeout(ctx, max(wait, shortPoll))
	defer cancel()
	_, leases, err := n.gate.Park(parked, spec)
	if err != nil {
		return nil, err
	}
	go func() { // ends with the call
		select {
		case <-n.draining:
			cancel()
		case <-n.deps.Cluster.Adrift():
			cancel()
		case <-parked.Done():
		}
	}()
	// What was offered before the time was up may still come, so go on to the close.
	var got []fsm.Leased
	for l := range leases {
		got = append(got, l)
	}
	if err := cmp.Or(n.gate.recheck(ctx), ctx.Err()); err != nil {
		n.handBack(got)
		return nil, err
	}
	if len(got) == 0 && n.isAdrift() {
		return nil, fsm.ErrAdrift
	}
	return n.completed(ctx, got), nil
}

func pollSpec(req *apiv1.PollTasksRequest) (fsm.SlotSpec, error) {
	spec := fsm.SlotSpec{Worker: req.Worker, Credit: int(req.Count), Once: true}
	if req.Count < 0 || req.Count > maxPoll {
		return spec, badField("count", "must be from 0 to 100")
	}
	if spec.Credit == 0 {
		spec.Credit = 1
	}
	if req.TimeoutMillis < 0 || int64(req.TimeoutMillis) > maxWait.Milliseconds() {
		return spec, badField("timeoutMillis", "must be from 0 to 60000")
	}
	prefix := ""
	if req.Domain != "" {
		prefix = req.Domain + ":"
	}
	for _, t := range req.Types {
		spec.Queues = append(spec.Queues, fsm.Queue(prefix+t))
	}
	return spec, checkSpec(&spec, "types")
}

// checkSpec refuses a spec that the machine could not name in an offer.
func checkSpec(s *fsm.SlotSpec, queues string) error {
	if len(s.Queues) == 0 || len(s.Queues) > fsm.MaxQueuesPerWorker {
		return badField(queues, "must name 1 to 256 queues")
	}
	for _, q := range s.Queues {
		if q == "" || len(q) > maxQueueName {
			return badField(queues, "a name must have 1 to 511 bytes")
		}
		if q[0] == '$' {
			return badField(queues, "names that start with $ are reserved")
		}
	}
	if len(s.Worker) > fsm.MaxName {
		return badField("worker", "must have at most 255 bytes")
	}
	return nil
}
