package service

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// MaxRefs bounds the tasks that one call waits for.
const MaxRefs = 100

// StartAndWait starts an execution and waits for its end, or for one of its tasks.
func (x *executions) StartAndWait(ctx context.Context, req *apiv1.StartAndWaitRequest) (*apiv1.StartAndWaitResponse, error) {
	if req.Start == nil {
		return nil, wire.ChangeError(wire.BadField("start", "required"))
	}
	if req.Start.RequestId != "" {
		return nil, wire.ChangeError(wire.BadField("start.requestId", "must be empty; set the top-level requestId instead"))
	}
	wait := &apiv1.WaitExecutionRequest{TimeoutMillis: req.TimeoutMillis, UntilRefs: req.UntilRefs}
	refs, err := checkWait(wait)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	body, err := wire.StartBody(req.Start)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := x.node.CheckInline(ctx, body); err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := x.node.AdmitTaskWait(ctx, refs); err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := x.node.ChangeFor(ctx, req.RequestId, gate.Proposal{Body: body, Trace: traceOfStart(req.Start)})
	if err != nil {
		return nil, err
	}
	definition := gate.StartedDefinition(body)
	if out.Result.Repeated { // see node/result_access.go
		definition, err = x.node.AdmitWait(ctx, out.Result.Exec)
	}
	var resp *apiv1.WaitExecutionResponse
	if err == nil {
		resp, err = x.wait(ctx, out.Result.Exec, definition, wait.TimeoutMillis, refs)
	}
	if err != nil { // the start is done: say so, whatever keeps the end from being seen
		resp = &apiv1.WaitExecutionResponse{Position: out.Position.String()}
	}
	return &apiv1.StartAndWaitResponse{
		ExecutionId: out.Result.Exec.String(), Existing: out.Result.Repeated, DifferentInput: out.Result.Mismatch != 0,
		Ended: resp.Ended, Execution: resp.Execution, Reached: resp.Reached, Position: resp.Position,
		Warnings: startWarnings(ctx, x.node, body, out.Result),
	}, nil
}

// checkWait reads what a wait is for.
func checkWait(req *apiv1.WaitExecutionRequest) ([]string, error) {
	if req.TimeoutMillis < 0 || int64(req.TimeoutMillis) > wire.MaxWait.Milliseconds() {
		return nil, wire.BadField("timeoutMillis", "must be from 0 to 60000")
	}
	if len(req.UntilRefs) > MaxRefs {
		return nil, wire.BadField("untilRefs", "at most 100 names")
	}
	var refs []string
	for _, ref := range req.UntilRefs {
		if ref = strings.TrimSpace(ref); ref == "" {
			return nil, wire.BadField("untilRefs", "a name is empty")
		}
		refs = append(refs, ref)
	}
	return refs, nil
}

// Wait answers when the execution has ended, one of the named tasks has, or the time is
// up.
func (x *executions) Wait(ctx context.Context, req *apiv1.WaitExecutionRequest) (*apiv1.WaitExecutionResponse, error) {
	id, err := wire.ParseExecID("executionId", req.ExecutionId)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	refs, err := checkWait(req)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	if req.AtLeast != "" {
		if _, err := x.node.ViewAt(ctx, "atLeast", req.AtLeast); err != nil {
			return nil, err
		}
	}
	if err := x.node.AdmitTaskWait(ctx, refs); err != nil {
		return nil, wire.ReadError(err)
	}
	definition, err := x.node.AdmitWait(ctx, id)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	resp, err := x.wait(ctx, id, definition, req.TimeoutMillis, refs)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	return resp, nil
}

// wait waits for as long as the caller may, and returns the part of the result that the caller may see.
func (x *executions) wait(ctx context.Context, id fsm.ExecID, definition string, millis int32, refs []string) (*apiv1.WaitExecutionResponse, error) {
	waiting, stop := x.node.Gate.Follow(ctx)
	defer stop()
	resp, err := x.awaitResult(waiting, id, millis, refs)
	if err != nil {
		return nil, cmp.Or(gate.RequestOf(ctx).Revocation(), err)
	}
	return x.node.VisibleResult(ctx, definition, resp)
}

