package dispatch

import (
	"slices"

	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Workers cannot poll, renew or report during an outage of the cluster. Each outage is therefore followed by a grace
// period, in which no deadline expires that a worker could have met.

// Each outage has its own grace period, which postpones the deadlines that had not passed when the outage began.
// A later outage pauses that period instead of restarting it, so the delay of a deadline is bounded.

// OutagesSpareWorkers is the State version from which the grace period covers every lease and task timeout, and an
// entry can report an outage that caused no election.
const OutagesSpareWorkers = command.Version13

// GraceIsBounded is the State version from which each outage has its own grace period.
const GraceIsBounded = command.Version18

// ApplyOutage records the outage or the election that an entry reports. term is nil unless the entry begins a term.
func ApplyOutage(s *state.State, o command.Outage, term *command.BeginTerm) {
	if term != nil {
		for range s.EnterEach {
			if s.TimeLimitsHeldUntil == heldUntilFirstTerm {
				beginCatchUp(s)
			}
		}
	}
	switch {
	case !s.Since(GraceIsBounded):
		if o.End != 0 {
			BeginGrace(s, o)
		}
		if term != nil {
			BeginGrace(s, command.Outage{End: s.Now, Length: term.Gap})
		}
	case term != nil:
		// A new leader can overestimate the outage. After a restart, it measures from its snapshot, because it has not
		// replayed its log yet. It may also have been frozen as a follower while the cluster was available.
		recordOutage(s, command.Outage{End: s.Now, Length: min(max(term.Gap, o.Length), s.Scratch.Elapsed)}, true)
	case o.End != 0:
		recordOutage(s, o, false)
	}
}

// recordOutage starts the grace period of an outage, and pauses the running ones.
func recordOutage(s *state.State, o command.Outage, election bool) {
	var g state.GraceState
	if s.Grace != nil {
		g = *s.Grace
	}
	o = command.Outage{End: min(o.End, s.Now), Length: min(max(0, o.Length), command.MaxGap)}
	last := latestGracePeriod(&g)
	if !election && o.End <= last.OutageEnd && o.GraceEnd() <= last.End { // a repeated report
		return
	}
	start := o.End - o.Length
	// The reported length is too short if it is missing, or if the cluster had already missed a timer. An election's
	// length is only an estimate, so it must not use up a running period, in which the leader writes an entry each second.
	missedTimer := slices.ContainsFunc(s.AllNamespaces(), func(x *state.NamespaceData) bool {
		k, _, ok := x.Due.Min()
		return ok && k.At <= start
	})
	if missedTimer || election && (o.Length == 0 || start < LeaseGraceEnd(s)) {
		start = min(start, s.Now-s.Scratch.Elapsed)
	}
	separate := addGracePeriod(&g, state.GracePeriod{
		OutageStart: start, OutageEnd: o.End, NextLease: state.NewLease(s.Index, s.Incarnation, 0), Length: max(command.MinGrace, o.Length),
	}, election)
	g.HadLeases = slices.ContainsFunc(s.AllNamespaces(), func(x *state.NamespaceData) bool { return x.Leases.Len() > 0 })
	s.Grace = &g
	s.Out.Outage = &state.OutageReport{Election: election, Separate: separate, Added: max(0, o.End-max(start, last.OutageEnd))}
}

// PostponeTask returns a deadline of a task after the grace periods of the outages that may have delayed its worker.
func PostponeTask(s *state.State, t *state.Task, d Deadline) types.Millis {
	if d.At = holdStepTimeout(s, t, d); t.Place != state.PlaceReady && t.Place != state.PlaceLeased {
		return d.At
	}
	return postponeByGrace(s.Grace, max(d.At, earliestTimeout(s, t)), func(p state.GracePeriod) bool {
		switch {
		case t.Place == state.PlaceReady:
			return t.Scheduled < p.OutageEnd
		case d.What == DueTotal || d.What == DueAttempt: // these span all leases of the attempt
			return t.Start < p.OutageEnd
		}
		return t.Lease < p.NextLease
	})
}

// afterGrace returns a deadline after the grace periods of all outages that began before it.
func afterGrace(s *state.State, deadline types.Millis) types.Millis {
	return postponeByGrace(s.Grace, max(deadline, graceEnd(s)), func(state.GracePeriod) bool { return true })
}

// PostponeTimer sets a timer that has fired again, if a grace period covers its original deadline.
func PostponeTimer(s *state.State, fired state.DueKey, o state.Owner) (next state.DueKey, postponed bool) {
	original := fired.At - types.Millis(o.PostponedMillis)
	at := afterGrace(s, original)
	if at <= s.Now {
		return state.DueKey{}, false
	}
	if s.Since(GraceIsBounded) {
		o.PostponedMillis = uint32(min(at-original, math.MaxUint32))
	}
	next = NextDue(s, at)
	s.Due.Put(next, o)
	return next, true
}

// LeaseGraceEnd returns the end of the last grace period, or 0 if no task was leased during the latest outage.
func LeaseGraceEnd(s *state.State) (end types.Millis) {
	if s.Grace != nil && s.Grace.HadLeases {
		for _, p := range s.Grace.Periods {
			end = max(end, p.End)
		}
	}
	return end
}

// shortGap is an outage too short to have kept a worker from extending its lease.
const shortGap types.Millis = 1000

// BeginGrace extends the single grace period that all tasks share before GraceIsBounded. It is idempotent.
func BeginGrace(s *state.State, o command.Outage) {
	end := min(o.End, s.Now)
	if s.Since(ShortLeases) {
		s.NoShortExpiryBefore = max(s.NoShortExpiryBefore, end+command.MinGrace)
	}
	if o.Length > shortGap {
		s.NoExpiryBefore = max(s.NoExpiryBefore, end+min(o.Length, command.MaxGap))
	}
}

// graceEnd returns the end of the shared grace period, or 0 before OutagesSpareWorkers.
func graceEnd(s *state.State) types.Millis {
	if !s.Since(OutagesSpareWorkers) {
		return 0
	}
	return max(s.NoExpiryBefore, s.NoShortExpiryBefore)
}

// earliestTimeout returns the end of the shared grace period. It returns 0 for a task that was queued or started
// after the outage, or that needs no worker.
func earliestTimeout(s *state.State, t *state.Task) types.Millis {
	outageEnd := s.NoShortExpiryBefore - command.MinGrace
	if t.Place == state.PlaceLeased && t.Start < outageEnd || t.Place == state.PlaceReady && t.Scheduled < outageEnd {
		return graceEnd(s)
	}
	return 0
}

const (
	// reconnectTime is the time that a worker may need to reach a new leader. The SDKs back off for up to 2 seconds.
	reconnectTime types.Millis = 3_000
	// MergeWithin is the distance below which two reports describe one outage.
	MergeWithin types.Millis = 1_000
	// MaxGracePauses limits the outages that can pause one grace period. Without it, a period would never end on a
	// disk whose commits are all slow. Together with MergeWithin and MaxGap, it also bounds the stored periods.
	MaxGracePauses = 32
)

// addGracePeriod replaces the list of periods with one that includes an outage. It reports whether that outage is separate
// from the previous one.
func addGracePeriod(g *state.GraceState, next state.GracePeriod, election bool) (separate bool) {
	last, earlier := latestGracePeriod(g), g.Periods
	if election {
		g.MergeBefore = last.OutageEnd + MergeWithin
	}
	separate = len(earlier) == 0 || next.OutageStart >= g.MergeBefore && next.OutageEnd > last.OutageEnd
	if !separate {
		earlier = earlier[:len(earlier)-1]
		next.OutageStart, next.OutageEnd = min(next.OutageStart, last.OutageStart), max(next.OutageEnd, last.OutageEnd)
		next.Length = max(next.Length, last.Length)
	}
	next.End = next.OutageEnd + next.Length
	g.Periods = nil
	for _, p := range earlier {
		if p.End <= next.OutageStart {
			g.DeletedEnd = max(g.DeletedEnd, p.End)
			continue
		}
		if separate {
			p.Pauses++
			p.Used += max(0, next.OutageStart-max(last.OutageEnd, g.ReconnectedAt))
		}
		if p.Pauses <= MaxGracePauses {
			p.Length = max(p.Length, next.Length)
			p.End = max(p.End, next.OutageEnd+p.Length-p.Used)
		}
		g.Periods = append(g.Periods, p)
	}
	g.Periods = append(g.Periods, next)
	if separate || election {
		g.MergeBefore = next.OutageEnd + MergeWithin
	}
	if election {
		g.ReconnectedAt = next.OutageEnd + reconnectTime
	}
	return separate
}

func latestGracePeriod(g *state.GraceState) state.GracePeriod {
	if len(g.Periods) == 0 {
		return state.GracePeriod{}
	}
	return g.Periods[len(g.Periods)-1]
}

// postponeByGrace returns a deadline after the grace periods of the outages that covers accepts. g may be nil.
func postponeByGrace(g *state.GraceState, deadline types.Millis, covers func(state.GracePeriod) bool) types.Millis {
	if g == nil {
		return deadline
	}
	at := max(deadline, g.DeletedEnd)
	for _, p := range g.Periods {
		if p.End > at && p.OutageStart < deadline && covers(p) {
			at = p.End
		}
	}
	return at
}
