package operate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring/ca"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newClusterMembers(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "members", Short: "List the members with their roles, replication lag and pending changes", Example: "  pawl cluster members", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := cli.FullStatus(ctx, c)
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NODE", "ROLE", "ALIVE", "LAG", "HISTORY", "PEER", "VERSION", "PENDING")
				for _, m := range res.Members {
					t.WideRow(m.NodeId, role(m), cli.YesNo(m.Alive), fmt.Sprint(res.Committed-min(res.Committed, m.Applied)), historyCell(m.History), m.PeerAddress, m.Version, m.Waits)
				}
				return t.Flush()
			})
		},
	}
}

func newClusterToken(g *cli.Globals) *cobra.Command {
	var ttl time.Duration
	c := &cobra.Command{
		Use: "token", Short: "Create a join token for one new node",
		Long: `Print a token that lets one node join the cluster before --ttl expires. On the
new node, run this command with an empty data directory:

  pawl server --data DIR --listen … --peer-listen … --join ADDR --join-token TOKEN

Add --replaces NODE to replace a failed or retiring node. To keep the token out
of the process list, set PAWL_JOIN_TOKEN instead of --join-token.`,
		Example: "  pawl cluster token --ttl 10m", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if ttl <= 0 {
				return cli.Usagef("ttl: must be greater than 0")
			}
			req := &apiv1.CreateTokenRequest{TtlSeconds: cli.WholeSeconds(ttl)}
			return g.Change(cmd, effectOnCluster, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().CreateToken(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, res.Token)
			})
		},
	}
	c.Flags().DurationVar(&ttl, "ttl", time.Hour, "how long the token is valid")
	return cli.WithDryRun(c)
}

func newClusterPromote(g *cli.Globals) *cobra.Command {
	return changeMember(g, "promote", "Promote a standby to a voter", apiv1.MemberRole_MEMBER_ROLE_VOTER,
		"The node becomes a voter once it has caught up. A cluster has 1, 3 or 5 voters.\nAn even number adds no fault tolerance, so a promotion that would make the\nnumber even waits for a second one.")
}

func newClusterDemote(g *cli.Globals) *cobra.Command {
	return changeMember(g, "demote", "Demote a voter to a standby", apiv1.MemberRole_MEMBER_ROLE_STANDBY,
		"A standby replicates the log and serves clients, but does not vote. With\n--take-over, it automatically replaces a voter that has been unreachable for\nthat long.")
}

func newClusterRemove(g *cli.Globals) *cobra.Command {
	return changeMember(g, "remove", "Remove a node from the cluster permanently", apiv1.MemberRole_MEMBER_ROLE_REMOVED,
		"The node's process exits with code 66. Its data directory cannot rejoin, but the\nmachine can join as a new node. The removal is refused while the node has\narchived executions that too few other nodes have copied.")
}

func changeMember(g *cli.Globals, verb, short string, role apiv1.MemberRole, long string) *cobra.Command {
	var dry bool
	var takeOver time.Duration
	c := &cobra.Command{
		Use: verb + " NODE", Short: short, Example: "  pawl cluster " + verb + " 10.0.0.3:7401 --dry-run", Args: cli.WantArgs(1, 1),
		Long: long + "\n\nNODE is a node id, an id prefix or an address. A change that would lose the\nquorum is refused.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Cluster().ChangeMember(ctx, &apiv1.ChangeMemberRequest{Node: args[0], Role: role, DryRun: dry, TakeOverSeconds: cli.WholeSeconds(takeOver)})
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
				return cli.PrintResult(g, cmd, res, strings.Join(lines, "\n"))
			})
		},
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "show the steps without changing the membership")
	if role == apiv1.MemberRole_MEMBER_ROLE_STANDBY {
		c.Flags().DurationVar(&takeOver, "take-over", 0, "replace a voter that has been unreachable for this long; 0 means never")
	}
	return c
}

func newClusterResize(g *cli.Globals) *cobra.Command {
	var ifRunning bool
	req := &apiv1.ResizeClusterRequest{}
	c := &cobra.Command{
		Use: "resize SIZE", Short: "Set the number of voters to 1, 3 or 5",
		Long: `Store the cluster size. Only the nodes at the first SIZE addresses of --join are
voters, so all nodes must have the same --join. Standbys are not affected.

When the cluster shrinks, the command waits up to --timeout until the other
nodes have transferred leadership and history and are removed. Stop them
afterwards. When the cluster grows, the command returns at once, and nodes with
--auto-join join as soon as they run. The command is safe to repeat.`,
		Example: "  pawl cluster resize 5\n  pawl cluster resize 3 --dry-run", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			size, err := strconv.ParseUint(args[0], 10, 32)
			if err != nil || size != 1 && size != 3 && size != 5 {
				return cli.Usagef("size: %q is not 1, 3 or 5", args[0])
			}
			req.Size, req.DryRun = uint32(size), cli.IsDryRun(cmd)
			if !ifRunning {
				return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error { return resize(ctx, g, cmd, c, req) })
			}
			c, err := connectIfRunning(cmd.Context(), *g)
			if cli.IsBackoffRequest(err) { // The cluster is running.
				return err
			}
			if silent, ok := errors.AsType[*cli.CodedError](err); ok && silent.Code == cli.ExitUnreachable && cmd.Context().Err() == nil {
				return cli.PrintResult(g, cmd, map[string]any{"running": false}, "no cluster is running, so nothing changes: "+err.Error())
			} else if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := context.WithTimeout(cmd.Context(), g.Timeout)
			defer cancel()
			return g.ExplainTimeout(resize(ctx, g, cmd, c, req))
		},
	}
	c.Flags().BoolVar(&ifRunning, "if-running", false, "succeed without a change if no cluster responds within 20 seconds")
	c.Flags().BoolVar(&req.RequireVoters, "require-voters", false, "refuse while a remaining voter other than the last one in --join order is unavailable or is copying history")
	return cli.WithDryRun(c)
}

