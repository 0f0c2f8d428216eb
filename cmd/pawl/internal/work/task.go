package work

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewTask returns the command "pawl task".
func NewTask(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("task", "Inspect, poll and complete tasks manually",
		"  pawl task poll --type charge_card\n  pawl task complete TASK --lease 123 --result '{\"paid\":true}'", nil,
		newTaskGet(g), newTaskList(g), newTaskLogs(g), newTaskPoll(g), newTaskComplete(g), newTaskFail(g), newTaskUpdate(g), newTaskParked(g))
}

func newTaskGet(g *cli.Globals) *cobra.Command {
	c := &cobra.Command{
		Use: "get TASK", Short: "Show a task attempt", Example: "  pawl task get TASK_ID -o json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: args[0]})
				if err != nil {
					return err
				}
				if g.Answer = res.Task; g.JSON() {
					return cli.PrintJSON(cmd, res.Task)
				}
				k := res.Task
				rows := [][]string{
					{"TASK", "REF", "TYPE", "STATUS", "ATTEMPT", "LEASE", "WORKER", "REASON"},
					{k.Id, k.Ref, k.Type, k.Status.String(), AttemptNumber(k.Retry), strconv.FormatUint(k.Lease, 10), k.Worker, cli.OneLine(ownReason(k))},
				}
				if err := cli.PrintFitted(cmd.OutOrStdout(), rows, "TASK", "REASON"); err != nil {
					return err
				}
				fmt.Fprintln(cmd.OutOrStdout())
				cli.PrintFields(cmd.OutOrStdout(), [][2]string{
					{"execution", k.ExecutionId}, {"child", k.ChildId}, {"scheduled", cli.TimeText(k.Scheduled)}, {"started", cli.TimeText(k.Started)}, {"ended", cli.TimeText(k.Ended)},
					{"reason", ownReason(k)}, {"input", shownPayload(cmd, k.Input)}, {"output", shownPayload(cmd, k.Output)},
					{"checkpoint", shownPayload(cmd, k.Checkpoint)}, {"progressed", cli.TimeText(k.Progressed)},
				})
				fmt.Fprint(cmd.OutOrStdout(), failureStack(k))
				if k.ChangedArguments {
					cli.PrintFields(cmd.OutOrStdout(), [][2]string{{"warning", changedArgumentsText(k.Ref)}})
				}
				return nil
			})
		},
	}
	c.Flags().Bool("full", false, fullUsage)
	return c
}

func newTaskPoll(g *cli.Globals) *cobra.Command {
	req := &apiv1.PollTasksRequest{}
	c := &cobra.Command{
		Use: "poll", Short: "Poll for tasks and lease them",
		Example: "  pawl task poll --type charge_card --count 2 -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(req.Types) == 0 {
				return cli.Usagef("type: pass at least one task type with --type")
			}
			// The wait is part of what was asked for, on top of the time of a call.
			g.Timeout += max(0, time.Duration(req.TimeoutMillis)*time.Millisecond)
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Poll(ctx, req)
				if err != nil {
					return err
				}
				if g.Answer = res; g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "TASK", "LEASE", "TYPE", "REF", "ATTEMPT", "INPUT")
				for _, k := range res.Tasks {
					t.Row(k.TaskId, strconv.FormatUint(k.Lease, 10), k.Type, k.Ref, AttemptNumber(k.Retry), cli.Decrypted(cmd, k.Input))
				}
				return t.Flush()
			})
		},
	}
	c.Flags().StringArrayVar(&req.Types, "type", nil, "task type; repeatable")
	c.Flags().StringVar(&req.Domain, "domain", "", "task domain to poll")
	c.Flags().StringVar(&req.Worker, "worker", "cli", "worker name to record on the tasks")
	c.Flags().Int32Var(&req.Count, "count", 1, "maximum number of tasks, up to 100")
	c.Flags().Int32Var(&req.TimeoutMillis, "wait-millis", 5000, "how long to wait for the first task, in milliseconds")
	return cli.WithDryRun(c)
}

