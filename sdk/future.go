package pawl

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Future is the result of a call or a branch that may not have ended. Only the function that created
// it may use it. A function that returns first waits for its open steps, tasks and children, unless
// they have lost a Select. Its open timers and signal waits are canceled. For children, see also StrictFunction and Rules.
type Future[T any] struct {
	c      *Context
	inner  *replay.Future // nil if the call was refused
	branch bool
}

// Awaitable is a Future of any type.
type Awaitable interface{ future() *replay.Future }

func (f *Future[T]) future() *replay.Future { return f.inner }

// target identifies the step, task type or workflow of a call.
type target struct {
	kind      apiv1.CallKind
	name      string
	step      *stepOptions // nil for other kinds
	version   int
	wrapAll   bool           // see encodeValue
	domain    *string        // nil unless InDomain has set it
	key       *string        // nil unless WithKey has set it
	notStrict bool           // for a task; a step has its options
	raise     bool           // see OnError
	envelope  *envelopeTypes // set for a request or a sent signal
	function  *functionCode  // nil unless the program declares the child
}

// newCall encodes a call. Arguments that cannot be stored are a bug, so they stall the function.
func (c *Context) newCall(t target, in any) *apiv1.NewCall {
	input, err := encodeValue(in, t.wrapAll)
	if err != nil {
		c.machine.Stall(fmt.Sprintf("arguments of %s: %v", t.name, err))
	}
	if !t.wrapAll && input == `{"result":null}` {
		input = "{}"
	}
	call := &apiv1.NewCall{Kind: t.kind, Name: t.name, Input: input, Digest: digest(input), Version: int32(t.version)}
	call.RaiseErrors = t.raise && c.reportedRules() == rules06
	c.checkArguments(t.function, input)
	if t.step != nil {
		c.checkDeclaredOnce(t.name, t.step)
		call.CompensatedBy, call.ReadOnly = t.step.compensation, t.step.readOnly && c.reportedRules() == rules06
	}
	if t.domain != nil {
		if call.Domain = *t.domain; call.Domain == "" {
			c.machine.Stall("the domain of " + t.name + " is empty; if it comes from Attempt.StepDomain, start the worker with WithStepDomain")
		}
	}
	if t.key != nil {
		if call.Key = *t.key; call.Key == "" || len(call.Key) > maxStepKey || !utf8.ValidString(call.Key) {
			c.machine.Stall(fmt.Sprintf("the key of %s is invalid; pass 1 to %d bytes of UTF-8 to WithKey", t.name, maxStepKey))
		}
	}
	return call
}

// options returns the options for a call with the arguments in.
func (t target) options(in any) *replay.Options {
	if t.step != nil && !t.step.inline {
		return &t.step.Options
	}
	o := replay.Options{NotStrict: t.notStrict}
	if t.step != nil {
		o = t.step.Options
	}
	if t.envelope != nil {
		o.Arguments = t.envelope.arguments
	} else {
		o.Arguments = argumentsOf(reflect.TypeOf(in))
	}
	return &o
}

// launch makes a call.
func launch[Out any](c *Context, t target, in any) *Future[Out] {
	f := &Future[Out]{c: c}
	if c.machine.Enter() == nil {
		f.inner = c.machine.Call(c.newCall(t, in), t.options(in))
	}
	return f
}

// invoke makes a call and waits for its result.
func invoke[Out any](c *Context, t target, in any) (out Out, err error) {
	if err := c.machine.Enter(); err != nil {
		return out, err
	}
	f := Future[Out]{c: c, inner: c.machine.Call(c.newCall(t, in), t.options(in))}
	return f.await()
}

// Get waits for the result. The error of a call is a *CallError, a *SignalError or ErrDropped. A
// recorded result that does not fit T stalls the execution.
func (f *Future[T]) Get() (value T, err error) {
	if f.inner == nil || f.c.machine.Enter() != nil {
		return value, replay.ErrRefused
	}
	return f.await()
}

// Must is like Get, but an error ends the current branch, or else the function, with that error.
func (f *Future[T]) Must() T {
	value, err := f.Get()
	f.c.exitOn(err)
	return value
}

// Ready reports whether Get would return without waiting. It changes only while the branch waits for
// something, so do not poll it in a loop without calls.
func (f *Future[T]) Ready() bool {
	return f.inner == nil || f.c.machine.Enter() != nil || f.c.machine.Ready(f.inner)
}

// Cancel drops an open call, or stops a branch and drops its calls. Get then returns ErrDropped. A
// running step's context is canceled, but its effect may still happen. A signal that the
// function has not read returns to the execution's inbox. Cancel does nothing to other futures that have ended.
func (f *Future[T]) Cancel() {
	if f.inner != nil && f.c.machine.Enter() == nil {
		f.c.machine.Cancel(f.inner)
	}
}

