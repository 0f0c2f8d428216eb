package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newTaskList(g *globals) *cobra.Command {
	req := &apiv1.ListTasksRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List and search task attempts", Aliases: []string{"ls"},
		Example: "  pawl task list --query 'taskType = charge_card AND status = FAILED' --sort endTime:DESC", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().List(ctx, req)
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				rows := [][]string{{"TASK", "DEFINITION", "REF", "TYPE", "STATUS", "ATTEMPT", "SCHEDULED", "ENDED", "WORKER", "REASON"}}
				for _, f := range res.Tasks {
					k := f.Task
					rows = append(rows, []string{k.Id, f.Definition, k.Ref, k.Type, k.Status.String(), attemptNumber(k.Retry), when(k.Scheduled), when(k.Ended), k.Worker, oneLine(ownReason(k))})
				}
				if err := printFitted(cmd.OutOrStdout(), rows, "ENDED", "TYPE", "WORKER", "SCHEDULED", "DEFINITION", "ATTEMPT", "REASON"); err != nil {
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

func newTaskUpdate(g *globals) *cobra.Command {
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
		Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			byRef := req.ExecutionId != "" || req.Ref != ""
			if len(args) == 1 == byRef {
				return usagef("%s takes a task id, or --ref with --execution or --key; see %s --help", cmd.CommandPath(), cmd.CommandPath())
			}
			if len(args) == 1 {
				req.TaskId = args[0]
			}
			v, ok := apiv1.Task_Status_value[strings.ToUpper(status)]
			if status != "" && (!ok || v == 0) {
				return usagef("status: %q is not valid; use COMPLETED, FAILED, FAILED_WITH_TERMINAL_ERROR or IN_PROGRESS", status)
			}
			req.Status = apiv1.Task_Status(v)
			var err error
			if req.Output, err = payload(cmd, "result", output); err != nil {
				return err
			}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error { return updateTask(ctx, g, cmd, c, req) })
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
	f.StringVar(&req.RequestId, "request-id", "", requestIDUsage)
	return withDryRun(c)
}
