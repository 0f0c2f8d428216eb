package cluster

import (
	"math/rand/v2"
	"slices"

	"github.com/pawlhq/pawl/fsm"
)

// Tracing returns the tracing settings of State without taking a View.
func (r *Replica) Tracing() fsm.TracingSettings {
	if settings := r.tracing.Load(); settings != nil {
		return *settings
	}
	return fsm.TracingSettings{}
}

// noteTracing passes the spans of an entry to Deps.Spans. The caller holds mu, or nothing runs yet.
func (r *Replica) noteTracing(spans []fsm.Span) {
	status := r.state.TracingStatus()
	if status.TracingSettings != r.Tracing() {
		r.tracing.Store(new(status.TracingSettings))
	}
	if r.onSpans != nil {
		r.onSpans(spans, status)
	}
}

// tracingChange returns the command that gives State this node's tracing settings. It returns nil if State has
// them, or if it does not support tracing even after the preceding commands.
func (l *Leadership) tracingChange(preceding []*fsm.Command) *fsm.Command {
	own := l.members.cfg.Tracing
	raised := slices.ContainsFunc(preceding, func(c *fsm.Command) bool {
		raise, ok := c.Body.(*fsm.RaiseVersion)
		return ok && raise.To >= fsm.Tracing
	})
	if own == l.replica.Tracing() || !raised && !l.replica.since(fsm.Tracing) {
		return nil
	}
	return &fsm.Command{Body: &fsm.SetTracing{TracingSettings: own, Salt: rand.Uint64()}}
}

// updateTracing proposes this node's tracing settings if the first entry of its term could not.
func (l *Leadership) updateTracing() {
	if c := l.tracingChange(nil); c != nil && l.settingTracing.CompareAndSwap(false, true) {
		l.proposer.ProposeAsync(c, func(fsm.Outcome, error) { l.settingTracing.Store(false) }) // the next poll retries
	}
}
