package fsm

import "math/bits"

// lifecycleOp is an operation that creates, repairs, ends or deletes an execution. The numbers are not stored.
type lifecycleOp uint8

const (
	opStart      lifecycleOp = iota // an independent execution, started by a client, a trigger or a step
	opStartChild                    // a sub-workflow, the child of a function, or a failure workflow
	opEnd                           // completion, failure, timeout, cancellation or termination
	opDelete
	opRetry
	opRerun
	opRestart
	opUpgrade // of a JSON workflow or a function
	opSkip
	opJump
	opSetVariables
	opCompensate
	opContinue      // a function continues with new input
	opReviveParent  // a parent resumes because its child runs again
	opReviveChild   // a child resumes because its parent runs again
	opSelectVersion // a function that has not run yet gets the version that its build declares
	opCount
)

func (op lifecycleOp) String() string {
	return [opCount]string{
		opStart: "start", opStartChild: "start child", opEnd: "end", opDelete: "delete", opRetry: "retry", opRerun: "rerun",
		opRestart: "restart", opUpgrade: "upgrade", opSkip: "skip", opJump: "jump", opSetVariables: "set variables",
		opCompensate: "compensate", opContinue: "continue", opReviveParent: "revive parent", opReviveChild: "revive child",
		opSelectVersion: "select version",
	}[op]
}

// lifecycleFeature is a feature for which every operation must declare a rule. The values are bit flags, because one
// rule can serve several features. To iterate, use: for f := featFirst; f < featEnd; f <<= 1.
type lifecycleFeature uint32

const (
	featSchemas  lifecycleFeature = 1 << iota
	featMasks                     // maskedFields, and the encrypted secrets of functions
	featDefaults                  // the inputTemplate of a definition
	featFunctions
	featChildren // the links between parents and children
	featCompensations
	featEntities
	featRequests
	featSignals // kept signals and unread messages
	featKeys    // the idempotency key of an execution
	featLimits  // policies and rateLimitConfig
	featDelays  // delayed starts
	featFailureWorkflows
	featSchedules
	featStreams
	featTracing
	featBuilds
	featEnd

	featFirst lifecycleFeature = 1
)

// String returns the name of a single feature.
func (f lifecycleFeature) String() string {
	return [...]string{
		"schemas", "masks", "defaults", "functions", "children", "compensations", "entities", "requests", "signals",
		"idempotency keys", "limits", "start delays", "failure workflows", "schedules", "streams", "tracing", "builds",
	}[bits.TrailingZeros32(uint32(f))]
}

// core marks a rule that is the operation's own work, and belongs to no feature.
const core lifecycleFeature = 0

// lifecycleRule is one line of lifecycleTable.
type lifecycleRule struct {
	features lifecycleFeature
	action   ruleAction
}

// ruleAction has exactly one field set. The functions below construct it.
type ruleAction struct {
	apply    func(*State, *change) *Rejection
	delegate any
	reason   string
}

// check is a rule that can reject the change.
func check(f func(*State, *change) *Rejection) ruleAction { return ruleAction{apply: f} }

// update is a rule that cannot reject the change.
func update(f func(*State, *change)) ruleAction {
	return check(func(s *State, c *change) *Rejection {
		f(s, c)
		return nil
	})
}

// updateExecution is an update that needs only the execution.
func updateExecution(f func(*State, *execution)) ruleAction {
	return check(func(s *State, c *change) *Rejection {
		f(s, c.e)
		return nil
	})
}

// delegated names the function that handles a feature outside the row: in the background work that follows the
// operation, or in the caller. applyChange does not call it.
func delegated(function any) ruleAction { return ruleAction{delegate: function} }

// unaffected states why an operation needs no rule for a feature.
func unaffected(reason string) ruleAction { return ruleAction{reason: reason} }
