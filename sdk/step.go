package pawl

import (
	"cmp"
	"context"
	"fmt"
	"reflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/txcontext"
)

// Step is a named unit of work with effects. Its name is a task type, which sets its retries,
// timeouts and limits. In and Out may be any types that encode as JSON. It is safe for concurrent use.
type Step[In, Out any] struct {
	name     string
	options  *stepOptions                           // shared with its mocks
	body     func(context.Context, In) (Out, error) // nil for a remote step
	receiver reflect.Type                           // set for a method step
	domain   *string                                // nil unless InDomain has set it
	key      *string                                // nil unless WithKey has set it
	raise    bool                                   // see OnError
}

type stepOptions struct {
	replay.Options
	name              string
	location          string              // of the declaration, as FILE:LINE
	defaults          *apiv1.StepDefaults // nil if no option sets one
	err               error               // of the first invalid option
	remote, inline    bool
	shared, readOnly  bool
	compensation      string
	compensationInput reflect.Type
	input, result     reflect.Type
}

// StepOption configures a Step.
//
// A worker registers the options for retries and timeouts when it starts, as the default task type of the step. A task
// type that an operator has applied replaces all of them.
type StepOption func(*stepOptions)

// Was lists earlier names of a renamed step. Calls that were recorded under these names count as
// calls of the step, and the worker also serves their queues.
func Was(names ...string) StepOption {
	return func(o *stepOptions) { o.Was = append(o.Was, names...) }
}

// Strict protects a step that moves money against changes of the code:
//   - A replay stalls if it calls or registers the step with other arguments than the recorded ones.
//   - A replay stalls if it skips a recorded call of the step, and makes a new call that could replace it.
//   - A worker refuses a function's call, or a job, whose input has fields that In lacks.
//   - The declaration panics if In or Out has a field that JSON cannot carry, such as an unexported one.
func Strict() StepOption { return func(o *stepOptions) { o.Strict = true } }

// ReadOnly declares that a step has no effect, such as a lookup or a poll. In a forward-only function:
//   - The outcome of a call is never unknown, so the function can repeat it without a key.
//   - A completed call does not keep a keyed child from being replaced after that child has failed.
//
// The call stays strict; see NotStrict. A recorded call keeps the option that it was made with. Classic functions and
// jobs ignore the option. The declaration panics if the step also has CompensatedBy.
func ReadOnly() StepOption { return func(o *stepOptions) { o.readOnly = true } }

// Shared lets any worker that serves the step run this program's calls of it. By default, they run only on workers that
// serve the calling function, or that serve no function. Use it if workers of different functions have the same code
// for the step. It has no effect on an inline step or a remote step.
func Shared() StepOption { return func(o *stepOptions) { o.shared = true } }

// CompensatedBy declares the step that undoes this step if its function fails, times out or is canceled. Unlike
// Compensate, it also covers an attempt that failed or whose outcome is unknown, so undo must succeed if there is
// nothing to undo. undo gets the same input, and the original idempotency key in Attempt.CompensatedKey. The
// declaration panics if the input types differ.
func CompensatedBy[In, Out any](undo *Step[In, Out]) StepOption {
	return func(o *stepOptions) {
		o.compensation, o.CompensationWas, o.compensationInput = undo.name, undo.options.Was, reflect.TypeFor[In]()
	}
}

// NewStep declares a step, typically as a package variable. f runs at least once for each call, and
// fails like a handler; see Handle. Use AttemptOf to deduplicate its effects. f may be a closure or a method value;
// see also NewMethodStep.
//
// By default, a step has 5 retries with delays from one second to one minute, and no timeout. The call of a
// forward-only function is retried for longer; see NewDurable. NewStep panics with the
// file and line of the declaration if an option is invalid.
func NewStep[In, Out any](name string, f func(context.Context, In) (Out, error), opts ...StepOption) *Step[In, Out] {
	s := newStep(name, f, opts)
	declared.add(s)
	return s
}

// RemoteStep refers to a step that another program serves. The caller does not see that program's options, so
// repeat Was, Strict, ReadOnly and CompensatedBy in opts. Retries and timeouts come from the program that serves the step.
//
// The argument of CompensatedBy may be a remote step or an own step. Pawl never runs the owner's compensation for a call
// that does not declare it. The worker logs such a call, and the execution lists it in MissingCompensations; see
// Execution.Info. If the worker also serves a step with this name, the call runs that step, and the worker logs a warning.
func RemoteStep[In, Out any](name string, opts ...StepOption) *Step[In, Out] {
	declared.addRemote(remoteName{name: name})
	return newStep[In, Out](name, nil, opts)
}

func newStep[In, Out any](name string, f func(context.Context, In) (Out, error), opts []StepOption) *Step[In, Out] {
	s := &Step[In, Out]{name: name, body: f, options: &stepOptions{name: name, location: declarationLocation(), remote: f == nil}}
	s.options.input, s.options.result, s.options.Arguments = reflect.TypeFor[In](), reflect.TypeFor[Out](), argumentsOf(reflect.TypeFor[In]())
	for _, opt := range opts {
		opt(s.options)
	}
	if err := cmp.Or(s.options.err, s.options.checkTypes(reflect.TypeFor[In](), reflect.TypeFor[Out]())); err != nil {
		panic(fmt.Sprintf("pawl: %s: step %s: %v", s.options.location, name, err))
	}
	if o := s.options; o.compensation != "" {
		txcontext.DeclareCompensation(name, append([]string{o.compensation}, o.CompensationWas...))
	}
	return s
}

// Mock returns a step with the same name and another body. A test passes it to Worker.Add instead of
// s. Declared does not list it.
func (s *Step[In, Out]) Mock(f func(context.Context, In) (Out, error)) *Step[In, Out] {
	return &Step[In, Out]{name: s.name, options: s.options, body: f}
}

// Queue returns the step's name.
func (s *Step[In, Out]) Queue() string { return s.name }

// Call runs the step and returns its result. If ctx is a function's Context or is derived from one,
// the call is recorded and retried, and its error is a *CallError. Anywhere else, also inside another
// step, Call only calls the step's body.
func (s *Step[In, Out]) Call(ctx context.Context, in In) (out Out, err error) {
	if c, ok := ctx.Value(functionKey{}).(*Context); ok {
		return invoke[Out](c, s.target(), in)
	}
	if s.body == nil {
		return out, fmt.Errorf("call step %s: a remote step can only be called by a function, or started as a job", s.name)
	}
	return s.body(ctx, in)
}

// Must is like Call, but an error ends the current branch, or else the function, with that error.
// Deferred functions run as they do after a return.
func (s *Step[In, Out]) Must(c *Context, in In) Out {
	out, err := invoke[Out](c, s.target(), in)
	c.exitOn(err)
	return out
}

// Go is like Call, but does not wait for the result.
func (s *Step[In, Out]) Go(c *Context, in In) *Future[Out] { return launch[Out](c, s.target(), in) }

// Start runs the step as a job: an execution of this one step, which needs no definition. It has the options and
// errors of Definition.Start.
func (s *Step[In, Out]) Start(ctx context.Context, c *Client, in In, opts ...StartOption) (*Execution[Out], error) {
	input, err := encodeValue(in, true)
	if err != nil {
		return nil, fmt.Errorf("start %s: input: %w", s.name, err)
	}
	if s.key != nil {
		return nil, fmt.Errorf("start %s: Step.WithKey applies only to the calls of a function; pass the start option WithKey instead", s.name)
	}
	req := startRequest(s.name, 0, input, opts)
	req.Job = true
	if s.domain != nil {
		if *s.domain == "" {
			return nil, fmt.Errorf("start %s: the domain is empty", s.name)
		}
		WithTaskDomain(s.name, *s.domain)(req)
	}
	return startExecution[Out](ctx, c, req, true)
}

func (s *Step[In, Out]) target() target {
	return target{kind: apiv1.CallKind_CALL_KIND_STEP, name: s.name, step: s.options, wrapAll: true, domain: s.domain, key: s.key, raise: s.raise}
}

func (s *Step[In, Out]) handlers() []*handler {
	if s.body == nil {
		panic("pawl: step " + s.name + " has no body")
	}
	var handlers []*handler
	for _, name := range append([]string{s.name}, s.options.Was...) {
		handlers = append(handlers, &handler{name: name, run: s.serve, step: s.options, receiver: s.receiver})
	}
	return handlers
}

func (s *Step[In, Out]) serve(ctx context.Context, t *apiv1.LeasedTask) (string, error) {
	var in In
	input, err := checkStepInput(t.Input, s.options.input, string(parseFieldOrigins(t.FieldOrigins).History))
	if err != nil {
		return "", &mismatchError{err}
	}
	if err = decodeValue(input, &in); err == nil && s.options.Strict && t.Step {
		err = checkKnownFields[In](input)
	}
	if err != nil {
		return "", &mismatchError{Terminal(fmt.Errorf("input: %w", err))}
	}
	out, err := s.body(ctx, in)
	if err != nil {
		return "", err
	}
	output, err := encodeValue(out, t.Step)
	if err != nil {
		return "", unusableResult(fmt.Errorf("output: %w", err))
	}
	return output, nil
}

// Attempt describes one run of a step.
type Attempt struct {
	Execution, Task string
	Step            string // the step's name
	Ref             string // the call's reference name
	Number          int    // from 1
	// Lease is a fencing token; see Task.Lease.
	Lease uint64
	// IdempotencyKey is the same for all attempts of a call, and different for every other call, except as Step.WithKey describes.
	IdempotencyKey string
	// CompensatedKey is set in a compensation from CompensatedBy. It is the IdempotencyKey of the call to undo.
	CompensatedKey string
	// StepDomain is the argument of the worker's WithStepDomain, or empty. Pass it to Step.InDomain.
	StepDomain string

	cancelRequested chan struct{}
}

// CancelRequested returns a channel that is closed when the execution is canceled. The step is not aborted, and its
// result still counts. A step in another process than its function sees the request at its next lease renewal.
// Shielded steps and compensations never see it.
func (a Attempt) CancelRequested() <-chan struct{} { return a.cancelRequested }

type (
	attemptKey       struct{}
	cancelRequestKey struct{}
)

// AttemptOf returns the attempt that ctx belongs to. It returns false if no worker runs the step.
func AttemptOf(ctx context.Context) (Attempt, bool) {
	t, ok := ctx.Value(attemptKey{}).(*apiv1.LeasedTask)
	if !ok {
		return Attempt{}, false
	}
	return attemptOf(ctx, t), true
}

func attemptOf(ctx context.Context, t *apiv1.LeasedTask) Attempt {
	requested, _ := ctx.Value(cancelRequestKey{}).(chan struct{})
	var domain string
	if s := scopeOf(ctx); s != nil {
		domain = s.stepDomain
	}
	return Attempt{
		Execution: t.ExecutionId, Task: t.TaskId, Step: t.Type, Ref: t.Ref,
		Number: int(t.Retry) + 1, Lease: t.Lease, IdempotencyKey: t.IdempotencyKey,
		CompensatedKey: t.CompensatedKey, StepDomain: domain, cancelRequested: requested,
	}
}
