package pawl

import (
	"context"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Park makes a function's call wait instead of failing when its retries or its total timeout are used up. The execution
// shows as stalled, and nothing is compensated. A terminal error still fails the call. See Client.ResumeParked.
// Forward-only functions ignore the option.
func Park() StepOption { return func(o *stepOptions) { o.editDefaults().Park = new(true) } }

// ParkedCalls selects the parked calls that match each field that is set. Either Step or Execution is required.
type ParkedCalls struct {
	// Step is the name of a step or task type, and Definition is the name of the calling function.
	Step, Definition string
	// Execution is an execution id. Call is a reference name, and requires Execution. CompleteParked
	// returns ErrConflict if several calls match, unless Step is set and Call is "*".
	Execution, Call string
	// Reason is not a filter. It is recorded in the interventions of each execution.
	Reason string

	_ struct{} // requires keyed literals, so that filters can be added
}

// ResumeParked runs parked calls again, with their idempotency keys and all their retries. It returns the number of
// selected calls, and does not wait for them. It returns errors.ErrUnsupported if the cluster is too old.
// It never runs a possible repeat; see ResumeAsNewWork.
func (c *Client) ResumeParked(ctx context.Context, calls ParkedCalls) (int, error) {
	return c.resolveParked(ctx, calls, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_RESUME})
}

// FailParked is like ResumeParked, but returns the last error of each call to its function.
func (c *Client) FailParked(ctx context.Context, calls ParkedCalls) (int, error) {
	return c.resolveParked(ctx, calls, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_FAIL})
}

// CompleteParked is like ResumeParked, but completes each call with result instead of running it.
func (c *Client) CompleteParked(ctx context.Context, calls ParkedCalls, result any) (int, error) {
	output, err := encodeValue(result, true)
	if err != nil {
		return 0, fmt.Errorf("resolve parked calls: result: %w", err)
	}
	return c.resolveParked(ctx, calls, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_COMPLETE, Result: output})
}

// ResumeAsNewWork is like ResumeParked, but runs possible repeats, and requires calls.Execution. A possible repeat is
// parked after a retry, because it may be the same work as the call that its Task.MayRepeat names. It gets its own
// idempotency key, so compare the arguments of both calls first.
func (c *Client) ResumeAsNewWork(ctx context.Context, calls ParkedCalls) (int, error) {
	return c.resolveParked(ctx, calls, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_RESUME, NewWork: true})
}

// CompleteAsSameWork is like CompleteParked, but gives a possible repeat the result or error of the call with the
// reference name earlier. If that call is held for a retry, it runs first.
// CompleteAsSameWork requires call.Execution and call.Call.
func (c *Client) CompleteAsSameWork(ctx context.Context, call ParkedCalls, earlier string) (int, error) {
	return c.resolveParked(ctx, call, &apiv1.ResolveParkedRequest{Action: apiv1.ResolveParkedRequest_COMPLETE, SameAs: earlier})
}

func (c *Client) resolveParked(ctx context.Context, calls ParkedCalls, req *apiv1.ResolveParkedRequest) (int, error) {
	req.Step, req.Definition, req.ExecutionId, req.Ref, req.Reason = calls.Step, calls.Definition, calls.Execution, calls.Call, calls.Reason
	var resp *apiv1.ResolveParkedResponse
	err := c.require(ctx, featureRepairs)
	if err == nil {
		resp, err = c.tasks.ResolveParked(ctx, req)
	}
	if err != nil {
		return 0, fmt.Errorf("resolve parked calls: %w", err)
	}
	return int(resp.Count), nil
}