func newTaskComplete(g *cli.Globals) *cobra.Command {
	var lease uint64
	var output, requestID string
	c := &cobra.Command{
		Use: "complete TASK", Short: "Complete a task",
		Long:    "Complete a task. Without --lease, the report is not fenced: it is accepted even\nif a worker holds the task.",
		Example: "  pawl task complete TASK_ID --lease 123 --result '{\"paid\":true}'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := cli.ReadPayload(cmd, "result", output)
			if err != nil {
				return err
			}
			req := &apiv1.CompleteTaskRequest{
				TaskId: args[0], Lease: lease, Output: text, Worker: "cli", RequestId: requestID}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if lease == 0 {
					return updateTask(ctx, g, cmd, c, &apiv1.UpdateTaskRequest{
						TaskId: args[0], Status: apiv1.Task_COMPLETED, Output: text, Worker: "cli", RequestId: requestID})
				}
				res, err := c.Tasks().Complete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "completed")
			})
		},
	}
	c.Flags().Uint64Var(&lease, "lease", 0, "lease that the poll returned")
	c.Flags().StringVar(&output, "result", "{}", "task output: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&requestID, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func newTaskFail(g *cli.Globals) *cobra.Command {
	var lease uint64
	var reason, output, requestID string
	var terminal bool
	c := &cobra.Command{
		Use: "fail TASK", Short: "Fail a task",
		Example: "  pawl task fail TASK_ID --lease 123 --reason 'card refused' --terminal", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := cli.ReadPayload(cmd, "result", output)
			if err != nil {
				return err
			}
			req := &apiv1.FailTaskRequest{TaskId: args[0], Lease: lease, Reason: reason,
				Terminal: terminal, Output: text, Worker: "cli", RequestId: requestID}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				if lease == 0 {
					return updateTask(ctx, g, cmd, c, &apiv1.UpdateTaskRequest{
						TaskId: args[0], Status: failedStatus(terminal), Output: text, Reason: reason, Worker: "cli", RequestId: requestID})
				}
				res, err := c.Tasks().Fail(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "failed")
			})
		},
	}
	c.Flags().Uint64Var(&lease, "lease", 0, "lease that the poll returned")
	c.Flags().StringVar(&reason, "reason", "", "failure reason")
	c.Flags().BoolVar(&terminal, "terminal", false, "fail permanently, without retries")
	c.Flags().StringVar(&output, "result", "{}", "task output: a JSON object, @FILE, or - for standard input")
	c.Flags().StringVar(&requestID, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func failedStatus(terminal bool) apiv1.Task_Status {
	if terminal {
		return apiv1.Task_FAILED_WITH_TERMINAL_ERROR
	}
	return apiv1.Task_FAILED
}

func updateTask(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.UpdateTaskRequest) error {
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
	return cli.PrintResult(g, cmd, res, line)
}

func newTaskLogs(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "logs TASK", Short: "Show the logs of a task attempt",
		Long:    "Show the logs of a task attempt. The newest 1,000 lines are printed, oldest\nfirst.",
		Example: "  pawl task logs TASK_ID", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Logs(ctx, &apiv1.TaskLogsRequest{TaskId: args[0]})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				if len(res.Lines) == 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), "the task has no logs")
				}
				for _, l := range res.Lines {
					at := cli.TimeText(l.Time) + "  "
					fmt.Fprintln(cmd.OutOrStdout(), at+cli.Indent(len(at), strings.TrimRight(l.Text, "\r\n")))
				}
				return nil
			})
		},
	}
}

func newTaskList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListTasksRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List and search task attempts", Aliases: []string{"ls"},
		Example: "  pawl task list --query 'taskType = charge_card AND status = FAILED' --sort endTime:DESC", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().List(ctx, req)
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"TASK", "DEFINITION", "REF", "TYPE", "STATUS", "ATTEMPT", "SCHEDULED", "ENDED", "WORKER", "REASON"}}
				for _, f := range res.Tasks {
					k := f.Task
					rows = append(rows, []string{k.Id, f.Definition, k.Ref, k.Type, k.Status.String(), AttemptNumber(k.Retry), cli.TimeText(k.Scheduled), cli.TimeText(k.Ended), k.Worker, cli.OneLine(ownReason(k))})
				}
				if err := cli.PrintFitted(cmd.OutOrStdout(), rows, "ENDED", "TYPE", "WORKER", "SCHEDULED", "DEFINITION", "ATTEMPT", "REASON"); err != nil {
					return err
				}
				return restOfList(cmd, req.Count, res)
			})
		},
	}
	searchFlags(c.Flags(), &req.Query, &req.Text, &req.Sort, &req.Cursor, &req.Limit, &req.Count)
	return c
}

