package work

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// effectOnWork describes the effect of a request for an execution, a task, a queue or an entity.
func effectOnWork(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.StartExecutionRequest:
		return wouldStart(ctx, c, r)
	case *apiv1.SignalExecutionRequest:
		return wouldSignalOnce(ctx, c, r)
	case *apiv1.PushMessageRequest:
		id, _, err := openWaits(ctx, c, r.ExecutionId, "")
		return "send a message to execution " + r.ExecutionId, cmp.Or(err, cli.WellFormed(&fsm.PushMessage{Exec: id, Message: []byte(r.Body)}))
	case *apiv1.PollTasksRequest:
		return wouldPoll(ctx, c, r)
	case *apiv1.CompleteTaskRequest:
		return wouldReport(ctx, c, r.Lease, &apiv1.UpdateTaskRequest{TaskId: r.TaskId, Status: apiv1.Task_COMPLETED, Output: r.Output})
	case *apiv1.FailTaskRequest:
		return wouldReport(ctx, c, r.Lease, &apiv1.UpdateTaskRequest{TaskId: r.TaskId, Status: failedStatus(r.Terminal), Output: r.Output, Reason: r.Reason})
	case *apiv1.UpdateTaskRequest:
		return wouldReport(ctx, c, 0, r)
	case *apiv1.PauseQueueRequest:
		return wouldSwitchQueue(ctx, c, r.Name, true)
	case *apiv1.ResumeQueueRequest:
		return wouldSwitchQueue(ctx, c, r.Name, false)
	case *apiv1.SetEntityRequest:
		return wouldSetEntity(ctx, c, r)
	case *apiv1.DeleteEntityRequest:
		return wouldDeleteEntity(ctx, c, r)
	}
	return "", cli.NoDryRun(req)
}

func wouldStart(ctx context.Context, c *pawl.Client, r *apiv1.StartExecutionRequest) (string, error) {
	err := cli.WellFormed(&fsm.StartExecution{Name: r.Name, Version: r.Version, Input: []byte(r.Input), Key: r.Key, Correlation: r.Correlation, Priority: r.Priority,
		Delay: fsm.Millis(r.DelayMillis)})
	if err == nil {
		err = checkStartIsSupported(ctx, c, r)
	}
	if err != nil {
		return "", err
	}
	effect := "start a job that runs the step " + r.Name
	if r.Build != "" {
		effect, err = wouldStartOnBuild(ctx, c, r)
	} else if !r.Job {
		var res *apiv1.GetDefinitionResponse
		res, err = c.Definitions().Get(ctx, &apiv1.GetDefinitionRequest{Name: r.Name, Version: r.Version})
		effect = fmt.Sprintf("start an execution of %s version %d", r.Name, res.GetDefinition().GetVersion())
	}
	if r.DelayMillis > 0 {
		effect += " after " + (time.Duration(r.DelayMillis) * time.Millisecond).String()
	}
	if err != nil || r.Key == "" {
		return effect, err
	}
	holder, err := keyHolder(ctx, c, r)
	switch {
	case holder == nil, r.Strategy == apiv1.StartExecutionRequest_FAIL_ON_RUNNING && holder.Status >= apiv1.Execution_COMPLETED:
		return effect, err
	case r.Strategy == apiv1.StartExecutionRequest_RETURN_EXISTING:
		return "start nothing and return execution " + holder.Id + ", which has the key", nil
	}
	refusal := cli.Refusalf("already_exists", "an execution with this execution key exists: %s", holder.Id)
	refusal.ExecutionID = holder.Id
	return "", refusal
}

func wouldStartOnBuild(ctx context.Context, c *pawl.Client, r *apiv1.StartExecutionRequest) (string, error) {
	res, err := c.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: r.Build})
	if err != nil {
		return "", err
	}
	declared := slices.Contains(res.Build.Steps, r.Name)
	if !r.Job {
		declared = slices.ContainsFunc(res.Build.Functions, func(queue string) bool {
			version, ok := strings.CutPrefix(queue, r.Name+".v")
			return ok && strings.Trim(version, "0123456789") == "" && (r.Version == 0 || version == fmt.Sprint(r.Version))
		})
	}
	if !declared {
		return "", cli.Refusalf(string(fsm.Conflict), `build %s does not declare %s in the requested version; see "pawl build list -o json"`, r.Build, r.Name)
	}
	return "start " + r.Name + " on build " + r.Build, nil
}

// openWaits returns the wait reasons of an execution or one of its steps. It rejects a finished execution.
func openWaits(ctx context.Context, c *pawl.Client, execution, ref string) (fsm.ExecID, *apiv1.ExplainExecutionResponse, error) {
	id, err := fsm.ParseExecID(execution)
	if err != nil {
		return id, nil, cli.Refusalf("malformed", "executionId: is not an execution id")
	}
	res, err := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: execution, Ref: ref})
	if res.GetStatus() >= apiv1.Execution_COMPLETED {
		err = cli.Refusalf("conflict", "execution %s has already finished with status %s", execution, res.Status)
	}
	return id, res, err
}

