package fsm

import "github.com/pawlhq/pawl/fsm/store"

// Workers cannot poll, renew or report during an outage of the cluster. Each outage is therefore followed by a grace
// period, in which no deadline expires that a worker could have met.

// OutagesSpareWorkers is the State version from which the grace period covers every lease and task timeout, and an
// entry can report an outage that caused no election.
const OutagesSpareWorkers = Version13

// MaxGap is the longest grace period.
const MaxGap Millis = 60_000

// minGrace is the shortest grace period. Workers need it to reconnect, however brief the outage was.
const minGrace Millis = 5_000

// shortGap is an outage too short to have kept a worker from extending its lease.
const shortGap Millis = 1000

// Outage is a period in which the cluster could not accept reports. The zero value means none.
type Outage struct {
	End    Millis // in cluster time
	Length Millis // at most MaxGap
}

// GraceEnd returns the end of the grace period. The period grows with the outage, because the workers' backoff does too.
func (o Outage) GraceEnd() Millis { return o.End + max(minGrace, o.Length) }

func (o *Outage) fields(f *store.Codec) {
	store.Signed(f, 6, &o.End)
	store.Signed(f, 7, &o.Length)
}

// OutageReport describes the outage that an entry has recorded.
type OutageReport struct {
	Election bool
	Separate bool   // it is not a continuation of the previous outage
	Added    Millis // the part of its length that no earlier entry has reported
}

// applyOutage records the outage or the election that an entry reports. term is nil unless the entry begins a term.
func (s *State) applyOutage(o Outage, term *BeginTerm) {
	switch {
	case !s.since(graceIsBounded):
		if o.End != 0 {
			s.beginGrace(o)
		}
		if term != nil {
			s.beginGrace(Outage{End: s.now, Length: term.Gap})
		}
	case term != nil:
		// A new leader can overestimate the outage. After a restart, it measures from its snapshot, because it has not
		// replayed its log yet. It may also have been frozen as a follower while the cluster was available.
		s.recordOutage(Outage{End: s.now, Length: min(max(term.Gap, o.Length), s.scratch.elapsed)}, true)
	case o.End != 0:
		s.recordOutage(o, false)
	}
}

// beginGrace extends the single grace period that all tasks share before graceIsBounded. It is idempotent.
func (s *State) beginGrace(o Outage) {
	end := min(o.End, s.now)
	if s.since(ShortLeases) {
		s.noShortExpiryBefore = max(s.noShortExpiryBefore, end+minGrace)
	}
	if o.Length > shortGap {
		s.noExpiryBefore = max(s.noExpiryBefore, end+min(o.Length, MaxGap))
	}
}

// graceEnd returns the end of the shared grace period, or 0 before OutagesSpareWorkers.
func (s *State) graceEnd() Millis {
	if !s.since(OutagesSpareWorkers) {
		return 0
	}
	return max(s.noExpiryBefore, s.noShortExpiryBefore)
}

// earliestTimeout returns the end of the shared grace period. It returns 0 for a task that was queued or started
// after the outage, or that needs no worker.
func (s *State) earliestTimeout(t *task) Millis {
	outageEnd := s.noShortExpiryBefore - minGrace
	if t.place == placeLeased && t.start < outageEnd || t.place == placeReady && t.scheduled < outageEnd {
		return s.graceEnd()
	}
	return 0
}
