package command

import "github.com/pawlhq/pawl/fsm/types"

// EventKind says what happened.
type EventKind uint8

// The events, in past tense. Numbers are for ever.
const (
	ExecutionStarted EventKind = 1 + iota
	ExecutionPaused
	ExecutionResumed
	ExecutionCompleted
	ExecutionFailed
	ExecutionTimedOut
	ExecutionTerminated
	TaskScheduled
	TaskReady
	TaskLeased
	TaskProgressed
	TaskReturned
	TaskCompleted
	TaskCompletedWithErrors
	TaskFailed
	TaskTimedOut
	TaskCanceled
	LoopIteration
	SignalReceived
	ExecutionBlocked // a WAIT without a timer is open
	DefinitionPut
	DefinitionDeleted
	TaskTypePut
	TaskTypeDeleted
	QueuePaused
	QueueResumed
	CommandFaulted
	ExecutionFaulted
	TermBegan
	IncarnationRaised
)

// The events of the verbs.
const (
	ExecutionRestarted EventKind = 40 + iota
	ExecutionRetried
	ExecutionReran
	ExecutionRevived // a child of it goes on, and so does it
	ExecutionJumped
	ExecutionDeleted
	VariablesSet
	TaskSkipped
	TaskReopened // a record that had ended is open again
	ExecutionUpgraded
)

// The events of limits and settings.
const (
	ExecutionParked EventKind = 60 + iota // it waits for its quota
	SecretPut
	SecretDeleted
	VariablePut
	VariableDeleted
)

// The events of messages.
const (
	MessageStored   EventKind = 70 + iota // an execution was given one; Ref is its id
	MessagesDropped                       // those that an execution kept are too old
)

// The events of schemas.
const (
	SchemaPut EventKind = 100 + iota
	SchemaDeleted
)

// The events of listeners.
const (
	ListenerPut EventKind = 110 + iota
	ListenerDeleted
)

// TaskStateChanged is an event of a step's own, which its onStateChange asks for; it
// follows the event of the machine that it is about.
const TaskStateChanged EventKind = 80

// The events of schedules; Ref is the name.
const (
	SchedulePut EventKind = 90 + iota
	ScheduleDeleted
	SchedulePaused
	ScheduleResumed
	ScheduleRan // Exec is what it started, or Reason says why nothing was
)

// The events of event handlers and of the messages that they act on.
const (
	MessagePublished EventKind = 95 + iota // Ref is what it was published to
	ReceiverPut                            // an event handler or webhook was registered
	ReceiverDeleted
	ConditionAsked // a condition takes an engine to judge
	MessageHandled // an action of an event handler is over; Reason is how
)

// The events of policies. Ref is the name of the policy. They name no execution, because they only feed metrics and
// the audit log.
const (
	PolicyPut EventKind = 130 + iota
	PolicyDeleted
	KeyHeld
	KeyReleased
	BreakerTripped
	BreakerReset
	ExecutionSuperseded
	PolicyKeyMissing  // the key of a task or an execution has no value
	PolicyCostSettled // Retry is the cost of a completed task
	PolicyCostInvalid // the cost of a completed task is not a non-negative number
)

// The events of compensations.
const (
	ExecutionCompensating EventKind = 140 + iota // Reason is the cause
	CompensationFailed                           // it has no attempt left; follows the event of its last attempt
	// CompensationsLeft reports failed or skipped compensations that have no CompensationFailed event.
	// Retry is their number.
	CompensationsLeft EventKind = 145
)

// Event tells one thing that an entry did. Events order by (index, position in the
// entry); fields that do not belong to the kind are zero.
type Event struct {
	Kind      EventKind
	Status    types.Status // TaskStatus of tasks in Task
	Task      types.TaskStatus
	Retries   bool            // TaskFailed, TaskTimedOut: another attempt follows
	Namespace types.Namespace `json:",omitempty"`
	Serial    uint32          // task
	Exec      types.ExecID
	Ref       string // reference name with suffix; for definitions, task types and queues their name; for a start or an end, the definition
	Retry     uint32
	Lost      bool         // TaskTimedOut: the worker did not renew its short lease
	Defined   bool         // the end of an execution: a definition with the name in Ref is registered
	Internal  bool         // the start or the end of a replay job, which metrics omit
	Delay     types.Millis // TaskScheduled
	Waited    types.Millis // TaskLeased: how long it was ready; the end of an execution: its duration
	Queue     Queue
	Lease     Lease
	Slot      Slot
	Reason    string
	Told      *Told // TaskStateChanged
}

// Told is one event of a step's onStateChange.
type Told struct {
	On      string // the change: onScheduled, onStart, onSuccess, onFailed or onCancelled
	Type    string
	Payload []byte // JSON; nil when there is none, or none within the bounds
}
