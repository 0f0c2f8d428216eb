package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/plainjson"
)

// waitTime is how long one call of Wait waits; then it is made anew. Proxies close
// what is silent for a minute.
const waitTime = 30 * time.Second

// Position is an opaque point in the cluster's log. A read that is given a position includes all
// changes up to that point, on any node.
type Position string

// Status is the state of an execution.
type Status string

// The statuses of an execution. The last four are terminal.
const (
	Running    Status = "RUNNING"
	Paused     Status = "PAUSED"
	Completed  Status = "COMPLETED"
	Failed     Status = "FAILED"
	TimedOut   Status = "TIMED_OUT"
	Terminated Status = "TERMINATED"
)

// Definition identifies a workflow and the Go types of its input and output. Both must be structs
// or maps, because payloads are JSON objects. It is typically a package variable.
type Definition[In, Out any] struct {
	Name    string
	Version int // 0: the newest
}

// Execution is one run of a definition. It is safe for concurrent use.
type Execution[Out any] struct {
	ID string
	// At is the position of the start. It is empty for a handle from Definition.Execution.
	At Position
	// Existing reports that Start returned an existing execution with the same execution key.
	Existing bool

	client  *Client
	wrapped bool // a function or a job, whose payloads may be any JSON value
	// generation is set by a start. A wait at the position of a replaced cluster would never return.
	generation generation
	// reopened is the Position of the handle's latest restart, retry or rerun. A node that has not
	// applied it yet would report the previous end.
	reopened atomic.Value
}

// since returns the position from which a wait or a watch must read.
func (e *Execution[Out]) since() Position {
	if at, ok := e.reopened.Load().(Position); ok {
		return at
	}
	return e.At
}

// reopen records the position of a restart, retry or rerun, and returns its error.
func (e *Execution[Out]) reopen(resp interface{ GetPosition() string }, err error) error {
	if err == nil {
		e.reopened.Store(Position(resp.GetPosition()))
	}
	return err
}

// ExecutionError describes an execution that ended without completing.
type ExecutionError struct {
	Execution string
	Status    Status
	// Task is the id of the task whose failure ended the execution, if any.
	Task   string
	Reason string
	// Type, Message and Data describe the error of a failed function, method or request; see Failure. Data is JSON.
	// Each is empty if the execution has not reported it.
	Type, Message, Data string

	effects effectList
}

func newExecutionError(id string, x *apiv1.Execution) *ExecutionError {
	var output errorOutput
	_ = json.Unmarshal([]byte(x.Output), &output) // A JSON workflow can have any output.
	return &ExecutionError{
		Execution: id, Status: Status(x.Status.String()), Task: x.FailedTaskId, Reason: x.Reason,
		Type: output.Error.Type, Message: output.Error.Message, Data: string(output.Error.Data), effects: effectsIn(x.Output),
	}
}

// Error returns the execution's status and reason, and names the remaining effects.
func (e *ExecutionError) Error() string {
	return fmt.Sprintf("execution %s: %s: %s%s", e.Execution, e.Status, e.Reason, e.effects.suffix())
}

// StartOption configures a start.
type StartOption func(*apiv1.StartExecutionRequest)

// WithKey sets an execution key. A second start of the same definition with the same key fails
// with ErrAlreadyExists, unless WithReturnExisting or WithKeyFreeAtEnd is given.
func WithKey(key string) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.Key = key }
}

// WithReturnExisting makes Start return the existing execution if the key is in use.
func WithReturnExisting() StartOption {
	return func(r *apiv1.StartExecutionRequest) {
		r.Strategy = apiv1.StartExecutionRequest_RETURN_EXISTING
	}
}

// WithKeyFreeAtEnd allows a key to be reused after its execution has ended.
func WithKeyFreeAtEnd() StartOption {
	return func(r *apiv1.StartExecutionRequest) {
		r.Strategy = apiv1.StartExecutionRequest_FAIL_ON_RUNNING
	}
}

// WithDelay creates the execution now, and begins it after d. Its timeout does not run until then. A repeated start
// with the same key keeps the original time. If d is not positive, there is no delay.
func WithDelay(d time.Duration) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.DelayMillis = ceilMillis(d) }
}

// WithPriority sets the priority of the execution's tasks, from 0 (the lowest and the default) to 99.
func WithPriority(p int) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.Priority = int32(p) } //nolint:gosec // refused by the cluster
}

// WithCorrelation sets a correlation id to search by. It need not be unique.
func WithCorrelation(text string) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.Correlation = text }
}

// WithTaskDomain routes tasks of a type, or "*" for all types, to the workers of a domain.
func WithTaskDomain(taskType, domain string) StartOption {
	return func(r *apiv1.StartExecutionRequest) {
		if r.TaskToDomain == nil {
			r.TaskToDomain = make(map[string]string)
		}
		r.TaskToDomain[taskType] = domain
	}
}

// WithCreatedBy records who started the execution.
func WithCreatedBy(who string) StartOption {
	return func(r *apiv1.StartExecutionRequest) { r.CreatedBy = who }
}