func wouldSignal(ctx context.Context, c *pawl.Client, r *apiv1.SignalExecutionRequest) (string, error) {
	id, res, err := openWaits(ctx, c, r.ExecutionId, "")
	if err = cmp.Or(err, cli.WellFormed(&fsm.Signal{Exec: id, Ref: r.Ref, Output: []byte(r.Output), Reason: r.Reason, Key: r.Key})); err != nil {
		return "", err
	}
	got, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: r.ExecutionId})
	if err != nil {
		return "", err
	}
	if got.Execution.Function {
		return wouldSignalFunction(r, res.Reasons)
	}
	// A signal goes to child executions only if the execution itself has no matching task.
	slices.SortStableFunc(res.Reasons, func(a, b *apiv1.WaitReason) int { return cmp.Compare(min(a.Depth, 1), min(b.Depth, 1)) })
	for _, w := range res.Reasons {
		named := r.Ref == "" || w.Ref == r.Ref || strings.HasPrefix(w.Ref, r.Ref+"__") // in a loop
		if named && (w.Kind == fsm.WhySignal || w.Kind == fsm.WhyTimer) {
			return fmt.Sprintf("end %s (task %s) as %s", w.Ref, w.TaskId, r.Status), nil
		}
	}
	if res.More {
		return "end the first task that waits for the signal, if there is one; too many tasks are open to check them all", nil
	}
	if keepsSignals(ctx, c, r.ExecutionId, r.Ref) {
		return fmt.Sprintf("keep the signal until step %q starts, unless the step has ended, was bypassed or already has a signal", r.Ref), nil
	}
	return "", cli.Refusalf("nothing_waits", "no task of execution %s is waiting for this signal", r.ExecutionId)
}

// wouldReport describes the effect of a task report. The lease is 0 for a report that is not from a worker.
func wouldReport(ctx context.Context, c *pawl.Client, lease uint64, r *apiv1.UpdateTaskRequest) (string, error) {
	task := r.TaskId
	if task == "" {
		_, res, err := openWaits(ctx, c, r.ExecutionId, r.Ref)
		if err != nil && res == nil && r.Status != apiv1.Task_IN_PROGRESS && keepsSignals(ctx, c, r.ExecutionId, r.Ref) {
			return fmt.Sprintf("keep the result until step %q starts, unless the step already has a signal", r.Ref), nil
		}
		if err = cmp.Or(err, checkRef(r.Ref)); err != nil {
			return "", err
		}
		for _, w := range res.Reasons {
			if w.Depth == 0 {
				task = cmp.Or(w.TaskId, task)
			}
		}
	}
	res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: task})
	if err != nil {
		return "", err
	}
	k := res.Task
	id, err := fsm.ParseID(k.Id)
	err = cmp.Or(err, cli.WellFormed(&fsm.UpdateTask{Task: id, Status: fsm.TaskStatus(r.Status), Output: []byte(r.Output), Reason: r.Reason,
		ExtendLease: r.ExtendLease, CallbackSeconds: r.CallbackSeconds}))
	switch ended := k.Status >= apiv1.Task_COMPLETED; {
	case err != nil:
		return "", err
	case ended && (lease == 0 || lease == k.DoneLease):
		return fmt.Sprintf("change nothing: %s is %s", k.Ref, k.Status), nil
	case lease != 0 && (ended || lease != k.Lease):
		return "", cli.Refusalf("stale_lease", "lease: %d does not hold task %s, which is %s", lease, k.Id, k.Status)
	case r.ExtendLease:
		return "reset the response timeout of " + k.Ref, nil
	}
	return fmt.Sprintf("report %s (task %s), which is %s, as %s", k.Ref, k.Id, k.Status, r.Status), nil
}

func checkRef(ref string) error {
	if ref == "" {
		return cli.Refusalf("malformed", "ref: must not be empty")
	}
	return nil
}

func wouldPoll(ctx context.Context, c *pawl.Client, r *apiv1.PollTasksRequest) (string, error) {
	res, err := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
	ready := 0
	for _, q := range res.GetQueues() {
		if !q.Paused && slices.Contains(r.Types, q.Type) && q.Name == strings.TrimPrefix(r.Domain+":"+q.Type, ":") {
			ready += int(q.Ready)
		}
	}
	return fmt.Sprintf("lease up to %s, of %d ready", cli.Count(max(1, int(r.Count)), "task"), ready), err
}

func wouldSwitchQueue(ctx context.Context, c *pawl.Client, name string, pause bool) (string, error) {
	verb, state := "resume", "not paused"
	if pause {
		verb, state = "pause", "paused"
	}
	if fsm.Queue(name) == fsm.AllQueues {
		return verb + " all queues, except those that are paused by name", nil
	}
	res, err := c.Queues().Get(ctx, &apiv1.GetQueueRequest{Name: name})
	if res.GetQueue().GetPaused() == pause {
		return "change nothing: queue " + name + " is " + state, err
	}
	return fmt.Sprintf("%s queue %s, with %s ready", verb, name, cli.Count(int(res.GetQueue().GetReady()), "task")), err
}
