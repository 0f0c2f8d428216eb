package pawl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Context connects the code of a function to its execution. All branches of the function share it.
// Other goroutines must not use it: a call from one stalls the execution.
//
// Context implements context.Context. Done is closed when the worker unloads the function, and not
// when the execution is canceled; a cancellation is the error of a call.
type Context struct {
	machine   *replay.Machine
	code      *functionCode
	execution string
	log       *slog.Logger
	unloaded  chan struct{}
	trace     *bodyTrace // nil without tracing

	compensations []compensation
	since         map[string]bool
}

// compensation is a step call that runs if the function fails.
type compensation struct {
	call *apiv1.NewCall
	was  []string
}

// functionKey is the context key of the Context itself.
type functionKey struct{}

// history is the recorded state of an execution.
type history struct {
	execution, input string
	calls            []*apiv1.RecordedCall
	known            uint32
}

// load prepares a run of the function. It sets the Body and Dropped of config.
func (f *functionCode) load(h history, config replay.Config, log *slog.Logger) *Context {
	c := &Context{code: f, execution: h.execution, log: log, unloaded: make(chan struct{})}
	input, fresh := h.input, len(h.calls) == 0
	config.Dropped = f.dropped
	config.Body = func() {
		body := c.machine.Spawn(func() (any, error) { return f.run(c, input) })
		c.machine.Wait(body)
		c.machine.End(c.conclude(body, fresh))
	}
	c.machine = replay.New(config, h.calls, h.known)
	return c
}

// unload ends the goroutines of the function.
func (c *Context) unload() {
	close(c.unloaded)
	c.machine.Unload()
}

// ExecutionID returns the id of the function's execution.
func (c *Context) ExecutionID() string { return c.execution }

// Replaying reports whether the running code has run before. Use it only for logs and metrics. Code
// after the last recorded call may run again although Replaying is false.
func (c *Context) Replaying() bool { return c.machine.Replaying() }

// Logger returns the client's logger with the attributes function and execution. It discards records
// during a replay, and while the function is being unloaded.
func (c *Context) Logger() *slog.Logger {
	return slog.New(replayHandler{c.log.Handler(), c}).With("function", c.code.name, "execution", c.execution)
}

// Deadline implements context.Context. A function has no deadline.
func (c *Context) Deadline() (time.Time, bool) { return time.Time{}, false }

// Done returns a channel that is closed when the function is unloaded.
func (c *Context) Done() <-chan struct{} { return c.unloaded }

// Err returns context.Canceled after Done is closed.
func (c *Context) Err() error {
	select {
	case <-c.unloaded:
		return context.Canceled
	default:
		return nil
	}
}

// Value implements context.Context. With a Propagator, the context holds the execution's start span,
// which is unsampled during a replay.
func (c *Context) Value(key any) any {
	switch {
	case key == (functionKey{}):
		return c
	case c.trace == nil:
		return nil
	case c.Replaying():
		return c.trace.replay.Value(key)
	}
	return c.trace.live.Value(key)
}

// exitOn ends the current branch if err is not nil.
func (c *Context) exitOn(err error) {
	if err != nil && !errors.Is(err, replay.ErrRefused) {
		c.machine.Exit(err)
	}
}

// Compensate registers a step that undoes earlier work. If the function fails or is canceled, the
// registered steps run one after another, newest first. A compensation that fails does not stop the others.
func Compensate[In, Out any](c *Context, s *Step[In, Out], in In) {
	if c.machine.Enter() != nil {
		return
	}
	call := c.newCall(s.target(), in)
	call.Compensation = true
	c.compensations = append(c.compensations, compensation{call, s.was})
}

type continueError struct{ input any }

func (*continueError) Error() string {
	return "the result of ContinueWith must be returned by the function"
}

// ContinueWith returns an error that makes the function start again with new input, when the function
// returns it. The execution keeps its id, state and unread signals. It drops its open calls, its
// compensations and all records.
func ContinueWith(in any) error { return &continueError{in} }

// payloadError means that the input or the result of a function cannot be converted.
type payloadError struct {
	err   error
	input bool
}

func (e *payloadError) Error() string { return e.err.Error() }

// conclude returns the end of a function whose body has ended, after any compensations.
func (c *Context) conclude(body *replay.Future, fresh bool) *apiv1.AdvanceReport {
	err, end := body.Err, &apiv1.AdvanceReport{}
	if err == nil {
		output, _ := body.Value.(string)
		end.Then = &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{Output: output}}
	} else if next, ok := errors.AsType[*continueError](err); ok {
		input, err := encodeValue(next.input, true)
		if err != nil {
			c.machine.Stall("input of ContinueWith: " + err.Error())
		}
		c.machine.DropAll(true)
		end.Then = &apiv1.AdvanceReport_Continue{Continue: &apiv1.ContinueFunction{Input: input}}
	} else if bad, ok := errors.AsType[*payloadError](err); ok && (fresh || !bad.input) {
		end.Then = failure(err, "")
	} else if cause, ok := errors.AsType[*CallError](err); ok {
		c.compensate()
		if end.Then = failure(err, cause.Ref); errors.Is(err, ErrCanceled) {
			end.Then = &apiv1.AdvanceReport_Canceled{Canceled: &apiv1.CancelFunction{}}
		}
	} else if _, ok := errors.AsType[*terminalError](err); ok {
		c.compensate()
		end.Then = failure(err, "")
	} else {
		c.machine.Stall(fmt.Sprintf("the function returned an error that is not terminal: %v", err))
	}
	c.machine.DropSignals()
	return end
}

func failure(err error, cause string) *apiv1.AdvanceReport_Fail {
	return &apiv1.AdvanceReport_Fail{Fail: &apiv1.FailFunction{
		Reason: validText(shorten(err.Error())), Output: describeError(err), Cause: cause,
	}}
}

func (c *Context) compensate() {
	c.machine.Settle()
	if len(c.compensations) == 0 {
		return
	}
	c.machine.DropAll(false) // In a replay, an unused record may be a running compensation.
	for _, undo := range slices.Backward(c.compensations) {
		f := c.machine.Call(undo.call, undo.was)
		c.machine.Wait(f)
		if r := f.Result(); r.Outcome != apiv1.RecordedCall_COMPLETED {
			c.Logger().Error("compensation failed", "err", newCallError(r))
		}
	}
}

// replayHandler discards the records of code that has run before.
type replayHandler struct {
	slog.Handler
	c *Context
}

func (h replayHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !h.c.Replaying() && h.Handler.Enabled(ctx, level)
}

func (h replayHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return replayHandler{h.Handler.WithAttrs(attrs), h.c}
}

func (h replayHandler) WithGroup(name string) slog.Handler {
	return replayHandler{h.Handler.WithGroup(name), h.c}
}
