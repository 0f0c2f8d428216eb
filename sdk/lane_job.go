package pawl

import (
	"context"
	"errors"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// renewalSlack is the fraction of its interval by which a lease may be renewed early, so that
// renewals share messages and commits.
const renewalSlack = 8

// maxBacklogTime is how long a task may wait for a slot. The steps in the slots may never end, and another worker may be idle.
const maxBacklogTime = 3 * time.Second

// lateStart is the wait after which a task may have reached a timeout that only the cluster knows. No timeout is below one second.
const lateStart = 750 * time.Millisecond

// begin runs a task that has arrived, or returns it. Local steps may have taken the slot for which the
// node had credit; the task then waits in the backlog.
func (l *lane) begin(t *apiv1.LeasedTask) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = max(l.open-1, 0)
	j := &job{task: t, worker: l.worker, lane: l, handler: l.handlers[t.Type]}
	if l.leaving || j.handler == nil {
		j.cancel = func(error) {}
		l.returnLocked(j)
		return
	}
	j.received = time.Now()
	l.holdLocked(j, j.received)
	if l.freeSlotsLocked() <= 0 {
		l.backlog = append(l.backlog, j)
		return
	}
	l.busy++
	l.startLocked(j)
}

// returnBacklogLocked returns the tasks that have waited too long for a slot. They have not begun, so they use no attempt.
func (l *lane) returnBacklogLocked(now time.Time) {
	l.backlog = slices.DeleteFunc(l.backlog, func(j *job) bool {
		if now.Sub(j.received) < j.handler.backlogTime() {
			return false
		}
		delete(l.jobs, j)
		j.cancel(nil)
		l.returnLocked(j)
		return true
	})
}

// backlogTime returns how long a task of h may wait for a slot: at most a third of the shortest declared timeout.
func (h *handler) backlogTime() time.Duration {
	limit := maxBacklogTime
	if h.step == nil {
		return limit
	}
	d := h.step.defaults
	for _, seconds := range [...]int64{int64(d.GetTimeoutSeconds()), int64(d.GetTotalTimeoutSeconds()), int64(d.GetProgressTimeoutSeconds())} {
		if seconds > 0 {
			limit = min(limit, time.Duration(seconds)*time.Second/3)
		}
	}
	return limit
}

func (l *lane) returnLocked(j *job) {
	l.queueLocked(l.reportLocked(j, &apiv1.Report{
		TaskId: j.task.TaskId, Lease: j.task.Lease, What: &apiv1.Report_Return{Return: &apiv1.ReturnReport{}},
	}))
}

// holdLocked starts renewing the lease of j, which was granted at since.
func (l *lane) holdLocked(j *job, since time.Time) {
	j.ctx, j.cancel = context.WithCancelCause(l.generation.bind(context.Background()))
	if j.handler.step != nil {
		j.cancelRequested = make(chan struct{})
		j.ctx = context.WithValue(j.ctx, cancelRequestKey{}, j.cancelRequested)
	}
	l.jobs[j] = struct{}{}
	if every := j.renewal(); every > 0 {
		j.due = since.Add(every)
		l.renewAtLocked(j.due)
	}
}

// startLocked runs a job that has a slot.
func (l *lane) startLocked(j *job) {
	if j.ctx.Err() != nil || l.worker.killed.Load() { // It has lost its lease in the backlog.
		go l.finish(j, nil)
		return
	}
	if j.handler.function != nil && !j.isReplay() {
		go l.newRunLocked(j).drive(j.ctx)
		return
	}
	confirmed := l.confirmLeaseLocked(j)
	go func() {
		replay.GrowStack()
		var body *apiv1.Report
		returned := false
		defer func() {
			if !returned {
				body = &apiv1.Report{TaskId: j.task.TaskId, Lease: j.task.Lease, What: failed(errGoexit, false)}
			}
			l.finish(j, body)
			j.cancel(nil)
		}()
		if j.awaitConfirmation(confirmed) {
			body = j.execute(j.ctx)
		} else if l.isDropped(j) || errors.Is(context.Cause(j.ctx), errDrained) { // The lease may still be valid.
			body = &apiv1.Report{TaskId: j.task.TaskId, Lease: j.task.Lease, What: handBack(0)}
		}
		returned = true
	}()
}

