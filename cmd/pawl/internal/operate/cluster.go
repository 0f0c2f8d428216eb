package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewCluster returns the command "pawl cluster".
func NewCluster(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("cluster", "Inspect the cluster and manage its members", "  pawl cluster status\n  pawl cluster token\n  pawl cluster remove 10.0.0.3:7401 --dry-run", nil,
		newClusterStatus(g), newClusterMembers(g), newClusterToken(g), newClusterPromote(g), newClusterDemote(g), newClusterRemove(g), newClusterTransfer(g),
		newClusterResize(g), newClusterAcceptLoss(g))
}

func newClusterStatus(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the leader, the members and their disk space", Example: "  pawl cluster status -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := cli.FullStatus(ctx, c)
				if err != nil {
					return err
				}
				if res.NewestVersion < uint32(fsm.Newest) { // the client follows the leader, which is upgraded last
					client, err := g.NodeClient()
					if err != nil {
						return err
					}
					defer client.CloseIdleConnections()
					res = doctor.NewestStatus(ctx, client, strings.Split(g.Address, ","), res)
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				size := ""
				if res.Size != 0 {
					size = fmt.Sprint(", size ", res.Size)
				}
				fmt.Fprintf(cmd.OutOrStdout(), "cluster %s%s, term %d, applied %d, committed %d\n\n", res.ClusterId, size, res.Term, res.Applied, res.Committed)
				if err := errors.Join(PrintMembers(cmd, res.Members), printClusterKeys(cmd, res), PrintKeysOfMembers(cmd, res.Members)); err != nil {
					return err
				}
				if h := res.History; h != nil && h.Executions > 0 {
					fmt.Fprintf(cmd.OutOrStdout(), "\nhistory: %s archived on the responding node", cli.Count(int(h.Executions), "execution"))
					if h.Bytes > 0 { // 0 until they are written to a file
						fmt.Fprint(cmd.OutOrStdout(), ", ", cli.SizeText(h.Bytes))
					}
					if since := cli.TimeText(h.Oldest); since != "" { // it is known once they are written
						fmt.Fprint(cmd.OutOrStdout(), ", since ", since)
					}
					fmt.Fprintln(cmd.OutOrStdout())
				}
				security.PrintAccessStatus(cmd, res)
				printMissingHistory(cmd, res.Members)
				if res.StateVersion < res.NewestVersion {
					fmt.Fprintf(cmd.OutOrStdout(), "\nnew features are disabled until all nodes are upgraded: the state version is %d, and the newest is %d\n", res.StateVersion, res.NewestVersion)
					for _, blocker := range doctor.UpgradeBlockers(res) {
						fmt.Fprintln(cmd.OutOrStdout(), "  "+cli.InLine(blocker))
					}
				}
				for _, m := range res.Members {
					for _, w := range m.Warnings {
						fmt.Fprintf(cmd.OutOrStdout(), "\n%s: %s\n", m.NodeId, cli.InLine(w))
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

func newClusterTransfer(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "transfer [NODE]", Short: "Transfer leadership to another node", Example: "  pawl cluster transfer", Args: cli.WantArgs(0, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.TransferLeadershipRequest{}
			if len(args) == 1 {
				req.To = args[0]
			}
			return g.Change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().Transfer(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "node "+res.LeaderId+" is now the leader")
			})
		},
	})
}

// PrintMembers prints the member table of the cluster status within 80 columns. "pawl cluster members" shows
// the full ids and the peer addresses.
func PrintMembers(cmd *cobra.Command, members []*apiv1.Member) error {
	t := cli.NewTable(cmd.OutOrStdout(), "NODE", "ROLE", "ALIVE", "CLIENT", "APPLIED", "DISK FREE")
	for _, m := range members {
		t.Row(cmp.Or(m.Name, m.NodeId), role(m), cli.YesNo(m.Alive), m.ClientAddress, fmt.Sprint(m.Applied), room(m))
	}
	return t.Flush()
}

