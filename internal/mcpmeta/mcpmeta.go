// Package mcpmeta names the members that Pawl uses in the _meta of MCP messages.
package mcpmeta

const (
	// IdempotencyKey, in a tool call, is a key from the client program. The argument idempotencyKey overrides it.
	IdempotencyKey = "pawl/idempotencyKey"
	// AcceptsKey marks a listed tool that accepts a key. It needs its own name, because some clients copy it into calls.
	AcceptsKey = "pawl/acceptsIdempotencyKey"
	// ExecutionID, in a result, is the id of the call's execution.
	ExecutionID = "pawl/executionId"
	// Handle, in a result, is present only while the call is running.
	Handle = "pawl/handle"
)
