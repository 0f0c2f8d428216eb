package fsm

import "github.com/pawlhq/pawl/fsm/types"

// These types are defined and documented in package types.
type (
	Millis     = types.Millis
	Micros     = types.Micros
	NodeID     = types.NodeID
	ExecID     = types.ExecID
	TaskID     = types.TaskID
	Status     = types.Status
	TaskStatus = types.TaskStatus
	Kept       = types.Kept

	Branch      = types.Branch
	BranchLevel = types.BranchLevel
	RepairPlan  = types.RepairPlan
)

// The statuses of an execution.
const (
	Running    = types.Running
	Paused     = types.Paused
	Completed  = types.Completed
	Failed     = types.Failed
	TimedOut   = types.TimedOut
	Terminated = types.Terminated
)

// The statuses of a task.
const (
	TaskStatusScheduled           = types.TaskStatusScheduled
	TaskStatusInProgress          = types.TaskStatusInProgress
	TaskStatusCompleted           = types.TaskStatusCompleted
	TaskStatusCompletedWithErrors = types.TaskStatusCompletedWithErrors
	TaskStatusSkipped             = types.TaskStatusSkipped
	TaskStatusFailed              = types.TaskStatusFailed
	TaskStatusFailedTerminal      = types.TaskStatusFailedTerminal
	TaskStatusTimedOut            = types.TaskStatusTimedOut
	TaskStatusCanceled            = types.TaskStatusCanceled
)

// ParseNodeID is types.ParseNodeID.
func ParseNodeID(s string) (NodeID, error) { return types.ParseNodeID(s) }

// ParseID is types.ParseID.
func ParseID(s string) (TaskID, error) { return types.ParseID(s) }

// ParseExecID is types.ParseExecID.
func ParseExecID(s string) (ExecID, error) { return types.ParseExecID(s) }

// ParseStatus is types.ParseStatus.
func ParseStatus(s string) (Status, bool) { return types.ParseStatus(s) }

// ParseTaskStatus is types.ParseTaskStatus.
func ParseTaskStatus(s string) (TaskStatus, bool) { return types.ParseTaskStatus(s) }
