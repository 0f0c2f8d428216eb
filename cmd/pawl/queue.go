package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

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
				return printQueues(cmd.OutOrStdout(), res.Queues, time.Now())
			})
		},
	}
}

// printQueues prints the backlog of each queue. Limits get a second table, so that both fit into 80 columns.
func printQueues(out io.Writer, queues []*apiv1.Queue, now time.Time) error {
	backlog := newTable(out, "QUEUE", "READY", "DELAYED", "LEASED", "PAUSED", "OLDEST")
	limits, anyLimit := newTable(out, "LIMITED QUEUE", "CONCURRENCY", "RATE", "PERMITS"), false
	var held []string
	for _, q := range queues {
		if heldByPolicy(q) {
			held = append(held, q.Name)
		}
		backlog.row(q.Name, fmt.Sprint(q.Ready), fmt.Sprint(q.Delayed), fmt.Sprint(q.Leased), yesNo(q.Paused), elapsed(q.Oldest, now))
		if q.Concurrency > 0 || q.Rate > 0 {
			anyLimit = true
			limits.row(q.Name, limited(q.Concurrency > 0, fmt.Sprint(q.Concurrency)),
				limited(q.Rate > 0, fmt.Sprintf("%d per %ds", q.Rate, q.RateSeconds)), limited(q.Permits >= 0, fmt.Sprint(q.Permits)))
		}
	}
	err := backlog.flush()
	if err == nil && anyLimit {
		fmt.Fprintln(out)
		err = limits.flush()
	}
	if err == nil && held != nil {
		_, err = fmt.Fprintf(out, "\npolicies hold all ready tasks of %s; see \"pawl policy list\"\n", oneLine(strings.Join(held, ", ")))
	}
	return err
}

// heldByPolicy reports whether a queue has ready tasks but no permit, although its task type has no limit.
func heldByPolicy(q *apiv1.Queue) bool {
	return q.Ready > 0 && q.Permits == 0 && q.Rate == 0 && q.Concurrency == 0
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
		Use: "pause QUEUE", Short: "Pause task dispatch from a queue, or from all queues", Example: "  pawl queue pause charge_card\n  pawl queue pause '*'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.PauseQueueRequest{Name: args[0]}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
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
		Use: "resume QUEUE", Short: "Resume task dispatch from a queue, or from all queues", Example: "  pawl queue resume charge_card\n  pawl queue resume '*'", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ResumeQueueRequest{Name: args[0]}
			return g.change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().Resume(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "resumed")
			})
		},
	})
}
