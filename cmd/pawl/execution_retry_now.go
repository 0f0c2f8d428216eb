package main

import (
	"context"
	"strconv"

	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	pawl "github.com/pawlhq/pawl/sdk"
)

// taskPageSize is the largest page of a task search.
const taskPageSize = 5000

func retryNowOperation() verb {
	return verb{
		name: "retry-now", short: "End the retry delays of running executions",
		long: "Attempts that wait for a retry become ready, and a stalled function runs again. Limits and circuit breakers still apply. " +
			"Start delays and the callback delays of workers continue. A sub-workflow is an execution of its own, so pass its id.",
		example: "  pawl execution retry-now 3f-05c2-a71\n  pawl execution retry-now --task-type send_sms --reason 'the provider is back'\n" +
			"  pawl execution retry-now --query 'workflowType = order AND status = RUNNING'",
		done: "made ready", kind: apiv1.BulkExecutionsRequest_RESET_CALLBACKS, retriesOnly: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.TaskType, "task-type", "", "end only the delays of this task type; without ids or --query, in all executions")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{
				ExecutionId: id, RetriesOnly: true, TaskType: s.TaskType, Reason: s.Reason, RequestId: s.RequestId})
		},
	}
}

// waitingForRetry returns the executions in which a further attempt of a task type has not been dispatched yet.
func waitingForRetry(ctx context.Context, c *pawl.Client, taskType string) (ids []string, err error) {
	req := &apiv1.ListTasksRequest{Query: "status = SCHEDULED AND taskDefName = " + strconv.Quote(taskType), Limit: taskPageSize}
	seen := map[string]bool{}
	for {
		page, err := c.Tasks().List(ctx, req)
		if err != nil {
			return nil, err
		}
		for _, found := range page.Tasks {
			if id := executionOfTask(found.Task.Id); found.Task.Retry > 0 && found.Task.Started == nil && !found.Task.Parked && !seen[id] {
				seen[id], ids = true, append(ids, id)
			}
		}
		if len(ids) > maxSelected {
			return nil, usagef("task-type: more than %d executions wait for a retry; select fewer with --query, or shorten the retry delay of the task type", maxSelected)
		}
		if req.Cursor = page.Next; req.Cursor == "" {
			return ids, nil
		}
	}
}
