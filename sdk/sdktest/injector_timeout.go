package sdktest

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// A slow step is simulated with Snooze, because time skips only while no task is leased.

type callID struct{ execution, ref string }

// slowCall is a call whose attempts each take longer than a timeout.
type slowCall struct {
	duration time.Duration
	task     string // the attempt that was delayed last
}

// timeoutOf returns the time after which the caller may stop waiting for a step, or 0. That is the earliest open timer
// of its execution or an ancestor, or else the timeout of its task type.
func (x *injector) timeoutOf(ctx context.Context, step *apiv1.Task) (timeout time.Duration) {
	for _, t := range x.concurrentCalls(ctx, step.GetId()) {
		if t.Kind == "WAIT" && t.Due != nil {
			remaining := max(t.Due.AsTime().Sub(step.Scheduled.AsTime()), time.Millisecond)
			timeout = min(cmp.Or(timeout, remaining), remaining)
		}
	}
	if timeout > 0 || step == nil {
		return timeout
	}
	resp, err := x.cluster.Client.Definitions().GetTaskType(ctx, &apiv1.GetTaskTypeRequest{Name: step.Name})
	x.noteError(err)
	var limits struct{ TimeoutSeconds, TotalTimeoutSeconds int }
	_ = json.Unmarshal([]byte(resp.GetTaskType().GetSource()), &limits) // A step without a task type has no timeout.
	return time.Duration(cmp.Or(limits.TimeoutSeconds, limits.TotalTimeoutSeconds)) * time.Second
}

// concurrentCalls returns the other open calls of a task's execution and its ancestors.
func (x *injector) concurrentCalls(ctx context.Context, task string) (open []*apiv1.Task) {
	for task != "" {
		resp, err := x.cluster.Client.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: task})
		if x.noteError(err); err != nil {
			break
		}
		e, tasks, err := x.cluster.tasksOf(ctx, resp.Task.GetExecutionId())
		x.noteError(err)
		for _, t := range tasks {
			if t.Ended == nil && t.Id != task && t.Ref != "$function" {
				open = append(open, t)
			}
		}
		task = e.GetParentTaskId()
	}
	return open
}

// slowDown returns the error that delays an attempt by d, and applies the same delay to the later attempts of its call.
func (x *injector) slowDown(a pawl.Attempt, d time.Duration) error {
	x.slow.Store(callID{a.Execution, a.Ref}, slowCall{d, a.Task})
	return pawl.Snooze(d)
}

// delayRetry returns the error that delays a new attempt of a slow call, or nil for any other attempt.
func (x *injector) delayRetry(a pawl.Attempt) error {
	if value, ok := x.slow.Load(callID{a.Execution, a.Ref}); ok && value.(slowCall).task != a.Task {
		return x.slowDown(a, value.(slowCall).duration)
	}
	return nil
}
