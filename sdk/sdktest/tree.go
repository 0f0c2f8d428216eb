package sdktest

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// tasksOf returns an execution with all its tasks.
func (c *Cluster) tasksOf(ctx context.Context, id string) (e *apiv1.Execution, tasks []*apiv1.Task, err error) {
	for serial := uint32(1); serial != 0; {
		page, err := c.Client.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true, FirstSerial: serial, PageBySize: true})
		if err != nil {
			return nil, nil, err
		}
		e, tasks, serial = page.Execution, append(tasks, page.Tasks...), page.NextSerial
	}
	return e, tasks, nil
}

// visitTree calls visit once for root and for each execution that it has reached through children, detached starts and requests.
func (c *Cluster) visitTree(ctx context.Context, root string, visit func(*apiv1.Execution, []*apiv1.Task)) error {
	seen := map[string]bool{"": true}
	for queue := []string{root}; len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] {
			continue
		}
		seen[queue[0]] = true
		e, tasks, err := c.tasksOf(ctx, queue[0])
		if errors.Is(err, pawl.ErrNotFound) {
			continue
		} else if err != nil {
			return err
		}
		visit(e, tasks)
		queue = append(queue, e.RequestTargetId)
		for _, t := range tasks {
			var started struct{ WorkflowID string }
			if t.Kind == "START_WORKFLOW" {
				_ = json.Unmarshal([]byte(t.Output), &started) // A failed start has no id.
			}
			queue = append(queue, t.ChildId, started.WorkflowID)
		}
	}
	return nil
}

// parkedCalls returns the parked calls in the tree of root.
func (c *Cluster) parkedCalls(ctx context.Context, root string) (parked []*apiv1.Task, err error) {
	err = c.visitTree(ctx, root, func(_ *apiv1.Execution, tasks []*apiv1.Task) {
		for _, t := range tasks {
			if t.Parked {
				parked = append(parked, t)
			}
		}
	})
	return parked, err
}

// freeKeys deletes the executions with an idempotency key that root has started. It keeps older ones that root has only joined.
func (c *Cluster) freeKeys(ctx context.Context, root string) error {
	var keyed []string
	first, _ := fsm.ParseExecID(root) // The cluster has issued these ids, which increase over time.
	err := c.visitTree(ctx, root, func(e *apiv1.Execution, _ []*apiv1.Task) {
		if id, _ := fsm.ParseExecID(e.Id); e.Key != "" && id.Compare(first) > 0 {
			keyed = append(keyed, e.Id)
		}
	})
	for _, id := range keyed {
		_, failure := c.Client.Executions().Delete(ctx, &apiv1.DeleteExecutionRequest{ExecutionId: id, Force: true})
		err = errors.Join(err, failure)
	}
	return err
}
