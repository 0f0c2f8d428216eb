package work

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewQueue returns the command "pawl queue".
func NewQueue(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("queue", "List, pause and resume task queues", "  pawl queue list", nil,
		newQueueList(g), newQueuePause(g), newQueueResume(g))
}

func newQueueList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List queues", Aliases: []string{"ls"}, Example: "  pawl queue list -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().List(ctx, &apiv1.ListQueuesRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return PrintQueues(cli.KeepingSelection(cmd, cmd.OutOrStdout()), res.Queues, time.Now())
			})
		},
	}
}

// PrintQueues prints the table of "pawl queue list".
func PrintQueues(out io.Writer, queues []*apiv1.Queue, now time.Time) error {
	backlog := cli.NewTable(out, "QUEUE", "READY", "DELAYED", "LEASED", "PAUSED", "OLDEST")
	limits, anyLimit := cli.NewTable(out, "LIMITED QUEUE", "CONCURRENCY", "RATE", "PERMITS"), false
	var held []string
	for _, q := range queues {
		if HeldByPolicy(q) {
			held = append(held, q.Name)
		}
		backlog.Row(q.Name, fmt.Sprint(q.Ready), fmt.Sprint(q.Delayed), fmt.Sprint(q.Leased), cli.YesNo(q.Paused), cli.Elapsed(q.Oldest, now))
		if q.Concurrency > 0 || q.Rate > 0 {
			anyLimit = true
			limits.Row(q.Name, cli.TextOrDash(q.Concurrency > 0, fmt.Sprint(q.Concurrency)),
				cli.TextOrDash(q.Rate > 0, fmt.Sprintf("%d per %ds", q.Rate, q.RateSeconds)), cli.TextOrDash(q.Permits >= 0, fmt.Sprint(q.Permits)))
		}
	}
	err := backlog.Flush()
	if err == nil && anyLimit {
		fmt.Fprintln(out)
		err = limits.Flush()
	}
	if err == nil && held != nil {
		_, err = fmt.Fprintf(out, "\npolicies hold all ready tasks of %s; see \"pawl policy list\"\n", cli.OneLine(strings.Join(held, ", ")))
	}
	return err
}

// HeldByPolicy reports whether a queue has ready tasks but no permit, although its task type has no limit.
func HeldByPolicy(q *apiv1.Queue) bool {
	return q.Ready > 0 && q.Permits == 0 && q.Rate == 0 && q.Concurrency == 0
}

func newQueuePause(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "pause QUEUE", Short: "Pause task dispatch from a queue, or from all queues", Example: "  pawl queue pause charge_card\n  pawl queue pause '*'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.PauseQueueRequest{Name: args[0]}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().Pause(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "paused")
			})
		},
	})
}

func newQueueResume(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "resume QUEUE", Short: "Resume task dispatch from a queue, or from all queues", Example: "  pawl queue resume charge_card\n  pawl queue resume '*'", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.ResumeQueueRequest{Name: args[0]}
			return g.Change(cmd, effectOnWork, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Queues().Resume(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "resumed")
			})
		},
	})
}