// finish reports the result of a job, which takes over its slot. A local step passes both to its function.
func (l *lane) finish(j *job, body *apiv1.Report) {
	if j.closure != nil {
		j.closure.owner.unload()
	}
	if f := body.GetFail(); f != nil && !l.isDropped(j) {
		j.handler.log.failed(j.task, f)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.jobs, j)
	if r := j.caller; r != nil {
		l.locals--
		if _, driven := l.jobs[r.job]; driven {
			r.inbox.steps = append(r.inbox.steps, stepEnd{j, body})
			token(r.wake)
			return
		}
	}
	l.reportStepLocked(stepEnd{j, body})
	l.releaseLocked(1)
}

func (l *lane) isDropped(j *job) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return j.dropped
}

// freeSlotsLocked is negative for a moment if a function has reported a local step, but still has that step's slot.
func (l *lane) freeSlotsLocked() int { return l.concurrency - l.busy - l.results }

// releaseLocked frees slots. The backlog gets them first.
func (l *lane) releaseLocked(slots int) {
	l.busy -= slots
	for len(l.backlog) > 0 && l.freeSlotsLocked() > 0 {
		j := l.backlog[0]
		l.backlog[0], l.backlog = nil, l.backlog[1:]
		l.busy++
		j.waitedLong = time.Since(j.received) >= lateStart
		l.startLocked(j)
	}
	l.wakeSenderLocked()
}

// renewAtLocked makes sure that renewDue runs no later than at.
func (l *lane) renewAtLocked(at time.Time) {
	switch {
	case l.renewer == nil:
		l.renewer = time.AfterFunc(time.Until(at), l.renewDue)
	case l.renewAt.IsZero() || at.Before(l.renewAt):
		l.renewer.Reset(time.Until(at))
	default:
		return
	}
	l.renewAt = at
}

// renewDue queues all renewals that are due, so that they are sent in one message.
func (l *lane) renewDue() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	l.renewAt = time.Time{}
	for j := range l.jobs {
		every := j.renewal()
		if every == 0 {
			continue
		}
		if j.due.Sub(now) <= every/renewalSlack {
			j.due = now.Add(every)
			if !j.extending {
				l.queueLocked(l.renewLocked(j))
			}
		}
		l.renewAtLocked(j.due)
	}
}

// renewLocked creates the report that renews the lease of j.
func (l *lane) renewLocked(j *job) *report {
	j.extending = true
	return l.reportLocked(j, &apiv1.Report{
		TaskId: j.task.TaskId, Lease: j.task.Lease, What: &apiv1.Report_Extend{Extend: &apiv1.ExtendReport{}},
	})
}

// renewedLocked handles the response to a renewal of j.
func (l *lane) renewedLocked(j *job, res *apiv1.ReportResult) {
	j.extending = false
	if outcomeOf(res.Error) == Stale {
		l.loseLocked(j)
		return
	}
	if res.CancelRequested {
		j.requestCancel()
	}
	if res.Dropped {
		j.dropped = true
		j.cancel(ErrLeaseLost)
	}
	if j.confirmed != nil {
		close(j.confirmed)
		j.confirmed = nil
	}
}

// loseLocked notifies a job that its lease has ended.
func (l *lane) loseLocked(j *job) {
	if j.run == nil {
		j.dropped, j.revoked = j.dropped || j.orphaned, j.orphaned
		j.cancel(ErrLeaseLost)
		return
	}
	j.run.inbox.lost = true
	token(j.run.wake)
}
