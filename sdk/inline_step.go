package pawl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
)

// InlineStep is a step whose body is a closure in the code of a function. The cluster stores its result and an optional
// input, but not the variables that the closure reads. Use it when those are large, such as the history of a chat. It is
// safe for concurrent use.
//
// A worker that receives a retry replays the function to find the closure, so it must serve both the step and the
// function. An inline step cannot be a compensation, a job or a task of a JSON workflow.
type InlineStep[Out any] struct{ step *Step[json.RawMessage, Out] }

// NewInlineStep declares an inline step, typically as a package variable. It has the options and defaults of NewStep.
func NewInlineStep[Out any](name string, opts ...StepOption) *InlineStep[Out] {
	inline := func(o *stepOptions) { o.inline, o.remote = true, false }
	s := &InlineStep[Out]{newStep[json.RawMessage, Out](name, nil, append([]StepOption{inline}, opts...))}
	declared.add(s)
	return s
}

// Call runs f as a step, and returns its result; see Step.Call. Outside a function, it only calls f. A result above
// 10 MiB parks the call of a forward-only function, and fails any other call with the error type TooLarge.
//
// input may be nil. Replays, policies and a declared compensation use it as the step's arguments. Calls with equal
// inputs differ only by their order, so put the values that identify the call into input.
//
// f runs in another goroutine or process, and a replay skips it. It must use its own context instead of the function's,
// and must not change the function's variables. The function must not change the variables that f reads until the call ends.
func (s *InlineStep[Out]) Call(ctx context.Context, input any, f func(context.Context) (Out, error)) (Out, error) {
	if c, ok := ctx.Value(functionKey{}).(*Context); ok {
		return s.Go(c, input, f).Get()
	}
	return f(ctx)
}

// Must is like Call, but an error ends the current branch, or else the function, with that error.
func (s *InlineStep[Out]) Must(c *Context, input any, f func(context.Context) (Out, error)) Out {
	return s.Go(c, input, f).Must()
}

// Go is like Call, but does not wait for the result. f starts only after the function waits, so give it a copy of each
// variable that the function changes after Go.
func (s *InlineStep[Out]) Go(c *Context, input any, f func(context.Context) (Out, error)) *Future[Out] {
	future, t := &Future[Out]{c: c}, s.step.target()
	if c.machine.Enter() != nil {
		return future
	}
	if input == nil {
		input = struct{}{}
	}
	if f == nil {
		c.machine.Stall("the closure of the inline step " + t.name + " is nil")
	}
	if err := t.step.checkInput(reflect.TypeOf(input)); err != nil {
		c.machine.Stall("inline step " + t.name + ": " + err.Error())
	}
	call := c.newCall(t, input)
	call.Inline = true
	future.inner = c.machine.Call(call, t.options(input))
	future.inner.Closure = s.body(f)
	return future
}

// InDomain returns a copy of the step whose calls run only on the workers of a domain; see Step.InDomain.
func (s *InlineStep[Out]) InDomain(domain string) *InlineStep[Out] {
	return &InlineStep[Out]{s.step.InDomain(domain)}
}

// Mock returns a step that runs f instead of the closures; see Step.Mock. f receives the JSON of the call's input.
func (s *InlineStep[Out]) Mock(f func(context.Context, json.RawMessage) (Out, error)) Declaration {
	return s.step.Mock(f)
}

// Queue returns the step's name.
func (s *InlineStep[Out]) Queue() string { return s.step.name }

func (s *InlineStep[Out]) handlers() (handlers []*handler) {
	for _, name := range s.step.Names() {
		handlers = append(handlers, &handler{name: name, step: s.step.options, inline: true})
	}
	return handlers
}

func (s *InlineStep[Out]) body(f func(context.Context) (Out, error)) taskBody {
	return func(ctx context.Context, _ *apiv1.LeasedTask) (string, error) {
		out, err := f(ctx)
		if err != nil {
			return "", err
		}
		output, err := encodeValue(out, true)
		if err == nil {
			return output, nil
		}
		err = fmt.Errorf("result of the inline step %s: %w", s.step.name, err)
		if _, large := errors.AsType[payloadSizeError](err); large { // The size depends on the data, so the function may handle it.
			return "", stepbug.Mark(stepbug.Park, Terminal(&Failure{Type: "TooLarge", Message: err.Error()}))
		}
		return "", unusableResult(err)
	}
}
