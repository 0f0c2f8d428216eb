package pawl

import (
	"maps"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// heartbeatInterval is the time between two heartbeats. A node stops dispatching after six silent intervals.
const heartbeatInterval = 500 * time.Millisecond

// sendHeartbeats runs until done is closed. It writes to the stream itself, because Go prefers a goroutine that a
// timer has woken. The goroutine for reports yields, so it waits until all CPU-bound steps have had a time slice.
func (s *workStream) sendHeartbeats(done <-chan struct{}) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-done:
			return
		}
		s.heartbeatDue.Store(true)
		select {
		case s.sending <- struct{}{}:
			if msg := s.withHeartbeat(nil); msg != nil {
				_ = s.conn.Send(msg) // Receive returns the error of a broken stream.
			}
			<-s.sending
		default: // flush adds the heartbeat to its next message.
			token(s.lane.wake)
		}
	}
}

// withHeartbeat adds a heartbeat to msg if one is due. It returns nil if msg is nil and no heartbeat is due.
func (s *workStream) withHeartbeat(msg *apiv1.WorkRequest) *apiv1.WorkRequest {
	l := s.lane
	if l.worker.killed.Load() || !s.heartbeatDue.Swap(false) {
		return msg
	}
	if msg == nil {
		msg = new(apiv1.WorkRequest)
	}
	received := s.received.Load() // The list must include the leases of these responses, so it is read second.
	l.mu.Lock()
	defer l.mu.Unlock()
	msg.Heartbeat = &apiv1.Heartbeat{Received: received, Leases: slices.Sorted(maps.Keys(l.heldLocked()))}
	return msg
}

// grant is a LeasedTask, or the CallReceipt of a local step.
type grant interface {
	GetTaskId() string
	GetLease() uint64
	GetResponseMillis() int64
}

func heldLease(g grant, call uint64) *apiv1.HeldLease {
	return &apiv1.HeldLease{Call: call, TaskId: g.GetTaskId(), Lease: g.GetLease(), ResponseMillis: g.GetResponseMillis()}
}

// heldLocked returns the leases that the node must keep alive, including those with an unacknowledged result.
func (l *lane) heldLocked() map[uint64]grant {
	held := make(map[uint64]grant, len(l.jobs))
	for j := range l.jobs {
		held[j.task.Lease] = j.task
		if j.run != nil {
			maps.Copy(held, j.run.granted)
		}
	}
	for _, r := range l.reports {
		if !r.extends() {
			held[r.job.task.Lease] = r.job.task
		}
	}
	return held
}

// listLocalLocked adds the held leases that h.Held does not list.
func (l *lane) listLocalLocked(h *apiv1.Hello) {
	held := l.heldLocked()
	for _, listed := range h.Held {
		delete(held, listed.Lease)
	}
	for _, lease := range slices.Sorted(maps.Keys(held)) {
		h.Local = append(h.Local, heldLease(held[lease], 0))
	}
}

// trackGrantsLocked updates r.granted from the response to an advance. result is nil after an error or a read.
func (r *functionRun) trackGrantsLocked(a *apiv1.AdvanceReport, result *apiv1.AdvanceResult) {
	if result == nil {
		return
	}
	delete(r.granted, a.GetDone().GetLease())
	for i, receipt := range result.Calls {
		if receipt.TaskId == "" || !a.Calls[i].Local {
			continue
		}
		if r.granted == nil {
			r.granted = make(map[uint64]grant)
		}
		r.granted[receipt.Lease] = receipt
	}
}
