package pawl

import (
	"errors"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

type continueError struct{ input any }

func (*continueError) Error() string {
	return "the result of ContinueWith must be returned by the function"
}

// ContinueWith returns an error that makes the function start again with new input, when the function
// returns it. The execution keeps its id, state and unread signals, and deletes all records. A forward-only function
// discards its compensations. For a classic function, see OnContinue.
func ContinueWith(in any) error { return &continueError{in} }

// ContinuePolicy determines how ContinueWith treats the compensations that have been recorded so far.
type ContinuePolicy apiv1.ContinueFunction_Compensations

// The arguments of OnContinue.
const (
	// KeepCompensations runs them if a later round fails or is canceled.
	KeepCompensations = ContinuePolicy(apiv1.ContinueFunction_KEEP)
	// DiscardCompensations deletes them, because the work of a finished round is final.
	DiscardCompensations = ContinuePolicy(apiv1.ContinueFunction_DISCARD)
)

// OnContinue sets the function's ContinuePolicy. By default, the compensations of earlier rounds do not run, but an
// execution that ends without success lists the newest 100, and Execution.Compensate runs them. A strict function
// has no default: it stalls if it continues with compensations and without this option.
func OnContinue(policy ContinuePolicy) FunctionOption {
	return func(f *functionCode) { f.onContinue = policy }
}

// payloadError means that the input or the result of a function cannot be converted.
type payloadError struct {
	err   error
	input bool
}

func (e *payloadError) Error() string { return e.err.Error() }

// conclude waits for the function's body and for the work that it leaves open, and returns the function's end.
// fresh means that the execution had no records before this run.
func (c *Context) conclude(body *replay.Future, fresh bool) *apiv1.AdvanceReport {
	m := c.machine
	if !m.Join(body) {
		return c.endCanceled()
	}
	if body.Err == nil {
		if !m.Drain(body) {
			return c.endCanceled()
		}
		c.checkBranches(m.UnreadErrors())
		c.refuseLostContinue()
		output, _ := body.Value.(string)
		result := &apiv1.ReturnFunction{Output: output}
		c.addEntityState(result)
		return &apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: result}}
	}
	next, ok := errors.AsType[*continueError](body.Err)
	if !ok {
		return c.endWithError(body, fresh)
	}
	if c.entity != nil {
		const problem = "a method of an entity cannot use ContinueWith; return, and start the next call with Detach"
		if c.forwardOnly() {
			m.Stall(problem)
		}
		body.Err = Terminal(errors.New(problem))
		return c.endWithError(body, fresh)
	}
	input, err := encodeValue(next.input, true)
	if err != nil {
		m.Stall("input of ContinueWith: " + err.Error())
	}
	c.checkArguments(c.code, input)
	if !m.Drain(body) || !m.Aware(body) {
		return c.endCanceled()
	}
	c.checkBranches(m.UnreadErrors())
	m.CheckCancelNotice(body)
	m.CheckConsumedMessages()
	if step := m.UnansweredStep(); step != "" && !c.forwardOnly() {
		c.log.Warn("function continues with new input while the outcome of a step is unknown, and the next round gets new idempotency keys; "+
			"repeat the step in a loop, or in a child with a key", "function", c.code.name, "step", step)
	}
	m.DropAll()
	return &apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Continue{Continue: &apiv1.ContinueFunction{
		Input: input, Compensations: apiv1.ContinueFunction_Compensations(c.code.onContinue),
	}}}
}

func (c *Context) endWithError(body *replay.Future, fresh bool) *apiv1.AdvanceReport {
	m, err := c.machine, body.Err
	payload, _ := errors.AsType[*payloadError](err)
	call, _ := errors.AsType[*CallError](err)
	signal, _ := errors.AsType[*SignalError](err)
	_, terminal := errors.AsType[*terminalError](err)
	switch {
	case payload != nil && !payload.input:
		m.Stall(err.Error())
	case payload != nil && !fresh:
		m.Mismatch(err.Error())
	case errors.Is(err, ErrCanceled) && (call != nil || m.Canceled() && !terminal):
		return c.endCanceled()
	case call != nil && call.keepingWait != nil && !terminal:
		m.RejectSignal(call.keepingWait, "its timeout would fail the function")
	case call != nil, payload != nil, terminal:
	case signal != nil && signal.wait != nil:
		m.RejectSignal(signal.wait, validText(shorten(signal.Err.Error())))
		if c.forwardOnly() {
			m.StallAfterError(body, "the function returned the error of an invalid signal after another call; "+
				"wait for the next signal, or wrap the error with Terminal: "+err.Error())
		}
	default:
		m.StallAfterError(body, "the function returned an error that is not terminal: "+describeError(err).summary())
	}
	if call == nil { // A deferred call may fail after ContinueWith.
		c.refuseLostContinue()
	}
	m.Fail(body)
	fail := &apiv1.FailFunction{Reason: failureReason(err), Output: describeError(err).output()}
	fail.InputRejected = payload != nil && payload.input || c.entity != nil && c.entity.inputRejected
	if c.rules == rules03 {
		fail.Reason = validText(shorten(err.Error()))
	}
	if call != nil {
		call.addUnhandled(err)
		fail.Cause, fail.Unhandled = call.failedCalls(m.UnreadFailures())
	}
	return &apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Fail{Fail: fail}}
}

// checkBranches stalls a forward-only execution if one of the branches has ended with an error that would stall the function.
func (c *Context) checkBranches(branches []*replay.Future) {
	for _, f := range branches {
		if c.noteContinue(f); c.forwardOnly() && isBug(f.Err) {
			c.machine.StallAfterError(f, "a branch returned an error that is not terminal: "+describeError(f.Err).summary())
		}
	}
}

// isBug reports whether err is neither a decision of the code nor the outcome of a call.
func isBug(err error) bool {
	_, call := errors.AsType[*CallError](err)
	_, signal := errors.AsType[*SignalError](err)
	_, terminal := errors.AsType[*terminalError](err)
	_, continues := errors.AsType[*continueError](err)
	return err != nil && !call && !signal && !terminal && !continues && !errors.Is(err, ErrCanceled) && !errors.Is(err, ErrDropped)
}

func (c *Context) noteContinue(branch *replay.Future) {
	if _, ok := errors.AsType[*continueError](branch.Err); ok {
		c.continues = true
	}
}

func (c *Context) refuseLostContinue() {
	if c.continues && c.forwardOnly() {
		c.machine.Stall("a branch returned the result of ContinueWith, but the function ends without starting the next round; return that error from the function")
	}
}

func (c *Context) endCanceled() *apiv1.AdvanceReport {
	c.machine.Settle()
	return &apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Canceled{Canceled: &apiv1.CancelFunction{}}}
}
