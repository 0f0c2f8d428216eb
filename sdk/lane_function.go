package pawl

import (
	"cmp"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// This file has the methods of a lane that serve its functionRuns.
//
// A function holds one slot of the lane's concurrency from its dispatch until it waits. It lends the
// slot to its local step, and gets it back when the step ends, so a sequence of steps stays local
// even when the lane is full.

// newRunLocked creates the run of a function whose job has a slot.
func (l *lane) newRunLocked(j *job) *functionRun {
	j.run = &functionRun{lane: l, job: j, wake: make(chan struct{}, 1), slots: 1}
	cancel := j.cancel
	j.cancel = func(cause error) { // The run then waits on one channel, which is faster than a select.
		cancel(cause)
		token(j.run.wake)
	}
	l.runs[j.task.TaskId] = j.run
	return j.run
}

// now returns the current time for functions.
func (l *lane) now() time.Time {
	return time.Now().Add(time.Duration(l.skippedMillis.Load()) * time.Millisecond)
}

// takeEvents empties the inbox of r. A lost lease stays in it.
func (l *lane) takeEvents(r *functionRun) runEvents {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := r.inbox
	r.inbox = runEvents{lost: events.lost}
	return events
}

// receiveJournals passes pushed results to the functions that the lane holds.
func (l *lane) receiveJournals(journals []*apiv1.Journal, dropped bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range journals {
		if r := l.runs[j.TaskId]; r != nil {
			r.inbox.journals = append(r.inbox.journals, j)
			token(r.wake)
		}
	}
	if dropped {
		l.markStaleLocked()
	}
}

// markStaleLocked makes every function read the results that it may have missed.
func (l *lane) markStaleLocked() {
	for _, r := range l.runs {
		r.inbox.stale = true
		token(r.wake)
	}
}

// sendRequest queues an advance or a read. locals is the number of calls that are marked as local. Those
// that get no slot lose the mark, and go through their queue.
func (l *lane) sendRequest(r *functionRun, body *apiv1.Report, locals int) {
	body.TaskId, body.Lease = r.job.task.TaskId, r.job.task.Lease
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopWaitingLocked(r)
	slots := min(max(locals, min(r.slots, 1)), max(r.slots+l.freeSlotsLocked(), 0))
	if l.leaving || len(l.backlog) > 0 { // Tasks in the backlog have waited longer.
		slots = 0
	}
	free := slots
	for _, call := range body.GetAdvance().GetCalls() {
		if call.Local = call.Local && free > 0; call.Local {
			free--
		}
	}
	if body.GetAdvance().GetDone() != nil { // The step's result keeps its slot.
		slots = max(slots, min(r.slots, 1))
	}
	l.setSlotsLocked(r, slots)
	r.request = l.reportLocked(r.job, body)
	l.queueLocked(r.request)
}

func (l *lane) setSlotsLocked(r *functionRun, slots int) {
	change := slots - r.slots
	r.slots = slots
	if change < 0 {
		l.releaseLocked(-change)
	} else {
		l.busy += change
	}
}

// rest releases the spare slots of a function that has no unanswered request. If the lane then keeps
// too many waiting functions, it evicts the one that has waited longest.
func (l *lane) rest(r *functionRun) {
	if r.slots == 0 && len(r.steps) > 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setSlotsLocked(r, 0)
	if len(r.steps) > 0 || r.waiting != nil {
		return
	}
	r.waiting = l.waiting.PushBack(r)
	if l.waiting.Len() > max(maxLeases-l.concurrency, maxLeases/2) {
		l.evictLocked(l.waiting.Front().Value.(*functionRun))
	}
}

func (l *lane) evictLocked(r *functionRun) {
	l.stopWaitingLocked(r)
	r.inbox.evicted = true
	token(r.wake)
}

func (l *lane) stopWaitingLocked(r *functionRun) {
	if r.waiting != nil {
		l.waiting.Remove(r.waiting)
		r.waiting = nil
	}
}

// startStep runs a step that the server has leased to r, in one of the slots of r. The lease was
// granted no earlier than since.
func (l *lane) startStep(r *functionRun, call *apiv1.NewCall, receipt *apiv1.CallReceipt, since time.Time) {
	t := r.job.task
	j := &job{worker: l.worker, lane: l, handler: l.handlers[call.Name], caller: r, task: &apiv1.LeasedTask{
		TaskId: receipt.TaskId, Lease: receipt.Lease, ResponseMillis: receipt.ResponseMillis, IdempotencyKey: receipt.IdempotencyKey,
		ExecutionId: t.ExecutionId, Definition: t.Definition, Priority: t.Priority, Correlation: t.Correlation,
		Type: call.Name, Ref: call.Ref, Input: call.Input, Step: true, Context: t.Context, Rules: r.context.rules,
		Traceparent: cmp.Or(receipt.Traceparent, t.Traceparent), Tracestate: t.Tracestate,
	}}
	if call.Inline {
		j.closure = r.lendClosure(call.Ref)
	}
	if r.steps == nil {
		r.steps = make(map[string]*job)
	}
	r.steps[call.Ref] = j
	r.slots--
	l.mu.Lock()
	defer l.mu.Unlock()
	l.locals++
	j.late = time.Since(since).Milliseconds() >= min(receipt.ResponseMillis, cmp.Or(t.ResponseMillis, receipt.ResponseMillis))
	l.holdLocked(j, since)
	l.startLocked(j)
}

// dropStep cancels a local step whose call the server has dropped. The step keeps its lease until it reports,
// so that no compensation can overtake it. j may be nil.
func (l *lane) dropStep(j *job) {
	if j == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	j.dropped = true
	j.cancel(ErrLeaseLost)
}

// checkStep renews the lease of a local step whose function has been released. The end of the function
// cancels the step, but a pause does not, and the response to an advance does not tell them apart.
func (l *lane) checkStep(j *job) {
	l.mu.Lock()
	defer l.mu.Unlock()
	j.orphaned = true
	if _, running := l.jobs[j]; running && !j.extending {
		l.queueLocked(l.renewLocked(j))
	}
}

// reportStep sends the result of a local step as an ordinary report.
func (l *lane) reportStep(s stepEnd) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reportStepLocked(s)
}

func (l *lane) reportStepLocked(s stepEnd) {
	if caller := s.job.caller; caller != nil {
		delete(caller.granted, s.job.task.Lease)
	}
	if s.report != nil && !s.job.revoked {
		r := l.reportLocked(s.job, s.report)
		r.holdsSlot, r.uncredited = true, true
		l.results++
		l.uncredited++
		l.queueLocked(r)
	}
}

// closeRun reports the results that r has not reported, and then its verdict. Local steps that still
// run report their results themselves.
func (l *lane) closeRun(r *functionRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := r.job.task
	if l.runs[t.TaskId] == r {
		delete(l.runs, t.TaskId)
	}
	l.stopWaitingLocked(r)
	if r.request != nil {
		l.dropLocked(r.request)
	}
	if r.done != nil {
		l.reportStepLocked(*r.done)
	}
	for _, s := range append(r.ended, r.inbox.steps...) {
		l.reportStepLocked(s)
	}
	for _, request := range r.inbox.closures {
		request.response <- nil
	}
	if r.verdict != nil {
		r.verdict.TaskId, r.verdict.Lease = t.TaskId, t.Lease
		l.queueLocked(l.reportLocked(r.job, r.verdict))
	}
	delete(l.jobs, r.job)
	l.releaseLocked(r.slots + len(r.inbox.steps))
}
