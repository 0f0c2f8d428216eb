package scheduler

import (
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// SetCondition records the state of a worker that responds. The stream gets no tasks from the blocked queues until a
// later call omits them. It keeps its credit, and its domains stay active. since is the start of the block, and overdue
// is as in Worker. An unknown stream or a poll is ignored. The scheduler keeps blocked.
func (s *Scheduler) SetCondition(stream fsm.StreamID, blocked []fsm.Queue, since time.Time, overdue int) {
	s.host.setCondition(stream, condition{blocked: blocked, since: since, overdue: overdue})
}

// condition holds the arguments of SetCondition.
type condition struct {
	blocked []fsm.Queue
	since   time.Time
	overdue int
}

func (h *host) setCondition(id fsm.StreamID, c condition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	st := h.streams[id]
	if st == nil || st.once {
		return
	}
	st.condition = c
	offered := slices.DeleteFunc(slices.Clone(st.queues), func(q fsm.Queue) bool { return slices.Contains(c.blocked, q) })
	halted := len(offered) == 0
	if halted { // The leader then sees a worker without free slots.
		offered = st.queues
	}
	regroup := !slices.Equal(offered, st.offered)
	if !regroup && halted == st.halted {
		return
	}
	credit := h.dropOpenSlotsLocked(st)
	if regroup { // The leader never changes the queues of a group.
		if st.told {
			h.out.closed = append(h.out.closed, st.group)
		}
		h.lastStream++
		st.group, st.told = h.lastStream, false
	}
	st.offered, st.halted = offered, halted
	h.openLocked(st, credit)
	h.queueLocked(st)
	h.flushLocked()
}

// streamOfGroupLocked returns the stream that the leader knows by this id, or nil.
func (h *host) streamOfGroupLocked(id fsm.StreamID) *stream {
	if st := h.streams[id]; st != nil {
		return st
	}
	for _, st := range h.streams {
		if st.group == id {
			return st
		}
	}
	return nil
}
