package sdktest

import (
	"context"
	"slices"

	"github.com/pawlhq/pawl/internal/testcluster"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// errOutage fails every attempt of a call in an outage. Unlike errInjected, it is not terminal.
var errOutage = &pawl.Failure{Type: "InjectedFault", Message: "sdktest.Explore has injected this outage"}

// forwardOnly reports whether an execution is forward-only.
func (x *injector) forwardOnly(ctx context.Context, execution string) bool {
	e, err := x.execution(execution).Info(ctx)
	x.noteError(err)
	return e.GetForwardOnly()
}

// continueStalled acts as an operator after an outage: it continues the stalled forward-only calls of the run. It
// reports whether there were any. A call that needs a person's decision stays stalled, and fails the test.
func (x *injector) continueStalled(ctx context.Context, skipper testcluster.Skipper) bool {
	stalled, err := x.cluster.stalledCalls(ctx, x.root)
	if x.noteError(err); len(stalled) == 0 {
		return false
	}
	x.noteError(skipper.Skip(ctx, 0)) // Resolve refuses a leased call.
	stalled, err = x.cluster.stalledCalls(ctx, x.root)
	x.noteError(err)
	x.slow.Clear()
	for _, r := range stalled {
		x.outages.Delete(stalledCallID(r))
	}
	for _, r := range stalled {
		x.noteError(x.continueCall(ctx, r))
	}
	return true
}

func (x *injector) continueCall(ctx context.Context, r *apiv1.WaitReason) error {
	e := x.execution(r.Remedy.ExecutionId)
	resp, err := x.cluster.Client.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: r.TaskId})
	switch {
	case err != nil:
	case r.Remedy.Retry:
		_, err = e.RetryStalled(ctx)
	case resp.Task.ChildId != "": // A classic child has failed after an effect, so it cannot be replaced.
		err = e.Resolve(ctx, r.Remedy.CallId, pawl.ResolveError(""))
	case slices.Contains(r.Remedy.Actions, apiv1.ResolveCallRequest_AGAIN):
		err = e.Resolve(ctx, r.Remedy.CallId, pawl.ResolveAgain())
	}
	return err
}

// endOutages runs the calls that are still in an outage after the run, such as those of a detached execution.
func (x *injector) endOutages(ctx context.Context, skipper testcluster.Skipper) {
	for id, first := range x.outages.Range {
		x.outages.Delete(id)
		a := first.(pawl.Attempt)
		x.noteError(x.execution(a.Execution).Resolve(ctx, a.Task, pawl.ResolveAgain()))
		x.noteError(skipper.Skip(ctx, 0))
	}
}