// searchFlags are those of every list that is searched.
func searchFlags(f *pflag.FlagSet, query, text, sort, cursor *string, limit *int32, count *bool) {
	f.StringVar(query, "query", "", "search query, such as \"status = FAILED AND input.customer = bob\"")
	f.StringVar(text, "text", "", "full-text search: words, \"quoted phrases\" and field:value, with AND, OR, NOT and parentheses")
	f.StringVar(sort, "sort", "", "sort order as FIELD:ASC or FIELD:DESC, with | between fields; the default is newest first")
	f.Int32Var(limit, "limit", 100, "maximum number of results, up to 5000")
	f.StringVar(cursor, "cursor", "", "cursor from the previous page")
	f.BoolVar(count, "count", false, "also print the total number of matches")
}

// found is the answer of a search.
type found interface {
	GetNext() string
	GetTotal() int64
	GetPartial() bool
}

// restOfList tells what is behind a page, apart from the page.
func restOfList(cmd *cobra.Command, count bool, page found) error {
	out := cmd.ErrOrStderr()
	if count && page.GetTotal() >= 0 {
		fmt.Fprintf(out, "%d in total\n", page.GetTotal())
	}
	if page.GetPartial() {
		fmt.Fprintln(out, "the search reached its scan limit; continue with the cursor")
	}
	if page.GetNext() != "" {
		fmt.Fprintf(out, "for more results, pass --cursor %s\n", page.GetNext())
	}
	return nil
}

func newTaskUpdate(g *cli.Globals) *cobra.Command {
	req := &apiv1.UpdateTaskRequest{Worker: "cli"}
	var status, output string
	c := &cobra.Command{
		Use: "update [TASK]", Short: "Update a task without holding its lease",
		Long: `Update a task without a lease. If a worker holds the task, its lease is revoked.
Identify the task by its id, or by --ref with --execution or --key, which
selects the newest open task with that reference name. An update to a finished
task has no effect.`,
		Example: "  pawl task update TASK_ID --status COMPLETED --result '{\"paid\":true}'\n" +
			"  pawl task update --execution 3f-05c2-a71 --ref charge --status IN_PROGRESS --callback-seconds 60",
		Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			byRef := req.ExecutionId != "" || req.Ref != ""
			if len(args) == 1 == byRef {
				return cli.Usagef("%s takes a task id, or --ref with --execution or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			if len(args) == 1 {
				req.TaskId = args[0]
			}
			v, ok := apiv1.Task_Status_value[strings.ToUpper(status)]
			if status != "" && (!ok || v == 0) {
				return cli.Usagef("status: %q is not valid; use COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR or IN_PROGRESS", status)
			}
			req.Status = apiv1.Task_Status(v)
			var err error
			if req.Output, err = cli.ReadPayload(cmd, "result", output); err != nil {
				return err
			}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return updateTask(ctx, g, cmd, c, req) })
		},
	}
	f := c.Flags()
	f.StringVar(&req.ExecutionId, "execution", "", "id or short id of the execution")
	f.StringVar(&req.Ref, "ref", "", "reference name of the task")
	f.StringVar(&status, "status", "", "new status: COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR or IN_PROGRESS")
	f.StringVar(&output, "result", "{}", "output to merge into the task's output: a JSON object, @FILE, or - for standard input")
	f.BoolVar(&req.Replace, "replace", false, "replace the task's output instead of merging")
	f.StringVar(&req.Reason, "reason", "", "failure reason")
	f.Int32Var(&req.CallbackSeconds, "callback-seconds", 0, "delay before an IN_PROGRESS task is dispatched again, in seconds")
	f.BoolVar(&req.ExtendLease, "extend-lease", false, "only reset the worker's response timeout (a heartbeat)")
	f.StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}
