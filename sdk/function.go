package pawl

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/schema"
)

// Function is a workflow that is written in Go. In and Out may be any types that encode as JSON. It is
// safe for concurrent use.
type Function[In, Out any] struct {
	Definition[In, Out]
	code *functionCode // nil for a remote function
}

// functionCode is a function without its Go types.
type functionCode struct {
	name       string
	version    int
	entity     string       // the entity type, if the function is a method
	state      *stateFormat // nil unless the function is a method
	dropped    []string
	triggers   []trigger
	location   string                 // of the declaration, as FILE:LINE
	entry      uintptr                // the program counter of the application's body
	tool       *apiv1.ToolDeclaration // nil unless the function is a tool
	onContinue ContinuePolicy
	strict     bool
	rules      apiv1.FunctionRules // unspecified unless Rules has set it
	// messageOrder is empty unless MessageOrder has set it.
	messageOrder  string
	settings      *apiv1.FunctionSettings // nil for a classic function
	err           error                   // of the first invalid option
	inputFields   declaredFields
	input, result reflect.Type // nil for the mock of a remote function
	// checkInput returns an error if an input does not fit. It is nil for the mock of a remote function.
	checkInput func(input string) error
	// run decodes the input, runs the body and encodes its result.
	run func(c *Context, input string) (output string, err error)
}

// FunctionOption configures a Function.
type FunctionOption func(*functionCode)

// Version sets the version of a function. The default is 1. Each version has its own definition and
// queue, so keep serving a version while it has open executions.
func Version(n int) FunctionOption { return func(f *functionCode) { f.version = n } }

// Dropped lists the names of calls that were removed from the function, so that their records do not stall a
// replay. It accepts steps, task types, workflows, "uuid", "now", "random" and "since.TAG". A remaining call with
// such a name runs again if its arguments change. If another call replaces the removed one, use Since instead, or the
// work runs twice.
func Dropped(steps ...string) FunctionOption {
	return func(f *functionCode) { f.dropped = append(f.dropped, steps...) }
}

// NewFunction declares a classic function, typically as a package variable. Prefer NewDurable, unless operators must
// be able to rerun or restart its executions. name is the name of its workflow. The
// options are StrictFunction, Rules, MessageOrder, Version, Dropped, OnContinue, Cron, OnEvent and Tool.
//
// f may run again from its first line at any time. In such a replay, calls that have ended return their
// recorded results. Effects, clocks and random numbers therefore belong in steps, and concurrency in
// Spawn, Each and Race.
//
// If f returns a *CallError or an error from Terminal, its compensations run and the execution ends.
// Any other error, and a panic, stalls the execution: the worker tries f again later, so a deployment can fix it.
func NewFunction[In, Out any](name string, f func(*Context, In) (Out, error), opts ...FunctionOption) *Function[In, Out] {
	code := &functionCode{name: name, version: 1, location: declarationLocation(), run: functionBody(f)}
	code.entry = reflect.ValueOf(f).Pointer()
	if err := code.configure(reflect.TypeFor[In](), reflect.TypeFor[Out](), opts); err != nil {
		panic(fmt.Sprintf("pawl: %s: function %s: %v", code.location, name, err))
	}
	code.checkInput = validateValue[In]
	prepareTriggers[In](code)
	prepareTool[In, Out](code.tool, name, schema.Arguments)
	function := &Function[In, Out]{Definition: Definition[In, Out]{Name: name, Version: code.version}, code: code}
	declared.add(function)
	declared.addFunction(code)
	return function
}

func functionBody[In, Out any](f func(*Context, In) (Out, error)) func(*Context, string) (string, error) {
	return func(c *Context, input string) (string, error) {
		var in In
		err := decodeInput(input, c.rules, &in)
		if c.checkInputFields(input, reflect.TypeFor[In](), err); err != nil {
			c.noteDecodeError("", err)
			return "", &payloadError{err: fmt.Errorf("input: %w", err), input: true}
		}
		return encodeOutput(f(c, in))
	}
}

// encodeOutput encodes the results of a function's body.
func encodeOutput[Out any](out Out, err error) (string, error) {
	if err != nil {
		return "", err
	}
	output, err := encodeValue(out, true)
	if err != nil {
		return "", &payloadError{err: fmt.Errorf("output: %w", err)}
	}
	return output, nil
}

// RemoteFunction refers to the highest version of a function by its name. Use it for a function that
// another program serves, and in a recursive function, whose variable cannot refer to itself.
func RemoteFunction[In, Out any](name string) *Function[In, Out] {
	declared.addRemote(remoteName{name: name, function: true})
	return &Function[In, Out]{Definition: Definition[In, Out]{Name: name}}
}

// Mock returns a function with the same name and options, and another body. A test passes it to Worker.Add instead
// of f. The mock of a remote function has the version 1. Declared does not list it.
func (f *Function[In, Out]) Mock(body func(*Context, In) (Out, error)) *Function[In, Out] {
	code := functionCode{name: f.Name, version: max(f.Version, 1), location: declarationLocation()}
	if f.code != nil {
		code = *f.code
	}
	code.run, code.entry = functionBody(body), reflect.ValueOf(body).Pointer()
	return &Function[In, Out]{Definition: Definition[In, Out]{Name: code.name, Version: code.version}, code: &code}
}

