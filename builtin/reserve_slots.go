package builtin

import (
	"context"
	"sync"

	"github.com/pawlhq/pawl/fsm"
)

// The namespaces share the slots of a kind, and one namespace may use all of them. A running call cannot be interrupted
// for another namespace, because a retry could repeat its effect. While all shared slots are in use, each namespace with
// few leases therefore gets a stream with reserve slots. A namespace that is alone never gets one.

const (
	// A namespace can always run 1/reserveDivisor of the kind's Room at once.
	reserveDivisor = 4
	// All reserves together are at most maxReserveFactor times the Room, or one slot for each namespace. This bounds
	// the memory of the calls.
	maxReserveFactor = 2
)

// reserves holds the reserve streams that belong to one stream of shared slots. The zero value opens none.
type reserves struct {
	size    int // the number of leases that each namespace can always hold
	kinds   map[fsm.Namespace]*Kind
	streams map[fsm.Namespace]*reserve
	// open returns a new stream without slots, or nil if the scheduler refuses it.
	open func(fsm.Namespace) *reserve
}

// reserve is the stream of one namespace's reserve slots.
type reserve struct {
	stream fsm.StreamID
	free   int // guarded by bench.mu
	close  context.CancelFunc
}

// newReserves returns reserves whose streams end with ctx at the latest. start runs a lease.
func (w *bench) newReserves(ctx context.Context, kinds map[fsm.Namespace]*Kind, tasks *sync.WaitGroup, start func(l fsm.Leased, shared bool)) reserves {
	if len(kinds) < 2 {
		return reserves{}
	}
	size := max(1, min(w.room/reserveDivisor, maxReserveFactor*w.room/len(kinds)))
	for _, k := range kinds {
		if !k.Renew { // A lease that cannot be renewed must not wait behind many others.
			size = 1
		}
	}
	open := func(n fsm.Namespace) *reserve {
		ctx, cancel := context.WithCancel(ctx)
		stream, leases, err := w.parking.Park(ctx, fsm.SlotSpec{Worker: w.name, Queues: fsm.ScopeAll(n, kinds[n].Queues)})
		if err != nil {
			cancel()
			return nil
		}
		r := &reserve{stream: stream, close: cancel}
		tasks.Go(func() {
			for l := range leases {
				w.mu.Lock()
				r.free--
				w.held[n]++
				w.mu.Unlock()
				start(l, false)
			}
		})
		return r
	}
	return reserves{size: size, kinds: kinds, streams: map[fsm.Namespace]*reserve{}, open: open}
}

// fillReservesLocked gives each namespace the slots that it lacks for its guaranteed number, if no shared slot is free.
func (w *bench) fillReservesLocked() {
	if w.busy < w.room {
		return
	}
	for n := range w.reserves.kinds {
		missing, r := w.reserves.size-w.held[n], w.reserves.streams[n]
		if r == nil && missing > 0 {
			r = w.reserves.open(n) // After a failure, reviewReserves tries again.
		}
		if r != nil && missing > r.free {
			w.parking.Credit(r.stream, missing-r.free)
			w.reserves.streams[n], r.free = r, missing
		}
	}
}

// reviewReserves closes the reserve streams if a shared slot is free, and otherwise fills them.
func (w *bench) reviewReserves() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.busy < w.room {
		w.closeReservesLocked()
	}
	w.fillReservesLocked()
}

// endReserves closes the reserve streams, and prevents new ones. Their running leases continue.
func (w *bench) endReserves() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closeReservesLocked()
	w.reserves = reserves{}
}

func (w *bench) closeReservesLocked() {
	for _, r := range w.reserves.streams {
		r.close()
	}
	clear(w.reserves.streams)
}
