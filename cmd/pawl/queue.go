package main

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newQueue(g *globals) *cobra.Command {
	return group("queue", "List, pause and resume task queues", "  pawl queue list", nil,
		newQueueList(g), newQueuePause(g), newQueueResume(g))
}

func newQueueList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List queues", Aliases: []string{"ls"}, Example: "  pawl queue list -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "QUEUE", "READY", "DELAYED", "LEASED", "PAUSED", "OLDEST", "CONCURRENCY", "RATE", "PERMITS")
				for _, q := range res.Queues {
					t.row(q.Name, strconv.Itoa(int(q.Ready)), strconv.Itoa(int(q.Delayed)), strconv.Itoa(int(q.Leased)), yesNo(q.Paused), when(q.Oldest),
						limited(q.Concurrency > 0, strconv.Itoa(int(q.Concurrency))),
						limited(q.Rate > 0, fmt.Sprintf("%d per %ds", q.Rate, q.RateSeconds)), limited(q.Permits >= 0, strconv.Itoa(int(q.Permits))))
				}
				return t.flush()
			})
		},
	}
}

// limited shows what a queue is limited to, when it is.
func limited(is bool, text string) string {
	if !is {
		return "-"
	}
	return text
}

func newQueuePause(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "pause QUEUE", Short: "Pause task dispatch from a queue", Example: "  pawl queue pause charge_card", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.PauseQueueRequest{Name: args[0]}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().Pause(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "paused")
			})
		},
	})
}

func newQueueResume(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "resume QUEUE", Short: "Resume task dispatch from a queue", Example: "  pawl queue resume charge_card", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ResumeQueueRequest{Name: args[0]}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().Resume(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "resumed")
			})
		},
	})
}
