package service

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/advice"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Resolve applies an operator's decision to one call of a forward-only execution.
func (x *executions) Resolve(ctx context.Context, req *apiv1.ResolveCallRequest) (*apiv1.ResolveCallResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err == nil && (req.Action <= 0 || req.Action > apiv1.ResolveCallRequest_ABANDON) {
		err = wire.UnknownValue("action", req.Action.Descriptor())
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body := &fsm.ResolveCall{Exec: id, Ref: req.Call, Action: fsm.Resolution(req.Action), Result: wire.Payload(req.Result), Error: req.Error, Confirmed: req.Confirmed}
	if task, err := fsm.ParseID(req.Call); err == nil && task.Exec == id {
		body.Ref, body.Serial = "", task.Serial
	}
	warning, problem := x.referenceWarning(ctx, body), x.resultWarning(ctx, body) // The command itself may end the round.
	var out fsm.Outcome
	if req.DryRun {
		out, err = x.node.DryRun(ctx, body)
	} else {
		out, err = x.node.Intervene(ctx, req, body)
	}
	if err != nil {
		return nil, err
	}
	return &apiv1.ResolveCallResponse{Position: out.Position.String(), Warning: warning, ResultProblem: problem}, nil
}

// resultWarning returns a warning if a command supplies a result that differs from the declared type.
func (x *executions) resultWarning(ctx context.Context, c *fsm.ResolveCall) string {
	if !json.Valid(c.Result) {
		return ""
	}
	if v, err := x.node.View(ctx, nil); err == nil {
		return v.ResultWarning(c)
	}
	return ""
}

// referenceWarning returns a warning if a command names its call by a reference name that an earlier round may have
// used. State does not keep the names of those rounds.
func (x *executions) referenceWarning(ctx context.Context, c *fsm.ResolveCall) string {
	if c.Ref == "" {
		return ""
	}
	if v, err := x.node.View(ctx, nil); err != nil || !v.HasEarlierRound(c.Exec) {
		return ""
	}
	return advice.Join(fmt.Sprintf("%q selects the call of the current round, but an earlier round may have used that name too; ", c.Ref),
		"to select exactly one call, pass the id that ", advice.To("execution why", c.Exec.String()), " prints").Words
}

// detailWait limits the time for which a lagging follower delays the response to a command that has succeeded.
const detailWait = time.Second

// viewAfter returns the View for the optional details of a response. It reports false if the caller may not read
// executions, or if this node has not reached the position in time.
func (x *executions) viewAfter(ctx context.Context, position string) (fsm.View, bool) {
	if !x.node.Gate.Allows(ctx, access.ExecutionRead, "") {
		return fsm.View{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, detailWait)
	defer cancel()
	v, err := x.node.ViewAt(ctx, "position", position)
	return v, err == nil
}

// skippedCalls explains the calls that the warning of a forward-only retry has counted.
func (x *executions) skippedCalls(ctx context.Context, id fsm.ExecID, r repairResponse) (list []*apiv1.WaitReason) {
	if r.warning == "" || r.plan != nil {
		return nil
	}
	if v, ok := x.viewAfter(ctx, r.position); ok {
		for _, reason := range v.SkippedCalls(id) {
			list = append(list, waitReason(&reason))
		}
	}
	return list
}

func remedyOf(r *fsm.Reason) *apiv1.Remedy {
	x := r.Remedy
	if x == nil {
		return nil
	}
	m := &apiv1.Remedy{
		ExecutionId: r.Task.Exec.String(), Definition: x.Definition, Call: x.Call, Name: x.Name, Retry: x.Retry,
		IdempotencyKey: x.Key, Error: wire.ValidText(string(x.Error)), ResultShape: x.ResultShape,
	}
	if !x.CallID.IsZero() {
		m.CallId = x.CallID.String()
	}
	for _, action := range x.Actions {
		m.Actions = append(m.Actions, apiv1.ResolveCallRequest_Action(action))
	}
	return m
}
