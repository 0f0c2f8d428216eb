package pawl

import (
	"context"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Compensations returns the first 1,000 compensations that have failed or did not run, with their numbers and inputs.
func (e *Execution[Out]) Compensations(ctx context.Context) ([]*apiv1.RemainingCompensation, error) {
	resp, err := e.client.executions.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID, Compensations: true})
	return resp.GetCompensations(), e.did("read", err)
}

// CompensationSelection names compensations by the numbers that Execution.Compensations returns. It needs at least one number.
type CompensationSelection struct {
	// Run lists the compensations to run. A failed one keeps its idempotency key. The execution must have ended.
	Run []uint32
	// Dismiss lists the compensations to delete permanently, without running them.
	Dismiss []uint32
	// Build runs the compensations on this build instead of the execution's. It must declare them.
	Build string
}

// ResolveCompensations runs or dismisses only the selected compensations, and leaves all others listed. Use Wait to wait
// for those that run. It returns ErrConflict and changes nothing if a number is not listed.
func (e *Execution[Out]) ResolveCompensations(ctx context.Context, s CompensationSelection) error {
	if err := e.client.require(ctx, featureCompensationSelection); err != nil {
		return e.did("compensate", err)
	}
	resp, err := e.client.executions.ResolveCompensations(ctx, &apiv1.ResolveCompensationsRequest{ExecutionId: e.ID, Run: s.Run, Dismiss: s.Dismiss, Build: s.Build})
	e.client.logRepairWarning(e.ID, resp.GetWarning())
	return e.did("compensate", e.reopen(resp, err))
}
