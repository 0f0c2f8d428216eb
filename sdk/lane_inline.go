package pawl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// This file finds the closure for an attempt of an inline step: in a loaded function, or by a read-only replay.

// closure is the body of an inline step. Its function stays loaded until the holder calls owner.unload, so that
// deferred functions do not close the resources that the body uses.
type closure struct {
	body  taskBody
	owner *Context
}

// closureRequest asks a functionRun for a closure. The run sends exactly one response, which may be nil.
type closureRequest struct {
	ref      string
	response chan *closure
}

// lendClosure returns the closure of an open call, or nil if the run does not have it.
func (r *functionRun) lendClosure(ref string) *closure {
	if r.context == nil {
		return nil
	}
	body, reason := r.context.machine.Closure(ref)
	if reason != "" {
		return nil
	}
	r.context.closures.Add(1)
	return &closure{body.(taskBody), r.context}
}

// replaysClosures reports whether every closure must come from a separate replay, which exposes a closure that changes
// the variables of its function.
func (w *Worker) replaysClosures() bool { return w.options.eager || w.settings.ReplayClosures }

// runInline runs an attempt of an inline step.
func (l *lane) runInline(ctx context.Context, j *job) (output string, err error) {
	if j.closure == nil {
		if j.closure, err = l.findClosure(ctx, j); err != nil {
			return "", err
		}
	}
	output, err = l.worker.runStep(ctx, j.task, j.closure.body)
	if c := j.closure.owner; c.readOnly && c.machine.Fault() != "" {
		reason := "the closure of the inline step " + j.task.Ref + " uses the function's Context; use the closure's own context, " +
			"and make durable calls outside the closure"
		l.notifyStall(j, c, reason)
		return "", &mismatchError{Terminal(errors.New(reason))}
	}
	return output, err
}

// findClosure returns a *mismatchError that is not terminal if another worker may have the closure.
func (l *lane) findClosure(ctx context.Context, j *job) (*closure, error) {
	r, read := l.loadedRun(j.task.ExecutionId), new(apiv1.ReadReport)
	if r != nil {
		read.FunctionLease = r.job.task.Lease
	}
	page, err := l.readCalls(ctx, j, read)
	if r != nil && page.GetCaller().GetLoaded() {
		if c := <-l.requestClosure(r, j.task.Ref); c != nil {
			return c, nil
		}
		page, err = l.readCalls(ctx, j, new(apiv1.ReadReport))
	}
	if err != nil {
		return nil, err
	}
	return l.replayClosure(ctx, j, page)
}

// loadedRun returns the run of an execution whose closures may be used, or nil.
func (l *lane) loadedRun(execution string) *functionRun {
	if l.worker.replaysClosures() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.runs {
		if r.job.task.ExecutionId == execution {
			return r
		}
	}
	return nil
}

func (l *lane) requestClosure(r *functionRun, ref string) <-chan *closure {
	request := closureRequest{ref, make(chan *closure, 1)}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, driven := l.jobs[r.job]; driven {
		r.inbox.closures = append(r.inbox.closures, request)
		token(r.wake)
	} else {
		request.response <- nil
	}
	return request.response
}

// replayClosure reads the pages after the first one, and replays the function up to the call of j.
func (l *lane) replayClosure(ctx context.Context, j *job, page *apiv1.Journal) (*closure, error) {
	t, caller := j.task, page.GetCaller()
	h := l.worker.handlers[functionQueue(caller.GetName(), int(caller.GetVersion()))]
	if h == nil || h.function == nil {
		return nil, &mismatchError{fmt.Errorf("the inline step %s needs version %d of the function %s, which this worker does not serve",
			t.Ref, caller.GetVersion(), caller.GetName())}
	}
	past, err := l.readHistory(ctx, j, page)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(past.calls, func(r *apiv1.RecordedCall) bool { return r.Ref == t.Ref && r.Outcome == apiv1.RecordedCall_OPEN }) {
		l.dropStep(j) // The function has dropped the call since the dispatch.
		return nil, ErrLeaseLost
	}
	c := replayToCall(t.Ref, func() *Context {
		c := l.worker.mocked(h).function.load(past, l.worker.replayConfig(), slog.New(slog.DiscardHandler))
		c.seed, c.now, c.readOnly = caller.ValueSeed, l.now, true
		return c
	})
	body, reason := c.machine.Closure(t.Ref)
	if reason != "" {
		c.unload()
		l.notifyStall(j, c, reason)
		return nil, &mismatchError{errors.New(shorten(reason))}
	}
	return &closure{body.(taskBody), c}, nil
}

// readHistory returns the history of a function, given the first page that the lease of j has read.
func (l *lane) readHistory(ctx context.Context, j *job, page *apiv1.Journal) (past history, err error) {
	past = history{execution: j.task.ExecutionId, input: page.GetCaller().GetInput(), known: page.Entries, rules: page.Rules, requestContext: j.task.Context}
	past.fieldOrigins = page.FieldOrigins
	for past.add(page.Calls); page.GetNext() != 0; past.add(page.GetCalls()) {
		if page, err = l.readCalls(ctx, j, &apiv1.ReadReport{From: page.Next}); err != nil {
			return past, err
		}
	}
	return past, nil
}

// replayToCall returns a run that has stopped at the open call ref. After a rerun or a deployment, the verification may
// need calls that follow later results. It then returns a complete replay, which is equivalent to a loaded function.
func replayToCall(ref string, load func() *Context) *Context {
	c := load()
	if c.machine.Seek(ref); c.machine.FaultKind() == replay.CodeMismatch {
		c.unload()
		c = load()
		c.machine.Repeat(c.machine.Known())
	}
	return c
}

// readCalls reads one page of a function's records under the lease of an inline step or a replay task. Its error is the task's result.
func (l *lane) readCalls(ctx context.Context, j *job, read *apiv1.ReadReport) (*apiv1.Journal, error) {
	read.Protocol, read.OrderedInbox, read.Inputs = replay.Protocol, true, true
	l.mu.Lock()
	r := l.reportLocked(j, &apiv1.Report{TaskId: j.task.TaskId, Lease: j.task.Lease, What: &apiv1.Report_Read{Read: read}})
	r.response = make(chan *apiv1.ReportResult, 1)
	l.queueLocked(r)
	l.mu.Unlock()
	select {
	case res := <-r.response:
		return res.Journal, inlineReadError(j.task, res.Error)
	case <-ctx.Done():
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dropLocked(r)
		return nil, context.Cause(ctx)
	}
}

func inlineReadError(t *apiv1.LeasedTask, refusal *apiv1.ErrorDetail) error {
	switch {
	case refusal == nil:
		return nil
	case outcomeOf(refusal) == Stale:
		return ErrAbandon
	case t.Ref == replayRef:
		return fmt.Errorf("read the function's calls: %w", fromDetail(refusal, nil))
	case errors.Is(fromDetail(refusal, nil), ErrConflict):
		return &mismatchError{Terminal(fmt.Errorf("%s is an inline step, but this task has no closure; "+
			"use NewStep for a job, a compensation, a task of a JSON workflow, or a call that older code has made", t.Type))}
	}
	return &mismatchError{fmt.Errorf("read the function of the inline step %s: %w", t.Ref, fromDetail(refusal, nil))}
}

// notifyStall calls the stall hooks for a read-only replay.
func (l *lane) notifyStall(j *job, c *Context, reason string) {
	for _, hook := range l.worker.options.onStall {
		callStallHook(hook, newStall(c.execution, c.code, l.worker.client.withNamespaceFlag(reason), c.machine.FaultCause()), &j.handler.log)
	}
}
