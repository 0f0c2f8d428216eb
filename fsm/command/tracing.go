package command

import (
	"encoding/hex"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// SetTracing replaces the tracing settings. Running executions keep their sampling decision, but produce no
// spans while tracing is off.
type SetTracing struct {
	TracingSettings
	// Salt is a random number. Each incarnation uses only its first one, so the ids of open spans never change.
	Salt uint64
}

func (c *SetTracing) fields(f *store.Codec) {
	c.TracingSettings.Fields(f)
	store.Num(f, 4, &c.Salt)
}

func (c *SetTracing) validate() *Rejection {
	if c.Threshold > SampleAll {
		return BadField("threshold", "must be at most 2^63")
	}
	return nil
}

// TracingSettings decide which executions are sampled. They are part of State, because schedules, event handlers
// and steps start executions inside the state machine.
type TracingSettings struct {
	On bool
	// ByParent follows the sampling decision of a caller that sends a trace context.
	ByParent bool
	// Threshold is the share of the remaining traces that is sampled, from 0 to SampleAll.
	Threshold uint64
}

// Fields encodes or decodes the settings.
func (x *TracingSettings) Fields(f *store.Codec) {
	f.Flag(1, &x.On)
	f.Flag(2, &x.ByParent)
	store.Num(f, 3, &x.Threshold)
}

// SampleAll is the TracingSettings.Threshold that samples every trace.
const SampleAll uint64 = 1 << 63

// MarkSpansSent records that the leader has exported or dropped all spans up to a number. Every node then deletes
// these spans from its queue, and the next leader continues after them.
type MarkSpansSent struct{ Number uint64 }

func (c *MarkSpansSent) fields(f *store.Codec) { store.Num(f, 1, &c.Number) }

func (c *MarkSpansSent) validate() *Rejection { return nil }

// SpanContext is a W3C trace context. In a command, the zero value means that the caller is not sampled.
type SpanContext struct {
	Trace   TraceID
	Span    SpanID
	Sampled bool
	State   string // the tracestate header
}

// IsValid reports whether the context has both ids.
func (c SpanContext) IsValid() bool { return c.Trace != TraceID{} && c.Span != SpanID{} }

// Traceparent returns the traceparent header, or "" if the context is not valid.
func (c SpanContext) Traceparent() string {
	if !c.IsValid() {
		return ""
	}
	var buffer [TraceparentLength]byte
	b := hex.AppendEncode(append(buffer[:0], "00-"...), c.Trace[:])
	b = append(hex.AppendEncode(append(b, '-'), c.Span[:]), "-00"...)
	if c.Sampled {
		b[len(b)-1] = '1'
	}
	return string(b)
}

// Fields encodes or decodes the trace context.
func (c *SpanContext) Fields(f *store.Codec) {
	if f.Reading() || c.Trace != (TraceID{}) {
		f.Fixed(1, c.Trace[:])
	}
	if f.Reading() || c.Span != (SpanID{}) {
		f.Fixed(2, c.Span[:])
	}
	f.Flag(3, &c.Sampled)
	store.Str(f, 4, &c.State)
}

// Validate accepts nil.
func (c *SpanContext) Validate() *Rejection {
	switch {
	case c == nil || *c == SpanContext{}:
		return nil
	case !c.IsValid():
		return BadField("traceparent", "needs a trace id and a span id")
	case !ValidTraceState(c.State):
		return BadField("tracestate", "must be at most ", Itoa(MaxTraceState), " printable ASCII characters")
	}
	return nil
}

// TraceID identifies an OpenTelemetry trace. The zero value is invalid.
type TraceID [16]byte

// String returns 32 hex digits, or "" for the zero value.
func (id TraceID) String() string {
	if id == (TraceID{}) {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// SpanID identifies a span within its trace. The zero value is invalid.
type SpanID [8]byte

// TraceparentLength is the length of a traceparent header of version 00.
const TraceparentLength = 55

// MaxTraceState bounds a tracestate header. The W3C requires that at least this length is propagated.
const MaxTraceState = 512

// ValidTraceState reports whether a tracestate header has at most MaxTraceState bytes, all printable ASCII or tabs.
func ValidTraceState(state string) bool {
	return len(state) <= MaxTraceState && !strings.ContainsFunc(state, func(r rune) bool { return r != '\t' && (r < ' ' || r > '~') })
}
