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

// beginGrace starts the grace period after an outage. Repeating it for the same outage changes nothing.
func (s *State) beginGrace(o Outage) {
	end := min(o.End, s.now)
	if s.since(ShortLeases) {
		s.noShortExpiryBefore = max(s.noShortExpiryBefore, end+minGrace)
	}
	if o.Length > shortGap {
		s.noExpiryBefore = max(s.noExpiryBefore, end+min(o.Length, MaxGap))
	}
}

// graceEnd returns the end of the latest grace period, or 0 before OutagesSpareWorkers.
func (s *State) graceEnd() Millis {
	if !s.since(OutagesSpareWorkers) {
		return 0
	}
	return max(s.noExpiryBefore, s.noShortExpiryBefore)
}

// earliestTimeout returns the time before which a task must not time out, because the latest outage may have held
// up its worker. It returns 0 for a task that was queued or started after that outage, or that needs no worker.
func (s *State) earliestTimeout(t *task) Millis {
	outageEnd := s.noShortExpiryBefore - minGrace
	if t.place == placeLeased && t.start < outageEnd || t.place == placeReady && t.scheduled < outageEnd {
		return s.graceEnd()
	}
	return 0
}
