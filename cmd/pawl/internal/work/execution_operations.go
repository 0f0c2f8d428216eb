package work

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	"github.com/pawlhq/pawl/sdk"
)

// newVerbs makes the commands that steer executions.
func newVerbs(g *cli.Globals) []*cobra.Command {
	var out []*cobra.Command
	for _, v := range slices.Concat(verbsOfFlow(), []verb{cancelOperation(), retryNowOperation()}, verbsOfSteps(), verbsOfEnded()) {
		out = append(out, v.command(g))
	}
	return append(out, newCompensate(g))
}

// verbsOfFlow hold executions, let them go on or end them.
func verbsOfFlow() []verb {
	return []verb{{
		name: "pause", short: "Pause executions", long: "No new tasks are scheduled. Running tasks may finish.",
		example: "  pawl execution pause 3f-05c2-a71\n  pawl execution pause --query 'workflowType = order AND status = RUNNING'",
		done:    "paused", kind: apiv1.BulkExecutionsRequest_PAUSE,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Pause(ctx, &apiv1.PauseExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "resume", short: "Resume paused executions", example: "  pawl execution resume 3f-05c2-a71",
		done: "resumed", kind: apiv1.BulkExecutionsRequest_RESUME,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Resume(ctx, &apiv1.ResumeExecutionRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "decide", short: "Re-evaluate executions and schedule any due tasks", long: "Pawl does this automatically; the command exists for compatibility with Conductor.",
		example: "  pawl execution decide 3f-05c2-a71",
		done:    "decided", kind: apiv1.BulkExecutionsRequest_DECIDE, traceless: true,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Decide(ctx, &apiv1.DecideExecutionRequest{ExecutionId: id, RequestId: s.RequestId})
		},
	}, {
		name: "terminate", short: "Terminate executions and their sub-workflows",
		long:    `Compensations do not run; "pawl execution cancel" runs them.`,
		example: "  pawl execution terminate 3f-05c2-a71 --reason 'ordered twice'\n  pawl execution terminate --query 'correlationId = batch7' --dry-run",
		done:    "terminated", kind: apiv1.BulkExecutionsRequest_TERMINATE, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.TriggerFailureWorkflow, "failure-workflow", false, "also start the definition's failure workflow")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Terminate(ctx, &apiv1.TerminateExecutionRequest{ExecutionId: id, Reason: s.Reason, TriggerFailureWorkflow: s.TriggerFailureWorkflow, RequestId: s.RequestId})
		},
	}}
}

// verbsOfSteps change what executions that have not ended do.
func verbsOfSteps() []verb {
	return []verb{{
		name: "skip", short: "Skip a step that has not started yet",
		example: "  pawl execution skip 3f-05c2-a71 --ref send_invoice --result '{\"sent\":false}'",
		done:    "skipped", kind: apiv1.BulkExecutionsRequest_SKIP,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.Ref, "ref", "", "reference name of the step to skip")
			inputFlag(f, s, "input to record for the skipped task")
			f.StringVar(&s.Output, "result", "", "output to record for the skipped task: a JSON object, @FILE, or - for standard input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Skip(ctx, &apiv1.SkipExecutionRequest{ExecutionId: id, Ref: s.Ref, Input: s.Input, Output: s.Output, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "jump", short: "Jump ahead to a later step",
		long:    "Open tasks are canceled, and the steps in between are skipped.",
		example: "  pawl execution jump 3f-05c2-a71 --ref ship --input '{\"express\":true}'",
		done:    "moved", kind: apiv1.BulkExecutionsRequest_JUMP,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.Ref, "ref", "", "reference name of the target step, which must be a top-level step")
			inputFlag(f, s, "input that replaces the step's defined input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Jump(ctx, &apiv1.JumpExecutionRequest{ExecutionId: id, Ref: s.Ref, Input: s.Input, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "upgrade", short: "Upgrade running executions to another version or build",
		long: "Finished steps are kept. New steps before the current one are skipped, and new steps after it run. If a step cannot be migrated, the execution is unchanged and the error names the step.",
		example: "  pawl execution upgrade 3f-05c2-a71 --dry-run\n" +
			"  pawl execution upgrade --query 'workflowType = order AND status = RUNNING' --result '{\"check\":{\"ok\":true}}'",
		done: "upgraded", kind: apiv1.BulkExecutionsRequest_UPGRADE, tries: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.Int32Var(&s.Version, "version", 0, "target version; the default is the latest, or the execution's own version with --build")
			f.StringVar(&s.Output, "result", "", "outputs of the skipped steps by reference name: a JSON object, @FILE, or - for standard input")
			inputFlag(f, s, "new execution input")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Upgrade(ctx, &apiv1.UpgradeExecutionRequest{ExecutionId: id, Version: s.Version, Output: s.Output, Input: s.Input,
				DryRun: s.DryRun, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation})
		},
	}, {
		name: "set-variables", short: "Set variables of running executions",
		example: "  pawl execution set-variables 3f-05c2-a71 --input '{\"express\":true}'",
		done:    "changed", kind: apiv1.BulkExecutionsRequest_SET_VARIABLES,
		flags: func(f *pflag.FlagSet, s *steering) {
			inputFlag(f, s, "variables to set, each replacing the variable with the same name")
			f.BoolVar(&s.Append, "append", false, "append to list variables instead of replacing them")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.SetVariables(ctx, &apiv1.SetExecutionVariablesRequest{ExecutionId: id, Variables: s.Input, Append: s.Append, Reason: s.Reason, RequestId: s.RequestId})
		},
	}, {
		name: "reset-callbacks", short: "End all delays: start, retry and worker-requested",
		long:    `This ends start delays, retry delays and the callback delays that workers have asked for. It also begins an execution that was started with a delay. "pawl execution retry-now" ends only retry delays.`,
		example: "  pawl execution reset-callbacks 3f-05c2-a71",
		done:    "reset", kind: apiv1.BulkExecutionsRequest_RESET_CALLBACKS,
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: id, Reason: s.Reason, RequestId: s.RequestId})
		},
	}}
}

