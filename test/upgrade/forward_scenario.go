package upgrade

import (
	"context"
	"errors"
	"fmt"

	pawl "github.com/pawlhq/pawl/sdk"
)

// forwardScenario describes an execution of package forward that is open during the upgrade.
type forwardScenario struct {
	function string
	failing  string // the provider fails this step until the upgrade is complete
	parked   bool
	// prepare is optional. It runs before the upgrade, while the function waits for its signal.
	prepare operation
	// resume runs after the upgrade.
	resume operation
	// before and after list the provider's requests before and after the upgrade. "!" marks a failure.
	before, after string
	outcome       string
}

// isRetrying reports whether the failing step is retried throughout the upgrade.
func (s forwardScenario) isRetrying() bool { return s.failing != "" && !s.parked }

// operation is the action of a client or an operator. c is a client for the namespace of e.
type operation func(ctx context.Context, c *pawl.Client, e *pawl.Execution[string]) error

const shipped = `COMPLETED {"result":"charge ship 1"}`

// forwardScenarios run on releases since 0.6.0. The fixtures refer to them by name.
var forwardScenarios = map[string]forwardScenario{
	"signal": {
		function: "checkout", resume: sendPacked,
		before: "reserve charge", after: "ship", outcome: shipped,
	},
	// This step has the default retry policy, so it waits for its next attempt. The provider lists only its first failure.
	"retrying": {
		function: "checkout", failing: "reserve", resume: sendPacked,
		before: "reserve!", after: "reserve charge ship", outcome: shipped,
	},
	// The entity's method holds the lock, and has changed the state without committing it.
	"parked-method": {
		function: "checkout", failing: "ship", parked: true, prepare: sendPacked, resume: retryParked,
		before: "reserve charge ship! ship!", after: "ship", outcome: shipped,
	},
	"parked-compensation": {
		function: "checkout", failing: "release", parked: true, prepare: cancelOrder, resume: retryParked,
		before: "reserve charge release! release!", after: "release", outcome: "TERMINATED",
	},
	"resolve-again": {
		function: "checkout", failing: "charge", parked: true, resume: resolveCharge(pawl.ResolveAgain()),
		before: "reserve charge!", after: "charge ship", outcome: shipped,
	},
	"resolve-result": {
		function: "checkout", failing: "charge", parked: true, resume: resolveCharge(pawl.ResolveResult("manual")),
		before: "reserve charge!", after: "ship", outcome: `COMPLETED {"result":"manual ship 1"}`,
	},
	"resolve-error": {
		function: "checkout", failing: "charge", parked: true, resume: resolveCharge(pawl.ResolveError("declined")),
		before: "reserve charge!", after: "release", outcome: "FAILED",
	},
	// The second round repeats a charge whose outcome is unknown, so the repeat is parked.
	"unknown-outcome": {
		function: "renewal", failing: "charge", parked: true, resume: resolveAsPaid,
		before: "charge!", outcome: `COMPLETED {"result":"manual"}`,
	},
}

func sendPacked(ctx context.Context, _ *pawl.Client, e *pawl.Execution[string]) error {
	return e.Signal(ctx, "packed", true)
}

func cancelOrder(ctx context.Context, _ *pawl.Client, e *pawl.Execution[string]) error {
	return e.Cancel(ctx, "not needed")
}

func retryParked(ctx context.Context, _ *pawl.Client, e *pawl.Execution[string]) error {
	return e.Retry(ctx)
}

// resolveCharge returns an operation that sends the signal, and then resolves the parked call of the payment child.
func resolveCharge(r pawl.Resolution) operation {
	return func(ctx context.Context, c *pawl.Client, e *pawl.Execution[string]) error {
		return errors.Join(sendPacked(ctx, c, e), resolveSkipped(ctx, c, e, r))
	}
}

// resolveAsPaid records that the first round has paid, and completes the repeat without running it.
func resolveAsPaid(ctx context.Context, c *pawl.Client, e *pawl.Execution[string]) error {
	calls, err := e.UncertainCalls(ctx)
	if len(calls) != 1 {
		return errors.Join(fmt.Errorf("got the uncertain calls %v, want one", calls), err)
	}
	return errors.Join(e.Resolve(ctx, calls[0].TaskId, pawl.ResolveHappened()), resolveSkipped(ctx, c, e, pawl.ResolveResult("manual")))
}

// resolveSkipped checks that a retry skips exactly one call, and resolves that call.
func resolveSkipped(ctx context.Context, c *pawl.Client, e *pawl.Execution[string], r pawl.Resolution) error {
	skipped, err := e.RetryStalled(ctx)
	if len(skipped) != 1 {
		return errors.Join(fmt.Errorf("the retry skipped %v, want one call", skipped), err)
	}
	remedy := skipped[0].Remedy
	return pawl.RemoteFunction[any, any](remedy.Definition).Execution(c, remedy.ExecutionId).Resolve(ctx, remedy.Call, r)
}
