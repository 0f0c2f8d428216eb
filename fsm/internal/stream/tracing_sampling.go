package stream

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The limits of one trace. Work beyond them is the root of a new trace, which links to the execution's start span.
const (
	// MaxTraceAge is the time from the start of a trace in which work can join it.
	MaxTraceAge types.Millis = 3_600_000
	// MaxTraceTasks is the number of tasks that each execution adds to its trace.
	MaxTraceTasks = 1000
)

// SampleExecution decides whether a new execution is sampled. If so, it stores the trace context and adds the start
// span.
func SampleExecution(s *state.State, e *state.Execution, o state.TraceOrigin) {
	if !TracingIsOn(s) {
		return
	}
	inherits := o.Source == state.ByExecution || o.Source == state.ByCaller && s.Tracing.ByParent
	if inherits && !o.Sampled {
		return
	}
	x := state.Sampling{Trace: o.Trace, State: o.State, TraceWindow: state.TraceWindow{Began: s.Now, Incarnation: s.Incarnation}}
	switch {
	case o.Source == state.ByExecution && admits(s, o.TraceWindow, s.Now):
		x.Began, x.Depth = o.Began, o.Depth+1
	case o.Source == state.ByExecution || !o.IsValid():
		x.Trace = newTraceID(s, types.TaskID{Exec: e.ID}, 0)
	}
	// This is the TraceIdRatioBased rule of OpenTelemetry's Go SDK.
	if !inherits && binary.BigEndian.Uint64(x.Trace[8:])>>1 >= s.Tracing.Threshold {
		return
	}
	stored := x
	e.Sampled = &stored
	addStartSpan(s, e, o.SpanContext)
}

// RenewTrace gives an execution that begins again a new trace if its current one has reached a limit. An execution
// with open tasks keeps its trace, because their workers have contexts that are derived from it.
func RenewTrace(s *state.State, e *state.Execution) {
	if e.Sampled == nil || !TracingIsOn(s) || e.OpenAll > 0 || inTrace(s, e, e.NextSerial, s.Now) {
		return
	}
	previous := e.StartContext()
	e.Sampled = &state.Sampling{
		Trace: newTraceID(s, types.TaskID{Exec: e.ID}, s.SpansMade+1), State: previous.State, Skipped: e.NextSerial - 1,
		TraceWindow: state.TraceWindow{Began: s.Now, Incarnation: s.Incarnation},
	}
	addStartSpan(s, e, previous)
}

// admits reports whether work that begins at a time can join the trace.
func admits(s *state.State, w state.TraceWindow, at types.Millis) bool {
	return w.Began != 0 && w.Incarnation == s.Incarnation && at < w.Began+MaxTraceAge
}

// inTrace reports whether a task of a sampled execution that begins at a time belongs to the execution's trace.
func inTrace(s *state.State, e *state.Execution, serial uint32, at types.Millis) bool {
	return serial-e.Sampled.Skipped <= MaxTraceTasks && admits(s, e.Sampled.TraceWindow, at)
}
