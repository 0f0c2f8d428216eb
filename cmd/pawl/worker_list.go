package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newWorkerList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the workers connected to any node", Aliases: []string{"ls"},
		Long: `List the workers of the whole cluster, with their free slots, their leased
tasks, and the tasks per second dispatched to them in the last 10 seconds. A
polling worker is listed for 30 seconds after its last poll, or for 10 minutes
while it holds a task.`,
		Example: "  pawl worker list\n  pawl worker list -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Workers().List(ctx, &apiv1.ListWorkersRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				if len(res.Unreached) > 0 {
					fmt.Fprintln(cmd.ErrOrStderr(), unreachedText(res))
				}
				_, err = fmt.Fprintln(cmd.OutOrStdout(), strings.Join(workerLines(res.Workers, time.Now()), "\n"))
				return err
			})
		},
	}
}

func workerLines(workers []*apiv1.Worker, now time.Time) []string {
	return tableLines(func(t *table) {
		for _, w := range workers {
			by := "stream"
			if w.Polls {
				by = "polls"
			}
			t.wide(limited(w.Name != "", w.Name), w.Node, by, fmt.Sprint(w.Free), fmt.Sprint(w.Leased), fmt.Sprintf("%.1f", w.Rate),
				elapsed(w.Seen, now), strings.Join(w.Queues, ","))
		}
	}, "WORKER", "NODE", "MODE", "FREE", "LEASED", "TASKS/S", "SEEN", "QUEUES")
}

func unreachedText(res *apiv1.ListWorkersResponse) string {
	return "the list may be incomplete: no response from node " + inLine(strings.Join(res.Unreached, ", "))
}
