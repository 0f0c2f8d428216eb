package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxApplyDelay is the longest time for which a follower lets committed entries accumulate. It is far below an
	// election timeout, so a new leader has nothing left to apply.
	maxApplyDelay = 20 * time.Millisecond
	// maxDelayedEntries and maxDelayedBytes end a delay early. Raft queues 128 batches for the Replica, and gate admits at
	// least minBuffer bytes. Both limits are lower, so a delay never blocks an append.
	maxDelayedEntries = 32
	maxDelayedBytes   = minBuffer / 4
	// catchUpTimeout bounds the time after a delay in which requests wait for its entries.
	catchUpTimeout = 250 * time.Millisecond
)

// applyDelay makes a follower apply entries in batches while nothing observes its State. A batch needs fewer context
// switches than single entries, and runs with warm caches. The first entry after an idle period is not delayed.
//
// A client cannot see the delay: its request first waits for the delayed entries, including changes of access and new
// secrets, and no entry is delayed until that request has ended. The zero value delays nothing.
type applyDelay struct {
	mu sync.Mutex
	// raft is nil until Raft runs.
	raft      consensus
	observers int
	// eagerUntil prevents delays while this node receives leases.
	eagerUntil time.Time
	// interrupt is not nil during a delay, and is closed to end it.
	interrupt chan struct{}
	// released is the commit index at the start of the current batch, which began at releasedAt.
	released   uint64
	releasedAt time.Time
	// delayed is the commit index at the end of the last delay, which ended at delayedAt.
	delayed   uint64
	delayedAt time.Time
	// entries and bytes count what the log has stored since releasedAt.
	entries, bytes int
}

func (d *applyDelay) attach(r consensus) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.raft = r
}

// wait runs on Raft's goroutine, before it applies the entries up to an index.
func (d *applyDelay) wait(index uint64) {
	interrupt, rest := d.begin(index)
	if interrupt == nil {
		return
	}
	timer := time.NewTimer(rest)
	defer timer.Stop()
	select {
	case <-interrupt:
	case <-timer.C:
		d.mu.Lock()
		defer d.mu.Unlock()
		d.endLocked()
	}
}

// begin starts a delay, and returns nil if the entries must be applied at once.
func (d *applyDelay) begin(index uint64) (interrupt <-chan struct{}, rest time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.raft == nil || index <= d.released {
		return nil, 0
	}
	now := time.Now()
	rest = maxApplyDelay - now.Sub(d.releasedAt)
	isBehind := d.isFullLocked() || d.raft.CommitIndex() >= d.released+maxDelayedEntries
	if rest <= 0 || isBehind || d.observers > 0 || now.Before(d.eagerUntil) || d.raft.State() != raft.Follower {
		d.releaseLocked(now)
		return nil, 0
	}
	d.interrupt = make(chan struct{})
	return d.interrupt, rest
}

func (d *applyDelay) isFullLocked() bool {
	return d.entries >= maxDelayedEntries || d.bytes >= maxDelayedBytes
}

func (d *applyDelay) releaseLocked(now time.Time) {
	d.released, d.releasedAt, d.entries, d.bytes = d.raft.CommitIndex(), now, 0, 0
}

// endLocked ends the current delay, if there is one.
func (d *applyDelay) endLocked() {
	if d.interrupt == nil {
		return
	}
	close(d.interrupt)
	d.interrupt = nil
	d.releaseLocked(time.Now())
	d.delayed, d.delayedAt = d.released, d.releasedAt
}

// stored counts new entries of the log, and ends a delay if they are many, or if this node has become the leader.
func (d *applyDelay) stored(entries []*raft.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, e := range entries {
		d.entries, d.bytes = d.entries+1, d.bytes+len(e.Data)
	}
	if d.interrupt != nil && (d.isFullLocked() || d.raft.State() != raft.Follower) {
		d.endLocked()
	}
}

// hasten ends a delay, and prevents new ones for eagerFor.
func (d *applyDelay) hasten() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.eagerUntil = time.Now().Add(eagerFor)
	d.endLocked()
}

// addObserver ends a delay, and prevents new ones until removeObserver. It returns the index and the end of the last delay.
func (d *applyDelay) addObserver() (delayed uint64, at time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.observers++
	d.endLocked()
	return d.delayed, d.delayedAt
}

func (d *applyDelay) removeObserver() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.observers--
}

// Observe runs f, which may read State or the journal. A follower first applies the entries that it has delayed, and
// delays none while f runs.
func (r *Replica) Observe(ctx context.Context, f func()) {
	delayed, at := r.delay.addObserver()
	defer r.delay.removeObserver()
	if r.Applied() < delayed {
		ctx, cancel := context.WithDeadline(ctx, at.Add(catchUpTimeout))
		_ = r.wait(ctx, delayed) // After an error, f sees the State of a follower that is slow for another reason.
		cancel()
	}
	f()
}
