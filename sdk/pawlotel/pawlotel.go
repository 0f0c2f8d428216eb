// Package pawlotel connects the Go SDK to OpenTelemetry. Call Install once, before the program starts
// executions or workers.
//
// The package only propagates the W3C trace context. It creates no spans, sets no tracer provider, and
// does not depend on the global propagator.
package pawlotel

import (
	"context"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	pawl "github.com/pawlhq/pawl/sdk"
)

// Install makes all clients and workers of the process propagate OpenTelemetry's span context. An
// execution joins the trace of the context that starts it, and the context of a handler, a step or a
// function holds the span of its task.
func Install() { pawl.SetPropagator(propagator{}) }

const (
	parentHeader = "traceparent"
	stateHeader  = "tracestate"
)

type propagator struct{}

func (propagator) Current(ctx context.Context) pawl.TraceContext {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return pawl.TraceContext{}
	}
	headers := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, headers)
	return pawl.TraceContext{Parent: headers[parentHeader], State: headers[stateHeader]}
}

func (propagator) WithParent(ctx context.Context, parent pawl.TraceContext) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{parentHeader: parent.Parent, stateHeader: parent.State})
}
