package stream

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The kinds of spans. The start span is the parent of all others, so every exported span already has its parent.
const (
	StartSpan     state.SpanKind = iota // the creation of an execution, without duration
	QueueSpan                           // the wait of an attempt for its first lease
	TaskSpan                            // one attempt
	ExecutionSpan                       // an execution up to one of its ends
)

// addStartSpan adds the start span of an execution. Its cause is the parent, or a link if it is in another trace.
func addStartSpan(s *state.State, e *state.Execution, cause command.SpanContext) {
	x := addSpan(s, StartSpan, e, s.Now)
	x.ID, x.Parent, x.Related = x.Parent, command.SpanID{}, e.Parent.Exec
	if cause.Trace == x.Trace {
		x.Parent = cause.Span
	} else if cause.IsValid() {
		x.Links = []state.SpanLink{{Trace: cause.Trace, Span: cause.Span}}
	}
}

// AddExecutionSpan adds the span of an execution that has just ended.
func AddExecutionSpan(s *state.State, e *state.Execution) {
	if e.Sampled == nil || !TracingIsOn(s) {
		return
	}
	x := addSpan(s, ExecutionSpan, e, max(e.Created, e.Sampled.Began))
	if x.Status = e.Status; !admits(s, e.Sampled.TraceWindow, s.Now) {
		x.Collapsed = true
		detachSpan(x, newTraceID(s, types.TaskID{Exec: e.ID}, s.SpansMade))
	}
}

// AddQueueSpan adds the span of an attempt that has just got its first lease. An attempt with a trace of its own
// gets none, because the root of that trace is not exported before the attempt ends.
func AddQueueSpan(s *state.State, e *state.Execution, t *state.Task, ref string, queue command.Queue) {
	if e.Sampled == nil || !TracingIsOn(s) || t.Ready == 0 || t.Ready >= s.Now || !inTrace(s, e, t.ID.Serial, s.Now) {
		return
	}
	x := addSpan(s, QueueSpan, e, t.Ready)
	x.Serial, x.Retry, x.Type, x.Ref, x.Queue = t.ID.Serial, t.Retry, state.ShownType(s.NodeOf(e, t.Node)), ref, queue
}

// AddTaskSpan adds the span of an attempt that has just ended.
func AddTaskSpan(s *state.State, t *state.Task, ref string) {
	e := s.ExecOf(t)
	if e.Sampled == nil {
		return
	}
	n := s.NodeOf(e, t.Node)
	if !hasSpan(n) {
		return
	}
	end := cmp.Or(t.End, s.Now)
	x := addSpan(s, TaskSpan, e, min(cmp.Or(t.Start, t.Scheduled), end))
	x.Serial, x.Retry, x.Type, x.Ref, x.Task, x.End = t.ID.Serial, t.Retry, state.ShownType(n), ref, t.Status, end
	x.Worker, x.Related = t.Worker, t.Child
	if q, ok := s.Queues.Get(t.Queue); ok && n.Kind.Leased() {
		x.Queue = q.Name
	}
	switch {
	case t.Polls > 0: // its worker has used the id as a parent
		c := attemptContext(s, e, t)
		if x.ID = c.Span; c.Trace != x.Trace {
			detachSpan(x, c.Trace)
		}
	case !inTrace(s, e, t.ID.Serial, end):
		x.Collapsed = !admits(s, e.Sampled.TraceWindow, end)
		detachSpan(x, newTraceID(s, t.ID, s.SpansMade))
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

// LinkSender links the span of a task that has just ended to the sender of the signal that ended it.
func LinkSender(s *state.State, id types.TaskID, sender *command.SpanContext) {
	if sender == nil || !sender.Sampled || len(s.Out.Spans) == 0 {
		return
	}
	if x := &s.Out.Spans[len(s.Out.Spans)-1]; x.Kind == TaskSpan && x.Exec == id.Exec && x.Serial == id.Serial {
		x.Links = append(x.Links, state.SpanLink{Trace: sender.Trace, Span: sender.Span, Signal: true})
	}
}

// addSpan adds a child of a sampled execution's start span to the entry, and returns it for the caller to complete.
func addSpan(s *state.State, kind state.SpanKind, e *state.Execution, began types.Millis) *state.Span {
	s.SpansMade++
	start, p := e.StartContext(), s.PlanOf(e)
	s.Out.Spans = append(s.Out.Spans, state.Span{
		Kind: kind, Trace: start.Trace, ID: state.NewSpanID(start.Trace, types.TaskID{Exec: e.ID}, s.SpansMade), Parent: start.Span,
		Start: began, End: s.Now, Exec: e.ID, Definition: p.Name, Version: p.Version, State: start.State,
	})
	return &s.Out.Spans[len(s.Out.Spans)-1]
}

// detachSpan makes a span the root of another trace, with a link to its former parent.
func detachSpan(x *state.Span, trace command.TraceID) {
	x.Links = append(x.Links, state.SpanLink{Trace: x.Trace, Span: x.Parent})
	x.Trace, x.Parent = trace, command.SpanID{}
}
