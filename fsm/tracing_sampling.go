package fsm

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/store"
)

// The limits of one trace. Work beyond them is the root of a new trace, which links to the execution's start span.
const (
	// MaxTraceAge is the time from the start of a trace in which work can join it.
	MaxTraceAge Millis = 3_600_000
	// MaxTraceTasks is the number of tasks that each execution adds to its trace.
	MaxTraceTasks = 1000
	// MaxTraceStarters is the number of an execution's first tasks whose children and messages join its trace.
	MaxTraceStarters = 100
	// MaxTraceDepth bounds the chain of executions that start each other within one trace.
	MaxTraceDepth = 8
)

// traceWindow holds the limits that all executions of a trace share.
type traceWindow struct {
	began Millis // 0 in the origin of an execution that must not join the trace
	depth uint8  // the number of executions between this one and the first of the trace
	// incarnation closes the trace in a restored cluster, because the original cluster may continue it.
	incarnation uint8
}

func (w *traceWindow) fields(f *store.Codec) {
	store.Signed(f, 5, &w.began)
	store.Num(f, 6, &w.depth)
	store.Num(f, 7, &w.incarnation)
}

// admits reports whether work that begins at a time can join the trace.
func (s *State) admits(w traceWindow, at Millis) bool {
	return w.began != 0 && w.incarnation == s.incarnation && at < w.began+MaxTraceAge
}

// sampling is the stored trace context of a sampled execution. It is immutable.
type sampling struct {
	trace TraceID
	state string
	// skipped is the number of tasks that the execution had before this trace.
	skipped uint32
	traceWindow
}

func (x *sampling) fields(f *store.Codec) {
	f.Fixed(1, x.trace[:])
	store.Str(f, 2, &x.state)
	store.Num(f, 3, &x.skipped)
	x.traceWindow.fields(f)
}

// startContext returns the context of the start span of a sampled execution.
func (e *execution) startContext() SpanContext {
	x := e.sampled
	return SpanContext{Trace: x.trace, Span: newSpanID(x.trace, TaskID{Exec: e.id}, 0), Sampled: true, State: x.state}
}

// inTrace reports whether a task of a sampled execution that begins at a time belongs to the execution's trace.
func (s *State) inTrace(e *execution, serial uint32, at Millis) bool {
	return serial-e.sampled.skipped <= MaxTraceTasks && s.admits(e.sampled.traceWindow, at)
}

// traceOrigin is the span that causes an execution or a message. The zero value means that there is none.
type traceOrigin struct {
	SpanContext
	traceWindow // only for byExecution
	source      originSource
}

// originSource values are stored.
type originSource uint8

const (
	byCaller    originSource = 1 + iota // a client or a broker sent the context
	byExecution                         // a start span, whose sampling decision is always inherited
)

func (o *traceOrigin) fields(f *store.Codec) {
	o.SpanContext.fields(f)
	o.traceWindow.fields(f)
	store.Num(f, 8, &o.source)
}

// callerOrigin returns the origin that came with the current command.
func (s *State) callerOrigin() traceOrigin {
	if s.scratch.caller == nil {
		return traceOrigin{}
	}
	return traceOrigin{SpanContext: *s.scratch.caller, source: byCaller}
}

// origin returns the origin of an execution or a message that a task causes. Serial 0 means the execution itself.
func (e *execution) origin(serial uint32) traceOrigin {
	o := traceOrigin{source: byExecution}
	if x := e.sampled; x != nil {
		o.SpanContext = e.startContext()
		if serial <= x.skipped+MaxTraceStarters && x.depth+1 < MaxTraceDepth {
			o.traceWindow = x.traceWindow
		}
	}
	return o
}

// messageOrigin returns the origin to store with a message, or nil. The message of an unsampled execution stores
// nothing, so its handlers make their own sampling decision.
func (s *State) messageOrigin(o traceOrigin) *traceOrigin {
	if !s.tracingIsOn() || o.source != byCaller && !o.Sampled {
		return nil
	}
	stored := o
	return &stored
}

