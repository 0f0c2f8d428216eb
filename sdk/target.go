package pawl

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"
	"unicode/utf8"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Target is a method of one entity, a request to one execution, or a function or workflow with options. Each call of
// it is an execution. Clients use Start, Run and Find. Functions use Call, Go, Detach and Compensate.
//
// Get a Target from Method.On, Request.ToKey, Request.ToID or an option such as Function.WithKey. The options return
// a copy, so a Target is safe for concurrent use.
type Target[In, Out any] struct {
	callee
	key   string
	delay time.Duration
	undo  string // the name of the declared compensation
	err   error  // of an invalid option

	conflict  apiv1.NewCall_KeyConflict
	notStrict bool
	raise     bool // see OnError
}

// callee identifies the definition that a Target starts, and determines the form of its input.
type callee struct {
	name     string
	version  int
	code     *functionCode // registers the definition; nil if another program declares it
	workflow bool          // a JSON workflow, whose objects are never wrapped
	entity   string        // the entity type, for a method
	request  *envelope     // the receiver's address, for a request
	scope    string        // of idempotency keys: the entity's key, or the receiver's key or id
}

// Compensator is a *Function, a *Method or a Definition with the input type In.
type Compensator[In any] interface{ compensator(In) callee }

// WithKey sets the execution key of the call. If the key is in use, the call returns the result of the existing
// execution, and never cancels it. Keys are separate for each entity and for each receiver of a request.
//
// A strict call stalls its function if that execution has another input. See also WithKeyFreeAtEnd and WithFailIfExists.
func (t Target[In, Out]) WithKey(key string) Target[In, Out] {
	t.key = key
	return t
}

// WithKeyFreeAtEnd starts a new execution if the one with the key has ended. While that execution is open, the call
// fails with the error type AlreadyExists, and a start from a client returns ErrAlreadyExists.
func (t Target[In, Out]) WithKeyFreeAtEnd() Target[In, Out] {
	t.conflict = apiv1.NewCall_FAIL_IF_RUNNING
	return t
}

// WithFailIfExists is like WithKeyFreeAtEnd, but the call also fails if the execution with the key has ended.
func (t Target[In, Out]) WithFailIfExists() Target[In, Out] {
	t.conflict = apiv1.NewCall_FAIL
	return t
}

// WithReturnExisting restores the default, which returns the result of the execution that has the key.
func (t Target[In, Out]) WithReturnExisting() Target[In, Out] {
	t.conflict = apiv1.NewCall_JOIN
	return t
}

// WithDelay begins the call after d; see the start option WithDelay.
func (t Target[In, Out]) WithDelay(d time.Duration) Target[In, Out] {
	t.delay = d
	return t
}

// CompensatedBy declares the call that undoes this one if the calling function fails, times out or is canceled. undo
// runs with the same input if this call has completed, even if it completed after the cancellation.
//
// The compensation of a method must be a method of the same entity type, and gets the same key. A request cannot have
// one. The option works only with Call and Go, and not with WithKey. A violation of these rules stalls the calling function.
func (t Target[In, Out]) CompensatedBy(undo Compensator[In]) Target[In, Out] {
	var in In
	other := undo.compensator(in)
	switch t.undo = other.name; {
	case t.request != nil:
		t.err = errors.New("a request cannot declare a compensation; call Compensate after the reply")
	case other.entity != t.entity:
		t.err = fmt.Errorf("%s cannot be its compensation; use a method of the same entity type for a method, and a function for a function", other.name)
	}
	return t
}

// Start starts the call from a client, and returns when the start is durable. It is like Function.Start, but a
// repeated key returns the existing execution by default. It returns ErrOverloaded if the receiver's inbox or the
// entity's queue is full; retry after Error.RetryAfter.
func (t Target[In, Out]) Start(ctx context.Context, c *Client, in In, opts ...StartOption) (*Execution[Out], error) {
	req, err := t.startRequest(in, opts)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", t.name, err)
	}
	return startOrRegister(ctx, c, t.code, func() (*Execution[Out], error) { return startExecution[Out](ctx, c, req, !t.workflow) })
}

