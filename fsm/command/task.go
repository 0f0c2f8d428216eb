package command

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CompleteTask finishes a leased task with success.
type CompleteTask struct {
	Task   types.TaskID
	Lease  Lease
	Output []byte // JSON object; empty means {}
	Worker string
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
}

func (c *CompleteTask) tasks() taskRefs     { return taskRefs{ID: c.Task} }
func (c *CompleteTask) masks() MaskedFields { return MaskedFields{Lease: c.Lease, Output: &c.Output} }

func (c *CompleteTask) referenceKey() **ReferenceKey { return &c.ReferenceKey }

func (c *CompleteTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, Large: "output"} }

func (c *CompleteTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Bytes(3, &c.Output)
	store.Str(f, 4, &c.Worker)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
}

func (c *CompleteTask) validate() *Rejection {
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output), CheckName("worker", c.Worker, false))
}

// FailTask finishes a leased task without success; another attempt follows if its
// task type allows and Terminal is false.
type FailTask struct {
	Task     types.TaskID
	Lease    Lease
	Reason   string
	Terminal bool
	Output   []byte
	Worker   string
	// RetryAfter pauses the task's keys under policies that have RetryAfter.
	RetryAfter types.Millis
	// Neutral keeps the failure out of circuit breakers, because it says nothing about the health of the provider.
	// With Terminal, it marks an input or a result that the server has refused.
	Neutral bool
	// CodeMismatch stalls a function or its call without using a retry. For any other task, it means Terminal.
	CodeMismatch bool
	// UnusableResult, with CodeMismatch, means that the body has returned. The call of a function is then parked.
	UnusableResult bool
	// Park ends the automatic retries of a call that waits after its errors in a forward-only function.
	Park bool
	// Outdated, with CodeMismatch, means that the worker has not run the step, because it would drop an argument of newer code.
	Outdated bool
	// ReferenceKey is set if the report contains encrypted references.
	ReferenceKey *ReferenceKey
}

func (c *FailTask) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *FailTask) masks() MaskedFields {
	return MaskedFields{Lease: c.Lease, Output: &c.Output, Failed: true, Reason: &c.Reason}
}

func (c *FailTask) referenceKey() **ReferenceKey { return &c.ReferenceKey }

func (c *FailTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, Large: "output"} }

func (c *FailTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Str(f, 3, &c.Reason)
	f.Flag(4, &c.Terminal)
	f.Bytes(5, &c.Output)
	store.Str(f, 6, &c.Worker)
	store.Signed(f, 7, &c.RetryAfter)
	f.Flag(8, &c.Neutral)
	f.Flag(9, &c.CodeMismatch)
	f.Flag(10, &c.UnusableResult)
	f.Flag(11, &c.Park)
	f.Flag(12, &c.Outdated)
	store.Optional(f, 40, &c.ReferenceKey, (*ReferenceKey).fields)
}

func (c *FailTask) validate() *Rejection {
	if c.RetryAfter < 0 {
		return BadField("retry_after_millis", "must not be negative")
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output),
		checkText("reason", c.Reason), CheckName("worker", c.Worker, false))
}

// ProgressTask gives a leased task back to its queue with some output; it becomes
// ready again after CallbackSeconds, as the same attempt.
type ProgressTask struct {
	Task            types.TaskID
	Lease           Lease
	Output          []byte
	CallbackSeconds int32
	Worker          string
	RetryAfter      types.Millis // as in FailTask
}

func (c *ProgressTask) tasks() taskRefs       { return taskRefs{ID: c.Task} }
func (c *ProgressTask) masks() MaskedFields   { return MaskedFields{Lease: c.Lease, Output: &c.Output} }
func (c *ProgressTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, Large: "output"} }

func (c *ProgressTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	f.Bytes(3, &c.Output)
	store.Signed(f, 4, &c.CallbackSeconds)
	store.Str(f, 5, &c.Worker)
	store.Signed(f, 6, &c.RetryAfter)
}

func (c *ProgressTask) validate() *Rejection {
	if c.CallbackSeconds < 0 {
		return BadField("callback_seconds", "must not be negative")
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), checkObject("output", c.Output), CheckName("worker", c.Worker, false))
}

// UpdateTask reports from outside, without a lease: by task id, or by execution and
// reference name. A running lease is revoked by it. A result for a WAIT with keepSignals
// that has not started is kept like a Signal; Result.Task is zero then.
type UpdateTask struct {
	Task   types.TaskID
	Exec   types.ExecID
	Ref    string
	Status types.TaskStatus // Completed, Failed, FailedTerminal or InProgress
	Output []byte           // merged over what the task has, unless Replace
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

// Target is the execution of the task that c updates.
func (c *UpdateTask) Target() types.ExecID {
	if c.Task.IsZero() {
		return c.Exec
	}
	return c.Task.Exec
}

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
	return taskRefs{ID: cmp.Or(c.Task, types.TaskID{Exec: c.Exec}), ref: c.Ref}
}