// verbsOfEnded run executions again, or remove them.
func verbsOfEnded() []verb {
	return []verb{{
		name: "restart", short: "Restart finished executions from the first step", long: "The input is kept, and variables are reset to the definition's values.",
		example: "  pawl execution restart 3f-05c2-a71 --latest",
		done:    "restarted", kind: apiv1.BulkExecutionsRequest_RESTART,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.Latest, "latest", false, "use the latest definition version instead of the execution's version")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Restart(ctx, &apiv1.RestartExecutionRequest{ExecutionId: id, Latest: s.Latest, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DryRun: s.DryRun})
		},
	}, {
		name: "retry", short: "Retry the stuck or failed steps of executions",
		long: "Completed calls are kept. A forward-only execution must be open: its stuck work and that of its children continues with the same " +
			`idempotency keys, without a plan or a confirmation. Calls that need "pawl execution resolve" are skipped and listed. ` +
			`Any other execution must be finished; while it runs, use "pawl execution retry-now". --call and --step also retry failures that a classic function has caught.`,
		example: "  pawl execution retry 3f-05c2-a71 --reason 'the bank is back'\n  pawl execution retry 3f-05c2-a71 --step pay --dry-run\n  pawl execution retry --query 'stalledAt = ship'\n  pawl execution retry --query 'status = FAILED AND workflowType = order'",
		done:    "retried", kind: apiv1.BulkExecutionsRequest_RETRY,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.ResumeSubworkflows, "resume-children", false, "resume failed sub-workflows instead of starting new ones")
			f.StringArrayVar(&s.calls, "call", nil, "also retry the function's failed call with this reference name; repeatable")
			f.StringArrayVar(&s.Steps, "step", nil, "also retry all failed calls of this step of a function; repeatable")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Retry(ctx, &apiv1.RetryExecutionRequest{ExecutionId: id, ResumeSubworkflows: s.ResumeSubworkflows, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DryRun: s.DryRun, Calls: s.calls, Steps: s.Steps})
		},
	}, {
		name: "rerun", short: "Rerun finished executions from a task or from the first step",
		long:    "Tasks after the chosen task are discarded; completed tasks in parallel branches are kept. The task may belong to a sub-workflow. In a function, the chosen call and the calls that depend on its result are discarded; other batch items usually keep their results unless you add --all-later. With --result, the function's step, task or signal wait completes with that result and does not run again. This is refused if a compensation may have undone the call.",
		example: "  pawl execution rerun 3f-05c2-a71 --from charge --task-input '{\"n\":2}'\n  pawl execution rerun 3f-05c2-a71 --from score --result '{\"risk\":0}'",
		done:    "reran", kind: apiv1.BulkExecutionsRequest_RERUN, tries: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.StringVar(&s.task, "from", "", "id or reference name of the task to rerun from; the default is the first step")
			f.StringVar(&s.taskInput, "task-input", "", "new input for that task: a JSON object, @FILE, or - for standard input")
			f.StringVar(&s.Output, "result", "", `result for that call of a function: a JSON object, @FILE, or - for standard input; write other values as {"result": VALUE}`)
			inputFlag(f, s, "new execution input")
			f.StringVar(&s.Correlation, "correlation", "", "new correlation id")
			f.BoolVar(&s.discardMessages, "discard-messages", false, "discard the signals and requests that the discarded calls have received, instead of delivering them again")
			f.BoolVar(&s.allLater, "all-later", false, "repeat every call that a function made after the result of --from, including those of other batch items and branches")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			task, err := resolveTask(ctx, x, id, s.task)
			if err != nil {
				return nil, err
			}
			return x.Rerun(ctx, &apiv1.RerunExecutionRequest{ExecutionId: id, TaskId: task, TaskInput: s.taskInput, Result: s.Output,
				WorkflowInput: s.Input, Correlation: s.Correlation, DryRun: s.DryRun, Reason: s.Reason, RequestId: s.RequestId,
				Build: s.Build, Confirm: s.digest, RequireConfirmation: s.RequireConfirmation, DiscardMessages: s.discardMessages, AllLater: s.allLater})
		},
	}, {
		name: "delete", short: "Delete finished executions and their tasks",
		long: "After the deletion of a forward-only function's keyed child, the next call with that key does the work again. " +
			"If such a child has completed or may have left effects, the command asks in a terminal, and a script gets a warning.",
		example: "  pawl execution delete 3f-05c2-a71\n  pawl execution delete 3f-05c2-a71 --tree --dry-run",
		done:    "deleted", kind: apiv1.BulkExecutionsRequest_DELETE, traceless: true, oldest: true,
		flags: func(f *pflag.FlagSet, s *steering) {
			f.BoolVar(&s.Force, "force", false, "also delete running executions, by terminating them first")
			f.BoolVarP(&s.yes, "yes", "y", false, "do not ask, and behave as in a script")
			f.BoolVar(&s.tree, "tree", false, "also delete the sub-workflows of every attempt, recursively; stops at the first tree that is rejected")
		},
		one: func(ctx context.Context, x apiv1client.ExecutionServiceClient, id string, s *steering) (proto.Message, error) {
			return x.Delete(ctx, &apiv1.DeleteExecutionRequest{ExecutionId: id, Force: s.Force, RequestId: s.RequestId})
		},
	}}
}