// Run combines Start and Execution.Wait in one round trip. A rejection or a failure is an *ExecutionError. The end of
// ctx does not cancel the call, so set a key if you may repeat it.
func (t Target[In, Out]) Run(ctx context.Context, c *Client, in In, opts ...StartOption) (out Out, err error) {
	req, err := t.startRequest(in, opts)
	if err == nil {
		err = c.prepareStart(ctx, req)
	}
	if err != nil {
		return out, fmt.Errorf("run %s: %w", t.name, err)
	}
	stallCheck := stallCheckTime(ctx)
	resp, err := startOrRegister(ctx, c, t.code, func() (*apiv1.StartAndWaitResponse, error) {
		millis := int32(longPollTime(stallCheck) / time.Millisecond) //nolint:gosec // at most waitTime
		return c.executions.StartAndWait(ctx, &apiv1.StartAndWaitRequest{Start: req, TimeoutMillis: millis})
	})
	c.warnOfIgnoredInput(resp.GetDifferentInput(), resp.GetExecutionId())
	if err != nil {
		return out, fmt.Errorf("run %s: %w", t.name, err)
	}
	e := t.execution(c, resp.ExecutionId, resp.Position)
	if resp.Ended && resp.Execution != nil {
		return e.result(resp.Execution)
	}
	return e.waitForResult(ctx, stallCheck, resp.Execution)
}

// Find returns the newest call with an execution key, even if it is archived. It returns ErrNotFound if there is none.
func (t Target[In, Out]) Find(ctx context.Context, c *Client, key string) (*Execution[Out], error) {
	if err := c.require(ctx, featureInteraction); err != nil {
		return nil, fmt.Errorf("find %s: %w", t.name, err)
	}
	resp, err := c.executions.Find(ctx, &apiv1.FindExecutionRequest{Definition: t.name, Key: key, Scope: t.scope})
	if err != nil {
		return nil, fmt.Errorf("find %s: %w", t.name, err)
	}
	return t.execution(c, resp.ExecutionId, resp.Position), nil
}

// Call runs the call as a child of the calling function, and returns its result. A rejection, a failure or a
// cancellation is a *CallError.
func (t Target[In, Out]) Call(c *Context, in In) (Out, error) { return t.Go(c, in).Get() }

// Go is like Call, but does not wait for the result. The calls of one function reach their target in order.
func (t Target[In, Out]) Go(c *Context, in In) *Future[Out] {
	f := &Future[Out]{c: c}
	if c.machine.Enter() == nil {
		f.inner = c.machine.Call(t.newCall(c, apiv1.CallKind_CALL_KIND_CHILD, in), t.options(in))
	}
	return f
}

// Detach starts a call that outlives the calling function, and returns the id of its execution.
func (t Target[In, Out]) Detach(c *Context, in In) (string, error) {
	if err := c.machine.Enter(); err != nil {
		return "", err
	}
	started, err := wait[executionRef](c, t.newCall(c, apiv1.CallKind_CALL_KIND_START, in), t.options(in)).Get()
	return started.ID, err
}

// Compensate registers the call as a compensation, as the function Compensate does for a step. The compensation runs
// the highest version. A Target with a key or a delay stalls the calling function.
func (t Target[In, Out]) Compensate(c *Context, in In) {
	if c.machine.Enter() != nil {
		return
	}
	if t.key != "" || t.delay > 0 {
		c.machine.Stall("the compensation " + t.name + " cannot have a key or a delay; remove WithKey and WithDelay")
	}
	c.checkCompensationPolicy(t.name, t.raise)
	call := t.newCall(c, apiv1.CallKind_CALL_KIND_COMPENSATION, in)
	call.Child, call.Version = true, 0
	c.machine.Register(call, t.options(in))
}

func (t Target[In, Out]) options(in In) *replay.Options {
	plain := target{notStrict: t.notStrict}
	if t.request != nil {
		var start reflect.Type
		if t.code != nil {
			start = t.code.input
		}
		plain.envelope = &envelopeTypes{reflect.TypeOf(in), start}
	}
	return plain.options(in)
}

func (t Target[In, Out]) execution(c *Client, id, position string) *Execution[Out] {
	return &Execution[Out]{ID: id, At: Position(position), client: c, wrapped: !t.workflow, generation: c.nodes.generation()}
}

func (t Target[In, Out]) startRequest(in In, opts []StartOption) (*apiv1.StartExecutionRequest, error) {
	input, err := t.encode(apiv1.CallKind_CALL_KIND_START, in)
	if err != nil {
		return nil, err
	}
	defaults := []StartOption{WithKey(t.key), WithDelay(t.delay)}
	switch t.conflict {
	case apiv1.NewCall_JOIN:
		defaults = append(defaults, WithReturnExisting())
	case apiv1.NewCall_FAIL_IF_RUNNING:
		defaults = append(defaults, WithKeyFreeAtEnd())
	}
	return startRequest(t.name, t.version, input, append(defaults, opts...)), nil
}