// Start starts an execution, and returns when the start is durable on a quorum of nodes. After
// ErrUnknownOutcome, the execution may be running. With WithKey and WithReturnExisting, it is safe
// to call Start again. Start returns ErrNotFound if the definition does not exist, and
// ErrAlreadyExists if the key is in use. It sends the request context in ctx; see WithRequestContext.
func (d Definition[In, Out]) Start(ctx context.Context, c *Client, in In, opts ...StartOption) (*Execution[Out], error) {
	input, err := object(in)
	if err != nil {
		return nil, fmt.Errorf("start %s: input: %w", d.Name, err)
	}
	return startExecution[Out](ctx, c, startRequest(d.Name, d.Version, input, opts), false)
}

func startExecution[Out any](ctx context.Context, c *Client, req *apiv1.StartExecutionRequest, wrapped bool) (*Execution[Out], error) {
	if err := c.prepareStart(ctx, req); err != nil {
		return nil, fmt.Errorf("start %s: %w", req.Name, err)
	}
	resp, err := c.executions.Start(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", req.Name, err)
	}
	c.warnOfIgnoredInput(resp.DifferentInput, resp.ExecutionId)
	return &Execution[Out]{
		ID: resp.ExecutionId, At: Position(resp.Position), Existing: resp.Existing,
		client: c, wrapped: wrapped, generation: c.nodes.generation(),
	}, nil
}

func (c *Client) warnOfIgnoredInput(ignored bool, execution string) {
	if ignored {
		c.log.Warn("input was ignored, because its key was first used with another input", "execution", execution)
	}
}

func startRequest(name string, version int, input string, opts []StartOption) *apiv1.StartExecutionRequest {
	req := &apiv1.StartExecutionRequest{Name: name, Version: int32(version), Input: input} //nolint:gosec // refused by the cluster
	for _, opt := range opts {
		opt(req)
	}
	return req
}

// Execution returns a handle for an existing execution. It does not contact the cluster.
func (d Definition[In, Out]) Execution(c *Client, id string) *Execution[Out] {
	return &Execution[Out]{ID: id, client: c}
}

// Wait waits for the execution to end and returns its output, or an *ExecutionError if it did not
// complete. It continues across leader changes until ctx ends. It returns ErrNotFound if the execution
// does not exist, and ErrWrongCluster if its cluster has been replaced. If ctx reaches its deadline while
// the execution is stalled, the error also wraps a *StalledError with the reason.
func (e *Execution[Out]) Wait(ctx context.Context) (Out, error) {
	return e.waitForResult(ctx, stallCheckTime(ctx), nil)
}

// waitForResult implements Wait. The arguments are those of until.
func (e *Execution[Out]) waitForResult(ctx context.Context, stallCheck time.Time, latest *apiv1.Execution) (Out, error) {
	var out Out
	resp, err := e.until(ctx, nil, stallCheck, latest)
	if err != nil {
		return out, fmt.Errorf("wait for execution %s: %w", e.ID, err)
	}
	return e.result(resp.Execution)
}

// result returns the output or the error of an execution that has ended.
func (e *Execution[Out]) result(x *apiv1.Execution) (out Out, err error) {
	if x.Status != apiv1.Execution_COMPLETED {
		return out, newExecutionError(e.ID, x)
	}
	if e.wrapped {
		err = decodeValue(x.Output, &out)
	} else {
		err = fit(x.Output, &out)
	}
	if err != nil {
		return out, fmt.Errorf("output of execution %s: %w", e.ID, err)
	}
	return out, nil
}

// Reached describes the task that WaitFor returned. The task may have failed.
type Reached struct {
	ID, Ref, Status string
	Output          []byte // JSON object
	Reason          string
}

// WaitFor waits until a task with one of the reference names has ended and will not be retried,
// and returns the first such task. It returns nil if the execution ends first. In a loop, a name
// matches every iteration. It continues across leader changes until ctx ends.
func (e *Execution[Out]) WaitFor(ctx context.Context, refs ...string) (*Reached, error) {
	resp, err := e.until(ctx, refs, stallCheckTime(ctx), nil)
	if err != nil {
		return nil, fmt.Errorf("wait for %s of execution %s: %w", strings.Join(refs, ", "), e.ID, err)
	}
	t := resp.Reached
	if t == nil {
		return nil, nil
	}
	return &Reached{ID: t.Id, Ref: t.Ref, Status: t.Status.String(), Output: []byte(t.Output), Reason: t.Reason}, nil
}

