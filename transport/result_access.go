package transport

import (
	"context"
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A caller that may start a definition may also wait for the results of its executions. Without
// access.ExecutionRead it receives only their status and output.
//
// A repeated start is checked like a separate wait. Request ids are shared by all callers, and State compares
// only a short hash of the request, so the returned execution may belong to another definition.

// admitWait refuses a caller that may not wait for an execution. It returns the definition to pass to
// gate.requireResult when the wait ends, which is empty if the decision does not depend on it.
func (n *Node) admitWait(ctx context.Context, id fsm.ExecID) (definition string, err error) {
	defer fsm.CatchLost(&err)
	if !n.gate.dependsOnDefinition(ctx) {
		return "", nil
	}
	v, _ := n.gate.Stale()
	if definition = v.StartName(id); definition == "" { // this node may lag, or the execution may be archived
		if v, err = n.gate.Linearizable(ctx); err == nil {
			v, err = v.With(id, n.past(ctx, v))
		}
		if err != nil {
			return "", err
		}
		if definition = v.StartName(id); definition == "" {
			return "", notFound("execution", id.String())
		}
	}
	return definition, n.gate.requireResult(ctx, definition)
}

// admitTaskWait refuses a wait for tasks by a caller that may not read tasks.
func (n *Node) admitTaskWait(ctx context.Context, refs []string) error {
	if len(refs) == 0 {
		return nil
	}
	return n.gate.require(ctx, access.ExecutionRead, "")
}

// visibleResult returns as much of the response to a wait as the caller may see now.
func (n *Node) visibleResult(ctx context.Context, definition string, resp *apiv1.WaitExecutionResponse) (*apiv1.WaitExecutionResponse, error) {
	if err := n.gate.requireResult(ctx, definition); err != nil {
		return nil, err
	}
	if !n.gate.allows(ctx, access.ExecutionRead, "") {
		x := resp.Execution
		resp.Reached, resp.Execution = nil, &apiv1.Execution{
			Id: x.Id, Definition: x.Definition, Version: x.Version, Status: x.Status, Reason: x.Reason,
			Created: x.Created, Updated: x.Updated, Ended: x.Ended, Output: x.Output,
		}
	}
	return resp, nil
}

// withoutSuggestion removes the name of a similar definition from a rejection, unless the caller may list definitions.
func (n *Node) withoutSuggestion(ctx context.Context, err error) error {
	r, ok := errors.AsType[*fsm.Rejection](err)
	if !ok || r.Code != fsm.NoDefinition || n.gate.allows(ctx, access.DefinitionRead, "") {
		return err
	}
	shortened := *r // the state machine's rejection is shared
	shortened.Message, _, _ = strings.Cut(r.Message, "; did you mean ")
	return &shortened
}
