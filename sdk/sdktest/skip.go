package sdktest

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pawlhq/pawl/internal/testcluster"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Run starts a function and returns its result, as Wait does.
func Run[In, Out any](c *Cluster, f *pawl.Function[In, Out], in In, opts ...pawl.StartOption) (Out, error) {
	c.t.Helper()
	return Wait(c, Begin(c, f, in, opts...))
}

// Call starts a method, a request or another Target, and returns its result, as Wait does. It fails the test if the
// cluster rejects the start.
func Call[In, Out any](c *Cluster, target pawl.Target[In, Out], in In, opts ...pawl.StartOption) (Out, error) {
	c.t.Helper()
	return Wait(c, begin(c, func(ctx context.Context) (*pawl.Execution[Out], error) {
		return target.Start(ctx, c.Client, in, opts...)
	}))
}

// Begin starts a function, and fails the test if the cluster rejects the start.
func Begin[In, Out any](c *Cluster, f *pawl.Function[In, Out], in In, opts ...pawl.StartOption) *pawl.Execution[Out] {
	c.t.Helper()
	return begin(c, func(ctx context.Context) (*pawl.Execution[Out], error) { return f.Start(ctx, c.Client, in, opts...) })
}

func begin[Out any](c *Cluster, start func(context.Context) (*pawl.Execution[Out], error)) *pawl.Execution[Out] {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	run, err := start(ctx)
	if err != nil {
		c.t.Fatalf("sdktest: %v", err)
	}
	return run
}

// Wait skips time, as Skip does, until an execution has ended. It returns the output, or a
// *pawl.ExecutionError if the execution did not complete. Send signals before the call, because Wait
// also skips to the timeout of a wait for a signal.
//
// The test fails if the execution stalls, if no task or timer has been able to continue it for one
// second, or after 30 seconds of real time. A call of a forward-only function stalls at its retry limit or its sixth
// failure, and the test then fails with the step's error; see WaitStalled.
func Wait[Out any](c *Cluster, run *pawl.Execution[Out]) (out Out, err error) {
	c.t.Helper()
	c.skip("wait for execution "+run.ID, func(ctx context.Context, s testcluster.Skipper) error {
		if _, failure := s.Finish(ctx, run.ID); failure != nil {
			return failure
		}
		out, err = run.Wait(ctx)
		return nil
	})
	return out, err
}

// WaitParked skips time, as Wait does, until the execution or one of its children has a parked call and the workers
// are idle. It returns the parked calls, and fails the test if there are none. Resolve them with Client.ResumeParked,
// FailParked or CompleteParked, because Wait treats a parked call as a stall. For a possible repeat, use
// ResumeAsNewWork or CompleteAsSameWork.
func WaitParked[Out any](c *Cluster, run *pawl.Execution[Out]) (parked []*apiv1.Task) {
	c.t.Helper()
	c.skip("wait for a parked call of execution "+run.ID, func(ctx context.Context, s testcluster.Skipper) (err error) {
		_, stall := s.Finish(ctx, run.ID)
		if !errors.Is(stall, testcluster.ErrStalled) {
			return cmp.Or(stall, errors.New("the execution has ended"))
		}
		if err = s.Skip(ctx, 0); err == nil {
			parked, err = c.parkedCalls(ctx, run.ID)
		}
		if err == nil && len(parked) == 0 {
			return stall
		}
		return err
	})
	for _, t := range parked {
		c.kit.awaited.Store(t.Id, true)
		c.kit.awaited.Store(callID{t.ExecutionId, t.Ref}, true)
	}
	return parked
}

// Skip moves cluster time forward by d, from one timer to the next. Unlike Advance, it skips only while
// no task is ready or leased, so no running step times out. Skip(0) only waits until the workers are idle.
// The test fails if they are still busy after 30 seconds of real time. After Serve, it also fails if a call of a
// forward-only function is stalled, unless WaitStalled has returned that call.
//
// Do not start or signal an execution from another goroutine during the call.
func (c *Cluster) Skip(d time.Duration) {
	c.t.Helper()
	if d < 0 || d > testcluster.MaxSkip {
		c.t.Fatalf("sdktest: skip %v: the duration must be from 0 to 100 years", d)
	}
	c.skip("skip "+d.String(), func(ctx context.Context, s testcluster.Skipper) error { return s.Skip(ctx, d) })
	if !c.workers.isServing() {
		return
	}
	if err := c.checkStalledCalls(); err != nil {
		c.t.Fatalf("sdktest: skip %v: %v", d, err)
	}
}

// skip runs f, and stops the test if f or a served function fails.
func (c *Cluster) skip(operation string, f func(context.Context, testcluster.Skipper) error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.kit.ctx, patience)
	defer cancel()
	err := f(ctx, testcluster.Skipper{Cluster: c.inner, Client: c.Client})
	if errors.Is(context.Cause(ctx), errReported) {
		c.t.FailNow()
	}
	if errors.Is(err, testcluster.ErrStalled) || errors.Is(err, testcluster.ErrBlocked) {
		err = cmp.Or(c.checkStalledCalls(), err)
	}
	if err != nil {
		c.t.Fatalf("sdktest: %s: %v", operation, err)
	}
}
