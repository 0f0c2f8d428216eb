package pawl

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// TraceContext holds the values of the W3C headers traceparent and tracestate. The zero value means
// that there is no trace.
type TraceContext struct{ Parent, State string }

// Propagator connects this package to a tracing library. The module sdk/pawlotel has one for
// OpenTelemetry. Its methods must be safe for concurrent use.
type Propagator interface {
	// Current returns the trace context of the span in ctx, or the zero value.
	Current(ctx context.Context) TraceContext
	// WithParent returns a context whose new spans are children of parent. It ignores a malformed parent.
	WithParent(ctx context.Context, parent TraceContext) context.Context
}

var propagator atomic.Pointer[Propagator]

// SetPropagator sets the Propagator of all clients and workers in the process; nil removes it.
// Starts and signals then send the caller's trace context, and handlers, steps and functions receive
// the trace context of their task. This package creates no spans.
func SetPropagator(p Propagator) {
	if p == nil {
		propagator.Store(nil)
		return
	}
	propagator.Store(&p)
}

// currentTrace returns the trace context of ctx. It omits values that would make a request invalid.
func currentTrace(ctx context.Context) TraceContext {
	p := propagator.Load()
	if p == nil {
		return TraceContext{}
	}
	t := (*p).Current(ctx)
	if t.Parent == "" || !isPrintableASCII(t.Parent) {
		return TraceContext{}
	}
	if !isPrintableASCII(t.State) {
		t.State = ""
	}
	return t
}

func isPrintableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// sessionStartKey marks the context of a session's start, whose trace context is in the request.
type sessionStartKey struct{}

// setTraceHeaders adds the trace context of ctx to a request that starts or signals executions.
func setTraceHeaders(ctx context.Context, req connect.AnyRequest) {
	switch req.Any().(type) {
	case *apiv1.StartExecutionRequest, *apiv1.StartAndWaitRequest, *apiv1.SignalExecutionRequest, *apiv1.PublishRequest:
	default:
		return
	}
	t := currentTrace(ctx)
	if t.Parent == "" || ctx.Value(sessionStartKey{}) != nil {
		return
	}
	req.Header().Set("Traceparent", t.Parent)
	if t.State != "" {
		req.Header().Set("Tracestate", t.State)
	}
}

func traceOf(t *apiv1.LeasedTask) TraceContext { return TraceContext{t.Traceparent, t.Tracestate} }

// attach returns ctx with t as the parent of new spans.
func (t TraceContext) attach(ctx context.Context) context.Context {
	if p := propagator.Load(); p != nil && t.Parent != "" {
		return (*p).WithParent(ctx, t)
	}
	return ctx
}

// unsampled returns t without the sampled flag, which is the lowest bit of the last two hex digits.
func (t TraceContext) unsampled() TraceContext {
	at := max(len(t.Parent)-2, 0)
	if flags, err := strconv.ParseUint(t.Parent[at:], 16, 8); err == nil {
		t.Parent = fmt.Sprintf("%s%02x", t.Parent[:at], flags&^1)
	}
	return t
}

// bodyTrace holds the context values for the body of a function. The parent span is unsampled during a
// replay, so that a parent-based sampler discards the spans that an earlier run has exported.
type bodyTrace struct{ live, replay context.Context }

// newBodyTrace returns nil without a Propagator or a trace.
func newBodyTrace(t TraceContext) *bodyTrace {
	if t.Parent == "" || propagator.Load() == nil {
		return nil
	}
	return &bodyTrace{live: t.attach(context.Background()), replay: t.unsampled().attach(context.Background())}
}