func inputFlag(f *pflag.FlagSet, s *steering, usage string) {
	f.StringVarP(&s.Input, "input", "i", "", usage+": a JSON object, @FILE, or - for standard input")
}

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

// deleteTrees implements "execution delete --tree". It stops at the first tree that is refused.
func deleteTrees(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, roots *selection, review reviewer, s *steering) error {
	total := &apiv1.DeleteExecutionTreeResponse{}
	seen := map[string]bool{}
	deleteTree := func(ctx context.Context, root string) error {
		req := &apiv1.DeleteExecutionTreeRequest{ExecutionId: root, Force: s.Force, DryRun: s.DryRun, RequestId: s.RequestId}
		if !s.single {
			req.RequestId = requestIDFor(s.RequestId, root)
		}
		res, err := c.Executions().DeleteTree(ctx, req)
		if err != nil {
			return err
		}
		total.Deleted, total.Position = total.Deleted+res.Deleted, res.Position
		for _, id := range res.ExecutionIds {
			if seen[id] {
				total.Deleted-- // A dry run has already counted this subtree.
				continue
			}
			seen[id], total.ExecutionIds = true, append(total.ExecutionIds, id)
		}
		return nil
	}
	bar := newProgressBar(g, cmd, roots)
	stop := bar.start(ctx)
	defer stop()
	for done := 0; !roots.exhausted; {
		page, err := roots.next(ctx, g)
		if err == nil {
			err = review.inspect(ctx, page)
		}
		if bar.clear(); err == nil {
			_, err = review.confirm(page)
		}
		if err != nil {
			return explainStoppedTrees(err, "the next page", total, s)
		}
		for _, root := range idsOf(page) {
			bar.draw("", done)
			if done++; seen[root] {
				continue // An earlier tree contained it.
			}
			err := g.WithTimeout(ctx, func(ctx context.Context) error { return deleteTree(ctx, root) })
			if err != nil && (s.query == "" || !errors.Is(err, pawl.ErrNotFound)) { // It may have been deleted since the query selected it.
				return explainStoppedTrees(err, root, total, s)
			}
		}
	}
	bar.clear()
	return cli.PrintResult(g, cmd, total, describeDeletedTrees(total, s.DryRun))
}

// explainStoppedTrees adds the number of deleted executions to an error.
func explainStoppedTrees(err error, at string, total *apiv1.DeleteExecutionTreeResponse, s *steering) error {
	if total.Deleted == 0 || s.DryRun {
		return err
	}
	if errors.Is(err, errDeclined) { // Its message says that nothing was changed.
		return &cli.CodedError{Code: cli.ExitFailed, Err: fmt.Errorf("stopped after deleting %s", cli.Count(int(total.Deleted), "execution"))}
	}
	return &cli.CodedError{Code: cli.ExitCode(err), Err: fmt.Errorf("stopped at %s after deleting %s: %w", at, cli.Count(int(total.Deleted), "execution"), err)}
}

func describeDeletedTrees(res *apiv1.DeleteExecutionTreeResponse, dryRun bool) string {
	text := []byte("deleted ")
	if dryRun {
		text = []byte("would delete ")
	}
	text = append(text, cli.Count(int(res.Deleted), "execution")...)
	for _, id := range res.ExecutionIds {
		text = fmt.Appendf(text, "\n  %s", id)
	}
	if more := int(res.Deleted) - len(res.ExecutionIds); more > 0 {
		text = fmt.Appendf(text, "\n  and %d more", more)
	}
	return string(text)
}
