package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// UpdateTask reports from outside, without a lease: by task id, or by execution and
// reference name. A running lease is revoked by it. A result for a WAIT with keepSignals
// that has not started is kept like a Signal; Result.Task is zero then.
type UpdateTask struct {
	Task   TaskID
	Exec   ExecID
	Ref    string
	Status TaskStatus // Completed, Failed, FailedTerminal or InProgress
	Output []byte     // merged over what the task has, unless Replace
	Reason string
	Worker string
	// Replace makes Output the task's whole output.
	Replace bool
	// ExtendLease only starts the response clock anew; what else is given but the task
	// is left aside, Status may be 0.
	ExtendLease bool
	// CallbackSeconds is when a worker's task that is in progress becomes ready again.
	CallbackSeconds int32
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
}

func (c *UpdateTask) isRoutine() bool       { return c.ExtendLease }
func (c *UpdateTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, large: "output"} }
func (*UpdateTask) acceptsTrace()           {}

func (c *UpdateTask) growth() Growth {
	switch {
	case c.ExtendLease:
		return NoGrowth
	case c.Status.Terminal() && !c.Task.IsZero(): // an update by reference name may be stored as a signal
		return FinishesWork
	}
	return AddsToWork
}

func (c *UpdateTask) tasks() taskRefs {
	return taskRefs{id: cmp.Or(c.Task, TaskID{Exec: c.Exec}), ref: c.Ref}
}

func (c *UpdateTask) masks() MaskedFields {
	return MaskedFields{Output: &c.Output, Failed: c.Status == TaskStatusFailed || c.Status == TaskStatusFailedTerminal, Reason: &c.Reason}
}

func (s *State) describeUpdateTask(c *UpdateTask) operation {
	if t, _ := s.taskToUpdate(c); t != nil && c.intervenes(t) {
		return operation{verb: "update", task: t, reason: &c.Reason}
	}
	return operation{}
}

func (c *UpdateTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	execID(f, 2, &c.Exec)
	store.Str(f, 3, &c.Ref)
	store.Num(f, 4, &c.Status)
	f.Bytes(5, &c.Output)
	store.Str(f, 6, &c.Reason)
	store.Str(f, 7, &c.Worker)
	store.Signed(f, 8, &c.CallbackSeconds)
	f.Flag(9, &c.Replace)
	f.Flag(10, &c.ExtendLease)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
}

func (c *UpdateTask) validate() *Rejection {
	switch c.Status {
	case TaskStatusCompleted, TaskStatusFailed, TaskStatusFailedTerminal, TaskStatusInProgress:
	case 0:
		if c.ExtendLease {
			break
		}
		fallthrough
	default:
		return badField("status", "must be COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR or IN_PROGRESS")
	}
	if c.CallbackSeconds < 0 {
		return badField("callback_seconds", "must not be negative")
	}
	if c.Task.IsZero() {
		if rej := first(checkExec("execution", c.Exec), checkName("ref", c.Ref, true)); rej != nil {
			return rej
		}
	} else if rej := checkTask("task", c.Task); rej != nil {
		return rej
	}
	return first(checkObject("output", c.Output), checkText("reason", c.Reason), checkName("worker", c.Worker, false))
}

func (s *State) doUpdateTask(c *UpdateTask) (Result, *Rejection) {
	return s.updateTask(c, false)
}