func (f *Future[T]) await() (value T, err error) {
	f.c.machine.Wait(f.inner)
	if f.inner.Dropped {
		return value, ErrDropped
	}
	if f.branch {
		f.c.noteContinue(f.inner)
		if errors.Is(f.inner.Err, ErrCanceled) && f.c.machine.Canceled() {
			f.c.machine.NoticeCancel(f.inner)
			f.c.machine.Acknowledge(f.inner)
		}
		value, _ = f.inner.Value.(T)
		return value, f.inner.Err
	}
	r := f.inner.Result()
	var notice *replay.CancelNotice
	if r.Outcome == apiv1.RecordedCall_CANCELED {
		notice = f.c.machine.NoticeCancel(f.inner)
		f.c.machine.Acknowledge(f.inner)
	}
	if r.KeepsSignal {
		f.c.machine.NoteBadSignal(f.inner, "")
	}
	if r.Outcome != apiv1.RecordedCall_COMPLETED {
		failure := newCallError(f.inner)
		failure.cancelNotice = notice
		f.c.logEarlierError(failure)
		return value, failure
	}
	if _, unused := any((*T)(nil)).(*struct{}); unused {
		return value, nil
	}
	if r.Kind == apiv1.CallKind_CALL_KIND_REQUEST {
		return any(value).(requestReader).read(f.c, f.inner).(T), nil
	}
	return decodeResult[T](f.c, f.inner)
}

func decodeResult[T any](c *Context, f *replay.Future) (T, error) {
	r := f.Result()
	var value, zero T
	var err error
	if problem := c.renamedResult(r, reflect.TypeFor[T]()); problem != "" {
		c.machine.Mismatch(problem)
	}
	if r.Kind == apiv1.CallKind_CALL_KIND_SIGNAL {
		err = decodeReceived(r.Output, &value)
	} else {
		err = decodeValue(r.Output, &value)
	}
	if err != nil {
		c.noteDecodeError(r.Ref, err)
	}
	switch {
	case err != nil && r.Kind == apiv1.CallKind_CALL_KIND_SIGNAL:
		c.machine.NoteBadSignal(f, validText(shorten(err.Error())))
		return zero, &SignalError{Name: r.Name, Payload: json.RawMessage(r.Output), Err: err, wait: f}
	case err != nil:
		c.machine.Mismatch(fmt.Sprintf("the recorded result of %s does not fit its type: %v", r.Ref, err))
	}
	return value, nil
}

// Select waits until one of the futures has ended, and returns the index of the one that ended first.
// Among signals and requests, it selects the one that arrived first.
// It cancels nothing, but a signal wait that has lost does not take the signal of a later wait.
func Select(c *Context, futures ...Awaitable) int {
	if c.machine.Enter() != nil {
		return 0
	}
	if len(futures) == 0 {
		c.machine.Stall("Select needs at least one future")
	}
	inner := make([]*replay.Future, len(futures))
	for i, f := range futures {
		inner[i] = f.future()
	}
	return c.machine.Wait(inner...)
}

// Spawn runs f as a parallel branch, which starts when the current branch waits. Only one branch runs
// at a time, in the same order in every replay, so branches can share variables without locks. Their
// steps run in parallel. After the function has returned, a branch continues until it ends or waits for a timer
// or a signal.
func Spawn[T any](c *Context, f func(*Context) (T, error)) *Future[T] {
	if c.machine.Enter() != nil {
		return &Future[T]{c: c}
	}
	return &Future[T]{c: c, branch: true, inner: c.machine.Spawn(func() (any, error) { return f(c) })}
}

// Each calls f for each item in parallel branches, and returns the results in the order of the items.
// At most limit items run at once; 0 means no limit. After an error, Each starts no more items, waits
// for those that are running, and returns the first error together with the results so far. If the function
// returns that error, a retry of the execution repeats the failed calls, and keeps all completed ones. To retry calls
// whose errors f has handled, see WithSteps.
func Each[In, Out any](c *Context, items []In, limit int, f func(*Context, In) (Out, error)) ([]Out, error) {
	if err := c.machine.Enter(); err != nil {
		return nil, err
	}
	if limit <= 0 || limit > len(items) {
		limit = len(items)
	}
	results := make([]Out, len(items))
	failed, branches := c.machine.Each(len(items), limit, func(i int) (err error) {
		results[i], err = f(c, items[i])
		return err
	})
	if failed == nil {
		return results, nil
	}
	_, err := (&Future[struct{}]{c: c, branch: true, inner: failed}).await()
	if first, ok := errors.AsType[*CallError](err); ok {
		for _, b := range branches {
			first.addUnhandled(b.Err)
		}
	}
	return results, err
}

// Race runs the branches in parallel, and returns the index and the results of the first one that ends.
// It cancels the others like Future.Cancel, and waits for their deferred functions, which may make calls.
// A future that a losing branch only waited for is not canceled.
//
// If the execution is canceled during the race, Race waits for the running steps of the losers, so that they can
// register their compensations. A forward-only execution stalls if a branch returns an error that is neither Terminal
// nor the error of a call.
func Race[T any](c *Context, branches ...func(*Context) (T, error)) (winner int, value T, err error) {
	if err := c.machine.Enter(); err != nil {
		return 0, value, err
	}
	if len(branches) == 0 {
		c.machine.Stall("Race needs at least one branch")
	}
	inner := make([]*replay.Future, len(branches))
	for i, f := range branches {
		inner[i] = c.machine.Spawn(func() (any, error) {
			value, err := f(c)
			c.machine.EndAlternative()
			return value, err
		})
	}
	winner = c.machine.Wait(inner...)
	c.checkBranches(inner) // A bug must not cancel the other branches.
	for _, f := range slices.Backward(inner) {
		c.machine.Cancel(f)
	}
	for _, f := range inner {
		c.machine.Wait(f)
	}
	c.checkBranches(inner)
	value, err = (&Future[T]{c: c, branch: true, inner: inner[winner]}).await()
	return winner, value, err
}
