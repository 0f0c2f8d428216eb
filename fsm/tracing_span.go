package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
)

// SpanKind is the part of an execution that a span describes.
type SpanKind uint8

// The kinds of spans. The start span is the parent of all others, so every exported span already has its parent.
const (
	StartSpan     SpanKind = iota // the creation of an execution, without duration
	QueueSpan                     // the wait of an attempt for its first lease
	TaskSpan                      // one attempt
	ExecutionSpan                 // an execution up to one of its ends
)

// Span holds the facts of one OpenTelemetry span. It contains no payload and no reason, and is the same on every
// node. State counts spans but does not store them, so new fields need no State version, while new spans do.
type Span struct {
	Kind   SpanKind
	Status Status     // ExecutionSpan
	Task   TaskStatus // TaskSpan
	// Collapsed marks a span that outlasted its trace. It is exported without duration, at End.
	Collapsed bool
	Serial    uint32 // of the task
	Retry     uint32 // the number of earlier attempts
	Version   int32  // of the definition

	Trace      TraceID
	ID, Parent SpanID // Parent is zero in a root span
	Start, End Millis
	Exec       ExecID
	Related    ExecID // the parent execution of a StartSpan, or the child of a TaskSpan

	Definition, Type, Ref, Worker string
	Queue                         Queue
	State                         string // the tracestate header
	Links                         []SpanLink
}

// SpanLink refers to a span in another trace, or to the sender of a signal.
type SpanLink struct {
	Trace  TraceID
	Span   SpanID
	Signal bool // false for the link to a start span
}

// addSpan adds a child of a sampled execution's start span to the entry, and returns it for the caller to complete.
func (s *State) addSpan(kind SpanKind, e *execution, began Millis) *Span {
	s.spansMade++
	start, p := e.startContext(), s.planOf(e)
	s.out.Spans = append(s.out.Spans, Span{
		Kind: kind, Trace: start.Trace, ID: newSpanID(start.Trace, TaskID{Exec: e.id}, s.spansMade), Parent: start.Span,
		Start: began, End: s.now, Exec: e.id, Definition: p.Name, Version: p.Version, State: start.State,
	})
	return &s.out.Spans[len(s.out.Spans)-1]
}

// detach makes a span the root of another trace, with a link to its former parent.
func (x *Span) detach(trace TraceID) {
	x.Links = append(x.Links, SpanLink{Trace: x.Trace, Span: x.Parent})
	x.Trace, x.Parent = trace, SpanID{}
}

// addStartSpan adds the start span of an execution. Its cause is the parent, or a link if it is in another trace.
func (s *State) addStartSpan(e *execution, cause SpanContext) {
	x := s.addSpan(StartSpan, e, s.now)
	x.ID, x.Parent, x.Related = x.Parent, SpanID{}, e.parent.Exec
	if cause.Trace == x.Trace {
		x.Parent = cause.Span
	} else if cause.IsValid() {
		x.Links = []SpanLink{{Trace: cause.Trace, Span: cause.Span}}
	}
}

// addExecutionSpan adds the span of an execution that has just ended.
func (s *State) addExecutionSpan(e *execution) {
	if e.sampled == nil || !s.tracingIsOn() {
		return
	}
	x := s.addSpan(ExecutionSpan, e, max(e.created, e.sampled.began))
	if x.Status = e.status; !s.admits(e.sampled.traceWindow, s.now) {
		x.Collapsed = true
		x.detach(s.newTraceID(TaskID{Exec: e.id}, s.spansMade))
	}
}

// addQueueSpan adds the span of an attempt that has just got its first lease. An attempt with a trace of its own
// gets none, because the root of that trace is not exported before the attempt ends.
func (s *State) addQueueSpan(e *execution, t *task, ref string, queue Queue) {
	if e.sampled == nil || !s.tracingIsOn() || t.ready == 0 || t.ready >= s.now || !s.inTrace(e, t.id.Serial, s.now) {
		return
	}
	x := s.addSpan(QueueSpan, e, t.ready)
	x.Serial, x.Retry, x.Type, x.Ref, x.Queue = t.id.Serial, t.retry, shownType(s.nodeOf(e, t.node)), ref, queue
}

// addTaskSpan adds the span of an attempt that has just ended.
func (s *State) addTaskSpan(t *task, ref string) {
	e := s.execOf(t)
	if e.sampled == nil {
		return
	}
	n := s.nodeOf(e, t.node)
	if !hasSpan(n) {
		return
	}
	end := cmp.Or(t.end, s.now)
	x := s.addSpan(TaskSpan, e, min(cmp.Or(t.start, t.scheduled), end))
	x.Serial, x.Retry, x.Type, x.Ref, x.Task, x.End = t.id.Serial, t.retry, shownType(n), ref, t.status, end
	x.Worker, x.Related = t.worker, t.child
	if q, ok := s.queues.Get(t.queue); ok && n.Kind.Leased() {
		x.Queue = q.name
	}
	switch {
	case t.polls > 0: // its worker has used the id as a parent
		c := s.attemptContext(e, t)
		if x.ID = c.Span; c.Trace != x.Trace {
			x.detach(c.Trace)
		}
	case !s.inTrace(e, t.id.Serial, end):
		x.Collapsed = !s.admits(e.sampled.traceWindow, end)
		x.detach(s.newTraceID(t.id, s.spansMade))
	}
}

// hasSpan excludes the steps that only structure an execution.
func hasSpan(n *def.Node) bool {
	switch n.Kind {
	case def.Fork, def.DynamicFork, def.Join, def.ExclusiveJoin:
		return false
	}
	return n.Type != def.FunctionType && n.Called != def.CallValue && n.Called != def.CallCompensation
}

// linkSender links the span of a task that has just ended to the sender of the signal that ended it.
func (s *State) linkSender(id TaskID, sender *SpanContext) {
	if sender == nil || !sender.Sampled || len(s.out.Spans) == 0 {
		return
	}
	if x := &s.out.Spans[len(s.out.Spans)-1]; x.Kind == TaskSpan && x.Exec == id.Exec && x.Serial == id.Serial {
		x.Links = append(x.Links, SpanLink{Trace: sender.Trace, Span: sender.Span, Signal: true})
	}
}

// senderToKeep returns the context to store with a signal that an execution keeps, or nil if no span needs it.
func (s *State) senderToKeep(e *execution) *SpanContext {
	c := s.scratch.caller
	if e.sampled == nil || c == nil || !c.Sampled {
		return nil
	}
	return &SpanContext{Trace: c.Trace, Span: c.Span, Sampled: true}
}

// actForSender makes the sender of a message the caller of the tasks that the message ends, until clearCaller.
func (s *State) actForSender(m *published) {
	if m.origin != nil {
		s.scratch.caller = &m.origin.SpanContext
	}
}

func (s *State) clearCaller() { s.scratch.caller = nil }