// PrintKeysOfMembers lists the keys of each member, unless all have the same keys in the same order.
func PrintKeysOfMembers(cmd *cobra.Command, members []*apiv1.Member) error {
	if !slices.ContainsFunc(members, func(m *apiv1.Member) bool { return !slices.Equal(m.KeyIds, members[0].KeyIds) }) {
		return nil
	}
	fmt.Fprintln(cmd.OutOrStdout())
	t := cli.NewTable(cmd.OutOrStdout(), "NODE", "KEYS")
	for _, m := range members {
		t.Row(cmp.Or(m.Name, m.NodeId), cmp.Or(strings.Join(m.KeyIds, ","), "-"))
	}
	return t.Flush()
}

// printClusterKeys says whether the cluster requires its key, and which keys can be retired.
func printClusterKeys(cmd *cobra.Command, st *apiv1.ClusterStatusResponse) error {
	if !anyHasKey(st.Members) {
		return nil
	}
	out := cmd.OutOrStdout()
	if !st.KeyRequired {
		fmt.Fprintln(out, "\ncluster key: not required until every node is up and has the same --keys")
		return nil
	}
	fmt.Fprint(out, "\ncluster key: required\n\n")
	t := cli.NewTable(out, "KEY", "NODES", "IN USE")
	for _, k := range st.ClusterKeys {
		holders := 0
		for _, m := range st.Members {
			if slices.Contains(m.KeyIds, k.Id) {
				holders++
			}
		}
		use := "no, safe to retire"
		if len(k.InUse) > 0 {
			use = strings.Join(k.InUse, "; ")
		}
		t.Row(k.Id, fmt.Sprintf("%d of %d", holders, len(st.Members)), use)
	}
	return t.Flush()
}

func anyHasKey(members []*apiv1.Member) bool {
	return slices.ContainsFunc(members, func(m *apiv1.Member) bool { return len(m.KeyIds) > 0 })
}

func newClusterAcceptLoss(g *cli.Globals) *cobra.Command {
	var force bool
	c := &cobra.Command{
		Use: "accept-loss", Short: "Accept the loss of archived executions that no node has",
		Long: `Accept the loss of the archived executions that no reachable node has. Until you
do, or until they expire, requests that depend on them fail with 503: searches,
counts, and starts with an execution key.

This cannot be undone. The executions no longer exist, and their idempotency
keys can be used again. If a node that is down may still have them, the command
refuses unless you pass --force.`,
		Example: "  pawl cluster accept-loss --dry-run\n  pawl cluster accept-loss", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().AcceptHistoryLoss(ctx, &apiv1.AcceptHistoryLossRequest{Force: force, DryRun: cli.IsDryRun(cmd)})
				if err != nil {
					return err
				}
				extent := res.Lost.GetExtent()
				switch {
				case cli.IsDryRun(cmd) && extent == "":
					return cli.PrintDryRun(g, cmd)
				case cli.IsDryRun(cmd):
					return cli.PrintDryRun(g, cmd, "accept the loss of "+extent)
				case extent == "":
					return cli.PrintResult(g, cmd, res, "no history is lost")
				}
				return cli.PrintResult(g, cmd, res, "accepted the loss of "+extent)
			})
		},
	}
	c.Flags().BoolVar(&force, "force", false, "also give up executions that a stopped node may still have")
	return cli.WithDryRun(c)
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
			fmt.Fprintf(cmd.OutOrStdout(), "\n%s: history %s: %s\n", m.NodeId, cli.InLine(h.State), cli.InLine(h.Extent))
		}
	}
}

// NodeOffers returns the ids of the cluster's members.
func NodeOffers(ctx context.Context, c *pawl.Client, _ *cli.CompletionRequest) []string {
	res, _ := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	return cli.Distinct(res.GetMembers(), func(m *apiv1.Member) string { return m.NodeId + "\t" + role(m) + " at " + cli.InLine(m.PeerAddress) })
}
