package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newTask(g *globals) *cobra.Command {
	return group("task", "Inspect, poll and complete tasks manually",
		"  pawl task poll --type charge_card\n  pawl task complete TASK --lease 123 --result '{\"paid\":true}'", nil,
		newTaskGet(g), newTaskList(g), newTaskLogs(g), newTaskPoll(g), newTaskComplete(g), newTaskFail(g), newTaskUpdate(g), newTaskParked(g))
}

func newTaskGet(g *globals) *cobra.Command {
	c := &cobra.Command{
		Use: "get TASK", Short: "Show a task attempt", Example: "  pawl task get TASK_ID -o json", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: args[0]})
				if err != nil {
					return err
				}
				if g.answer = res.Task; g.json() {
					return printJSON(cmd, res.Task)
				}
				k := res.Task
				rows := [][]string{
					{"TASK", "REF", "TYPE", "STATUS", "ATTEMPT", "LEASE", "WORKER", "REASON"},
					{k.Id, k.Ref, k.Type, k.Status.String(), attemptNumber(k.Retry), strconv.FormatUint(k.Lease, 10), k.Worker, oneLine(ownReason(k))},
				}
				if err := printFitted(cmd.OutOrStdout(), rows, "TASK", "REASON"); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout())
				printFields(cmd.OutOrStdout(), [][2]string{
					{"execution", k.ExecutionId}, {"child", k.ChildId}, {"scheduled", when(k.Scheduled)}, {"started", when(k.Started)}, {"ended", when(k.Ended)},
					{"reason", ownReason(k)}, {"input", shownPayload(cmd, k.Input)}, {"output", shownPayload(cmd, k.Output)},
					{"checkpoint", shownPayload(cmd, k.Checkpoint)}, {"progressed", when(k.Progressed)},
				})
				fmt.Fprint(cmd.OutOrStdout(), failureStack(k))
				if k.ChangedArguments {
					printFields(cmd.OutOrStdout(), [][2]string{{"warning", changedArgumentsText(k.Ref)}})
				}
				return nil
			})
		},
	}
	c.Flags().Bool("full", false, fullUsage)
	return c
}

func newTaskPoll(g *globals) *cobra.Command {
	req := &apiv1.PollTasksRequest{}
	c := &cobra.Command{
		Use: "poll", Short: "Poll for tasks and lease them",
		Example: "  pawl task poll --type charge_card --count 2 -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(req.Types) == 0 {
				return usagef("type: pass at least one task type with --type")
			}
			// The wait is part of what was asked for, on top of the time of a call.
			g.timeout += max(0, time.Duration(req.TimeoutMillis)*time.Millisecond)
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Poll(ctx, req)
				if err != nil {
					return err
				}
				if g.answer = res; g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "TASK", "LEASE", "TYPE", "REF", "ATTEMPT", "INPUT")
				for _, k := range res.Tasks {
					t.row(k.TaskId, strconv.FormatUint(k.Lease, 10), k.Type, k.Ref, attemptNumber(k.Retry), decrypted(cmd, k.Input))
				}
				return t.flush()
			})
		},
	}
	c.Flags().StringArrayVar(&req.Types, "type", nil, "task type; repeatable")
	c.Flags().StringVar(&req.Domain, "domain", "", "task domain to poll")
	c.Flags().StringVar(&req.Worker, "worker", "cli", "worker name to record on the tasks")
	c.Flags().Int32Var(&req.Count, "count", 1, "maximum number of tasks, up to 100")
	c.Flags().Int32Var(&req.TimeoutMillis, "wait-millis", 5000, "how long to wait for the first task, in milliseconds")
	return withDryRun(c)
}

func newTaskComplete(g *globals) *cobra.Command {
	var lease uint64
	var output, requestID string
	c := &cobra.Command{
		Use: "complete TASK", Short: "Complete a task",
		Long:    "Complete a task. Without --lease, the report is not fenced: it is accepted even\nif a worker holds the task.",
		Example: "  pawl task complete TASK_ID --lease 123 --result '{\"paid\":true}'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "result", output)
			if err != nil {
				return err
			}
			req := &apiv1.CompleteTaskRequest{
				TaskId: args[0], Lease: lease, Output: text, Worker: "cli", RequestId: requestID}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if lease == 0 {
					return updateTask(ctx, g, cmd, c, &apiv1.UpdateTaskRequest{
						TaskId: args[0], Status: apiv1.Task_COMPLETED, Output: text, Worker: "cli", RequestId: requestID})
				}
				res, err := c.Tasks().Complete(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "completed")
			})
		},
	}
	c.Flags().Uint64Var(&lease, "lease", 0, "lease that the poll returned")
	c.Flags().StringVar(&output, "result", "{}", "task output: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&requestID, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func newTaskFail(g *globals) *cobra.Command {
	var lease uint64
	var reason, output, requestID string
	var terminal bool
	c := &cobra.Command{
		Use: "fail TASK", Short: "Fail a task",
		Example: "  pawl task fail TASK_ID --lease 123 --reason 'card refused' --terminal", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := payload(cmd, "result", output)
			if err != nil {
				return err
			}
			req := &apiv1.FailTaskRequest{TaskId: args[0], Lease: lease, Reason: reason,
				Terminal: terminal, Output: text, Worker: "cli", RequestId: requestID}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if lease == 0 {
					return updateTask(ctx, g, cmd, c, &apiv1.UpdateTaskRequest{
						TaskId: args[0], Status: failedStatus(terminal), Output: text, Reason: reason, Worker: "cli", RequestId: requestID})
				}
				res, err := c.Tasks().Fail(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "failed")
			})
		},
	}
	c.Flags().Uint64Var(&lease, "lease", 0, "lease that the poll returned")
	c.Flags().StringVar(&reason, "reason", "", "failure reason")
	c.Flags().BoolVar(&terminal, "terminal", false, "fail permanently, without retries")
	c.Flags().StringVar(&output, "result", "{}", "task output: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&requestID, "request-id", "", requestIDUsage)
	return withDryRun(c)
}

func failedStatus(terminal bool) apiv1.Task_Status {
	if terminal {
		return apiv1.Task_FAILED_WITH_TERMINAL_ERROR
	}
	return apiv1.Task_FAILED
}

func updateTask(ctx context.Context, g *globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.UpdateTaskRequest) error {
	res, err := c.Tasks().Update(ctx, req)
	if err != nil {
		return err
	}
	line := "updated"
	if res.Ignored {
		line = "ignored: the task has already finished"
	} else if res.Kept {
		line = keptText(req.Ref)
	}
	return done(g, cmd, res, line)
}
