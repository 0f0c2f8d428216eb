package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// stallCheckLead is how long before its deadline a wait checks for a stall. The check must not delay the caller, so it
// cannot run after the deadline.
const stallCheckLead = 200 * time.Millisecond

// StalledError reports that the context of a wait ended while the execution was stalled or had a parked call. It
// wraps the error of the wait, so errors.Is still matches context.DeadlineExceeded. The execution stays open.
type StalledError struct {
	// Execution is the id of the execution.
	Execution string
	// Reason is the stall reason that the wait saw last.
	Reason string

	advice string
	cause  error
}

// Error returns the error of the wait, the reason, and the command that explains the stall.
func (e *StalledError) Error() string {
	return fmt.Sprintf("%v; the execution is stalled: %s; %s", e.cause, e.Reason, e.advice)
}

// Unwrap returns the error of the wait.
func (e *StalledError) Unwrap() error { return e.cause }

// withStall adds the stall of latest, which may be nil, to the error of a wait whose context has ended.
func (c *Client) withStall(ctx context.Context, err error, latest *apiv1.Execution) error {
	reason := latest.GetBlockingStall()
	if latest.GetStalled() { // An older server does not set BlockingStall.
		reason = cmp.Or(latest.StallReason, "a call is parked")
	}
	if err == nil || reason == "" || ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &StalledError{Execution: latest.Id, Reason: reason, advice: c.withNamespaceFlag("run `pawl execution why " + latest.Id + "`"), cause: err}
}

// stallCheckTime returns when a wait that starts now must check for a stall. It is zero if ctx has no deadline.
func stallCheckTime(ctx context.Context) time.Time {
	deadline, ok := ctx.Deadline()
	if !ok {
		return time.Time{}
	}
	return deadline.Add(-min(stallCheckLead, time.Until(deadline)/2))
}

// longPollTime returns the duration of the next long poll, which ends at stallCheck unless that time has passed.
func longPollTime(stallCheck time.Time) time.Duration {
	if left := time.Until(stallCheck); left >= time.Millisecond {
		return min(left, waitTime)
	}
	return waitTime
}
