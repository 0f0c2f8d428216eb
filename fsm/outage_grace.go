package fsm

import (
	"math"

	"github.com/pawlhq/pawl/fsm/store"
)

// Each outage has its own grace period, which postpones the deadlines that had not passed when the outage began.
// A later outage pauses that period instead of restarting it, so the delay of a deadline is bounded.

// graceIsBounded is the State version from which each outage has its own grace period.
const graceIsBounded = Version18

const (
	// reconnectTime is the time that a worker may need to reach a new leader. The SDKs back off for up to 2 seconds.
	reconnectTime Millis = 3_000
	// mergeWithin is the distance below which two reports describe one outage.
	mergeWithin Millis = 1_000
	// maxGracePauses limits the outages that can pause one grace period. Without it, a period would never end on a
	// disk whose commits are all slow. Together with mergeWithin and MaxGap, it also bounds the stored periods.
	maxGracePauses = 32
)

// gracePeriod is the time that workers get to report after one outage.
type gracePeriod struct {
	outageStart, outageEnd Millis
	nextLease              Lease  // lower leases began before the outage ended
	length                 Millis // the available time that the period must contain
	used                   Millis // the available time before the latest pause
	end                    Millis
	pauses                 uint32
}

func (p *gracePeriod) fields(f *store.Codec) {
	store.Signed(f, 1, &p.outageStart)
	store.Signed(f, 2, &p.outageEnd)
	store.Num(f, 3, &p.nextLease)
	store.Signed(f, 4, &p.length)
	store.Signed(f, 5, &p.used)
	store.Signed(f, 6, &p.end)
	store.Num(f, 7, &p.pauses)
}

// graceState holds the grace periods that were running after the latest outage. Views share it, so it is immutable.
type graceState struct {
	periods []gracePeriod // oldest first
	// deletedEnd is the latest end of a deleted period. It keeps an overdue deadline from moving before its timer.
	deletedEnd    Millis
	mergeBefore   Millis // a stall that starts earlier belongs to the latest outage
	reconnectedAt Millis // reconnectTime after the latest election
	hadLeases     bool   // a task was leased during the latest outage
}

func (g *graceState) fields(f *store.Codec) {
	store.List(f, 1, &g.periods, (*gracePeriod).fields)
	store.Signed(f, 2, &g.deletedEnd)
	store.Signed(f, 3, &g.mergeBefore)
	store.Signed(f, 4, &g.reconnectedAt)
	f.Flag(5, &g.hadLeases)
}

func (g *graceState) latest() gracePeriod {
	if len(g.periods) == 0 {
		return gracePeriod{}
	}
	return g.periods[len(g.periods)-1]
}

// add replaces the list of periods with one that includes an outage. It reports whether that outage is separate
// from the previous one.
func (g *graceState) add(next gracePeriod, election bool) (separate bool) {
	last, earlier := g.latest(), g.periods
	if election {
		g.mergeBefore = last.outageEnd + mergeWithin
	}
	separate = len(earlier) == 0 || next.outageStart >= g.mergeBefore && next.outageEnd > last.outageEnd
	if !separate {
		earlier = earlier[:len(earlier)-1]
		next.outageStart, next.outageEnd = min(next.outageStart, last.outageStart), max(next.outageEnd, last.outageEnd)
		next.length = max(next.length, last.length)
	}
	next.end = next.outageEnd + next.length
	g.periods = nil
	for _, p := range earlier {
		if p.end <= next.outageStart {
			g.deletedEnd = max(g.deletedEnd, p.end)
			continue
		}
		if separate {
			p.pauses++
			p.used += max(0, next.outageStart-max(last.outageEnd, g.reconnectedAt))
		}
		if p.pauses <= maxGracePauses {
			p.length = max(p.length, next.length)
			p.end = max(p.end, next.outageEnd+p.length-p.used)
		}
		g.periods = append(g.periods, p)
	}
	g.periods = append(g.periods, next)
	if separate || election {
		g.mergeBefore = next.outageEnd + mergeWithin
	}
	if election {
		g.reconnectedAt = next.outageEnd + reconnectTime
	}
	return separate
}

// postpone returns a deadline after the grace periods of the outages that covers accepts. g may be nil.
func (g *graceState) postpone(deadline Millis, covers func(gracePeriod) bool) Millis {
	if g == nil {
		return deadline
	}
	at := max(deadline, g.deletedEnd)
	for _, p := range g.periods {
		if p.end > at && p.outageStart < deadline && covers(p) {
			at = p.end
		}
	}
	return at
}

// recordOutage starts the grace period of an outage, and pauses the running ones.
func (s *State) recordOutage(o Outage, election bool) {
	var g graceState
	if s.grace != nil {
		g = *s.grace
	}
	o = Outage{End: min(o.End, s.now), Length: min(max(0, o.Length), MaxGap)}
	last := g.latest()
	if !election && o.End <= last.outageEnd && o.GraceEnd() <= last.end { // a repeated report
		return
	}
	start := o.End - o.Length
	// The reported length is too short if it is missing, or if the cluster had already missed a timer. An election's
	// length is only an estimate, so it must not use up a running period, in which the leader writes an entry each second.
	if k, _, ok := s.due.Min(); ok && k.at <= start || election && (o.Length == 0 || start < s.leaseGraceEnd()) {
		start = min(start, s.now-s.scratch.elapsed)
	}
	separate := g.add(gracePeriod{
		outageStart: start, outageEnd: o.End, nextLease: newLease(s.index, s.incarnation, 0), length: max(minGrace, o.Length),
	}, election)
	g.hadLeases = s.leases.Len() > 0
	s.grace = &g
	s.out.Outage = &OutageReport{Election: election, Separate: separate, Added: max(0, o.End-max(start, last.outageEnd))}
}

// postponeTask returns a deadline of a task after the grace periods of the outages that may have delayed its worker.
func (s *State) postponeTask(t *task, d deadline) Millis {
	if t.place != placeReady && t.place != placeLeased {
		return d.at
	}
	return s.grace.postpone(max(d.at, s.earliestTimeout(t)), func(p gracePeriod) bool {
		switch {
		case t.place == placeReady:
			return t.scheduled < p.outageEnd
		case d.what == dueTotal || d.what == dueAttempt: // these span all leases of the attempt
			return t.start < p.outageEnd
		}
		return t.lease < p.nextLease
	})
}

// afterGrace returns a deadline after the grace periods of all outages that began before it.
func (s *State) afterGrace(deadline Millis) Millis {
	return s.grace.postpone(max(deadline, s.graceEnd()), func(gracePeriod) bool { return true })
}

// postponeTimer sets a timer that has fired again, if a grace period covers its original deadline.
func (s *State) postponeTimer(fired dueKey, o owner) (next dueKey, postponed bool) {
	original := fired.at - Millis(o.postponedMillis)
	at := s.afterGrace(original)
	if at <= s.now {
		return dueKey{}, false
	}
	if s.since(graceIsBounded) {
		o.postponedMillis = uint32(min(at-original, math.MaxUint32))
	}
	next = s.nextDue(at)
	s.due.Put(next, o)
	return next, true
}

// leaseGraceEnd returns the end of the last grace period, or 0 if no task was leased during the latest outage.
func (s *State) leaseGraceEnd() (end Millis) {
	if s.grace != nil && s.grace.hadLeases {
		for _, p := range s.grace.periods {
			end = max(end, p.end)
		}
	}
	return end
}