func (t Target[In, Out]) newCall(c *Context, kind apiv1.CallKind, in In) *apiv1.NewCall {
	input, err := t.encode(kind, in)
	if err == nil && t.request != nil && c.forwardOnly() {
		err = validate(decodePayload[In], input)
	}
	if err != nil {
		c.machine.Stall(fmt.Sprintf("call of %s: %v", t.name, err))
	}
	if t.request == nil {
		c.checkArguments(t.code, input)
	}
	identity := input
	if t.key != "" {
		identity += "\n" + t.key
	}
	return &apiv1.NewCall{
		Kind: kind, Name: t.name, Version: int32(t.version), Input: input, Digest: digest(identity), Conflict: t.conflict,
		Key: t.key, Millis: ceilMillis(t.delay), CompensatedBy: t.undo, RaiseErrors: t.raise && c.reportedRules() == rules06,
	}
}

// encode checks the options, and returns the input of the execution.
func (t Target[In, Out]) encode(kind apiv1.CallKind, in In) (string, error) {
	switch {
	case t.err != nil:
		return "", t.err
	case t.conflict != apiv1.NewCall_JOIN && t.key == "":
		return "", errors.New("the options WithKeyFreeAtEnd and WithFailIfExists need a key; add WithKey")
	case t.undo != "" && kind != apiv1.CallKind_CALL_KIND_CHILD:
		return "", errors.New("the option CompensatedBy works only with Call and Go")
	case t.undo != "" && t.key != "":
		return "", errors.New("a call cannot have both a key and a compensation, because a later call with the key would get an undone result; " +
			"give the key to the calling function instead")
	case !utf8.ValidString(t.key), !utf8.ValidString(t.scope): // JSON would map different keys to the same text.
		return "", errors.New("the key is not valid UTF-8; encode a binary key as hexadecimal or base64")
	case t.request != nil:
		message := *t.request
		message.Payload = in
		return encodeValue(message, false)
	case t.entity != "":
		return encodeMethodInput(t.scope, in)
	}
	input, err := encodeValue(in, !t.workflow)
	if t.workflow && input == `{"result":null}` {
		input = "{}"
	}
	return input, err
}

// WithKey returns a Target for calls of f with an execution key; see Target.WithKey.
func (f *Function[In, Out]) WithKey(key string) Target[In, Out] { return f.asTarget().WithKey(key) }

// WithDelay returns a Target for calls of f that begin after d.
func (f *Function[In, Out]) WithDelay(d time.Duration) Target[In, Out] {
	return f.asTarget().WithDelay(d)
}

// CompensatedBy returns a Target for calls of f with a declared compensation; see Target.CompensatedBy.
func (f *Function[In, Out]) CompensatedBy(undo Compensator[In]) Target[In, Out] {
	return f.asTarget().CompensatedBy(undo)
}

// Compensate registers a call of f as a compensation; see Target.Compensate.
func (f *Function[In, Out]) Compensate(c *Context, in In) { f.asTarget().Compensate(c, in) }

// Find returns the newest execution of f with an execution key; see Target.Find.
func (f *Function[In, Out]) Find(ctx context.Context, c *Client, key string) (*Execution[Out], error) {
	return f.asTarget().Find(ctx, c, key)
}

func (f *Function[In, Out]) asTarget() Target[In, Out] {
	return Target[In, Out]{callee: callee{name: f.Name, version: f.Version, code: f.code}}
}

// WithKey returns a Target for calls of the workflow with an execution key; see Target.WithKey.
func (d Definition[In, Out]) WithKey(key string) Target[In, Out] { return d.asTarget().WithKey(key) }

// WithDelay returns a Target for calls of the workflow that begin after a delay.
func (d Definition[In, Out]) WithDelay(delay time.Duration) Target[In, Out] {
	return d.asTarget().WithDelay(delay)
}

// CompensatedBy returns a Target for calls of the workflow with a declared compensation; see Target.CompensatedBy.
func (d Definition[In, Out]) CompensatedBy(undo Compensator[In]) Target[In, Out] {
	return d.asTarget().CompensatedBy(undo)
}

// Compensate registers a call of the workflow as a compensation; see Target.Compensate.
func (d Definition[In, Out]) Compensate(c *Context, in In) { d.asTarget().Compensate(c, in) }

// Find returns the newest execution of the workflow with an execution key; see Target.Find.
func (d Definition[In, Out]) Find(ctx context.Context, c *Client, key string) (*Execution[Out], error) {
	return d.asTarget().Find(ctx, c, key)
}

func (d Definition[In, Out]) asTarget() Target[In, Out] {
	return Target[In, Out]{callee: callee{name: d.Name, version: d.Version, workflow: true}}
}

func (d Definition[In, Out]) compensator(In) callee { return d.asTarget().callee }
