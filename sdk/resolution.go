package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Resolution is an operator's decision about one call of a forward-only execution; see Execution.Resolve.
type Resolution struct {
	action          apiv1.ResolveCallRequest_Action
	result, message string
	confirmed       bool
	err             error // of an invalid result
}

// ResolveResult completes a waiting call with result, without running it.
func ResolveResult(result any) Resolution {
	output, err := encodeValue(result, true)
	if err != nil {
		err = fmt.Errorf("result: %w", err)
	}
	return Resolution{action: apiv1.ResolveCallRequest_RESULT, result: output, err: err}
}

// ResolveError fails a waiting call with message, or with its last error if message is empty. The function receives a
// *CallError. If the call is a compensation, it is abandoned, and the older compensations continue.
func ResolveError(message string) Resolution {
	return Resolution{action: apiv1.ResolveCallRequest_ERROR, message: validText(message)}
}

// ResolveAgain runs a waiting call again now, with its idempotency key.
func ResolveAgain() Resolution { return Resolution{action: apiv1.ResolveCallRequest_AGAIN} }

// ResolveHappened records that a call with an unknown outcome has had its effect. It applies to a call that the
// function no longer waits for.
func ResolveHappened() Resolution { return Resolution{action: apiv1.ResolveCallRequest_HAPPENED} }

// ResolveNotHappened is like ResolveHappened, but records that the call has had no effect. It also applies to
// a failing step, which then waits until a deployment corrects its arguments, or until ResolveAgain.
func ResolveNotHappened() Resolution {
	return Resolution{action: apiv1.ResolveCallRequest_NOT_HAPPENED}
}

// ResolveAbandon ends the running attempt of a step as if its worker were lost. The outcome of the attempt is unknown,
// and a retry has the same idempotency key. The worker may keep running it.
func ResolveAbandon() Resolution { return Resolution{action: apiv1.ResolveCallRequest_ABANDON} }

// ResolveNewWork runs a waiting call although an equal call of an earlier round has had its effect.
func ResolveNewWork() Resolution { return Resolution{action: apiv1.ResolveCallRequest_NEW_WORK} }

// Confirmed returns a copy of ResolveNotHappened that also applies to a completed step of an unsuccessful keyed execution.
// The next call with that key then runs the step again, so confirm only a read or an effect that was undone.
func (r Resolution) Confirmed() Resolution {
	r.confirmed = true
	return r
}

// feature returns the feature that the cluster needs for the resolution.
func (r Resolution) feature() string {
	if r.confirmed || r.action == apiv1.ResolveCallRequest_ABANDON {
		return featureStallExits
	}
	return featureForwardOnly
}

// Resolve applies a decision to one call of a forward-only execution. call is the CallId of a remedy, a task id, or a
// reference name in the current round. The only option is WithReason.
//
// Resolve returns ErrNotFound if the call does not exist, ErrConflict if the decision does not apply to the call in its
// current state, and errors.ErrUnsupported if the cluster is too old.
func (e *Execution[Out]) Resolve(ctx context.Context, call string, r Resolution, opts ...VerbOption) error {
	o := applyOptions("resolve", opts, []string{"WithReason"})
	err := cmp.Or(o.err, r.err)
	if r.action == apiv1.ResolveCallRequest_ACTION_UNSPECIFIED {
		err = errors.New("the resolution is empty; use a function such as ResolveResult, ResolveError or ResolveAgain")
	}
	if err == nil {
		err = e.client.require(ctx, r.feature())
	}
	if err == nil {
		var res *apiv1.ResolveCallResponse
		res, err = e.client.executions.Resolve(ctx, &apiv1.ResolveCallRequest{
			ExecutionId: e.ID, Call: call, Action: r.action, Result: r.result, Error: r.message, Reason: o.Reason, Confirmed: r.confirmed,
		})
		if warning := res.GetWarning(); warning != "" {
			e.client.log.Warn("resolved a call by its reference name", "execution", e.ID, "warning", e.client.withNamespaceFlag(warning))
		}
		if problem := res.GetResultProblem(); problem != "" {
			e.client.log.Warn("resolved a call with an incomplete result", "execution", e.ID, "warning", problem)
		}
	}
	return e.did("resolve "+call+" of", err)
}

// RetryStalled is like Retry for an open forward-only execution, but returns the first 100 skipped calls instead of
// logging them. The Remedy of each one has the arguments for Resolve. RetryStalled returns ErrConflict for any other
// execution.
func (e *Execution[Out]) RetryStalled(ctx context.Context) (skipped []*apiv1.WaitReason, err error) {
	info, err := e.Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("retry: %w", err)
	}
	if !info.ForwardOnly { // The same request would reopen a finished classic execution.
		return nil, e.did("retry", &Error{Code: "conflict", Message: "the execution is not forward-only; use Retry or RetryNow", Definite: true})
	}
	resp, err := e.client.executions.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: e.ID})
	for _, r := range resp.GetSkipped() {
		if m := r.Remedy; m != nil && m.CallId == "" { // A server of version 0.6.0 reports only Call.
			m.CallId = m.Call
		}
	}
	return resp.GetSkipped(), e.did("retry", err)
}
