package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// PauseExecution stops an execution from making further tasks.
type PauseExecution struct{ Exec types.ExecID }

func (c *PauseExecution) fields(f *store.Codec) { ExecIDField(f, 1, &c.Exec) }

func (c *PauseExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

// ResumeExecution lets a paused execution go on.
type ResumeExecution struct{ Exec types.ExecID }

func (c *ResumeExecution) fields(f *store.Codec) { ExecIDField(f, 1, &c.Exec) }

func (c *ResumeExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

// CancelExecution asks a function, or a JSON execution with compensations, to stop. It interrupts the open calls or
// steps, except for attempts that a worker is running, and the execution then runs its compensations. Any other
// execution is terminated, and its failure workflow starts.
type CancelExecution struct {
	Exec   types.ExecID
	Reason string
	// Force stops the execution's functions even if they are stalled or ignore the request.
	Force bool
	// Tool names the definition if an MCP client cancels its own call. Such a cancellation is never delivered twice.
	Tool string
	// Once makes the command do nothing if the execution was already canceled.
	Once bool
	// Final lets the execution's functions make only shielded calls, and compensates however they end.
	Final bool
}

// CancellationsCanBeFinal is the State version from which a cancellation may be final, and caught ones are counted.
const CancellationsCanBeFinal = Version20

func (c *CancelExecution) feature() *Feature {
	if c.Final {
		return featureFinalCancel
	}
	if c.Once {
		return featureCancelOnce
	}
	if c.Tool != "" {
		return FeatureTools
	}
	return functionFeature(c.Force)
}

func (c *CancelExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Reason)
	f.Flag(3, &c.Force)
	store.Str(f, 90, &c.Tool)
	f.Flag(91, &c.Once)
	f.Flag(92, &c.Final)
}

func (c *CancelExecution) validate() *Rejection {
	if c.Final && (c.Force || c.Once) {
		return BadField("final", "cannot be combined with force or once")
	}
	return FirstRejection(checkExec("execution", c.Exec), checkText("reason", c.Reason), CheckName("tool", c.Tool, false))
}

// TerminateExecution ends an execution and the children below it.
type TerminateExecution struct {
	Exec   types.ExecID
	Reason string
	// TriggerFailureWorkflow starts the definition's failure workflow, as a failure would.
	TriggerFailureWorkflow bool
}

func (c *TerminateExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Reason)
	f.Flag(3, &c.TriggerFailureWorkflow)
}

func (c *TerminateExecution) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), checkText("reason", c.Reason))
}

// DeleteExecution removes an execution with all its records.
type DeleteExecution struct {
	Exec types.ExecID
	// Force removes one that has not ended too: it is terminated first. Otherwise only
	// an execution that has ended may be removed.
	Force bool
}

func (c *DeleteExecution) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Flag(2, &c.Force)
}

func (c *DeleteExecution) validate() *Rejection { return checkExec("execution", c.Exec) }

// JumpTo lets a running execution go on at a step of its main line that it has not come
// to: what is open is canceled, and the steps between are skipped.
type JumpTo struct {
	Exec  types.ExecID
	Ref   string
	Input []byte // JSON object: the step's input; empty evaluates the definition's
}

func (c *JumpTo) payloads() payloadRefs { return payloadRefs{first: &c.Input} }

func (c *JumpTo) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	f.Bytes(3, &c.Input)
}

func (c *JumpTo) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), CheckName("ref", c.Ref, true), checkObject("input", c.Input))
}

// SetVariables writes variables of an execution that has not ended, by top-level key.
type SetVariables struct {
	Exec      types.ExecID
	Variables []byte // JSON object
	// Append adds to variables that are lists instead of replacing them.
	Append bool
}

func (c *SetVariables) payloads() payloadRefs { return payloadRefs{first: &c.Variables} }

func (c *SetVariables) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Bytes(2, &c.Variables)
	f.Flag(3, &c.Append)
}

func (c *SetVariables) validate() *Rejection {
	if len(c.Variables) == 0 {
		return BadField("variables", "must not be empty")
	}
	return FirstRejection(checkExec("execution", c.Exec), checkObject("variables", c.Variables))
}

// ResetCallbacks ends the start delays, retry delays and callback delays of an execution's queued tasks. For a delayed
// execution, it ends the execution's own delay instead.
type ResetCallbacks struct {
	Exec types.ExecID
	// RetriesOnly ends only retry delays, but also those of steps that use no queue, such as sub-workflows.
	RetriesOnly bool
	// TaskType restricts RetriesOnly to the steps with this name.
	TaskType string
}

func (c *ResetCallbacks) feature() *Feature { return FeatureRetryNow.when(c.RetriesOnly) }

func (c *ResetCallbacks) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Flag(2, &c.RetriesOnly)
	store.Str(f, 3, &c.TaskType)
}

func (c *ResetCallbacks) validate() *Rejection {
	if c.TaskType != "" && !c.RetriesOnly {
		return BadField("task_type", "requires retries_only")
	}
	return FirstRejection(checkExec("execution", c.Exec), CheckName("task_type", c.TaskType, false))
}

// Decide lets an execution go on as far as it can. The machine does so by itself after
// every change, so it never has to be asked.
type Decide struct{ Exec types.ExecID }

func (c *Decide) fields(f *store.Codec) { ExecIDField(f, 1, &c.Exec) }

func (c *Decide) validate() *Rejection { return checkExec("execution", c.Exec) }
