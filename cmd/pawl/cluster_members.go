package main

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newClusterMembers(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "members", Short: "List the members with their roles, replication lag and pending changes", Example: "  pawl cluster members", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := fullStatus(ctx, c)
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "NODE", "ROLE", "ALIVE", "LAG", "HISTORY", "PEER", "VERSION", "PENDING")
				for _, m := range res.Members {
					t.wide(m.NodeId, role(m), yesNo(m.Alive), fmt.Sprint(res.Committed-min(res.Committed, m.Applied)), historyCell(m.History), m.PeerAddress, m.Version, m.Waits)
				}
				return t.flush()
			})
		},
	}
}

func newClusterToken(g *globals) *cobra.Command {
	var ttl time.Duration
	c := &cobra.Command{
		Use: "token", Short: "Create a join token for one new node",
		Long: `Print a token that lets one node join the cluster before --ttl expires. On the
new node, run this command with an empty data directory:

  pawl server --data DIR --listen … --peer-listen … --join ADDR --join-token TOKEN

Add --replaces NODE to replace a failed or retiring node. To keep the token out
of the process list, set PAWL_JOIN_TOKEN instead of --join-token.`,
		Example: "  pawl cluster token --ttl 10m", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if ttl <= 0 {
				return usagef("ttl: must be greater than 0")
			}
			req := &apiv1.CreateTokenRequest{TtlSeconds: wholeSeconds(ttl)}
			return g.change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().CreateToken(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.Token)
			})
		},
	}
	c.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long the token is valid")
	return withDryRun(c)
}

func newClusterPromote(g *globals) *cobra.Command {
	return changeMember(g, "promote", "Promote a standby to a voter", apiv1.MemberRole_MEMBER_ROLE_VOTER,
		"The node becomes a voter once it has caught up. A cluster has 1, 3 or 5 voters.\nAn even number adds no fault tolerance, so a promotion that would make the\nnumber even waits for a second one.")
}

func newClusterDemote(g *globals) *cobra.Command {
	return changeMember(g, "demote", "Demote a voter to a standby", apiv1.MemberRole_MEMBER_ROLE_STANDBY,
		"A standby replicates the log and serves clients, but does not vote. With\n--take-over, it automatically replaces a voter that has been unreachable for\nthat long.")
}

func newClusterRemove(g *globals) *cobra.Command {
	return changeMember(g, "remove", "Remove a node from the cluster permanently", apiv1.MemberRole_MEMBER_ROLE_REMOVED,
		"The node's process exits with code 66. Its data directory cannot rejoin, but the\nmachine can join as a new node. The removal is refused while the node has\narchived executions that too few other nodes have copied.")
}

func changeMember(g *globals, verb, short string, role apiv1.MemberRole, long string) *cobra.Command {
	var dry bool
	var takeOver time.Duration
	c := &cobra.Command{
		Use: verb + " NODE", Short: short, Example: "  pawl cluster " + verb + " 10.0.0.3:7401 --dry-run", Args: wantArgs(1, 1),
		Long: long + "\n\nNODE is a node id, an id prefix or an address. A change that would lose the\nquorum is refused.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().ChangeMember(ctx, &apiv1.ChangeMemberRequest{Node: args[0], Role: role, DryRun: dry, TakeOverSeconds: wholeSeconds(takeOver)})
				if err != nil {
					return err
				}
				lines := res.Steps
				if res.Waits != "" {
					lines = append(lines, args[0]+" "+res.Waits)
				}
				if len(lines) == 0 {
					lines = []string{"nothing changes"}
				}
				return done(g, cmd, res, strings.Join(lines, "\n"))
			})
		},
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "show the steps without changing the membership")
	if role == apiv1.MemberRole_MEMBER_ROLE_STANDBY {
		c.Flags().DurationVar(&takeOver, "take-over", 0, "replace a voter that has been unreachable for this long; 0 means never")
	}
	return c
}

// wholeSeconds rounds up, so that a short duration does not become zero.
func wholeSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }
