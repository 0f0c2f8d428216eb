package pawl

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Context connects the code of a function to its execution. All branches of the function share it.
// Other goroutines must not use it: a call from one stalls the execution.
//
// Context implements context.Context. Done is closed when the worker unloads the function, and not
// when the execution is canceled; a cancellation is the error of a call. See also Canceled.
type Context struct {
	machine   *replay.Machine
	code      *functionCode
	rules     apiv1.FunctionRules
	strict    bool // the code is strict, or the execution is forward-only
	execution string
	log       *slog.Logger
	unloaded  chan struct{}
	trace     *bodyTrace // nil without tracing
	now       func() time.Time

	requestContext map[string]string

	entity    *entityRun // nil unless the function is a method
	continues bool       // a branch has returned the result of ContinueWith
	origins   fieldOrigins

	closures      atomic.Int32     // the number of running closures that the driver has lent
	readOnly      bool             // the run only provides a closure
	exactState    bool             // a warning about the input or the state of an entity is a mismatch
	inputMismatch bool             // checkInputFields has stalled the run
	decodeErrors  map[string]error // see noteDecodeError
	loggedErrors  map[string]bool  // see logEarlierError

	seed  []byte // of UUIDs and random numbers; empty if the server has sent none
	since map[string]bool
	steps map[string]*stepOptions // the declaration of each step that the run has called
}

// functionKey is the context key of the Context itself.
type functionKey struct{}

// history is the recorded state of an execution.
type history struct {
	execution, input string
	calls            []*apiv1.RecordedCall
	known            uint32
	rules            apiv1.FunctionRules // unspecified if the first report will select them
	codeOrder        bool                // see Journal.CodeOrder
	requestContext   map[string]string
	entityState      string // empty unless the execution is a method that has the entity's lock
	fieldOrigins     string // see LeasedTask.FieldOrigins
	lacksInputs      bool   // the calls were read without ReadReport.Inputs
}

// add appends a page of records. It stores the entity's state separately, because no call matches that record.
func (h *history) add(calls []*apiv1.RecordedCall) {
	for _, call := range calls {
		if call.Ref == entityRef {
			h.entityState = cmp.Or(call.Output, "{}")
		} else {
			h.calls = append(h.calls, call)
		}
	}
}

// load prepares a run of the function. It sets the fields of config that depend on the function or the execution.
func (f *functionCode) load(h history, config replay.Config, log *slog.Logger) *Context {
	c := &Context{code: f, execution: h.execution, log: log, unloaded: make(chan struct{}), now: time.Now, requestContext: h.requestContext}
	input, fresh := h.input, len(h.calls) == 0
	c.origins = parseFieldOrigins(h.fieldOrigins)
	if f.entity != "" {
		c.entity = &entityRun{stored: h.entityState, fresh: fresh}
	}
	c.rules = cmp.Or(h.rules, f.rules, rules04)
	c.strict = f.strict || c.forwardOnly()
	config.Input, config.Dropped, config.Strict, config.Rules = input, f.dropped, c.strict, c.rules
	config.HasInputs = !h.lacksInputs
	config.Body = func() {
		body := c.machine.SpawnMain(func() (any, error) { return f.run(c, input) })
		end := c.conclude(body, fresh)
		c.machine.DropSignals()
		c.machine.End(end)
	}
	c.machine = replay.New(config, h.calls, h.known)
	return c
}

// unload ends the goroutines of the function. The driver and the holder of each lent closure call it once, and only the
// last call has an effect.
func (c *Context) unload() {
	if c.closures.Add(-1) >= 0 {
		return
	}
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
	case key == (requestContextKey{}):
		return c.requestContext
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

// Compensate registers a step that undoes earlier work. The server records it with its arguments. If the
// execution fails, times out or is canceled, the server runs the registered steps one after another, newest
// first. In a forward-only function, a failing compensation waits for an operator, and so do the older ones. In a
// classic function, it does not stop the others. See also CompensatedBy.
func Compensate[In, Out any](c *Context, s *Step[In, Out], in In) {
	if c.machine.Enter() != nil {
		return
	}
	if s.key != nil {
		c.machine.Stall("the compensation " + s.name + " cannot have a key; remove WithKey")
	}
	c.checkCompensationPolicy(s.name, s.raise)
	call := c.newCall(s.target(), in)
	call.Kind, call.CompensatedBy, call.ReadOnly = apiv1.CallKind_CALL_KIND_COMPENSATION, "", false
	c.machine.Register(call, &s.options.Options)
}

// Canceled reports whether the execution has been asked to stop. It stays true after the function has handled
// ErrCanceled, and changes at the same point in every replay. Return ErrCanceled to end the execution.
func Canceled(c *Context) bool {
	if c.machine.Enter() != nil {
		return false
	}
	c.machine.NameCancel()
	return c.machine.Canceled()
}

// Shield runs f, and protects its calls and branches from a cancellation and from the failure of another branch.
// Use it for clean-up calls, because FinalCancel prevents all others. ForceCancel and the execution's time limit still interrupt them.
//
//	defer pawl.Shield(c, func() { unlock.Must(c, account) })
func Shield(c *Context, f func()) {
	if c.machine.Enter() == nil {
		c.machine.Shield(f)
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
