package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
)

// MaxTraceState bounds a tracestate header. The W3C requires that at least this length is propagated.
const MaxTraceState = 512

// traceparentLength is the length of a traceparent header of version 00.
const traceparentLength = 55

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

// SpanContext is a W3C trace context. In a command, the zero value means that the caller is not sampled.
type SpanContext struct {
	Trace   TraceID
	Span    SpanID
	Sampled bool
	State   string // the tracestate header
}

// ParseSpanContext reads the headers traceparent and tracestate. It returns false if traceparent is missing or
// malformed, and omits a tracestate that is too long or not printable.
func ParseSpanContext(traceparent, tracestate string) (c SpanContext, ok bool) {
	p := strings.Trim(traceparent, " \t")
	if len(p) < traceparentLength || p[2] != '-' || p[35] != '-' || p[52] != '-' || p[:2] == "ff" {
		return c, false
	}
	if len(p) > traceparentLength && (p[:2] == "00" || p[traceparentLength] != '-') { // only later versions have more fields
		return c, false
	}
	var version, flags [1]byte
	if !lowerHex(version[:], p[:2]) || !lowerHex(c.Trace[:], p[3:35]) || !lowerHex(c.Span[:], p[36:52]) || !lowerHex(flags[:], p[53:55]) || !c.IsValid() {
		return SpanContext{}, false
	}
	c.Sampled = flags[0]&1 != 0
	if validTraceState(tracestate) {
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

func validTraceState(state string) bool {
	return len(state) <= MaxTraceState && !strings.ContainsFunc(state, func(r rune) bool { return r != '\t' && (r < ' ' || r > '~') })
}

// IsValid reports whether the context has both ids.
func (c SpanContext) IsValid() bool { return c.Trace != TraceID{} && c.Span != SpanID{} }

// Traceparent returns the traceparent header, or "" if the context is not valid.
func (c SpanContext) Traceparent() string {
	if !c.IsValid() {
		return ""
	}
	var buffer [traceparentLength]byte
	b := hex.AppendEncode(append(buffer[:0], "00-"...), c.Trace[:])
	b = append(hex.AppendEncode(append(b, '-'), c.Span[:]), "-00"...)
	if c.Sampled {
		b[len(b)-1] = '1'
	}
	return string(b)
}

func (c *SpanContext) fields(f *store.Codec) {
	if f.Reading() || c.Trace != (TraceID{}) {
		f.Fixed(1, c.Trace[:])
	}
	if f.Reading() || c.Span != (SpanID{}) {
		f.Fixed(2, c.Span[:])
	}
	f.Flag(3, &c.Sampled)
	store.Str(f, 4, &c.State)
}

// validate accepts nil.
func (c *SpanContext) validate() *Rejection {
	switch {
	case c == nil || *c == SpanContext{}:
		return nil
	case !c.IsValid():
		return badField("traceparent", "needs a trace id and a span id")
	case !validTraceState(c.State):
		return badField("tracestate", "must be at most ", itoa(MaxTraceState), " printable ASCII characters")
	}
	return nil
}

// newTraceID derives a trace id from the cluster's salt, a task and a number. An execution is its task 0.
func (s *State) newTraceID(of TaskID, n uint64) (id TraceID) {
	d := hashID(s.tracing.salt, 0, of, n)
	binary.BigEndian.PutUint64(id[:8], d.Hi|1)
	binary.BigEndian.PutUint64(id[8:], d.Lo)
	return id
}

// newSpanID derives a span id from a trace, a task and a number.
func newSpanID(trace TraceID, of TaskID, n uint64) (id SpanID) {
	d := hashID(binary.BigEndian.Uint64(trace[:8]), binary.BigEndian.Uint64(trace[8:]), of, n)
	binary.BigEndian.PutUint64(id[:], max(d.Hi, 1))
	return id
}

func hashID(hi, lo uint64, of TaskID, n uint64) Digest {
	var b [48]byte
	for i, word := range [...]uint64{hi, lo, of.Exec.Hi, of.Exec.Lo, uint64(of.Serial), n} {
		binary.LittleEndian.PutUint64(b[8*i:], word)
	}
	return store.HashRow(b[:])
}
