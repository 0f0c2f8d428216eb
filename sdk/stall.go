package pawl

import (
	"errors"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// stallHookTime limits how long the hooks can delay the report of a stall.
const stallHookTime = 2 * time.Second

// Stall describes a run of a function that has stopped because of a bug, or because the code does not fit the
// execution's records. The cluster dispatches the function again after a delay.
type Stall struct {
	Execution, Function string
	Version             int
	Message             string
	// Err is the error that the function returned, a *PanicError, or nil if the stall has another cause.
	Err error
	// Stack has the application's frames at the point of the stall. It is empty if they are unknown.
	Stack string
}

// WithOnStall adds a hook that the worker calls each time a function stalls, for example to notify an error tracker.
// f runs outside the function, and must be safe for concurrent use. The worker waits up to two seconds for it, and logs
// a panic in it.
func WithOnStall(f func(Stall)) WorkerOption {
	return workerOption(func(o *workerOptions) { o.onStall = append(slices.Clip(o.onStall), f) })
}

// stall fails the function's attempt, so that the cluster dispatches the function again after a delay.
func (r *functionRun) stall(reason string, cause replay.Cause) {
	t, f := r.job.task, r.job.handler.function
	s := newStall(t.ExecutionId, f, r.lane.worker.client.withNamespaceFlag(reason), cause)
	details := &errorDetails{Type: "Stall", Message: s.Message, Stack: s.Stack}
	if s.Err != nil {
		details = describeWithCauses(s.Err)
	}
	fail := failed(errors.New(s.Message), false)
	fail.Fail.Output = details.output()
	r.over, r.verdict = true, &apiv1.Report{What: fail}
	r.job.handler.log.warn("function stalled", "execution", t.ExecutionId, "attempt", t.Retry+1, "err", loggedReason(fail.Fail))
	for _, hook := range r.lane.worker.options.onStall {
		callStallHook(hook, s, &r.job.handler.log)
	}
}

func newStall(execution string, f *functionCode, reason string, cause replay.Cause) Stall {
	s := Stall{Execution: execution, Function: f.name, Version: f.version, Message: shorten(reason), Err: cause.Err, Stack: cause.Stack}
	if cause.Panic != nil {
		s.Err = &PanicError{Value: cause.Panic, Stack: cause.Stack}
	}
	return s
}

func callStallHook(hook func(Stall), s Stall, log *taskLog) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if v := recover(); v != nil {
				log.warn("stall hook panicked", "execution", s.Execution, "err", v)
			}
		}()
		hook(s)
	}()
	select {
	case <-done:
	case <-time.After(stallHookTime):
		log.warn("stall hook is still running", "execution", s.Execution)
	}
}
