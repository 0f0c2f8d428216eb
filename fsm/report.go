package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// fenced finds the task that a lease may finish. done is true when the same lease has
// finished it before: the first answer is given again.
func (s *State) fenced(id TaskID, lease Lease) (t *task, done bool, rej *Rejection) {
	t, ok := s.findTask(id)
	if !ok {
		return nil, false, noTask(id)
	}
	if lease != 0 && t.doneLease == lease {
		return t, true, nil
	}
	if e := s.execOf(t); t.lease != lease || lease == 0 || e.over(t) {
		return nil, false, stale(e, t, lease)
	}
	return t, false, nil
}

// workerFenced is fenced for what workers say: a job of the server is finished by its
// own command.
func (s *State) workerFenced(id TaskID, lease Lease) (t *task, done bool, rej *Rejection) {
	t, done, rej = s.fenced(id, lease)
	if rej == nil && evaluates(s.nodeOf(s.execOf(t), t.node).Kind) {
		return nil, false, reject(Conflict, "task ", id.String(), ": lease ", lease.String(), " belongs to a server job, so a worker cannot report on it")
	}
	return t, done, rej
}

// stale refuses a lease that does not hold, and says why it does not.
func stale(e *execution, t *task, lease Lease) *Rejection {
	var why string
	switch {
	case lease > t.last:
		why = "was never granted"
	case lease != t.last && t.open():
		why = join("was superseded by lease ", t.last.String())
	case e.over(t):
		why = join("has ended: the task is ", effective(e, t).String())
	default:
		why = "was released"
	}
	rej := reject(StaleLease, "task ", t.id.String(), ": lease ", lease.String(), " ", why)
	rej.Task, rej.Got, rej.Want = t.id, lease, t.last
	return rej
}

func notFound(parts ...string) *Rejection { return reject(NotFound, parts...) }

func noTask(id TaskID) *Rejection {
	rej := notFound("task ", id.String(), " not found").
		inConductor("No such task found by id: ", id.String())
	rej.Exec = id.Exec
	return rej
}

func again(t *task) Result {
	return Result{Exec: t.id.Exec, Task: t.id, Repeated: true, Index: t.doneIndex}
}

// CompleteTask finishes a leased task with success.
type CompleteTask struct {
	Task   TaskID
	Lease  Lease
	Output []byte // JSON object; empty means {}
	Worker string
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
}

func (c *CompleteTask) tasks() taskRefs       { return taskRefs{id: c.Task} }
func (c *CompleteTask) masks() MaskedFields   { return MaskedFields{Lease: c.Lease, Output: &c.Output} }
func (c *CompleteTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, large: "output"} }

func (c *CompleteTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Bytes(3, &c.Output)
	store.Str(f, 4, &c.Worker)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
}

func (c *CompleteTask) validate() *Rejection {
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output), checkName("worker", c.Worker, false))
}

func (s *State) doCompleteTask(c *CompleteTask) (Result, *Rejection) {
	t, done, rej := s.workerFenced(c.Task, c.Lease)
	if rej != nil {
		return s.lateReport(c.Task, c.Lease, rej)
	}
	if done {
		return again(t), nil
	}
	if rej := s.refuseOrdinaryResult(t); rej != nil {
		return Result{}, rej
	}
	p := report{status: TaskStatusCompleted, output: c.Output, worker: c.Worker}
	if rej := s.judge(t, &p); rej != nil {
		return Result{}, rej
	}
	if n := s.nodeOf(s.execOf(t), t.node); n.Kind == def.Call && n.Async {
		return s.called(t, p)
	}
	return s.report(t, p)
}

// FailTask finishes a leased task without success; another attempt follows if its
// task type allows and Terminal is false.
type FailTask struct {
	Task     TaskID
	Lease    Lease
	Reason   string
	Terminal bool
	Output   []byte
	Worker   string
	// RetryAfter pauses the task's keys under policies that have retryAfter.
	RetryAfter Millis
	// Neutral keeps the failure out of circuit breakers, because it says nothing about the health of the provider.
	Neutral bool
	// CodeMismatch stalls a function or its call without using a retry. For any other task, it means Terminal.
	CodeMismatch bool
	// UnusableResult, with CodeMismatch, means that the body has returned. The call of a function is then parked.
	UnusableResult bool
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
}

func (c *FailTask) tasks() taskRefs       { return taskRefs{id: c.Task} }
func (c *FailTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, large: "output"} }

func (c *FailTask) masks() MaskedFields {
	return MaskedFields{Lease: c.Lease, Output: &c.Output, Failed: true, Reason: &c.Reason}
}

func (c *FailTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Str(f, 3, &c.Reason)
	f.Flag(4, &c.Terminal)
	f.Bytes(5, &c.Output)
	store.Str(f, 6, &c.Worker)
	store.Signed(f, 7, &c.RetryAfter)
	f.Flag(8, &c.Neutral)
	f.Flag(9, &c.CodeMismatch)
	f.Flag(10, &c.UnusableResult)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
}

func (c *FailTask) validate() *Rejection {
	if c.RetryAfter < 0 {
		return badField("retry_after_millis", "must not be negative")
	}
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output),
		checkText("reason", c.Reason), checkName("worker", c.Worker, false))
}

