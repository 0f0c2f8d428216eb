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
	opContinue     // a function continues with new input
	opReviveParent // a parent resumes because its child runs again
	opReviveChild  // a child resumes because its parent runs again
	opCount
)

func (op lifecycleOp) String() string {
	return [opCount]string{
		opStart: "start", opStartChild: "start child", opEnd: "end", opDelete: "delete", opRetry: "retry", opRerun: "rerun",
		opRestart: "restart", opUpgrade: "upgrade", opSkip: "skip", opJump: "jump", opSetVariables: "set variables",
		opCompensate: "compensate", opContinue: "continue", opReviveParent: "revive parent", opReviveChild: "revive child",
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
	featEnd

	featFirst lifecycleFeature = 1
)

// String returns the name of a single feature.
func (f lifecycleFeature) String() string {
	return [...]string{
		"schemas", "masks", "defaults", "functions", "children", "compensations", "entities", "requests", "signals",
		"idempotency keys", "limits", "start delays", "failure workflows", "schedules", "streams", "tracing",
	}[bits.TrailingZeros32(uint32(f))]
}
