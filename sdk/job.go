package pawl

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
)

// functionRef is the reference name of the task that runs a function's code.
const functionRef = "$function"

var errGoexit = errors.New("handler exited its goroutine without returning")

// job is one leased task in the hands of the worker.
type job struct {
	task    *apiv1.LeasedTask
	worker  *Worker
	lane    *lane
	handler *handler
	ctx     context.Context // of the handler, which may start later
	cancel  context.CancelCauseFunc
	caller  *functionRun // set for a local step
	closure *closure     // set for an inline step once it has been found

	cancelRequested chan struct{} // set for a step; see Attempt.CancelRequested
	cancelOnce      sync.Once
	callbacks       callbackURLs
	checkpointed    bool // the handler has changed its checkpoint; set when it returns

	// Guarded by the mutex of the lane.
	received   time.Time     // when a dispatched task arrived
	extending  bool          // a renewal is unanswered
	due        time.Time     // of the next renewal
	run        *functionRun  // set when a function has started
	dropped    bool          // its function no longer waits for the result
	revoked    bool          // an orphaned step whose lease has ended, so it cannot report
	confirmed  chan struct{} // set while the start waits for a renewal; see confirmLeaseLocked
	late       bool          // its lease may have expired before the lane received it
	waitedLong bool          // it may have timed out in the backlog
	orphaned   bool          // a local step whose function has been released
}

// renewal is how often the lease is renewed; 0: it needs none.
func (j *job) renewal() time.Duration {
	return time.Duration(j.task.ResponseMillis) * time.Millisecond / 3
}

// requestCancel notifies a step that its execution is being canceled.
func (j *job) requestCancel() {
	if j.cancelRequested != nil {
		j.cancelOnce.Do(func() { close(j.cancelRequested) })
	}
}

// execute runs the handler and gives what to report, nil for nothing.
func (j *job) execute(ctx context.Context) *apiv1.Report {
	output, err := j.runInScope(traceOf(j.task).attach(ctx))
	if err == nil {
		output, err = j.callbacks.maskResult(output)
	}
	r := &apiv1.Report{TaskId: j.task.TaskId, Lease: j.task.Lease}
	snooze, snoozes := errors.AsType[*snoozeError](err)
	_, terminal := errors.AsType[*terminalError](err)
	expired := err != nil && errors.Is(context.Cause(ctx), errInvocationEnded)
	switch {
	case err == nil && len(output) > maxOutput:
		fail := failed(fmt.Errorf("output has %d bytes; at most %d are allowed", len(output), maxOutput), true)
		j.waitAfterBug(fail.Fail, stepbug.Park)
		r.What = fail
	case err == nil:
		r.What = &apiv1.Report_Complete{Complete: &apiv1.CompleteReport{Output: output}}
	case errors.Is(err, ErrAbandon):
		return nil
	case snoozes:
		seconds := (snooze.wait + time.Second - 1) / time.Second
		r.What = handBack(int32(min(seconds, 1<<31-1))) //nolint:gosec // bounded here
	case expired && !terminal && !j.checkpointed:
		r.What = invocationTimeout()
	case errors.Is(context.Cause(ctx), errDrained) && !(expired && terminal):
		r.What = handBack(0)
	default:
		fail := failed(err, terminal)
		_, fail.Fail.CodeMismatch = errors.AsType[*mismatchError](err)
		_, fail.Fail.Outdated = errors.AsType[*outdatedError](err)
		_, fail.Fail.UnusableResult = errors.AsType[*resultError](err)
		j.waitAfterBug(fail.Fail, stepbug.HandlingOf(err))
		if described, ok := errors.AsType[*describedError](err); ok {
			fail.Fail.Reason, fail.Fail.Output = described.details.summary(), described.details.output()
		}
		if after, ok := errors.AsType[*retryAfterError](err); ok && after.wait > 0 {
			fail.Fail.RetryAfterMillis = max(1, after.wait.Milliseconds())
		}
		fail.Fail.Reason, fail.Fail.Output = j.callbacks.mask(fail.Fail.Reason), j.callbacks.mask(fail.Fail.Output)
		r.What = fail
	}
	return r
}

