package scheduler

import (
	"maps"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// Suspend stops dispatching to a stream whose worker was last heard at seen. It withdraws the free slots, and
// returns the leases that still wait for the stream's channel. An unknown stream or a poll is ignored.
func (s *Scheduler) Suspend(stream fsm.StreamID, seen time.Time) { s.host.suspend(stream, seen) }

// Resume reopens the slots of a suspended stream, including those of the credit that it has received since.
func (s *Scheduler) Resume(stream fsm.StreamID) { s.host.resume(stream) }

// Undelivered returns the leases of a stream that have not been received from its channel. The result may
// include a lease that was received a moment ago.
func (s *Scheduler) Undelivered(stream fsm.StreamID) []fsm.Leased {
	s.host.mu.Lock()
	defer s.host.mu.Unlock()
	if st := s.host.streams[stream]; st != nil && !st.once {
		return st.pump.undelivered()
	}
	return nil
}

// suspension is the state of a suspended stream.
type suspension struct {
	seen   time.Time
	credit int // the slots to open when the stream resumes
}

func (h *host) suspend(id fsm.StreamID, seen time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	st := h.streams[id]
	if st == nil || st.once || st.suspended != nil {
		return
	}
	queued := st.pump.takeQueue()
	for _, l := range queued {
		h.returnLocked(l)
	}
	st.suspended = &suspension{seen: seen, credit: h.dropOpenSlotsLocked(st) + len(queued)}
	h.leaveDomainsLocked(st)
	h.flushLocked()
}

// dropOpenSlotsLocked withdraws the free slots of a stream from this node and from the leader, and returns their number.
func (h *host) dropOpenSlotsLocked(st *stream) int {
	n := len(st.open)
	h.out.drop = append(h.out.drop, slices.Sorted(maps.Keys(st.open))...)
	h.withdrawSlotsLocked(st)
	clear(st.open)
	st.unsent = nil
	return n
}

func (h *host) resume(id fsm.StreamID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	st := h.streams[id]
	if st == nil || st.suspended == nil {
		return
	}
	h.openLocked(st, min(st.suspended.credit, MaxStreamSlots, MaxSlots-len(h.slots)))
	st.suspended = nil
	h.joinDomainsLocked(st)
	h.flushLocked()
}
