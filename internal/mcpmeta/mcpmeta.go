// Package mcpmeta names the members that Pawl uses in the _meta of MCP messages.
package mcpmeta

const (
	// IdempotencyKey, in a tool call, is a key from the client program. The argument idempotencyKey overrides it.
	// In a listed tool it is true, which tells a client that the tool accepts a key.
	IdempotencyKey = "pawl/idempotencyKey"
	// ExecutionID, in a result, is the id of the call's execution.
	ExecutionID = "pawl/executionId"
	// Handle, in a result, is present only while the call is running.
	Handle = "pawl/handle"
)