// waitAfterBug changes a terminal failure that the SDK has created, so that the call of a forward-only function waits.
func (j *job) waitAfterBug(fail *apiv1.FailReport, handling stepbug.Handling) {
	switch {
	case j.task.Rules != rules06:
	case handling == stepbug.Retry:
		fail.Terminal = false
	case handling == stepbug.Park:
		fail.CodeMismatch, fail.UnusableResult = true, true
	}
}

// guarded runs the handler and turns a panic into an error.
func (j *job) guarded(ctx context.Context) (output string, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, replay.UserStack())
		}
	}()
	if j.task.Ref == functionRef {
		return "", &mismatchError{fmt.Errorf("%s is a durable function; declare it with NewFunction", j.task.Type)}
	}
	switch h := j.worker.mocked(j.handler); {
	case h.inline:
		return j.lane.runInline(ctx, j)
	case j.task.Inline && (h.step == nil || !h.step.inline): // A mock has the options of its inline step.
		return "", &mismatchError{fmt.Errorf("%s was called as an inline step, so its arguments are not stored; "+
			"declare it with NewInlineStep again, and give the ordinary step another name", j.task.Type)}
	case h.step != nil:
		return j.worker.runStep(ctx, j.task, h.run)
	}
	return j.handler.run(ctx, j.task)
}

func failed(err error, terminal bool) *apiv1.Report_Fail {
	return &apiv1.Report_Fail{Fail: &apiv1.FailReport{Reason: validText(err.Error()), Terminal: terminal}}
}

// handBack gives the lease back; the same attempt is handed out again.
func handBack(seconds int32) *apiv1.Report_Progress {
	return &apiv1.Report_Progress{Progress: &apiv1.ProgressReport{CallbackSeconds: seconds}}
}

// report is one report that the cluster has not answered for good.
type report struct {
	call uint64
	job  *job
	body *apiv1.Report

	response chan *apiv1.ReportResult // set for the read of an inline step

	// Guarded by the mutex of the lane.
	queued bool // to be sent on this stream
	sent   bool // unanswered on this stream
	pause  backoff

	holdsSlot  bool // counted in lane.results
	uncredited bool // counted in lane.uncredited

	firstSent     time.Time
	interruptions int // the streams that ended while this large report was unanswered
}

// isRequest reports whether a functionRun or an inline step waits for the response.
func (r *report) isRequest() bool { return r.body.GetAdvance() != nil || r.body.GetRead() != nil }

// endsDispatch reports whether it ends the lease of a task that came from a queue.
func (r *report) endsDispatch() bool { return r.job.caller == nil && !r.extends() && !r.isRequest() }

// payloadBytes returns the size of the report, without small fields.
func (r *report) payloadBytes() int {
	a := r.body.GetAdvance()
	size := len(r.body.GetComplete().GetOutput()) + len(r.body.GetFail().GetOutput()) + len(a.GetDone().GetOutput()) +
		len(a.GetReturn().GetOutput()) + len(a.GetReturn().GetEntityState()) + len(a.GetFail().GetOutput()) + len(a.GetContinue().GetInput())
	for _, call := range a.GetCalls() {
		size += len(call.Input) + len(call.Ref) + len(call.Name)
	}
	for _, ref := range a.GetDrops() {
		size += len(ref)
	}
	return size
}

// extends reports whether it only renews a lease.
func (r *report) extends() bool {
	_, ok := r.body.What.(*apiv1.Report_Extend)
	return ok
}

// completion describes the report with its answer.
func (r *report) completion(outcome Outcome, at string) Completion {
	t := r.job.task
	c := Completion{
		Task: t.TaskId, Execution: t.ExecutionId, Type: t.Type, Ref: t.Ref,
		Attempt: int(t.Retry) + 1, Lease: t.Lease, Outcome: outcome, At: Position(at),
	}
	switch what := r.body.What.(type) {
	case *apiv1.Report_Complete:
		c.Verdict, c.Output = VerdictCompleted, what.Complete.Output
	case *apiv1.Report_Fail:
		c.Verdict, c.Reason = VerdictFailed, what.Fail.Reason
		if what.Fail.Terminal {
			c.Verdict = VerdictTerminal
		}
	default:
		c.Verdict = VerdictReturned
	}
	return c
}
