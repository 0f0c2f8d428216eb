package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// scope is the environment of a script.
type scope struct {
	ctx   context.Context // a *pawl.Context in a function
	test  string
	index int
	run   *functionRun // nil outside a function

	// These fields belong to the innermost request and callback.
	request responder
	payload any
	handle  pawl.CallbackHandle
}

// functionRun holds the data that the branches of a function share.
type functionRun struct {
	name    string
	state   entityState // nil outside a method
	variant int
	futures map[string]*pawl.Future[any]
	notes   []any
}

// operands are the elements of an operation after its name.
type operands []any

func (o operands) text(i int) string            { return o[i].(string) }
func (o operands) number(i int) int             { return int(o[i].(float64)) }
func (o operands) duration(i int) time.Duration { return time.Duration(o.number(i)) * time.Millisecond }

// CardDeclined is an error type that the SDK does not know.
type CardDeclined struct{ message string }

func (e CardDeclined) Error() string { return e.message }

// PaymentFailed is an error with a cause.
type PaymentFailed struct {
	message string
	cause   error
}

func (e PaymentFailed) Error() string { return e.message }
func (e PaymentFailed) Unwrap() error { return e.cause }

func (s scope) eval(script any) (any, error) {
	list, ok := script.([]any)
	if !ok {
		return script, nil
	}
	op, o := list[0].(string), operands(list[1:])
	switch op {
	case "do", "list":
		values := make([]any, len(o))
		for i, e := range o {
			var err error
			if values[i], err = s.eval(e); err != nil {
				return nil, err
			}
		}
		if op == "do" {
			return values[len(o)-1], nil
		}
		return values, nil
	case "step", "step_raising", "compensate", "emit", "note", "checkpoint", "reply", "append":
		value, err := s.eval(o[len(o)-1])
		if err != nil {
			return nil, err
		}
		return s.use(op, o, value)
	case "error":
		return nil, CardDeclined{o.text(0)}
	case "caused":
		return nil, PaymentFailed{o.text(0), CardDeclined{o.text(1)}}
	case "terminal":
		return nil, pawl.Terminal(&pawl.Failure{Type: o.text(0), Message: o.text(1), Data: o[2]})
	case "limit":
		return nil, pawl.Terminal(&pawl.Failure{Type: "LimitExceeded", Message: o.text(0)})
	case "retry_after":
		return nil, pawl.RetryAfter(&pawl.Failure{Type: "RetryAfter", Message: o.text(1)}, o.duration(0))
	case "panic":
		panic("boom")
	case "big":
		return strings.Repeat("x", o.number(0)), nil
	case "not_json":
		return make(chan int), nil
	case "unstable":
		return fmt.Sprint(rand.Uint64()), nil
	case "print":
		_, err := fmt.Println(o.text(0))
		return nil, err
	case "context":
		return pawl.RequestContext(s.ctx), nil
	case "resource":
		return pawl.Resource[string](s.ctx), nil
	case "last_checkpoint":
		value, _, err := pawl.LastCheckpoint[any](s.ctx)
		return value, err
	case "task_log":
		slog.New(pawl.NewTaskLogHandler(nil)).InfoContext(s.ctx, o.text(0))
		return nil, nil
	case "threads":
		return runtime.NumGoroutine(), nil
	case "check":
		return check(s.ctx)
	}
	return s.interact(op, o)
}

// use runs an operation whose last operand has been evaluated.
func (s scope) use(op string, o operands, value any) (any, error) {
	switch op {
	case "emit":
		return nil, pawl.Emit(s.ctx, value)
	case "checkpoint":
		return nil, pawl.Checkpoint(s.ctx, value)
	case "reply":
		s.request.Reply(s.ctx.(*pawl.Context), value)
		return nil, nil
	case "append":
		return s.run.state.add(value), nil
	case "note":
		s.run.notes = append(s.run.notes, value)
		return nil, nil
	}
	in := stepInput{s.test, value}
	if typed := sampleSteps[o.text(0)]; typed != nil {
		out, err := typed.Call(s.ctx, in)
		return out.summary(), err
	}
	step := steps[o.text(0)]
	if step == nil {
		step = pawl.RemoteStep[stepInput, any](o.text(0))
	}
	if op == "compensate" {
		pawl.Compensate(s.ctx.(*pawl.Context), step, in)
		return nil, nil
	}
	if op == "step_raising" {
		step = step.OnError(pawl.Raise)
	}
	return step.Call(s.ctx, in)
}