func resize(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client, req *apiv1.ResizeClusterRequest) error {
	res, err := c.Cluster().Resize(ctx, req)
	if err != nil {
		return err
	}
	if req.DryRun {
		return cli.PrintResult(g, cmd, res, strings.Join(slices.Concat([]string{fmt.Sprint("would set the cluster size to ", res.Size)}, res.Steps, res.Waits), "\n"))
	}
	if err := awaitRemoval(ctx, c, res.Removed); err != nil {
		return err
	}
	res.Waits = nil
	lines := []string{fmt.Sprint("the cluster size is ", res.Size)}
	for _, id := range res.Removed {
		lines = append(lines, "node "+id+" is removed")
	}
	return cli.PrintResult(g, cmd, res, strings.Join(lines, "\n"))
}

// awaitRemoval waits until a node that knows the leader lists none of the given nodes as a member.
func awaitRemoval(ctx context.Context, c *pawl.Client, ids []string) error {
	pending := "the cluster did not report its members"
	for len(ids) > 0 {
		// Errors are expected while leadership moves and removed nodes stop serving.
		if status, err := cli.FullStatus(ctx, c); err == nil && status.LeaderId != "" {
			i := slices.IndexFunc(status.Members, func(m *apiv1.Member) bool { return slices.Contains(ids, m.NodeId) })
			if i < 0 {
				return nil
			}
			pending = "node " + status.Members[i].NodeId + " is still a member"
			if why := status.Members[i].Waits; why != "" {
				pending += ": it " + why
			}
		} else if errors.Is(err, pawl.ErrPermissionDenied) || errors.Is(err, pawl.ErrUnauthenticated) {
			return fmt.Errorf("the size is stored and the removal continues, but its progress is not readable: %w", err)
		}
		if !syncx.Sleep(ctx, pollInterval) {
			return &cli.CodedError{Code: cli.ExitUnknown, Err: errors.New("the size is stored and the removal continues, but " + pending + "; run the command again to keep waiting")}
		}
	}
	return nil
}

// absenceTimeout is how long --if-running looks for a cluster. A new pod may lack network access for several
// seconds, and a wrong conclusion would skip the resize.
const absenceTimeout = 20 * time.Second

// connectIfRunning connects to the cluster, or returns a cli.CodedError with cli.ExitUnreachable if none is running.
// It runs before a deployment, so its credential files may be missing, or newer than those of the nodes.
func connectIfRunning(ctx context.Context, g cli.Globals) (*pawl.Client, error) {
	g.ConnectTimeout = absenceTimeout
	c, err := g.Connect(ctx, cli.DiscardLog)
	if g.Unaddressed != nil || !g.Credentials.Root || !errors.Is(err, pawl.ErrTLS) && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	g.Credentials.CAFile, g.Credentials.ServerName = "", ca.NodeName
	c, retryErr := g.Connect(ctx, cli.DiscardLog)
	switch {
	case errors.Is(retryErr, pawl.ErrTLS):
		return nil, err // The first error names the setting that the user can correct.
	case errors.Is(retryErr, fs.ErrNotExist):
		limit := min(g.Timeout, absenceTimeout)
		if address := findLiveNode(ctx, strings.Split(g.Address, ","), limit); address != "" {
			return nil, fmt.Errorf("a node is running at %s, but a credential file is missing: %w", address, retryErr)
		}
		return nil, &cli.CodedError{Code: cli.ExitUnreachable, Err: fmt.Errorf("no node responded at %s within %s", g.Address, limit)}
	}
	return c, retryErr
}

// findLiveNode returns an address that passes a liveness probe within the limit, or "". It needs no credentials.
func findLiveNode(ctx context.Context, addresses []string, limit time.Duration) string {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		results := awaitProbes(ctx, addresses, "/livez", probeTimeout, 0)
		if i := slices.IndexFunc(results, func(r probeResult) bool { return r.OK }); i >= 0 {
			return results[i].Address
		}
		if !syncx.Sleep(ctx, pollInterval) {
			return ""
		}
	}
}
