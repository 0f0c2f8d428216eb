package verify

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

func verifyTracing(s *state.State) error {
	switch {
	case s.SpansSent > s.SpansMade:
		return state.InvariantError("more spans are marked as sent than were made")
	case !s.Since(command.Tracing) && (s.Tracing != nil || s.SpansMade != 0):
		return state.InvariantError("tracing has state before its version")
	}
	for _, m := range s.Published.All() {
		if m.Origin != nil && m.Left == 0 {
			return state.InvariantError("message ", m.ID, " keeps its trace context after its delivery")
		}
	}
	return nil
}

func verifySampling(s *state.State, e *state.Execution) error {
	switch x := e.Sampled; {
	case x == nil:
		return nil
	case !s.Since(command.Tracing):
		return state.InvariantError("is sampled before the version of tracing")
	case x.Trace == command.TraceID{} || !command.ValidTraceState(x.State):
		return state.InvariantError("has an invalid trace context")
	case x.Began > s.Now || x.Depth >= state.MaxTraceDepth || x.Skipped >= e.NextSerial || x.Incarnation > s.Incarnation:
		return state.InvariantError("has a trace beyond its limits")
	}
	return nil
}
