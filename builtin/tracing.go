package builtin

import (
	"crypto/sha256"
	"encoding/binary"
	"net/http"
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// addTraceHeaders adds the W3C headers of a context to a request, unless the task has set its own.
func addTraceHeaders(h http.Header, c fsm.SpanContext) {
	if !c.IsValid() || h.Get("Traceparent") != "" {
		return
	}
	h.Set("Traceparent", c.Traceparent())
	if c.State != "" {
		h.Set("Tracestate", c.State)
	}
}

// withTraceHeaders is addTraceHeaders for the headers of a message, which may be nil.
func withTraceHeaders(headers map[string]string, c fsm.SpanContext) map[string]string {
	if !c.IsValid() {
		return headers
	}
	for name := range headers {
		if strings.EqualFold(name, "traceparent") {
			return headers
		}
	}
	if headers == nil {
		headers = map[string]string{}
	}
	if headers["traceparent"] = c.Traceparent(); c.State != "" {
		headers["tracestate"] = c.State
	}
	return headers
}

// httpContext returns the context of an HTTP task. While tracing is off, it derives one that still groups the
// calls of an execution: the span id is the lease, and the trace id starts like the execution id. The other half
// is a hash, because samplers decide by it and execution ids hardly differ there.
func httpContext(l fsm.Leased) fsm.SpanContext {
	if l.Context.IsValid() {
		return l.Context
	}
	c := fsm.SpanContext{Sampled: true}
	binary.BigEndian.PutUint64(c.Trace[:], l.Task.Exec.Hi)
	binary.BigEndian.PutUint64(c.Trace[8:], l.Task.Exec.Lo)
	spread := sha256.Sum256(c.Trace[:])
	copy(c.Trace[8:], spread[:8])
	binary.BigEndian.PutUint64(c.Span[:], uint64(l.Lease))
	return c
}
