//go:build unix

package conformance_test

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// This file has the driver's operations and assertions for forward-only executions.

// checkRules checks that a function or a method follows the suite's rules, once it has started.
func (r *run) checkRules(e *apiv1.Execution, tasks []*apiv1.Task) {
	r.Helper()
	started := slices.ContainsFunc(tasks, func(t *apiv1.Task) bool { return t.Ref == "$function" })
	if started && e.ForwardOnly != (r.rules == forwardOnly) {
		r.Errorf("execution %s has forward_only=%t, want the %s rules", e.Id, e.ForwardOnly, r.rules)
	}
}

// awaitParked waits until a call waits for an operator.
func (x *execution) awaitParked(ref string) {
	x.r.Helper()
	x.r.until(ref+" to be parked", func() bool {
		if e, _ := x.read(); e.Ended != nil {
			x.r.Fatalf("the execution is %v, want the parked call %s", e.Status, ref)
		}
		return x.task(ref).GetParked()
	})
}

// resolve waits until the cluster offers an action for a call with the name, and then applies the action. The cluster
// offers neither RESULT nor ERROR while an attempt that has timed out may still be running.
func (x *execution) resolve(name string, action apiv1.ResolveCallRequest_Action, result string) {
	x.r.Helper()
	req := &apiv1.ResolveCallRequest{ExecutionId: x.ID, Action: action, Result: result}
	x.r.until("the action "+action.String()+" for "+name, func() bool {
		why, err := x.r.client.Executions().Explain(x.r.ctx, &apiv1.ExplainExecutionRequest{Id: x.ID})
		check(x.r, err)
		for _, reason := range why.Reasons {
			if m := reason.Remedy; m.GetExecutionId() == x.ID && strings.TrimPrefix(m.Name, x.r.prefix) == name && slices.Contains(m.Actions, action) {
				req.Call = m.Call
			}
		}
		return req.Call != ""
	})
	_, err := x.r.client.Executions().Resolve(x.r.ctx, req)
	check(x.r, err)
}

// deliverError passes the last error of a waiting call to its function.
func (x *execution) deliverError(name string) {
	x.r.Helper()
	x.resolve(name, apiv1.ResolveCallRequest_ERROR, "")
}

// attempts counts the attempts of a call that were dispatched. A parked call also has a task that was not.
func (x *execution) attempts(ref string) int {
	x.r.Helper()
	_, tasks := x.read()
	return len(slices.DeleteFunc(tasks, func(t *apiv1.Task) bool { return t.Ref != x.r.prefix+ref || t.Polls == 0 }))
}

// expectKeyConflict checks that a start is refused, because its key was used with another input.
func (r *run) expectKeyConflict(name, input, key string) {
	r.Helper()
	f := pawl.RemoteFunction[any, any](r.prefix + name)
	_, err := f.Start(r.ctx, r.client, json.RawMessage(r.qualify(input)), pawl.WithKey(key), pawl.WithReturnExisting())
	if err == nil || !strings.Contains(err.Error(), keyConflict) {
		r.Errorf("the start of %s has returned %v, want %q", name, err, keyConflict)
	}
}

const keyConflict = "this key was already used with another input"

// expectRefused checks that the forward-only rules refuse an operation, and that the records do not change.
func (x *execution) expectRefused(operation func() error) {
	x.r.Helper()
	before := x.records()
	if err := operation(); !errors.Is(err, pawl.ErrConflict) || !strings.Contains(err.Error(), "forward-only") {
		x.r.Errorf("got %v, want a conflict that names the forward-only rules", err)
	}
	x.r.compare(x.records(), before)
}

// reopen applies a retry, a rerun or a restart to a finished execution, and reports whether the execution runs again.
// A classic execution must accept the operation, and a forward-only execution must refuse it.
func (x *execution) reopen(operation func(context.Context, ...pawl.VerbOption) error, opts ...pawl.VerbOption) bool {
	x.r.Helper()
	if x.r.differs() {
		x.expectRefused(func() error { return operation(x.r.ctx, opts...) })
		return false
	}
	check(x.r, operation(x.r.ctx, opts...))
	return true
}