// until waits for the end, or for a task of these names. One long poll ends at stallCheck, so that the error can
// report a stall. latest is the execution as the caller saw it last, or nil.
func (e *Execution[Out]) until(ctx context.Context, refs []string, stallCheck time.Time, latest *apiv1.Execution) (*apiv1.WaitExecutionResponse, error) {
	ctx = e.generation.bind(ctx)
	req := &apiv1.WaitExecutionRequest{ExecutionId: e.ID, AtLeast: string(e.since()), UntilRefs: refs}
	pause := backoff{first: pauseFirst, most: pauseMost}
	for {
		began, poll := time.Now(), longPollTime(stallCheck)
		req.TimeoutMillis = int32(poll / time.Millisecond) //nolint:gosec // at most waitTime
		resp, err := e.client.executions.Wait(ctx, req)
		if err == nil && (resp.Ended || resp.Reached != nil) {
			return resp, nil
		}
		if err != nil && (ctx.Err() != nil || !errors.Is(err, ErrUnavailable)) {
			return nil, e.client.withStall(ctx, err, latest)
		}
		latest = cmp.Or(resp.GetExecution(), latest)
		if time.Since(began) > poll/2 {
			pause.reset()
			continue
		}
		// A node that is about to stop answers at once.
		if err := sleep(ctx, pause.next(0)); err != nil {
			return nil, e.client.withStall(ctx, err, latest)
		}
	}
}

// Signal ends the first open WAIT task with the reference name ref, in the execution or its
// running sub-workflows. An empty ref matches any WAIT. Prefer to set ref, because a duplicate
// signal without it also ends the next WAIT. payload becomes the task's output; nil means {}.
// Signal returns ErrConflict if no such task is waiting, unless ref names a step with pawl.keepSignals.
//
// For a function, ref is the signal's name, and the execution keeps a signal that it does not wait for
// yet. If the handle comes from a Function, payload may be any value that encodes as JSON.
func (e *Execution[Out]) Signal(ctx context.Context, ref string, payload any) (err error) {
	_, err = e.SignalWithKey(ctx, ref, "", payload)
	return err
}

// SignalWithKey is like Signal, but the execution ignores the signal if it has already received one with the same
// ref and key. duplicate reports that case. An execution keeps its newest 1,000 keys. An empty key has no effect.
func (e *Execution[Out]) SignalWithKey(ctx context.Context, ref, key string, payload any) (duplicate bool, err error) {
	var output string
	if e.wrapped && payload != nil {
		output, err = encodeValue(payload, true)
	} else {
		output, err = object(payload)
	}
	if err == nil && key != "" {
		err = e.client.require(ctx, featureInteraction)
	}
	var resp *apiv1.SignalExecutionResponse
	if err == nil {
		resp, err = e.client.executions.Signal(ctx, &apiv1.SignalExecutionRequest{ExecutionId: e.ID, Ref: ref, Output: output, Key: key})
	}
	if err != nil {
		return false, fmt.Errorf("signal execution %s: %w", e.ID, err)
	}
	e.client.warnOfIgnoredInput(resp.DifferentInput, e.ID)
	return resp.Duplicate, nil
}

// Info returns the execution without its tasks. Its fields include Status, Canceled, Stalled, StallReason,
// FailedCompensations, MissingCompensations, CaughtCancellations, ChangedArguments and Application.
func (e *Execution[Out]) Info(ctx context.Context) (*apiv1.Execution, error) {
	resp, err := e.client.executions.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID})
	return resp.GetExecution(), e.did("read", err)
}

// State decodes the execution's variables, which a function writes with SetState, into a pointer.
func (e *Execution[Out]) State(ctx context.Context, into any) error {
	resp, err := e.client.executions.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.ID})
	if err == nil {
		err = fit(resp.Execution.GetVariables(), into)
	}
	return e.did("read the state of", err)
}

// Message sends a JSON object to the execution's PULL_WORKFLOW_MESSAGES tasks, and returns the
// message id. It returns ErrConflict if the execution has ended, and ErrOverloaded if the
// execution has too many unread messages.
func (e *Execution[Out]) Message(ctx context.Context, body any) (string, error) {
	text, err := object(body)
	if err != nil {
		return "", e.did("message to", err)
	}
	resp, err := e.client.executions.PushMessage(ctx, &apiv1.PushMessageRequest{ExecutionId: e.ID, Body: text})
	return resp.GetMessageId(), e.did("message to", err)
}

// object encodes v as a JSON object; nil is the empty one.
func object(v any) (string, error) {
	text, err := marshal(v)
	if err != nil {
		return "", err
	}
	switch {
	case text == "null":
		return "{}", nil
	case text[0] != '{':
		return "", fmt.Errorf("%T is not a JSON object", v)
	}
	return text, nil
}

// fit decodes a JSON object into v and names the field that does not fit.
func fit(text string, v any) error {
	if text == "" {
		text = "{}"
	}
	if raw, ok := v.(*json.RawMessage); ok { // the server has checked it
		*raw = append((*raw)[:0], strings.TrimSpace(text)...)
		return nil
	}
	if plainjson.Unmarshal(text, v) {
		return nil
	}
	err := json.Unmarshal([]byte(text), v)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && mismatch.Field != "" {
		return fmt.Errorf("field %s: %s does not fit into %s", mismatch.Field, mismatch.Value, mismatch.Type)
	}
	return err
}