// originOrNone returns the origin of the executions that a message starts.
func (m *published) originOrNone() traceOrigin {
	if m.origin == nil {
		return traceOrigin{}
	}
	return *m.origin
}

// sample decides whether a new execution is sampled. If it is, sample stores its context and adds its start span.
func (s *State) sample(e *execution, o traceOrigin) {
	if !s.tracingIsOn() {
		return
	}
	inherits := o.source == byExecution || o.source == byCaller && s.tracing.ByParent
	if inherits && !o.Sampled {
		return
	}
	x := sampling{trace: o.Trace, state: o.State, traceWindow: traceWindow{began: s.now, incarnation: s.incarnation}}
	switch {
	case o.source == byExecution && s.admits(o.traceWindow, s.now):
		x.began, x.depth = o.began, o.depth+1
	case o.source == byExecution || !o.IsValid():
		x.trace = s.newTraceID(TaskID{Exec: e.id}, 0)
	}
	// This is the TraceIdRatioBased rule of OpenTelemetry's Go SDK.
	if !inherits && binary.BigEndian.Uint64(x.trace[8:])>>1 >= s.tracing.Threshold {
		return
	}
	stored := x
	e.sampled = &stored
	s.addStartSpan(e, o.SpanContext)
}

// renewTrace gives an execution that begins again a new trace if its current one has reached a limit. An execution
// with open tasks keeps its trace, because their workers have contexts that are derived from it.
func (s *State) renewTrace(e *execution) {
	if e.sampled == nil || !s.tracingIsOn() || e.openAll > 0 || s.inTrace(e, e.nextSerial, s.now) {
		return
	}
	previous := e.startContext()
	e.sampled = &sampling{
		trace: s.newTraceID(TaskID{Exec: e.id}, s.spansMade+1), state: previous.State, skipped: e.nextSerial - 1,
		traceWindow: traceWindow{began: s.now, incarnation: s.incarnation},
	}
	s.addStartSpan(e, previous)
}

// leaseContext returns the parent for the spans of a task's worker. It is zero while tracing is off.
func (s *State) leaseContext(e *execution, t *task) SpanContext {
	switch {
	case !s.tracingIsOn():
		return SpanContext{}
	case e.sampled == nil: // the worker must not sample its part of the execution alone
		trace := s.newTraceID(TaskID{Exec: e.id}, 0)
		return SpanContext{Trace: trace, Span: newSpanID(trace, t.id, uint64(t.start))}
	case e.isFunctionTask(t):
		c := e.startContext()
		c.Sampled = s.inTrace(e, e.nextSerial, s.now)
		return c
	}
	return s.attemptContext(e, t)
}

// attemptContext returns the context of a leased attempt's span. The result does not change until the attempt ends.
func (s *State) attemptContext(e *execution, t *task) SpanContext {
	trace := e.sampled.trace
	if !s.inTrace(e, t.id.Serial, t.start) {
		trace = s.newTraceID(t.id, attemptNumber(t))
	}
	return SpanContext{Trace: trace, Span: newSpanID(trace, t.id, attemptNumber(t)), Sampled: true, State: e.sampled.state}
}

// attemptNumber distinguishes the attempts that a rerun makes under one task id. Its top bit separates it from the
// span numbers, from which all other ids are derived.
func attemptNumber(t *task) uint64 { return 1<<63 | uint64(t.start) }

func (s *State) verifySampling(e *execution) error {
	switch x := e.sampled; {
	case x == nil:
		return nil
	case !s.since(Tracing):
		return broken("is sampled before the version of tracing")
	case x.trace == TraceID{} || !validTraceState(x.state):
		return broken("has an invalid trace context")
	case x.began > s.now || x.depth >= MaxTraceDepth || x.skipped >= e.nextSerial || x.incarnation > s.incarnation:
		return broken("has a trace beyond its limits")
	}
	return nil
}
