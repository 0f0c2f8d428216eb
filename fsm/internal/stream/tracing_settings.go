package stream

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// TracingStatus describes tracing as of one log index. Spans are numbered from 1 in the order of the log.
type TracingStatus struct {
	command.TracingSettings
	Made uint64 // the number of the newest span
	Sent uint64 // the number up to which a leader has exported or dropped all spans
}

// TracingStatusOf returns the status as of the last entry.
func TracingStatusOf(s *state.State) TracingStatus {
	status := TracingStatus{Made: s.SpansMade, Sent: s.SpansSent}
	if s.Tracing != nil {
		status.TracingSettings = s.Tracing.TracingSettings
	}
	return status
}

// TracingIsOn reports whether tracing is enabled.
func TracingIsOn(s *state.State) bool { return s.Tracing != nil && s.Tracing.On }

// SetTracing replaces the tracing settings. It keeps an existing salt, so that derived ids do not change.
func SetTracing(s *state.State, c *command.SetTracing) (command.Result, *command.Rejection) {
	if !s.Since(command.Tracing) {
		return command.Result{}, command.FeatureTracing.Unavailable()
	}
	next := &state.TracingState{TracingSettings: c.TracingSettings, Salt: c.Salt}
	if s.Tracing != nil {
		next.Salt = s.Tracing.Salt
	}
	s.Tracing = next
	return command.Result{}, nil
}

// MarkSpansSent records the number up to which the leader has exported or dropped all spans.
func MarkSpansSent(s *state.State, c *command.MarkSpansSent) (command.Result, *command.Rejection) {
	switch {
	case !s.Since(command.Tracing):
		return command.Result{}, command.FeatureTracing.Unavailable()
	case c.Number > s.SpansMade:
		return command.Result{}, command.Reject(command.Conflict, "number: is above the number of the newest span")
	}
	s.SpansSent = max(s.SpansSent, c.Number)
	return command.Result{}, nil
}

// ResetTracing deletes the salt and the unsent spans of the cluster that a backup came from.
func ResetTracing(s *state.State) { s.Tracing, s.SpansSent = nil, s.SpansMade }