func (x *executions) awaitResult(ctx context.Context, id fsm.ExecID, millis int32, refs []string) (*apiv1.WaitExecutionResponse, error) {
	wire.ReleaseBody(ctx)
	if millis == 0 {
		millis = defaultWaitMillis
	}
	ctx, cancel := context.WithTimeout(ctx, wire.PollTimeout(ctx, millis))
	defer cancel()
	var task *apiv1.Task
	if len(refs) > 0 {
		v, t, err := reached(ctx, x.node, id, refs)
		if err != nil {
			return nil, err
		}
		if t != nil {
			info, _ := v.Execution(id)
			task = wire.Task(t)
			return &apiv1.WaitExecutionResponse{
				Ended: info.Status.Terminal(), Execution: execution(x.node, &info), Reached: task, Position: wire.Position(v).String(),
			}, nil
		}
	}
	info, at, err := x.node.Ended(ctx, id)
	if err == nil {
		err = info.OutputError()
	}
	if err != nil {
		return nil, err
	}
	resp := &apiv1.WaitExecutionResponse{Ended: info.Status.Terminal(), Execution: execution(x.node, &info), Position: at.String()}
	if !resp.Ended {
		v, _ := x.node.Gate.Stale(ctx)
		resp.Execution.BlockingStall = wire.ValidText(v.BlockingStall(id))
	}
	return resp, nil
}

// reached waits until a task of one of these reference names has ended and is not tried
// again, and gives it with the view that shows it; none when the execution has ended
// before, or the time is up.
func reached(ctx context.Context, n *node.Node, id fsm.ExecID, refs []string) (fsm.View, *fsm.TaskInfo, error) {
	w, v, err := n.Watch(ctx, id)
	if err != nil {
		return v, nil, err
	}
	defer n.Waiters.Watchers.Remove(w)
	for {
		if t := endedFirst(v, id, refs); t != nil {
			return v, t, nil
		}
		if info, ok := v.Execution(id); !ok || info.Status.Terminal() {
			return v, nil, nil // Ended tells
		}
		index, ok := untilChange(ctx, n, w, refs)
		if !ok {
			return v, nil, nil
		}
		if v, err = n.Waiters.ViewAt(ctx, max(index, v.Index())); err != nil {
			return v, nil, nil //nolint:nilerr // the time is up
		}
	}
}

// untilChange waits for a change that may be what is waited for, and gives its index; 0
// when any may be.
func untilChange(ctx context.Context, n *node.Node, w *node.Watcher, refs []string) (index uint64, ok bool) {
	adrift := n.Deps.Cluster.Adrift()
	for {
		select {
		case <-w.Wake:
		case <-ctx.Done():
			return 0, false
		case <-n.Draining:
			return 0, false
		case <-adrift:
			return 0, false
		}
		changes, lapped := w.Take()
		for _, c := range changes {
			if lapped || c.Serial == 0 && c.Status.Terminal() || c.Serial != 0 && c.Task.Terminal() && names(refs, c.Ref) {
				return changes[len(changes)-1].Index, true
			}
		}
		if lapped {
			return 0, true
		}
	}
}

// endedFirst is the task of these names that has ended first, retries left aside.
func endedFirst(v fsm.View, id fsm.ExecID, refs []string) (first *fsm.TaskInfo) {
	for t := range v.Tasks(id, 1) {
		if t.Status.Terminal() && !t.Retried && names(refs, t.Ref) && (first == nil || t.Ended < first.Ended) {
			first = &t
		}
	}
	return first
}

// names reports whether a reference name is among refs, with or without the suffix of an
// iteration.
func names(refs []string, ref string) bool {
	plain, suffix, found := ref, "", false
	if i := strings.LastIndex(ref, "__"); i > 0 {
		plain, suffix, found = ref[:i], ref[i+2:], true
	}
	return slices.Contains(refs, ref) || found && suffix != "" && strings.Trim(suffix, "0123456789") == "" && slices.Contains(refs, plain)
}
