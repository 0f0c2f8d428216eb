package cli

import (
	"context"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/sdk"
)

// OpenTelemetry passes a trace context from one process to another in these variables.
const (
	traceParentVariable = "TRACEPARENT"
	traceStateVariable  = "TRACESTATE"
)

// TraceFromEnvironment returns the trace context of this process. It omits values that would make a
// request invalid; the server ignores other malformed values.
func TraceFromEnvironment() pawl.TraceContext {
	read := func(name string) string {
		value := strings.TrimSpace(os.Getenv(name))
		if len(value) > maxTraceVariable || strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r > '~' }) {
			return ""
		}
		return value
	}
	return pawl.TraceContext{Parent: read(traceParentVariable), State: read(traceStateVariable)}
}

// maxTraceVariable is the length of the longest tracestate that the server stores.
const maxTraceVariable = 512

// WithTraceHeader returns a context for one call, which sends the trace context of this process.
func WithTraceHeader(ctx context.Context) context.Context {
	t := TraceFromEnvironment()
	if t.Parent == "" {
		return ctx
	}
	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set("Traceparent", t.Parent)
	if t.State != "" {
		call.RequestHeader().Set("Tracestate", t.State)
	}
	return ctx
}

// EnvironmentWithTrace returns a copy of environment with the trace context of a task. It always removes
// the worker's own context, which belongs to another trace.
func EnvironmentWithTrace(environment []string, t pawl.TraceContext) []string {
	environment = slices.DeleteFunc(slices.Clone(environment), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == traceParentVariable || name == traceStateVariable
	})
	if t.Parent != "" {
		environment = append(environment, traceParentVariable+"="+t.Parent)
	}
	if t.State != "" {
		environment = append(environment, traceStateVariable+"="+t.State)
	}
	return environment
}
