package work

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewHuman returns the command "pawl human".
func NewHuman(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("human", "List, assign and escalate human tasks",
		"  pawl human list --assignee ada\n  pawl task update TASK --status COMPLETED --result '{\"granted\":true}'", nil,
		newHumanList(g), newHumanAssign(g), newHumanEscalate(g))
}

func newHumanList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListHumanTasksRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List open HUMAN tasks", Aliases: []string{"ls"},
		Long: `List open HUMAN tasks. Complete one with "pawl task update". With -o json, each
task includes its input and the schema of its response.`,
		Example: "  pawl human list --assignee ada", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Humans().List(ctx, req)
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return printHumanTasks(cmd, res)
			})
		},
	}
	c.Flags().StringVar(&req.Assignee, "assignee", "", "filter by assignee")
	c.Flags().Int32Var(&req.Limit, "limit", 100, "maximum number of results, up to 1000")
	c.Flags().StringVar(&req.Cursor, "cursor", "", "cursor from the previous page")
	return c
}

func printHumanTasks(cmd *cobra.Command, res *apiv1.ListHumanTasksResponse) error {
	t := cli.NewTable(cmd.OutOrStdout(), "TASK", "DEFINITION", "ASSIGNEE", "DUE", "NEXT", "TITLE")
	for _, h := range res.Tasks {
		due := cli.TimeText(h.Due)
		if h.Overdue {
			due = "overdue"
		}
		t.Row(h.Task.Id, h.Definition, h.Assignee, due, h.NextAssignee, h.Title)
		for _, p := range h.Problems {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: task %s: %s: %s\n", h.Task.Id, p.Path, p.Message)
		}
	}
	if err := t.Flush(); err != nil || res.Next == "" {
		return err
	}
	_, err := fmt.Fprintf(cmd.ErrOrStderr(), "for more results, pass --cursor %s\n", res.Next)
	return err
}

func newHumanAssign(g *cli.Globals) *cobra.Command {
	req := &apiv1.AssignHumanTaskRequest{}
	var ref string
	c := &cobra.Command{
		Use: "assign TASK ASSIGNEE", Short: "Reassign a human task",
		Long:    "Reassign a human task. Pass '' as the assignee to unassign it. The assignment's\ntimer restarts.",
		Example: "  pawl human assign TASK_ID grace --reason 'Ada is away'", Args: cli.WantArgs(2, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Assignee = args[1]
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
				if req.TaskId, err = taskOfStep(ctx, c, args[0], ref); err != nil {
					return err
				}
				if cli.IsDryRun(cmd) {
					if _, err := waitingHumanTask(ctx, c, req.TaskId); err != nil {
						return err
					}
					return cli.PrintDryRun(g, cmd, "assign task "+req.TaskId+" to "+cmp.Or(cli.InLine(req.Assignee), "nobody"))
				}
				res, err := c.Humans().Assign(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "assigned to "+cmp.Or(cli.InLine(req.Assignee), "nobody"))
			})
		},
	}
	c.Flags().StringVar(&ref, "ref", "", stepUsage)
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func newHumanEscalate(g *cli.Globals) *cobra.Command {
	req := &apiv1.EscalateHumanTaskRequest{}
	var ref string
	c := &cobra.Command{
		Use: "escalate TASK", Short: "Escalate a human task to its next assignee now",
		Example: "  pawl human escalate TASK_ID --reason 'above my limit'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
				if req.TaskId, err = taskOfStep(ctx, c, args[0], ref); err != nil {
					return err
				}
				if cli.IsDryRun(cmd) {
					return wouldEscalate(ctx, g, cmd, c, req.TaskId)
				}
				res, err := c.Humans().Escalate(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "escalated to "+cmp.Or(cli.InLine(res.Assignee), "nobody"))
			})
		},
	}
	c.Flags().StringVar(&ref, "ref", "", stepUsage)
	c.Flags().StringVar(&req.Reason, "reason", "", reasonUsage)
	c.Flags().StringVar(&req.RequestId, "request-id", "", cli.RequestIDUsage)
	return cli.WithDryRun(c)
}

func wouldEscalate(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, id string) error {
	h, err := waitingHumanTask(ctx, c, id)
	if err != nil {
		return err
	}
	if h.NextAssignee == "" && h.Escalates == nil {
		return cli.Refusalf("conflict", "task %s has no further escalation level; assign it instead", id)
	}
	return cli.PrintDryRun(g, cmd, "escalate task "+id+" to "+cmp.Or(cli.InLine(h.NextAssignee), "nobody"))
}

// waitingHumanTask finds a task for a dry run. A cursor is the id of the first task of its page.
func waitingHumanTask(ctx context.Context, c *pawl.Client, id string) (*apiv1.HumanTask, error) {
	got, err := c.Tasks().Get(ctx, &apiv1.GetTaskRequest{TaskId: id})
	if err != nil {
		return nil, err
	}
	page, err := c.Humans().List(ctx, &apiv1.ListHumanTasksRequest{Cursor: id, Limit: 1})
	if err != nil {
		return nil, err
	}
	if len(page.Tasks) == 0 || page.Tasks[0].Task.Id != got.Task.Id {
		return nil, cli.Refusalf("conflict", "task %s is %s and %s: only a HUMAN task that is IN_PROGRESS has an assignee", id, got.Task.Kind, got.Task.Status)
	}
	return page.Tasks[0], nil
}

const stepUsage = "reference name of the step; TASK is then the id or short id of the execution"

// taskOfStep returns the id of the newest task of a step in an execution. If ref is empty, it returns id.
func taskOfStep(ctx context.Context, c *pawl.Client, id, ref string) (string, error) {
	if ref == "" {
		return id, nil
	}
	res, err := c.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id, Ref: ref})
	for _, r := range res.GetReasons() {
		if r.Ref != "" { // earlier reasons concern the whole execution
			return r.TaskId, nil
		}
	}
	return id, err
}
