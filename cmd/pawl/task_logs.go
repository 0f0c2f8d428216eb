package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newTaskLogs(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "logs TASK", Short: "Show the logs of a task attempt",
		Long:    "Show the logs of a task attempt. The newest 1,000 lines are printed, oldest\nfirst.",
		Example: "  pawl task logs TASK_ID", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Tasks().Logs(ctx, &apiv1.TaskLogsRequest{TaskId: args[0]})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				if len(res.Lines) == 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), "the task has no logs")
				}
				for _, l := range res.Lines {
					at := when(l.Time) + "  "
					fmt.Fprintln(cmd.OutOrStdout(), at+below(len(at), strings.TrimRight(l.Text, "\r\n")))
				}
				return nil
			})
		},
	}
}
