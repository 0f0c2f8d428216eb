// Package mcpserver serves definitions as tools of the Model Context Protocol (MCP). Package transport authenticates
// each request, applies its limits, and implements the interfaces in Deps.
//
// The endpoint has no sessions, so any node can serve any request. Tools are not registered with the MCP SDK, because
// they depend on the View and on the caller. A middleware serves them instead.
package mcpserver

import (
	"context"
	"log/slog"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Deps connects a Server to its node. All fields except Version are required, and must be safe for concurrent use.
type Deps struct {
	Engine          Engine
	Gate            Gate
	Errors          Errors
	Log             *slog.Logger
	Now             func() fsm.Millis
	Version         string
	MaxRequestBytes int64
}

// Engine reads definitions and runs executions. Its methods have their own timeouts. They wait for an election,
// because MCP clients do not retry.
type Engine interface {
	// View returns a linearizable View.
	View(ctx context.Context) (fsm.View, error)
	// Validate returns the schema violations of a value. An error means that the check did not finish.
	Validate(ctx context.Context, schema *def.Schema, value []byte) ([]fsm.Problem, error)
	// Start starts at most one execution, even if it must repeat the proposal.
	Start(ctx context.Context, start *fsm.StartExecution) (fsm.Outcome, error)
	// Cancel requests the cancellation of an execution.
	Cancel(ctx context.Context, cancel *fsm.CancelExecution) error
	// Read reads a tool call from State or from the archive. It returns nil if there is none, or if accept rejects it.
	Read(ctx context.Context, id fsm.ExecID, accept func(fsm.ToolCall) bool) (*Call, error)
	// Await returns an execution when it has finished. It returns nil if the wait expires or fails.
	Await(ctx context.Context, definition string, id fsm.ExecID, wait fsm.Millis) *apiv1.Execution
}

// Gate applies the permissions and the memory limit of the request that a context belongs to.
type Gate interface {
	// Subject identifies the caller.
	Subject(ctx context.Context) string
	// MayStart reports whether the caller may start a definition. It records no denial.
	MayStart(ctx context.Context, definition string) bool
	// RequireStart returns an *access.DeniedError if the caller may not start a definition.
	RequireStart(ctx context.Context, definition string) error
	// Reserve reserves memory for the response. It fails if the node is overloaded.
	Reserve(ctx context.Context, payloadBytes int) error
}

// Errors classifies and counts errors like the rest of the API.
type Errors interface {
	// Describe returns the public form of an error.
	Describe(err error) Fault
	// CountRefusal adds a refused request to the metrics.
	CountRefusal(code fsm.Code)
}

// Fault is the public form of an error.
type Fault struct {
	Code     fsm.Code
	HTTP     int // the equivalent HTTP status
	Message  string
	Definite bool // the change has not happened and will not happen
	Internal bool // Message omits the cause, which belongs in the log
}