// call runs an operation that makes a record.
func (s scope) call(c *pawl.Context, op string, o operands) (any, error) {
	switch op {
	case "inline":
		return s.inline(c, o)
	case "task":
		return pawl.TaskType[any, map[string]any]{Name: o.text(0)}.Call(c, o[1])
	case "workflow":
		return pawl.Definition[any, map[string]any]{Name: o.text(0)}.Call(c, o[1])
	case "child":
		return pawl.RemoteFunction[functionInput, any](o.text(0)).Call(c, functionInput{s.test, o[1]})
	case "detach":
		return pawl.RemoteFunction[functionInput, any](o.text(0)).Detach(c, functionInput{s.test, o[1]})
	case "continue":
		return nil, pawl.ContinueWith(functionInput{s.test, o[0]})
	case "sleep":
		return nil, pawl.Sleep(c, o.duration(0))
	case "sleep_until":
		return nil, pawl.SleepUntil(c, pawl.Now(c).Add(o.duration(0)))
	case "wait":
		if o.number(1) == 0 {
			return pawl.WaitFor[any](c, o.text(0))
		}
		return pawl.WaitFor[any](c, o.text(0), pawl.Timeout(o.duration(1)))
	case "wait_sample":
		payload, err := pawl.NewSignal[sample](o.text(0)).Wait(c)
		return payload.summary(), err
	case "now":
		return pawl.Now(c).UnixMilli(), nil
	case "uuid":
		return pawl.UUID(c), nil
	case "random":
		return pawl.Random(c), nil
	case "since":
		if !pawl.Since(c, o.text(0)) {
			return nil, nil
		}
		return s.eval(o[1])
	case "state":
		pawl.SetState(c, o[0])
		return nil, nil
	}
	return s.control(c, op, o)
}

func (s scope) inline(c *pawl.Context, o operands) (any, error) {
	input, err := s.eval(o[1])
	if err != nil {
		return nil, err
	}
	captured, err := s.eval(o[2])
	if err != nil {
		return nil, err
	}
	if input != nil {
		input = stepInput{s.test, input}
	}
	return inlineSteps[o.text(0)].Call(c, input, func(ctx context.Context) (any, error) { return drive(ctx, o.text(0), stepInput{s.test, captured}) })
}

// control runs an operation that makes no record itself.
func (s scope) control(c *pawl.Context, op string, o operands) (value any, err error) {
	switch op {
	case "log":
		c.Logger().Info(o.text(0))
	case "repeat":
		for s.index = 0; s.index < o.number(0) && err == nil; s.index++ {
			_, err = s.eval(o[1])
		}
	case "each":
		return pawl.Each(c, indexes(o.number(0)), o.number(1), func(_ *pawl.Context, i int) (any, error) {
			item := s
			item.index = i
			return item.eval(o[2])
		})
	case "index":
		return s.index, nil
	case "all", "shuffled":
		order, values := indexes(len(o)), make([]any, len(o))
		if op == "shuffled" {
			order = rand.Perm(len(o))
		}
		_, err = pawl.Each(c, order, 0, func(_ *pawl.Context, i int) (_ any, err error) {
			values[i], err = s.eval(o[i])
			return nil, err
		})
		return values, err
	case "race":
		branches := make([]func(*pawl.Context) (any, error), len(o))
		for i, e := range o {
			branches[i] = s.branch(e)
		}
		_, value, err = pawl.Race(c, branches...)
	case "spawn":
		s.run.futures[o.text(0)] = pawl.Spawn(c, s.branch(o[1]))
	case "await":
		return s.run.futures[o.text(0)].Get()
	case "notes":
		return append([]any{}, s.run.notes...), nil
	case "finally":
		defer func() {
			if _, failure := s.eval(o[1]); failure != nil {
				err = failure
			}
		}()
		return s.eval(o[0])
	case "ignore":
		defer func() { _ = recover() }()
		_, _ = s.eval(o[0])
	case "shield":
		pawl.Shield(c, func() { value, err = s.eval(o[0]) })
	case "canceled":
		return pawl.Canceled(c), nil
	case "block":
		time.Sleep(o.duration(0))
	case "variant":
		return s.eval(o[min(s.run.variant, len(o)-1)])
	default:
		panic("unknown operation " + op)
	}
	return value, err
}

func (s scope) branch(script any) func(*pawl.Context) (any, error) {
	return func(*pawl.Context) (any, error) { return s.eval(script) }
}

func indexes(n int) []int {
	list := make([]int, n)
	for i := range list {
		list[i] = i
	}
	return list
}

func caught(value any, err error) (any, error) {
	if e, ok := errors.AsType[*pawl.CallError](err); ok && errors.Is(e, pawl.ErrStepFailed) {
		return map[string]any{"caught": "StepFailed", "type": e.Type, "message": e.Message, "data": e.Data}, nil
	}
	if e, ok := errors.AsType[*pawl.ExecutionError](err); ok {
		return map[string]any{"caught": "StepFailed", "type": e.Type, "message": e.Message, "data": json.RawMessage(cmp.Or(e.Data, "null"))}, nil
	}
	_, badSignal := errors.AsType[*pawl.SignalError](err)
	switch {
	case errors.Is(err, pawl.ErrTimedOut):
		return map[string]any{"caught": "TimedOut"}, nil
	case errors.Is(err, pawl.ErrCanceled):
		return map[string]any{"caught": "Canceled"}, nil
	case badSignal:
		return map[string]any{"caught": "BadSignal"}, nil
	}
	return value, err
}

func check(ctx context.Context) (any, error) {
	client, err := pawl.Dial(ctx)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	findings, err := pawl.Check(ctx, client, "")
	effects := map[string]string{}
	for _, f := range findings {
		if effects[f.Execution] = "changes"; f.Stalls {
			effects[f.Execution] = "stalls"
		}
	}
	return effects, err
}
