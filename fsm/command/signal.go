package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Signal ends the first open WAIT of an execution, or of its running children. A function receives it by
// its name in Ref, and keeps it if no call waits for that name. A WAIT with keepSignals also keeps a signal that
// names it. Result.Task is zero if the signal was kept.
type Signal struct {
	Exec   types.ExecID
	Ref    string           // only a WAIT of this reference name; empty: any
	Status types.TaskStatus // 0 or Completed, Failed, FailedTerminal
	Output []byte
	Reason string
	// Key deduplicates the signals with one Ref. A duplicate is not delivered, and sets Result.Ignored.
	Key string
}

// EffectiveStatus returns the status with which the signal ends its task. The default is COMPLETED.
func (c *Signal) EffectiveStatus() types.TaskStatus {
	if c.Status == 0 {
		return types.TaskStatusCompleted
	}
	return c.Status
}

func (c *Signal) feature() *Feature { return FeatureInteraction.when(c.Key != "") }

func (c *Signal) payloads() payloadRefs { return payloadRefs{first: &c.Output} }
func (*Signal) acceptsTrace()           {}

// IsRoutine reports whether the signal has no reason. Such a signal is never an intervention.
func (c *Signal) IsRoutine() bool { return c.Reason == "" }

func (c *Signal) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	store.Num(f, 3, &c.Status)
	f.Bytes(4, &c.Output)
	store.Str(f, 5, &c.Reason)
	store.Str(f, 70, &c.Key)
}

func (c *Signal) validate() *Rejection {
	switch c.Status {
	case 0, types.TaskStatusCompleted, types.TaskStatusFailed, types.TaskStatusFailedTerminal:
	default:
		return BadField("status", "must be COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR")
	}
	return FirstRejection(checkExec("execution", c.Exec), CheckName("ref", c.Ref, false), CheckName("key", c.Key, false),
		checkObject("output", c.Output), checkText("reason", c.Reason))
}

// PushMessage gives a message to an execution that has not ended. The first step of it
// that waits for messages takes it at once; else it is kept, behind those before it,
// until a PULL_WORKFLOW_MESSAGES step asks. It is answered with Result.Exec, the
// execution, and Result.Task, whose text is the id of the message. Refused with Conflict
// when the execution has ended, and with Exhausted while it keeps MaxMessages, or
// MaxMessageBytes of them.
type PushMessage struct {
	Exec    types.ExecID
	Message []byte // JSON object; empty means {}
}

func (c *PushMessage) payloads() payloadRefs { return payloadRefs{first: &c.Message} }

func (c *PushMessage) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	f.Bytes(2, &c.Message)
}

func (c *PushMessage) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), checkObject("message", c.Message))
}
