package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newCluster(g *globals) *cobra.Command {
	return group("cluster", "Inspect the cluster and manage its members", "  pawl cluster status\n  pawl cluster token\n  pawl cluster remove 10.0.0.3:7401 --dry-run", nil,
		newClusterStatus(g), newClusterMembers(g), newClusterToken(g), newClusterPromote(g), newClusterDemote(g), newClusterRemove(g), newClusterTransfer(g),
		newClusterResize(g), newClusterAcceptLoss(g))
}

func newClusterStatus(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the leader, the members and their disk space", Example: "  pawl cluster status -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := fullStatus(ctx, c)
				if err != nil {
					return err
				}
				if res.NewestVersion < uint32(fsm.Newest) { // the client follows the leader, which is upgraded last
					client, err := g.nodeClient()
					if err != nil {
						return err
					}
					defer client.CloseIdleConnections()
					res = doctor.NewestStatus(ctx, client, strings.Split(g.address, ","), res)
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				size := ""
				if res.Size != 0 {
					size = fmt.Sprint(", size ", res.Size)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "cluster %s%s, term %d, applied %d, committed %d\n\n", res.ClusterId, size, res.Term, res.Applied, res.Committed)
				if err := errors.Join(printMembers(cmd, res.Members), printClusterKeys(cmd, res), printKeysOfMembers(cmd, res.Members)); err != nil {
					return err
				}
				if h := res.History; h != nil && h.Executions > 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "\nhistory: %s archived on the responding node", count(int(h.Executions), "execution"))
					if h.Bytes > 0 { // 0 until they are written to a file
						fmt.Fprint(cmd.OutOrStdout(), ", ", sizeText(h.Bytes))
					}
					if since := when(h.Oldest); since != "" { // it is known once they are written
						fmt.Fprint(cmd.OutOrStdout(), ", since ", since)
					}
					fmt.Fprintln(cmd.OutOrStdout())
				}
				printAccessStatus(cmd, res)
				printMissingHistory(cmd, res.Members)
				if res.StateVersion < res.NewestVersion {
					fmt.Fprintf(cmd.OutOrStdout(), "\nnew features are disabled until all nodes are upgraded: the state version is %d, and the newest is %d\n", res.StateVersion, res.NewestVersion)
					for _, blocker := range doctor.UpgradeBlockers(res) {
						fmt.Fprintln(cmd.OutOrStdout(), "  "+inLine(blocker))
					}
				}
				for _, m := range res.Members {
					for _, w := range m.Warnings {
						fmt.Fprintf(cmd.OutOrStdout(), "\n%s: %s\n", m.NodeId, inLine(w))
					}
				}
				return nil
			})
		},
	}
}

// room says how much of its disk a node has left; nothing when that is not known.
func room(m *apiv1.Member) string {
	if m.DiskTotal == 0 {
		return ""
	}
	return fmt.Sprintf("%d%% of %.1f GiB", m.DiskFree*100/m.DiskTotal, float64(m.DiskTotal)/(1<<30))
}

func role(m *apiv1.Member) string {
	switch {
	case m.Leader:
		return "leader"
	case m.Voter:
		return "voter"
	}
	return "non-voter"
}

func newClusterTransfer(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "transfer [NODE]", Short: "Transfer leadership to another node", Example: "  pawl cluster transfer", Args: wantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.TransferLeadershipRequest{}
			if len(args) == 1 {
				req.To = args[0]
			}
			return g.change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().Transfer(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "node "+res.LeaderId+" is now the leader")
			})
		},
	})
}
