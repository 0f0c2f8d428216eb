package state

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// TracingState is the stored form of the settings. It is immutable.
type TracingState struct {
	command.TracingSettings
	Salt uint64 // makes trace ids differ between clusters
}

func (x *TracingState) fields(f *store.Codec) {
	x.TracingSettings.Fields(f)
	store.Num(f, 4, &x.Salt)
}

// Limits of one trace. Work beyond them is the root of a new trace, which links to the execution's start span.
const (
	// MaxTraceStarters is the number of an execution's first tasks whose children and messages join its trace.
	MaxTraceStarters = 100
	// MaxTraceDepth bounds the chain of executions that start each other within one trace.
	MaxTraceDepth = 8
)

// TraceWindow holds the limits that all executions of a trace share.
type TraceWindow struct {
	Began types.Millis // 0 in the origin of an execution that must not join the trace
	Depth uint8        // the number of executions between this one and the first of the trace
	// Incarnation closes the trace in a restored cluster, because the original cluster may continue it.
	Incarnation uint8
}

func (w *TraceWindow) fields(f *store.Codec) {
	store.Signed(f, 5, &w.Began)
	store.Num(f, 6, &w.Depth)
	store.Num(f, 7, &w.Incarnation)
}

// Sampling is the stored trace context of a sampled execution. It is immutable.
type Sampling struct {
	Trace command.TraceID
	State string
	// Skipped is the number of tasks that the execution had before this trace.
	Skipped uint32
	TraceWindow
}

func (x *Sampling) fields(f *store.Codec) {
	f.Fixed(1, x.Trace[:])
	store.Str(f, 2, &x.State)
	store.Num(f, 3, &x.Skipped)
	x.TraceWindow.fields(f)
}

// StartContext returns the context of the start span of a sampled execution.
func (e *Execution) StartContext() command.SpanContext {
	x := e.Sampled
	return command.SpanContext{Trace: x.Trace, Span: NewSpanID(x.Trace, types.TaskID{Exec: e.ID}, 0), Sampled: true, State: x.State}
}

// TraceOrigin is the span that causes an execution or a message. The zero value means that there is none.
type TraceOrigin struct {
	command.SpanContext
	TraceWindow // only for ByExecution
	Source      originSource
}

// originSource values are stored.
type originSource uint8

const (
	ByCaller    originSource = 1 + iota // a client or a broker sent the context
	ByExecution                         // a start span, whose sampling decision is always inherited
)

func (o *TraceOrigin) fields(f *store.Codec) {
	o.SpanContext.Fields(f)
	o.TraceWindow.fields(f)
	store.Num(f, 8, &o.Source)
}

// Origin returns the origin of an execution or a message that a task causes. Serial 0 means the execution itself.
func (e *Execution) Origin(serial uint32) TraceOrigin {
	o := TraceOrigin{Source: ByExecution}
	if x := e.Sampled; x != nil {
		o.SpanContext = e.StartContext()
		if serial <= x.Skipped+MaxTraceStarters && x.Depth+1 < MaxTraceDepth {
			o.TraceWindow = x.TraceWindow
		}
	}
	return o
}

// SpanKind is the part of an execution that a span describes.
type SpanKind uint8

// Span holds the facts of one OpenTelemetry span. It contains no payload and no reason, and is the same on every
// node. State counts spans but does not store them, so new fields need no State version, while new spans do.
type Span struct {
	Kind   SpanKind
	Status types.Status     // ExecutionSpan
	Task   types.TaskStatus // TaskSpan
	// Collapsed marks a span that outlasted its trace. It is exported without duration, at End.
	Collapsed bool
	Serial    uint32 // of the task
	Retry     uint32 // the number of earlier attempts
	Version   int32  // of the definition

	Trace      command.TraceID
	ID, Parent command.SpanID // Parent is zero in a root span
	Start, End types.Millis
	Exec       types.ExecID
	Related    types.ExecID // the parent execution of a StartSpan, or the child of a TaskSpan

	Definition, Type, Ref, Worker string
	Queue                         command.Queue
	State                         string // the tracestate header
	Links                         []SpanLink
}

// SpanLink refers to a span in another trace, or to the sender of a signal.
type SpanLink struct {
	Trace  command.TraceID
	Span   command.SpanID
	Signal bool // false for the link to a start span
}

// NewSpanID derives a span id from a trace, a task and a number.
func NewSpanID(trace command.TraceID, of types.TaskID, n uint64) (id command.SpanID) {
	d := HashID(binary.BigEndian.Uint64(trace[:8]), binary.BigEndian.Uint64(trace[8:]), of, n)
	binary.BigEndian.PutUint64(id[:], max(d.Hi, 1))
	return id
}

// HashID hashes a 128-bit value, a task id and a number. Trace ids and span ids are derived from it.
func HashID(hi, lo uint64, of types.TaskID, n uint64) store.Digest {
	var b [48]byte
	for i, word := range [...]uint64{hi, lo, of.Exec.Hi, of.Exec.Lo, uint64(of.Serial), n} {
		binary.LittleEndian.PutUint64(b[8*i:], word)
	}
	return store.HashRow(b[:])
}