func (s *State) doFailTask(c *FailTask) (Result, *Rejection) {
	t, done, rej := s.workerFenced(c.Task, c.Lease)
	if rej != nil {
		return s.lateReport(c.Task, c.Lease, rej)
	}
	if done {
		return again(t), nil
	}
	status := TaskStatusFailed
	if c.Terminal {
		status = TaskStatusFailedTerminal
	}
	p := report{status: status, output: c.Output, reason: c.Reason, worker: c.Worker, retryAfter: c.RetryAfter, neutral: c.Neutral}
	if c.CodeMismatch && c.UnusableResult && s.since(callsCanBeParked) && s.execOf(t).isCall(t) {
		return s.failUnusableResult(t, p)
	}
	return s.failAttempt(t, p, c.CodeMismatch)
}

// report is what somebody says of a task.
type report struct {
	status   TaskStatus
	output   []byte
	reason   string
	worker   string
	unfenced bool // told without a lease
	// As in FailTask.
	retryAfter Millis
	neutral    bool
}

// report ends a task as told and lets its execution go on. A lease that runs meanwhile
// is revoked by a report without one: only the lease that was used may ask again.
func (s *State) report(t *task, p report) (Result, *Rejection) {
	output, over := merged(t, p.output)
	if over > 0 {
		p.status, p.reason = TaskStatusFailedTerminal, payloadTooLarge(t, over)
	}
	r := s.enter(s.execOf(t))
	t = s.tasks.Mut(t)
	if !p.unfenced {
		t.doneLease = t.lease
	}
	t.doneIndex = s.index
	t.unfenced = p.unfenced
	if p.worker != "" {
		t.worker = p.worker
	}
	t.reason = ""
	t.output = output
	if !p.status.Successful() && t.limits() != "" {
		s.noteFailure(t, p.neutral || p.status != TaskStatusFailed, max(p.retryAfter, retryAfterOf(p.output)))
	}
	t = s.endTask(r, t, p.status, p.reason)
	s.keepOutput(t, s.nodeOf(r.e, t.node))
	s.emitTask(endOfTask(p.status), t)
	if p.unfenced {
		s.linkSender(t.id, s.scratch.caller)
	}
	s.leave(r)
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// merged is what a task's output becomes by a report: over what earlier reports of the
// same attempt left. When that would go over the bound, over is its size, the output
// stays as it was, and the report is one of a failure for good.
func merged(t *task, output []byte) (out Data, over int) {
	switch {
	case t.output.kind != dataRaw:
		return raw(output), 0
	case len(output) == 0:
		return t.output, 0
	}
	both := expr.Merge(t.output.bytes(), output)
	if len(both) > MaxPayload {
		return t.output, len(both)
	}
	return raw(both), 0
}

func endOfTask(s TaskStatus) EventKind {
	if s == TaskStatusCompleted {
		return TaskCompleted
	}
	return TaskFailed
}

// ProgressTask gives a leased task back to its queue with some output; it becomes
// ready again after CallbackSeconds, as the same attempt.
type ProgressTask struct {
	Task            TaskID
	Lease           Lease
	Output          []byte
	CallbackSeconds int32
	Worker          string
	RetryAfter      Millis // as in FailTask
}

func (c *ProgressTask) tasks() taskRefs       { return taskRefs{id: c.Task} }
func (c *ProgressTask) masks() MaskedFields   { return MaskedFields{Lease: c.Lease, Output: &c.Output} }
func (c *ProgressTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, large: "output"} }

func (c *ProgressTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Bytes(3, &c.Output)
	store.Signed(f, 4, &c.CallbackSeconds)
	store.Str(f, 5, &c.Worker)
	store.Signed(f, 6, &c.RetryAfter)
}

func (c *ProgressTask) validate() *Rejection {
	if c.CallbackSeconds < 0 {
		return badField("callback_seconds", "must not be negative")
	}
	return first(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output), checkName("worker", c.Worker, false))
}

// doProgressTask takes a lease back together with some output; the same attempt is
// ready again after the callback time.
func (s *State) doProgressTask(c *ProgressTask) (Result, *Rejection) {
	t, done, rej := s.workerFenced(c.Task, c.Lease)
	if rej != nil {
		return Result{}, rej
	}
	if done {
		return again(t), nil
	}
	if rej := s.refuseOrdinaryResult(t); rej != nil && expr.Count(c.Output) > 0 { // it would become part of the function's result
		return Result{}, rej
	}
	s.noteRunning(t)
	s.pauseKeys(t, c.RetryAfter)
	return s.callBack(t, report{output: c.Output, worker: c.Worker}, int64(c.CallbackSeconds))
}

func (s *State) callBack(t *task, p report, after int64) (Result, *Rejection) {
	out, over := merged(t, p.output)
	if over > 0 {
		return s.report(t, p)
	}
	t = s.tasks.Mut(t)
	s.leavePlace(t)
	t.postponeReservations()
	t.output = out
	t.status, t.updated, t.callback = TaskStatusScheduled, s.now, after
	if p.worker != "" {
		t.worker = p.worker
	}
	t.place, t.ready = placeReady, s.now
	if after > 0 {
		t.place, t.ready = placeDelayed, addSeconds(s.now, after)
	}
	s.enterPlace(t)
	s.emitTask(TaskProgressed, t)
	s.interruptReleased(t)
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}
