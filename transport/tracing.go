package transport

import (
	"context"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// TraceIDPlaceholder is replaced with the trace id in Deps.TraceURL.
const TraceIDPlaceholder = "{trace_id}"

// traceHeaders is a W3C trace context as a client has sent it.
type traceHeaders struct{ parent, state string }

func traceOfStart(req *apiv1.StartExecutionRequest) traceHeaders {
	return traceHeaders{req.GetTraceparent(), req.GetTracestate()}
}

// traceCaller returns the trace context for a proposal's command, or nil. The context in the request's message
// takes precedence over the HTTP headers.
func (g *gate) traceCaller(ctx context.Context, p proposal) *fsm.SpanContext {
	if !fsm.AcceptsTrace(p.body) {
		return nil
	}
	trace, req := p.trace, requestOf(ctx)
	if parents := req.header["Traceparent"]; trace.parent == "" && !p.streamed && len(parents) == 1 {
		trace = traceHeaders{parents[0], strings.Join(req.header["Tracestate"], ",")}
	}
	if trace.parent == "" || g.parseTrace == nil {
		return nil
	}
	return g.parseTrace(trace.parent, trace.state)
}

// execution converts x, and adds the link to its trace.
func (n *Node) execution(x *fsm.ExecutionInfo) *apiv1.Execution {
	m := execution(x)
	if m.TraceId != "" {
		m.TraceUrl = strings.ReplaceAll(n.deps.TraceURL, TraceIDPlaceholder, m.TraceId)
	}
	return m
}
