package conductor

import (
	"errors"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// maxBatch bounds the tasks of one poll; a worker with more room asks again.
const maxBatch = 100

// singlePoll is how long a poll for one task waits, as Conductor does.
const singlePoll = 100 * time.Millisecond

func (a *API) pollBatch(c *call) (any, error) {
	spec, err := c.slots(int(min(c.number("count"), maxBatch)))
	if err != nil {
		return nil, err
	}
	wait := time.Duration(c.number("timeout")) * time.Millisecond
	if spec.Credit == 0 { // a worker without room, which would let a task lie
		idle(c, wait)
		return []Task{}, nil
	}
	tasks, err := a.lease(c, spec, wait)
	if tasks == nil {
		tasks = []Task{} // not null, which workers take badly
	}
	return tasks, err
}

func (a *API) pollOne(c *call) (any, error) {
	spec, err := c.slots(1)
	if err != nil {
		return nil, err
	}
	tasks, err := a.lease(c, spec, singlePoll)
	if len(tasks) > 0 {
		return tasks[0], nil
	}
	return empty{}, err
}

// slots says what a poll asks for.
func (c *call) slots(count int) (fsm.SlotSpec, error) {
	queue := c.path["taskType"]
	if queue[0] == '$' {
		return fsm.SlotSpec{}, badRequest("taskType: names that start with $ are reserved")
	}
	if domain := c.text("domain"); domain != "" {
		queue = domain + ":" + queue
	}
	if worker := c.text("workerid"); len(worker) > fsm.MaxName || len(queue) > 2*fsm.MaxName+1 {
		return fsm.SlotSpec{}, badRequest("workerid may have at most 255 bytes, and domain and taskType together at most 511")
	}
	return fsm.SlotSpec{Worker: c.text("workerid"), Queues: []fsm.Queue{fsm.Queue(queue)}, Credit: count, Once: true}, nil
}

// lease gives tasks to a worker. A poll that nobody can serve now has no tasks: an error
// would keep Python's workers from asking for two minutes. The only error is a refusal of the caller.
func (a *API) lease(c *call, spec fsm.SlotSpec, wait time.Duration) ([]Task, error) {
	if err := a.deps.Gate.Require(c.ctx, access.TaskWork, string(spec.Queues[0])); err != nil {
		return nil, err
	}
	a.polled.note(fsm.Scope(a.namespaceOf(c), fsm.Queue(strings.ToValidUTF8(string(spec.Queues[0]), "\ufffd"))), spec.Worker, time.Now())
	begun := time.Now()
	leased, err := a.deps.Polls.Poll(c.ctx, spec, wait)
	if r, ok := errors.AsType[*fsm.Rejection](err); ok && r.NeedsFunctionWorker() || a.isAccessRefusal(err) {
		return nil, err
	}
	if err != nil {
		a.deps.Log.Debug("poll failed", "queue", string(spec.Queues[0]), "err", err)
		idle(c, wait-time.Since(begun))
		return nil, nil
	}
	return a.tell(c, leased), nil
}

// tell gives leased tasks as their worker is told of them.
func (a *API) tell(c *call, leased []fsm.Leased) []Task {
	tasks := make([]Task, 0, len(leased))
	for i := range leased {
		if t, ok := a.shown(c, &leased[i]); ok {
			tasks = append(tasks, t)
			continue
		}
		a.deps.Polls.HandBack(leased[i : i+1])
	}
	return tasks
}

// idle lets a worker wait that there is nothing for, so that it does not ask at once again.
func idle(c *call, wait time.Duration) {
	select {
	case <-time.After(wait):
	case <-c.ctx.Done():
	}
}

// shown gives a leased task as of the entry that leased it, with the secrets that its
// worker is told.
func (a *API) shown(c *call, l *fsm.Leased) (Task, bool) {
	v, err := a.deps.Views.At(c.ctx, l.Index)
	if err != nil {
		return Task{}, false
	}
	t, ok := v.Task(l.Task)
	if !ok || t.Lease != l.Lease { // it has ended, or is another's
		return Task{}, false
	}
	e, _ := v.Execution(l.Task.Exec)
	step, _ := v.StepForWorker(l.Task)
	shown := showTaskWithStep(v, &e, &t, step)
	shown.InputData, shown.Lease, shown.IdempotencyKey = payload(l.Input), l.Lease.String(), l.Key.String()
	if len(l.Told) > 0 || l.Context.IsValid() {
		shown.RuntimeMetadata = make(map[string]string, len(l.Told))
	}
	if l.Context.IsValid() {
		shown.RuntimeMetadata["traceparent"] = l.Context.Traceparent()
	}
	if l.Context.State != "" {
		shown.RuntimeMetadata["tracestate"] = l.Context.State
	}
	for _, x := range l.Told {
		shown.RuntimeMetadata[x.Name] = x.Value
	}
	return shown, true
}