// Queue returns NAME.vVERSION, which is also the task type that sets the retries of a stalled function.
func (f *Function[In, Out]) Queue() string { return functionQueue(f.Name, f.Version) }

func functionQueue(name string, version int) string { return name + ".v" + strconv.Itoa(version) }

// Start is like Definition.Start. If no worker has registered the function yet, Start tries to register it.
func (f *Function[In, Out]) Start(ctx context.Context, c *Client, in In, opts ...StartOption) (*Execution[Out], error) {
	input, err := encodeValue(in, true)
	if err != nil {
		return nil, fmt.Errorf("start %s: input: %w", f.Name, err)
	}
	req := startRequest(f.Name, f.Version, input, opts)
	return startOrRegister(ctx, c, f.code, func() (*Execution[Out], error) { return startExecution[Out](ctx, c, req, true) })
}

// startOrRegister calls start. If the definition is missing and code is not nil, it registers code and calls start again.
func startOrRegister[T any](ctx context.Context, c *Client, code *functionCode, start func() (*T, error)) (*T, error) {
	started, err := start()
	if code == nil || !errors.Is(err, ErrNotFound) {
		return started, err
	}
	if _, refusal := c.register(ctx, code, 0, nil, "", ""); refusal != nil {
		// Only the error of the start is wrapped, because it tells the caller that no execution exists.
		return nil, fmt.Errorf("%v; %w", refusal, err)
	}
	return start()
}

// Execution returns a handle for an existing execution. It does not contact the cluster.
func (f *Function[In, Out]) Execution(c *Client, id string) *Execution[Out] {
	return &Execution[Out]{ID: id, client: c, wrapped: true}
}

// Call runs f as a child of the calling function, and returns its result. If the child does not complete, or the
// caller is canceled, the error is a *CallError.
func (f *Function[In, Out]) Call(c *Context, in In) (Out, error) {
	return invoke[Out](c, f.target(apiv1.CallKind_CALL_KIND_CHILD), in)
}

// Go is like Call, but does not wait for the result.
func (f *Function[In, Out]) Go(c *Context, in In) *Future[Out] {
	return launch[Out](c, f.target(apiv1.CallKind_CALL_KIND_CHILD), in)
}

// Detach starts an execution of f that outlives the calling function, and returns its id.
func (f *Function[In, Out]) Detach(c *Context, in In) (string, error) {
	return detach(c, f.target(apiv1.CallKind_CALL_KIND_START), in)
}

func (f *Function[In, Out]) target(kind apiv1.CallKind) target {
	return target{kind: kind, name: f.Name, version: f.Version, wrapAll: true, function: f.code}
}

func (f *Function[In, Out]) handlers() []*handler {
	if f.code == nil {
		panic("pawl: function " + f.Name + " has no body")
	}
	return []*handler{{name: functionQueue(f.code.name, f.code.version), function: f.code}}
}

// Call runs the workflow as a child of the calling function, and returns its output.
func (d Definition[In, Out]) Call(c *Context, in In) (Out, error) {
	return invoke[Out](c, d.target(apiv1.CallKind_CALL_KIND_CHILD), in)
}

// Go is like Call, but does not wait for the output.
func (d Definition[In, Out]) Go(c *Context, in In) *Future[Out] {
	return launch[Out](c, d.target(apiv1.CallKind_CALL_KIND_CHILD), in)
}

// Detach starts an execution of the workflow that outlives the calling function, and returns its id.
func (d Definition[In, Out]) Detach(c *Context, in In) (string, error) {
	return detach(c, d.target(apiv1.CallKind_CALL_KIND_START), in)
}

func (d Definition[In, Out]) target(kind apiv1.CallKind) target {
	return target{kind: kind, name: d.Name, version: d.Version}
}

// executionRef is the result of a detached start or a sent signal.
type executionRef struct {
	ID string `json:"workflowId"`
}

func detach(c *Context, t target, in any) (string, error) {
	started, err := invoke[executionRef](c, t, in)
	return started.ID, err
}

// TaskType identifies a task that a function can call: the task type of any worker, or a built-in type
// such as HTTP or HUMAN. Unlike a step, it has Conductor's default retries and timeouts.
type TaskType[In, Out any] struct{ Name string }

// Call schedules the task and returns its output, or a *CallError after its last attempt has failed.
func (t TaskType[In, Out]) Call(c *Context, in In) (Out, error) {
	return invoke[Out](c, target{kind: apiv1.CallKind_CALL_KIND_TASK, name: t.Name}, in)
}

// Go is like Call, but does not wait for the output.
func (t TaskType[In, Out]) Go(c *Context, in In) *Future[Out] {
	return launch[Out](c, target{kind: apiv1.CallKind_CALL_KIND_TASK, name: t.Name}, in)
}
