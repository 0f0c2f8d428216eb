package stream

import (
	"encoding/binary"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ParseSpanContext reads the headers traceparent and tracestate. It returns false if traceparent is missing or
// malformed, and omits a tracestate that is too long or not printable.
func ParseSpanContext(traceparent, tracestate string) (c command.SpanContext, ok bool) {
	p := strings.Trim(traceparent, " \t")
	if len(p) < command.TraceparentLength || p[2] != '-' || p[35] != '-' || p[52] != '-' || p[:2] == "ff" {
		return c, false
	}
	if len(p) > command.TraceparentLength && (p[:2] == "00" || p[command.TraceparentLength] != '-') { // only later versions have more fields
		return c, false
	}
	var version, flags [1]byte
	if !lowerHex(version[:], p[:2]) || !lowerHex(c.Trace[:], p[3:35]) || !lowerHex(c.Span[:], p[36:52]) || !lowerHex(flags[:], p[53:55]) || !c.IsValid() {
		return command.SpanContext{}, false
	}
	c.Sampled = flags[0]&1 != 0
	if command.ValidTraceState(tracestate) {
		c.State = tracestate
	}
	return c, true
}

// lowerHex decodes two lower-case hex digits for each byte of to.
func lowerHex(to []byte, digits string) bool {
	for i := range len(digits) {
		n := strings.IndexByte("0123456789abcdef", digits[i])
		if n < 0 {
			return false
		}
		to[i/2] = to[i/2]<<4 | byte(n)
	}
	return true
}

// CallerOrigin returns the origin that came with the current command.
func CallerOrigin(s *state.State) state.TraceOrigin {
	if s.Scratch.Caller == nil {
		return state.TraceOrigin{}
	}
	return state.TraceOrigin{SpanContext: *s.Scratch.Caller, Source: state.ByCaller}
}

// MessageOrigin returns the origin to store with a message, or nil. The message of an unsampled execution stores
// nothing, so its handlers make their own sampling decision.
func MessageOrigin(s *state.State, o state.TraceOrigin) *state.TraceOrigin {
	if !TracingIsOn(s) || o.Source != state.ByCaller && !o.Sampled {
		return nil
	}
	stored := o
	return &stored
}

// SenderToKeep returns the context to store with a signal that an execution keeps, or nil if no span needs it.
func SenderToKeep(s *state.State, e *state.Execution) *command.SpanContext {
	c := s.Scratch.Caller
	if e.Sampled == nil || c == nil || !c.Sampled {
		return nil
	}
	return &command.SpanContext{Trace: c.Trace, Span: c.Span, Sampled: true}
}

// ActForSender makes the sender of a message the caller of the tasks that the message ends, until ClearCaller.
func ActForSender(s *state.State, m *state.Published) {
	if m.Origin != nil {
		s.Scratch.Caller = &m.Origin.SpanContext
	}
}

// ClearCaller removes the caller's span context, which ActForSender has set.
func ClearCaller(s *state.State) { s.Scratch.Caller = nil }

// LeaseContext returns the parent for the spans of a task's worker. It is zero while tracing is off.
func LeaseContext(s *state.State, e *state.Execution, t *state.Task) command.SpanContext {
	switch {
	case !TracingIsOn(s):
		return command.SpanContext{}
	case e.Sampled == nil: // the worker must not sample its part of the execution alone
		trace := newTraceID(s, types.TaskID{Exec: e.ID}, 0)
		return command.SpanContext{Trace: trace, Span: state.NewSpanID(trace, t.ID, uint64(t.Start))}
	case e.IsFunctionTask(t):
		c := e.StartContext()
		c.Sampled = inTrace(s, e, e.NextSerial, s.Now)
		return c
	}
	return attemptContext(s, e, t)
}

// attemptContext returns the context of a leased attempt's span. The result does not change until the attempt ends.
func attemptContext(s *state.State, e *state.Execution, t *state.Task) command.SpanContext {
	trace := e.Sampled.Trace
	if !inTrace(s, e, t.ID.Serial, t.Start) {
		trace = newTraceID(s, t.ID, attemptNumber(t))
	}
	return command.SpanContext{Trace: trace, Span: state.NewSpanID(trace, t.ID, attemptNumber(t)), Sampled: true, State: e.Sampled.State}
}

// attemptNumber distinguishes the attempts that a rerun makes under one task id. Its top bit separates it from the
// span numbers, from which all other ids are derived.
func attemptNumber(t *state.Task) uint64 { return 1<<63 | uint64(t.Start) }

// newTraceID derives a trace id from the cluster's salt, a task and a number. An execution is its task 0.
func newTraceID(s *state.State, of types.TaskID, n uint64) (id command.TraceID) {
	d := state.HashID(s.Tracing.Salt, 0, of, n)
	binary.BigEndian.PutUint64(id[:8], d.Hi|1)
	binary.BigEndian.PutUint64(id[8:], d.Lo)
	return id
}
