package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newClusterAcceptLoss(g *globals) *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "accept-loss", Short: "Accept the loss of archived executions that no node has",
		Long: `Accept the loss of the archived executions that no reachable node has. Until you
do, or until they expire, requests that depend on them fail with 503: searches,
counts, and starts with an idempotency key.

This cannot be undone. The executions no longer exist, and their idempotency
keys can be used again. If a node that is down may still have them, the command
refuses unless you pass --force.`,
		Example: "  pawl cluster accept-loss --dry-run\n  pawl cluster accept-loss", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().AcceptHistoryLoss(ctx, &apiv1.AcceptHistoryLossRequest{Force: force, DryRun: isDryRun(cmd)})
				if err != nil {
					return err
				}
				extent := res.Lost.GetExtent()
				switch {
				case isDryRun(cmd) && extent == "":
					return printDryRun(g, cmd)
				case isDryRun(cmd):
					return printDryRun(g, cmd, "accept the loss of "+extent)
				case extent == "":
					return done(g, cmd, res, "no history is lost")
				}
				return done(g, cmd, res, "accepted the loss of "+extent)
			})
		},
	}
	c.Flags().BoolVar(&force, "force", false, "also give up executions that a stopped node may still have")
	return withDryRun(c)
}

// historyCell is the column HISTORY of a member.
func historyCell(h *apiv1.HistoryStatus) string {
	switch {
	case h == nil:
		return "unknown"
	case h.Entries == 0:
		return h.State
	case h.Executions == 0:
		return fmt.Sprintf("%s (%d log entries)", h.State, h.Entries)
	case h.Exact:
		return fmt.Sprintf("%s (%d)", h.State, h.Executions)
	}
	return fmt.Sprintf("%s (up to %d)", h.State, h.Executions)
}

func printMissingHistory(cmd *cobra.Command, members []*apiv1.Member) {
	for _, m := range members {
		if h := m.History; h.GetExtent() != "" {
			fmt.Fprintf(cmd.OutOrStdout(), "\n%s: history %s: %s\n", m.NodeId, inLine(h.State), inLine(h.Extent))
		}
	}
}
