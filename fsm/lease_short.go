package fsm

import (
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// ShortLeases is the State version from which an Offer may request a short lease, and ExtendLeases
// returns a result for each item.
const ShortLeases = Version10

// The range of LeaseRequest.Millis.
const (
	MinShortLease = 1_000
	MaxShortLease = 3_600_000
)

// LeaseRequest is a worker's request for leases that expire sooner than the response timeout, so that the
// cluster detects a dead worker quickly. The zero value requests nothing.
type LeaseRequest struct {
	Millis uint32
	// Overrides applies the request also to task types that set responseTimeoutSeconds.
	Overrides bool
}

// forType returns the length of the short lease in milliseconds, or 0 if only the response timeout applies.
func (r LeaseRequest) forType(tt *def.TaskType) uint32 {
	if tt.SetsResponseTimeout && !r.Overrides || tt.ResponseTimeout > 0 && addSeconds(0, tt.ResponseTimeout) <= Millis(r.Millis) {
		return 0
	}
	return r.Millis
}

// shortenLease applies an offer's request to a task that is being leased. It returns the time within which the
// worker must renew the lease.
func (s *State) shortenLease(t *task, tt *def.TaskType, r LeaseRequest) Millis {
	if s.since(ShortLeases) {
		t.shortLease = r.forType(tt)
	}
	return t.renewalTime(tt)
}

// renewalTime returns the time within which the worker of a leased task must renew its lease, or 0 for no limit.
func (t *task) renewalTime(tt *def.TaskType) Millis {
	if t.shortLease != 0 {
		return Millis(t.shortLease)
	}
	return addSeconds(0, t.responseTimeout(tt))
}

// shortLeaseExpiry returns the deadline of a task that has a short lease.
func (s *State) shortLeaseExpiry(t *task) Millis {
	return max(max(t.updated, t.granted)+Millis(t.shortLease), s.noExpiryBefore, s.noShortExpiryBefore)
}

// postponeShortLease implements ExtendLeases.SkipUntil. It moves the timer, so that a test clock can skip it.
func (s *State) postponeShortLease(t *task, until Millis) {
	if t.shortLease == 0 || t.granted >= until {
		return
	}
	t = s.tasks.Mut(t)
	t.granted = until
	s.disarm(t)
	s.arm(t)
}

// retriesAtOnce reports whether the retry of an attempt skips its delay. A second lost worker in a row
// suggests that the task crashes its workers, so the delay applies again.
func (s *State) retriesAtOnce(t *task) bool {
	if !t.rareState().lost {
		return false
	}
	before, ok := s.tasks.Get(TaskID{Exec: t.id.Exec, Serial: t.retriedOf})
	return !ok || !before.rareState().lost
}

// lostWorkerPrefix starts the reason of an attempt whose worker stopped renewing its lease.
const lostWorkerPrefix = "worker "

// leaseExpired reports whether an attempt timed out because its worker stopped responding.
func (t *task) leaseExpired() bool {
	return t.status == TaskStatusTimedOut &&
		(t.rareState().lost || strings.HasPrefix(t.reason, responseTimeoutPrefix) || t.last != 0 && strings.HasPrefix(t.reason, lostWorkerPrefix))
}

func lostWorkerReason(t *task, lease Millis) string {
	return join(lostWorkerPrefix, quote(t.worker), " was lost: it did not renew its lease within ", spanText(lease))
}

// ShortLeases returns the short leases that were last renewed before a time. Only the fields Worker, Task and
// Lease are set.
//
//go:noinline
func (v View) ShortLeases(renewedBefore Millis) iter.Seq[Leased] {
	return func(yield func(Leased) bool) {
		for k, lease := range stateOf(v).leases.All() {
			t, _ := stateOf(v).tasks.Get(k.task)
			if t.shortLease == 0 || max(t.updated, t.granted) >= renewedBefore || stateOf(v).execOf(t).over(t) {
				continue
			}
			if !yield(Leased{Worker: t.worker, Task: t.id, Lease: lease}) {
				return
			}
		}
	}
}

func (s *State) verifyShortLease(t *task) error {
	if t.shortLease != 0 && (t.place != placeLeased || ownWorker(t.worker) || !s.since(ShortLeases)) {
		return broken(t.id.String(), ": has a short lease, but is not leased to an external worker")
	}
	if t.response != 0 && t.place != placeLeased {
		return broken(t.id.String(), ": has the response timeout of a lease, but is not leased")
	}
	if t.rareState().lost && t.open() {
		return broken(t.id.String(), ": is open although its worker was lost")
	}
	return nil
}