// updateTask takes a report without a lease, as people and Conductor's clients send
// it: authority is knowing the task. own says that a step or a handler of the machine
// itself tells it, and nobody has checked its output.
func (s *State) updateTask(c *UpdateTask, own bool) (Result, *Rejection) {
	t, rej := s.taskToUpdate(c)
	if rej != nil && s.keepsUpdate(c) {
		return s.keepForStep(c.Exec, message{name: c.Ref, body: raw(c.Output), status: c.Status, reason: c.Reason}, rej)
	} else if rej != nil {
		return Result{}, rej
	}
	e := s.execOf(t)
	if e.over(t) || t.supersedes(c.Worker) {
		if c.Status.Terminal() && !c.ExtendLease {
			s.releaseRevokedLease(e, t.id)
		}
		return Result{Exec: e.id, Task: t.id, Ignored: true}, nil
	}
	if t.place == placeParked {
		return Result{}, reject(Conflict, "task ", t.id.String(), " cannot be updated: its execution is queued by a concurrency limit and has not started").
			inVersion7("task ", t.id.String(), ": its execution waits for its quota and has not begun")
	}
	if rej := first(s.refuseOrdinaryResult(t), refuseRequestUpdate(t, s.nodeOf(e, t.node)), s.refuseInactiveUpdate(t, c)); rej != nil {
		return Result{}, rej
	}
	if c.ExtendLease {
		s.tasks.Mut(t).updated = s.now
		return Result{Exec: e.id, Task: t.id}, nil
	}
	n := s.nodeOf(e, t.node)
	switch n.Kind {
	case def.Join, def.ExclusiveJoin, def.DoWhile, def.SubWorkflow, def.StartWorkflow,
		def.TerminateWorkflow, def.UpdateTask:
		return Result{}, reject(Conflict, "task ", t.id.String(), " cannot be updated: the server completes ", n.Type, " tasks itself").
			inVersion7("task ", t.id.String(), ": a ", n.Type, " ends by its own rules and takes no report")
	}
	if t.job != jobNone {
		return Result{}, reject(Conflict, "task ", t.id.String(), " cannot be updated while the server is evaluating it").
			inVersion7("task ", t.id.String(), ": the server evaluates it, and takes no report meanwhile")
	}
	p := report{status: c.Status, output: c.Output, unfenced: true, reason: c.Reason, worker: c.Worker}
	if own {
		if s.askOutput(t, &p, c.Replace) {
			return Result{Exec: e.id, Task: t.id}, nil
		}
	} else if rej := s.judge(t.bare(c.Replace), &p); rej != nil {
		return Result{}, rej
	}
	if c.Replace {
		t = s.tasks.Mut(t)
		t.output = Data{}
	}
	if p.status != TaskStatusInProgress {
		return s.report(t, p)
	}
	if n.Kind == def.Worker {
		return s.callBack(t, p, int64(c.CallbackSeconds))
	}
	output, over := merged(t, c.Output)
	if over > 0 {
		return s.report(t, p)
	}
	t = s.tasks.Mut(t)
	t.output = output
	t.updated = s.now
	return Result{Exec: e.id, Task: t.id}, nil
}

func (s *State) taskToUpdate(c *UpdateTask) (*task, *Rejection) {
	if !c.Task.IsZero() {
		t, ok := s.findTask(c.Task)
		if !ok {
			return nil, noTask(c.Task)
		}
		return t, nil
	}
	e, ok := s.find(c.Exec)
	if !ok {
		return nil, noExecution(c.Exec)
	}
	if t, found := s.openByRef(e, c.Ref); found && (!s.precedesWait(t) || !s.keepsUpdate(c)) {
		return t, nil
	}
	return nil, notFound("execution ", c.Exec.String(), " has no open task ", quote(c.Ref)).
		inConductor("Found no running task ", c.Ref, " of workflow ", c.Exec.String(), " to update")
}

// openByRef finds the newest open record of a reference name, given plain or with the
// suffix of an iteration.
func (s *State) openByRef(e *execution, ref string) (*task, bool) {
	return s.byRef(e, ref, (*task).open)
}

// byRef finds the newest record of a reference name that is as it should be. The name may
// have the suffix of the record's iteration, and may itself end like one.
func (s *State) byRef(e *execution, ref string, fits func(*task) bool) (*task, bool) {
	for plain, more := ref, true; more; plain, more = cutIteration(plain) {
		if t, ok := s.latestOf(e, plain); ok && (plain == ref || visibleRef(s, t) == ref) && fits(t) {
			return t, true
		}
	}
	return nil, false
}

// cutIteration cuts one trailing __digits off a reference name.
func cutIteration(ref string) (plain string, cut bool) {
	i := len(ref)
	for i > 0 && ref[i-1] >= '0' && ref[i-1] <= '9' {
		i--
	}
	if i == len(ref) || i < 3 || ref[i-1] != '_' || ref[i-2] != '_' {
		return "", false
	}
	return ref[:i-2], true
}
