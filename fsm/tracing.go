package fsm

import "github.com/pawlhq/pawl/fsm/store"

// Tracing is the version from which executions can be sampled and produce OpenTelemetry spans.
const Tracing = Version12

// SampleAll is the TracingSettings.Threshold that samples every trace.
const SampleAll uint64 = 1 << 63

// TracingSettings decide which executions are sampled. They are part of State, because schedules, event handlers
// and steps start executions inside the state machine.
type TracingSettings struct {
	On bool
	// ByParent follows the sampling decision of a caller that sends a trace context.
	ByParent bool
	// Threshold is the share of the remaining traces that is sampled, from 0 to SampleAll.
	Threshold uint64
}

// TracingStatus describes tracing as of one log index. Spans are numbered from 1 in the order of the log.
type TracingStatus struct {
	TracingSettings
	Made uint64 // the number of the newest span
	Sent uint64 // the number up to which a leader has exported or dropped all spans
}

// tracingState is the stored form of the settings. It is immutable.
type tracingState struct {
	TracingSettings
	salt uint64 // makes trace ids differ between clusters
}

func (x *TracingSettings) fields(f *store.Codec) {
	f.Flag(1, &x.On)
	f.Flag(2, &x.ByParent)
	store.Num(f, 3, &x.Threshold)
}

func (x *tracingState) fields(f *store.Codec) {
	x.TracingSettings.fields(f)
	store.Num(f, 4, &x.salt)
}

// TracingStatus returns the status as of the last entry.
func (s *State) TracingStatus() TracingStatus {
	status := TracingStatus{Made: s.spansMade, Sent: s.spansSent}
	if s.tracing != nil {
		status.TracingSettings = s.tracing.TracingSettings
	}
	return status
}

// TracingStatus returns the status as of the View.
//
//go:noinline
func (v View) TracingStatus() TracingStatus { return stateOf(v).TracingStatus() }

func (s *State) tracingIsOn() bool { return s.tracing != nil && s.tracing.On }

// SetTracing replaces the tracing settings. Running executions keep their sampling decision, but produce no
// spans while tracing is off.
type SetTracing struct {
	TracingSettings
	// Salt is a random number. Each incarnation uses only its first one, so the ids of open spans never change.
	Salt uint64
}

func (c *SetTracing) fields(f *store.Codec) {
	c.TracingSettings.fields(f)
	store.Num(f, 4, &c.Salt)
}

func (c *SetTracing) validate() *Rejection {
	if c.Threshold > SampleAll {
		return badField("threshold", "must be at most 2^63")
	}
	return nil
}

func (s *State) doSetTracing(c *SetTracing) (Result, *Rejection) {
	if !s.since(Tracing) {
		return Result{}, featureTracing.Unavailable()
	}
	next := &tracingState{TracingSettings: c.TracingSettings, salt: c.Salt}
	if s.tracing != nil {
		next.salt = s.tracing.salt
	}
	s.tracing = next
	return Result{}, nil
}

// MarkSpansSent records that the leader has exported or dropped all spans up to a number. Every node then deletes
// these spans from its queue, and the next leader continues after them.
type MarkSpansSent struct{ Number uint64 }

func (c *MarkSpansSent) fields(f *store.Codec) { store.Num(f, 1, &c.Number) }

func (c *MarkSpansSent) validate() *Rejection { return nil }

func (s *State) doMarkSpansSent(c *MarkSpansSent) (Result, *Rejection) {
	switch {
	case !s.since(Tracing):
		return Result{}, featureTracing.Unavailable()
	case c.Number > s.spansMade:
		return Result{}, reject(Conflict, "number: is above the number of the newest span")
	}
	s.spansSent = max(s.spansSent, c.Number)
	return Result{}, nil
}

// resetTracing deletes the salt and the unsent spans of the cluster that a backup came from.
func (s *State) resetTracing() { s.tracing, s.spansSent = nil, s.spansMade }

func (s *State) verifyTracing() error {
	switch {
	case s.spansSent > s.spansMade:
		return broken("more spans are marked as sent than were made")
	case !s.since(Tracing) && (s.tracing != nil || s.spansMade != 0):
		return broken("tracing has state before its version")
	}
	for _, m := range s.published.All() {
		if m.origin != nil && m.left == 0 {
			return broken("message ", m.id, " keeps its trace context after its delivery")
		}
	}
	return nil
}
