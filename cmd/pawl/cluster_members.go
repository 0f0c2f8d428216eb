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
		Use: "members", Short: "Show what each node is to be, and what it still waits for", Example: "  pawl cluster members", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "NODE", "ROLE", "ALIVE", "BEHIND", "HISTORY", "PEER", "VERSION", "WAITS")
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
		Use: "token", Short: "Let one new node join the cluster",
		Long: `Print a token that lets one node join, within --ttl. On the machine of the new node, with an empty
data folder:

  pawl server --data DIR --listen … --peer-listen … --join ADDR --token TOKEN [--replaces NODE]

With --replaces, the node takes the place of one that is gone, or is to go. PAWL_TOKEN does as
--token does, and is not seen in the list of processes.`,
		Example: "  pawl cluster token --ttl 10m", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if ttl <= 0 {
				return usagef("ttl: must be above 0")
			}
			req := &apiv1.CreateTokenRequest{TtlSeconds: wholeSeconds(ttl)}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().CreateToken(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.Token)
			})
		},
	}
	c.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long it can be used")
	return withDryRun(c)
}

func newClusterPromote(g *globals) *cobra.Command {
	return changeMember(g, "promote", "Give a node a vote", apiv1.MemberRole_MEMBER_ROLE_VOTER,
		"A node votes once it has caught up. A cluster has 1, 3 or 5 voters: an even number bears no more\nfailures than one less, so that a node that would make it even waits for another one.")
}

func newClusterDemote(g *globals) *cobra.Command {
	return changeMember(g, "demote", "Take the vote of a node; it stays as a standby", apiv1.MemberRole_MEMBER_ROLE_STANDBY,
		"A standby has everything that is committed, and serves clients. With --take-over it takes the place\nof a voter by itself, once that was out of contact for so long.")
}

func newClusterRemove(g *globals) *cobra.Command {
	return changeMember(g, "remove", "Take a node out of the cluster for good", apiv1.MemberRole_MEMBER_ROLE_REMOVED,
		"Its process ends with code 66, and its data folder is not taken back: it can join as a new node.\nA node is refused while it has archived executions that too few of the others have copied.")
}

func changeMember(g *globals, verb, short string, role apiv1.MemberRole, long string) *cobra.Command {
	var dry bool
	var takeOver time.Duration
	c := &cobra.Command{
		Use: verb + " NODE", Short: short, Example: "  pawl cluster " + verb + " 10.0.0.3:7401 --dry-run", Args: wantArgs(1, 1),
		Long: long + "\n\nNODE is an id, the beginning of one, or an address. What would leave no majority of the voters in\ncontact is refused.",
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
	c.Flags().BoolVar(&dry, "dry-run", false, "only tell what would follow")
	if role == apiv1.MemberRole_MEMBER_ROLE_STANDBY {
		c.Flags().DurationVar(&takeOver, "take-over", 0, "take the place of a voter that was out of contact for so long; 0 is never")
	}
	return c
}

// wholeSeconds never makes a short time none.
func wholeSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }
