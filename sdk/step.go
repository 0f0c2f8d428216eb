package pawl

import (
	"context"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Step is a named unit of work with effects. Its name is a task type, which sets its retries,
// timeouts and limits. In and Out may be any types that encode as JSON. It is safe for concurrent use.
type Step[In, Out any] struct {
	name string
	stepOptions
	body func(context.Context, In) (Out, error) // nil for a remote step
}

type stepOptions struct{ was []string }

// StepOption configures a Step.
type StepOption func(*stepOptions)

// Was lists earlier names of a renamed step. Calls that were recorded under these names count as
// calls of the step, and the worker also serves their queues.
func Was(names ...string) StepOption {
	return func(o *stepOptions) { o.was = append(o.was, names...) }
}

// NewStep declares a step, typically as a package variable. f runs at least once for each call, and
// fails like a handler; see Handle. Use AttemptOf to deduplicate its effects.
func NewStep[In, Out any](name string, f func(context.Context, In) (Out, error), opts ...StepOption) *Step[In, Out] {
	s := &Step[In, Out]{name: name, body: f}
	for _, opt := range opts {
		opt(&s.stepOptions)
	}
	declared.add(s)
	return s
}

// RemoteStep refers to a step that another program serves.
func RemoteStep[In, Out any](name string) *Step[In, Out] {
	declared.addRemote(name)
	return &Step[In, Out]{name: name}
}

// Mock returns a step with the same name and another body. A test passes it to Worker.Add instead of
// s. Declared does not list it.
func (s *Step[In, Out]) Mock(f func(context.Context, In) (Out, error)) *Step[In, Out] {
	return &Step[In, Out]{name: s.name, stepOptions: s.stepOptions, body: f}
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

// Start runs the step as a job: an execution of this one step, which needs no definition.
func (s *Step[In, Out]) Start(ctx context.Context, c *Client, in In, opts ...StartOption) (*Execution[Out], error) {
	input, err := encodeValue(in, true)
	if err != nil {
		return nil, fmt.Errorf("start %s: input: %w", s.name, err)
	}
	req := startRequest(s.name, 0, input, opts)
	req.Job = true
	return startExecution[Out](ctx, c, req, true)
}

func (s *Step[In, Out]) target() target {
	return target{kind: apiv1.CallKind_CALL_KIND_STEP, name: s.name, was: s.was, wrapAll: true}
}

func (s *Step[In, Out]) handlers(w *Worker) []*handler {
	if s.body == nil {
		panic("pawl: step " + s.name + " has no body")
	}
	run := func(ctx context.Context, t *apiv1.LeasedTask) (string, error) {
		output, err := s.serve(ctx, t)
		if hook := w.options.stepHook; hook != nil {
			hook(attemptOf(t), err)
		}
		if err != nil {
			return "", &describedError{err, describeError(err)}
		}
		return output, nil
	}
	handlers := []*handler{{name: s.name, run: run}}
	for _, name := range s.was {
		handlers = append(handlers, &handler{name: name, run: run})
	}
	return handlers
}

func (s *Step[In, Out]) serve(ctx context.Context, t *apiv1.LeasedTask) (string, error) {
	var in In
	if err := decodeValue(t.Input, &in); err != nil {
		return "", Terminal(fmt.Errorf("input: %w", err))
	}
	out, err := s.body(context.WithValue(ctx, attemptKey{}, t), in)
	if err != nil {
		return "", err
	}
	output, err := encodeValue(out, t.Step)
	if err != nil {
		return "", Terminal(fmt.Errorf("output: %w", err))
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
	// IdempotencyKey is the same for all attempts of a call, and different for every other call.
	IdempotencyKey string
}

type attemptKey struct{}

// AttemptOf returns the attempt that ctx belongs to. It returns false if no worker runs the step.
func AttemptOf(ctx context.Context) (Attempt, bool) {
	t, ok := ctx.Value(attemptKey{}).(*apiv1.LeasedTask)
	if !ok {
		return Attempt{}, false
	}
	return attemptOf(t), true
}

func attemptOf(t *apiv1.LeasedTask) Attempt {
	return Attempt{
		Execution: t.ExecutionId, Task: t.TaskId, Step: t.Type, Ref: t.Ref,
		Number: int(t.Retry) + 1, Lease: t.Lease, IdempotencyKey: t.IdempotencyKey,
	}
}
