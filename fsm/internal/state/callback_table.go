package state

import "github.com/pawlhq/pawl/fsm/command"

// Callbacks lists the calls from a lower layer of the state machine to a higher one. The constructor of State supplies
// them. Each one weakens the order of the layers, so add one only with a reason.
type Callbacks struct {
	// Lifecycle has the rules of each operation. Starts and ends run the rules of all features.
	Lifecycle *[OpCount][]LifecycleRule
	// DoCommand applies any command. Steps, event handlers and bulk operations issue commands of their own.
	DoCommand func(*State, command.Body) (command.Result, *command.Rejection)
	// RunItem runs any agenda item. Some operations must finish queued work before they continue.
	RunItem func(*State, Item) (again bool)
	// Unarchive runs before any change to an execution that was loaded from the archive.
	Unarchive func(*State, *Execution)
	// RetryNeedsPlan reports whether the automatic retry of a child would need a repair plan that an operator confirms.
	RetryNeedsPlan func(*State, *Execution, *Task) bool
	// HasForwardOnlyWork reports whether replacing an execution could repeat an effect of a forward-only function.
	HasForwardOnlyWork func(*State, *Execution) bool

	// The control flow calls the remaining functions where a durable function differs from a JSON workflow.

	// ChildOfCall returns the plan and the arguments of a function's child, or the reason why it cannot start.
	ChildOfCall func(*State, *Execution, *Task) (*Plan, ChildArgs, string)
	// FinishCall retries a call whose attempt has ended, or adds its result to the journal.
	FinishCall func(*State, *Run, *Task)
	// ContinueStop ends a stopping function once it has nothing left to wait for.
	ContinueStop func(*State, *Run)
	// CloseRequests moves or fails the requests of a function that has ended.
	CloseRequests func(*State, *Execution) (more bool)
}
