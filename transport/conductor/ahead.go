package conductor

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// ahead is a poll for the next task of a worker while its report on the last one is on the way:
// one entry can take the report and lease the task. A nil one does nothing.
type ahead struct {
	got    chan []fsm.Leased
	enough chan struct{}   // closed when there is nothing to wait for
	gone   <-chan struct{} // closed when nobody waits
	cancel context.CancelFunc
}

// pollAhead begins to poll if tasks wait in the queue of a task that is reported to have ended,
// as far as this node knows.
func (a *API) pollAhead(c *call, r *TaskResult) *ahead {
	if r.ExtendLease || r.Status == inProgress {
		return nil
	}
	id, err := fsm.ParseID(r.TaskID)
	if err != nil {
		return nil
	}
	queue, ready := a.deps.Local().Behind(id)
	if ready == 0 {
		return nil
	}
	a.polled.note(queue, string(r.WorkerID), time.Now())
	ctx, cancel := context.WithCancel(c.ctx)
	h := &ahead{got: make(chan []fsm.Leased), enough: make(chan struct{}), gone: ctx.Done(), cancel: cancel}
	go func() { // ends with the call
		leased, err := a.deps.Polls.Poll(ctx, nextOf(r, queue), callTime, h.enough)
		if err != nil {
			a.deps.Log.Debug("poll failed", "queue", string(queue), "err", err)
		}
		select {
		case h.got <- leased:
		case <-h.gone: // the report was refused, or its client has left
			a.deps.Polls.HandBack(leased)
		}
	}()
	return h
}

// take gives what was leased. It waits for an entry of the log if more tasks are there, else only
// for what is on its way.
func (h *ahead) take(more bool) []fsm.Leased {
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

// end gives back what was not taken.
func (h *ahead) end() {
	if h != nil {
		h.cancel()
	}
}