func (c *UpdateTask) masks() MaskedFields {
	return MaskedFields{Output: &c.Output, Failed: c.Status == types.TaskStatusFailed || c.Status == types.TaskStatusFailedTerminal, Reason: &c.Reason}
}

func (c *UpdateTask) referenceKey() **ReferenceKey { return &c.ReferenceKey }

func (c *UpdateTask) payloads() payloadRefs { return payloadRefs{first: &c.Output, Large: "output"} }
func (*UpdateTask) acceptsTrace()           {}

// IsRoutine reports whether the update only extends a lease, which is never an intervention.
func (c *UpdateTask) IsRoutine() bool { return c.ExtendLease }

func (c *UpdateTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	ExecIDField(f, 2, &c.Exec)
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
	case types.TaskStatusCompleted, types.TaskStatusFailed, types.TaskStatusFailedTerminal, types.TaskStatusInProgress:
	case 0:
		if c.ExtendLease {
			break
		}
		fallthrough
	default:
		return BadField("status", "must be COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR or IN_PROGRESS")
	}
	if c.CallbackSeconds < 0 {
		return BadField("callback_seconds", "must not be negative")
	}
	if c.Task.IsZero() {
		if rej := FirstRejection(checkExec("execution", c.Exec), CheckName("ref", c.Ref, true)); rej != nil {
			return rej
		}
	} else if rej := checkTask("task", c.Task); rej != nil {
		return rej
	}
	return FirstRejection(checkObject("output", c.Output), checkText("reason", c.Reason), CheckName("worker", c.Worker, false))
}

// CheckpointTask stores the progress of a leased task, and restarts its progress timeout. It does not renew the lease.
type CheckpointTask struct {
	Task  types.TaskID
	Lease Lease
	// Number orders the commands of one lease, from 1. A command is ignored unless its number is the highest so far.
	Number uint64
	// Value is a JSON object. If it is empty, the task keeps its checkpoint.
	Value []byte
}

func (c *CheckpointTask) tasks() taskRefs       { return taskRefs{ID: c.Task} }
func (c *CheckpointTask) masks() MaskedFields   { return MaskedFields{Lease: c.Lease, Output: &c.Value} }
func (c *CheckpointTask) payloads() payloadRefs { return payloadRefs{first: &c.Value, Large: "value"} }

func (c *CheckpointTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Number)
	f.Bytes(4, &c.Value)
}

func (c *CheckpointTask) validate() *Rejection {
	switch {
	case c.Number == 0:
		return BadField("number", "must be at least 1")
	case len(c.Value) > MaxCheckpoint:
		return RejectTooLarge("value", len(c.Value), MaxCheckpoint)
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), checkObject("value", c.Value))
}

// MaxCheckpoint limits the bytes of a checkpoint.
const MaxCheckpoint = 64 << 10

// SkipTask lets a running execution pass over a step that it has not come to.
type SkipTask struct {
	Exec   types.ExecID
	Ref    string
	Input  []byte
	Output []byte
}

func (c *SkipTask) payloads() payloadRefs { return payloadRefs{first: &c.Input, second: &c.Output} }

func (c *SkipTask) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	f.Bytes(3, &c.Input)
	f.Bytes(4, &c.Output)
}

func (c *SkipTask) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), CheckName("ref", c.Ref, true),
		checkObject("input", c.Input), checkObject("output", c.Output))
}

// AssignTask replaces the assignee of a HUMAN task, and restarts the time of the current assignment.
type AssignTask struct {
	Task     types.TaskID
	Assignee string // empty leaves the task unassigned
}

func (c *AssignTask) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *AssignTask) auditTarget() string { return c.Task.String() }

func (c *AssignTask) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Str(f, 2, &c.Assignee)
}

func (c *AssignTask) validate() *Rejection {
	return FirstRejection(checkTask("task", c.Task), CheckName("assignee", c.Assignee, false))
}

// EscalateTask moves a HUMAN task to its next assignment immediately.
type EscalateTask struct{ Task types.TaskID }

func (c *EscalateTask) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *EscalateTask) auditTarget() string { return c.Task.String() }

func (c *EscalateTask) fields(f *store.Codec) { TaskIDField(f, 1, &c.Task) }

func (c *EscalateTask) validate() *Rejection { return checkTask("task", c.Task) }
