package conductor

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// prefetch polls for a worker's next task while its report on the previous task is in flight, so that one
// log entry can apply the report and lease the task. A nil prefetch does nothing.
type prefetch struct {
	got    chan []fsm.Leased
	enough chan struct{}   // closed to stop waiting for a task
	gone   <-chan struct{} // closed when the caller no longer waits
	cancel context.CancelFunc
}

// pollAhead starts a poll if a report finishes a task and, according to this node's state, more tasks wait
// in the same queue.
func (a *API) pollAhead(c *call, r *TaskResult) *prefetch {
	if r.ExtendLease || r.Status == inProgress {
		return nil
	}
	id, err := fsm.ParseID(r.TaskID)
	if err != nil {
		return nil
	}
	queue, ready := a.deps.Local().Behind(id)
	if ready == 0 || !a.deps.Gate.Allows(c.ctx, access.TaskWork, string(queue)) {
		return nil
	}
	a.polled.note(queue, string(r.WorkerID), time.Now())
	ctx, cancel := context.WithCancel(c.ctx)
	h := &prefetch{got: make(chan []fsm.Leased), enough: make(chan struct{}), gone: ctx.Done(), cancel: cancel}
	go func() { // ends with the call
		leased, err := a.deps.Polls.Poll(ctx, nextOf(r, queue), CallTimeout, h.enough)
		if err != nil {
			a.deps.Log.Debug("poll failed", "queue", string(queue), "err", err)
		}
		select {
		case h.got <- leased:
		case <-h.gone: // the report was rejected, or its client disconnected
			a.deps.Polls.HandBack(leased)
		}
	}()
	return h
}

// take returns the leased tasks. If more tasks are queued, it waits for another log entry. Otherwise it
// waits only for leases that are in flight.
func (h *prefetch) take(more bool) []fsm.Leased {
	wait := time.Duration(0)
	if more {
		wait = nextWait
	}
	late := time.AfterFunc(wait, func() { close(h.enough) })
	defer late.Stop()
	select {
	case leased := <-h.got:
		return leased
	case <-h.gone:
		return nil
	}
}

// end releases any leased tasks that were not taken.
func (h *prefetch) end() {
	if h != nil {
		h.cancel()
	}
}
