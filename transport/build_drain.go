package transport

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// defaultReplaySeconds allows for the cold start of a serverless worker, and for a long history.
const defaultReplaySeconds = 30

// ListExecutions returns a page of the open executions that need a build.
func (b *builds) ListExecutions(ctx context.Context, req *apiv1.ListBuildExecutionsRequest) (*apiv1.ListBuildExecutionsResponse, error) {
	v, err := b.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	var after fsm.ExecID
	if req.After != "" {
		if after, err = execID("after", req.After); err != nil {
			return nil, readError(err)
		}
	}
	if _, rej := v.Build(req.Name); rej != nil {
		return nil, readError(rej)
	}
	res := &apiv1.ListBuildExecutionsResponse{}
	for id := range v.BuildExecutions(req.Name, after) {
		res.Executions = append(res.Executions, drainItem(v, id, req.Name))
		if len(res.Executions) == fsm.MaxBulk {
			res.Next = id.String()
			break
		}
	}
	return res, nil
}

func drainItem(v fsm.View, id fsm.ExecID, build string) *apiv1.DrainItem {
	definition, parent := v.DrainSubject(id, build)
	item := &apiv1.DrainItem{ExecutionId: id.String(), Definition: validText(definition)}
	if !parent.IsZero() {
		item.ParentId = parent.String()
	}
	return item
}

// Replay checks whether an execution can move to the target build. It does not change the execution.
func (b *builds) Replay(ctx context.Context, req *apiv1.ReplayOnBuildRequest) (*apiv1.ReplayOnBuildResponse, error) {
	id, err := execID("executionId", req.ExecutionId)
	if err != nil {
		return nil, changeError(err)
	}
	start := &fsm.StartReplay{Exec: id, Build: req.Target, Seconds: cmp.Or(req.TimeoutSeconds, defaultReplaySeconds)}
	if err := validateBody(start); err != nil {
		return nil, changeError(err)
	}
	v, err := b.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	if rej := v.CheckDrainTarget(req.Target); rej != nil {
		return nil, changeError(rej)
	}
	check := v.CheckDrain(id, req.Target)
	item := drainItem(v, id, req.Target)
	item.Status = apiv1.DrainItem_MOVABLE
	switch {
	case check.Active:
		item.Status, item.Reason = apiv1.DrainItem_ACTIVE, "the execution is running"
	case check.Rejection != nil:
		item.Status, item.Reason = apiv1.DrainItem_REFUSED, check.Rejection.Message
	case check.NeedsReplay:
		if item.Status, item.Reason, err = b.replay(ctx, start, check.Digest); err != nil {
			return nil, changeError(b.s.noted(err))
		}
	}
	if item.Status == apiv1.DrainItem_MOVABLE {
		item.Digest = check.Digest
	}
	item.Reason = validText(truncate(strings.TrimPrefix(item.Reason, fsm.MoveRefusal(id)), fsm.MaxReason))
	return &apiv1.ReplayOnBuildResponse{Item: item}, nil
}

// replay runs a replay job. Its result is valid only if the execution still has the digest afterwards.
func (b *builds) replay(ctx context.Context, start *fsm.StartReplay, digest string) (_ apiv1.DrainItem_Status, reason string, _ error) {
	const changed = "the execution changed during the replay"
	out, err := b.s.propose(ctx, byConnect, proposal{body: start})
	if err != nil || out.Result.Ignored {
		return apiv1.DrainItem_ACTIVE, changed, err
	}
	wait, cancel := context.WithTimeout(ctx, time.Duration(start.Seconds)*time.Second)
	defer cancel()
	job, at, err := b.s.Ended(wait, out.Result.Exec)
	if err != nil && Describe(err).Code != fsm.NotFound { // A node that lags can miss the job.
		return 0, "", err
	}
	v, err := b.s.waiters.viewAt(ctx, max(at.Index, out.Position.Index))
	var result struct{ Difference *string }
	switch {
	case err != nil:
		return 0, "", err
	case b.s.isDraining():
		return 0, "", errDraining
	case v.CheckDrain(start.Exec, start.Build).Digest != digest:
		return apiv1.DrainItem_ACTIVE, changed, nil
	case job.Status == fsm.Failed:
		return apiv1.DrainItem_UNCHECKED, "the replay failed: " + v.ReplayFailure(job.ID), nil
	case job.Status != fsm.Completed, json.Unmarshal(job.Output, &result) != nil, result.Difference == nil:
		return apiv1.DrainItem_UNCHECKED, fmt.Sprintf("no worker finished the replay within %ds", start.Seconds), nil
	case *result.Difference != "":
		return apiv1.DrainItem_DIFFERENT, *result.Difference, nil
	}
	return apiv1.DrainItem_MOVABLE, "", nil
}
