package worker

import (
	"context"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

const (
	// reclaimPause is the delay between two scans of the leases of newly connected workers.
	reclaimPause = 100 * time.Millisecond
	// reclaimPauses is the number of pauses for which a new stream is tracked. By then, a node that lost
	// the worker has certainly ended the old stream, and has applied the leases granted to that stream
	// even if it lagged far behind. The value is a power of two.
	reclaimPauses = 256
)

// reclaimer releases tasks that were leased to a worker's earlier streams but never delivered. This
// happens when a node dies or the worker cannot reach it: the node's streams receive leases until the
// failure is detected. Each scan visits all leases once, for all newly connected workers together.
type reclaimer struct {
	gate  *gate.Gate
	after func(time.Duration) <-chan time.Time
	wake  chan struct{} // capacity 1

	mu      sync.Mutex
	streams map[fsm.StreamID]*recentStream
}

// recentStream is a stream that started recently.
type recentStream struct {
	held   []fsm.Lease // the worker's leases when the stream started
	pauses int         // pauses since the stream started
}

func newReclaimer(g *gate.Gate, after func(time.Duration) <-chan time.Time) *reclaimer {
	return &reclaimer{gate: g, after: after, wake: make(chan struct{}, 1), streams: make(map[fsm.StreamID]*recentStream)}
}

// add starts to track a stream. held lists the worker's leases when the stream started.
func (r *reclaimer) add(id fsm.StreamID, held []fsm.Lease) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.streams[id] = &recentStream{held: held}
	syncx.Notify(r.wake)
}

// drop stops tracking a stream that has ended.
func (r *reclaimer) drop(id fsm.StreamID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.streams, id)
}

// due returns the streams to scan now. A stream is due immediately, and after 1, 2, 4 … pauses.
func (r *reclaimer) due() map[fsm.StreamID][]fsm.Lease {
	r.mu.Lock()
	defer r.mu.Unlock()
	due := make(map[fsm.StreamID][]fsm.Lease)
	for id, n := range r.streams {
		if n.pauses&(n.pauses-1) == 0 {
			due[id] = n.held
		}
	}
	return due
}

// pass counts one pause, and reports whether any streams are still tracked.
func (r *reclaimer) pass() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id, n := range r.streams {
		if n.pauses++; n.pauses > reclaimPauses {
			delete(r.streams, id)
		}
	}
	return len(r.streams) > 0
}

// look releases the undelivered leases of the due streams. It returns false while there is no leader.
func (r *reclaimer) look(ctx context.Context) bool {
	due := r.due()
	if len(due) == 0 {
		return true
	}
	v, err := r.gate.Linearizable(ctx)
	if err != nil {
		return false
	}
	r.gate.Held(due, v)
	return true
}

// run tracks new streams until ctx ends. Pauses without a leader do not count.
func (r *reclaimer) run(ctx context.Context) {
	for {
		select {
		case <-r.wake:
		case <-ctx.Done():
			return
		}
		for busy := true; busy; {
			looked := r.look(ctx)
			select {
			case <-r.after(reclaimPause):
			case <-ctx.Done():
				return
			}
			busy = !looked || r.pass()
		}
	}
}
