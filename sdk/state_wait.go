package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// WaitForState waits until the state value with this name is set and is not null, and decodes it into a pointer. It
// returns an existing value at once. The wait continues across leader changes and ContinueWith, which keeps the
// state. It can miss a value that the function overwrites soon afterwards.
//
// If the execution ends without the value, the error is an *ExecutionError, or ErrConflict if the execution has
// completed. If ctx ends first, the error reports a stall as in Wait.
func (e *Execution[Out]) WaitForState(ctx context.Context, name string, into any) error {
	ctx = e.generation.bind(ctx)
	w := &stateWait{client: e.client, id: e.ID, at: e.since(), name: name}
	// A watch does not report every stall, so the wait reads the execution again shortly before the deadline.
	var err error
	var checked *apiv1.WaitExecutionResponse
	if at := stallCheckTime(ctx); !at.IsZero() {
		early, cancel := context.WithDeadline(ctx, at)
		_ = w.run(early) // The second run returns any error that persists.
		if cancel(); !w.done() {
			checked, _ = e.client.executions.Wait(ctx, &apiv1.WaitExecutionRequest{ExecutionId: e.ID, TimeoutMillis: 1})
		}
	}
	if !w.done() {
		err = w.run(ctx)
		err = e.client.withStall(ctx, err, cmp.Or(checked.GetExecution(), w.latest))
	}
	switch {
	case err != nil:
	case w.value != nil:
		err = fit(string(w.value), into)
	case w.latest.Status == apiv1.Execution_COMPLETED:
		err = &Error{Code: "conflict", Message: "the execution has completed without the value", ExecutionID: e.ID, Definite: true}
	default:
		err = newExecutionError(e.ID, w.latest)
	}
	if err != nil {
		return fmt.Errorf("wait for state value %q of execution %s: %w", name, e.ID, err)
	}
	return nil
}

// stateWait reads an execution whenever its state may have changed, because a watch does not carry the values.
type stateWait struct {
	client   *Client
	id, name string
	at       Position
	latest   *apiv1.Execution // nil before the first read
	value    json.RawMessage  // nil until the value is set
}

// run returns nil when the value is set or the execution has ended.
func (w *stateWait) run(ctx context.Context) error {
	return w.client.reconnecting(ctx, func() (heard, done bool, err error) {
		if err = w.read(ctx); err == nil && !w.done() {
			heard, err = w.watch(ctx)
		}
		return heard, w.done(), err
	})
}

func (w *stateWait) done() bool { return w.value != nil || w.latest.GetEnded() != nil }

// watch follows one stream until it ends or the wait is done.
func (w *stateWait) watch(ctx context.Context) (heard bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := w.client.executions.Watch(ctx, &apiv1.WatchExecutionRequest{ExecutionId: w.id, AtLeast: string(w.at)})
	if err != nil {
		return false, err
	}
	defer conn.Close()
	for conn.Receive() {
		heard = true
		m := conn.Msg()
		if m.Ended || m.Execution != nil || slices.ContainsFunc(m.Changes, w.mayChangeState) {
			err = w.read(ctx)
		}
		if err != nil || w.done() || m.GoElsewhere != nil {
			return heard, err
		}
	}
	return heard, streamError(conn.Err())
}

// mayChangeState skips the steps of a function, so that a large batch does not cause a read for each result.
func (w *stateWait) mayChangeState(c *apiv1.ExecutionChange) bool {
	return c.TaskId == "" || c.Kind == "task_completed" && (!w.latest.Function || strings.HasPrefix(c.Ref, "state"))
}

func (w *stateWait) read(ctx context.Context) error {
	resp, err := w.client.executions.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: w.id})
	if err != nil {
		return err
	}
	w.latest = resp.Execution
	var values map[string]json.RawMessage
	if err := fit(w.latest.GetVariables(), &values); err != nil {
		return err
	}
	if value := values[w.name]; string(value) != "null" {
		w.value = value
	}
	return nil
}
