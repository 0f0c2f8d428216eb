package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newAccess(g *globals) *cobra.Command {
	return group("access", "Show and change whether the cluster enforces permissions", "  pawl access report\n  pawl access enforce", nil,
		newAccessStatus(g), newAccessReport(g), newAccessEnforce(g), newAccessOpen(g))
}

func newAccessStatus(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the access mode and the identity providers", Example: "  pawl access status", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().GetLoginOptions(ctx, &apiv1.GetLoginOptionsRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				key := "required"
				if !res.KeyRequired {
					key = `not required; run "pawl init" and start each node with --keys`
				}
				printFields(cmd.OutOrStdout(), [][2]string{
					{"mode", modeText(res.Mode)}, {"cluster key", key}, {"providers", strings.Join(distinct(res.Providers, (*apiv1.LoginProvider).GetName), ", ")},
				})
				return nil
			})
		},
	}
}

func modeText(m apiv1.AccessMode) string {
	return strings.ToLower(strings.TrimPrefix(m.String(), "ACCESS_MODE_"))
}

func newAccessReport(g *globals) *cobra.Command {
	var since string
	c := &cobra.Command{
		Use: "report", Short: "List recent callers without a token, a permission or TLS", Example: "  pawl access report --since 1h", Args: noArgs,
		Long: `List the recent callers of all nodes that have one of these problems:

  no_token       the enforced mode refuses the call, because it has no token
  no_permission  the enforced mode refuses the call, because it lacks a role
  no_tls         the call used plain text

Each node keeps this data in memory, so a restart clears it.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			seconds, err := parseAge(since)
			if err != nil || seconds == 0 {
				return usagef("since: %q is not a duration; use a value such as 15m, 12h or 7d", since)
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().Report(ctx, &apiv1.AccessReportRequest{SinceSeconds: seconds})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				return printAccessReport(g, cmd, res, since)
			})
		},
	}
	c.Flags().StringVar(&since, "since", "15m", "age of the oldest calls to consider")
	return c
}

func printAccessReport(g *globals, cmd *cobra.Command, res *apiv1.AccessReportResponse, since string) error {
	if len(res.UnreachedNodes) > 0 {
		explain(g, cmd, "warning: the report lacks the calls of these nodes, which did not respond: "+strings.Join(res.UnreachedNodes, ", "))
	}
	if res.Truncated {
		explain(g, cmd, "warning: the report is incomplete, because a node had too many distinct callers")
	}
	if len(res.Findings) == 0 {
		return done(g, cmd, res, "no problems in the last "+since)
	}
	rows := [][]string{{"PROBLEM", "SUBJECT", "SOURCE", "CALLS", "PERMISSION", "LAST SEEN", "CLIENT", "OPERATION"}}
	for _, f := range res.Findings {
		rows = append(rows, []string{
			f.Problem, f.Subject, f.Source, strconv.FormatUint(f.Count, 10), f.Permission, when(f.LastSeen), cutLine(f.UserAgent, 30),
			strings.TrimPrefix(f.Operation, "/pawl.api.v1."),
		})
	}
	return printFitted(cmd.OutOrStdout(), rows, "LAST SEEN", "CLIENT", "CALLS", "PERMISSION")
}

func newAccessEnforce(g *globals) *cobra.Command {
	req := &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_ENFORCED}
	c := &cobra.Command{
		Use: "enforce", Short: "Refuse every call that no role allows", Example: "  pawl access enforce", Args: noArgs,
		Long: `Switch to the enforced mode. The command fails if that mode would have refused
a call in the last 15 minutes, or if a node does not respond. "pawl access
report" lists those calls.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return setAccessMode(g, cmd, req) },
	}
	c.Flags().BoolVar(&req.Force, "force", false, "enforce regardless of the report")
	return withDryRun(c)
}

func newAccessOpen(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "open", Short: "Allow all calls without a token, except the management of access", Example: "  pawl access open", Args: noArgs,
		Long: `Switch to the open mode. Anybody who can reach the client port may then read and
change all workflows, secrets and executions. Accounts and roles are kept.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return setAccessMode(g, cmd, &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN})
		},
	})
}

func setAccessMode(g *globals, cmd *cobra.Command, req *apiv1.SetModeRequest) error {
	req.DryRun = isDryRun(cmd)
	return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
		res, err := c.Access().SetMode(ctx, req)
		if err != nil {
			return err
		}
		if req.DryRun {
			return printDryRun(g, cmd, "set the access mode to "+modeText(req.Mode))
		}
		return accessChanged(g, cmd, res, "the access mode is "+modeText(req.Mode))
	})
}

// accessChanged is done for a change that can reduce permissions. It also names the nodes that lag.
func accessChanged(g *globals, cmd *cobra.Command, res interface{ GetPendingNodes() []string }, line string) error {
	if pending := res.GetPendingNodes(); len(pending) > 0 {
		explain(g, cmd, "warning: these nodes have not applied the change yet, and may still serve stale reads: "+strings.Join(pending, ", "))
	}
	return done(g, cmd, res, line)
}

// explain prints a line for a person on standard error, so that scripts can consume standard output.
func explain(g *globals, cmd *cobra.Command, line string) {
	if !g.json() {
		fmt.Fprintln(cmd.ErrOrStderr(), line)
	}
}

// printAccessStatus prints the part of "pawl cluster status" about access control. A cluster without a key has none.
func printAccessStatus(cmd *cobra.Command, res *apiv1.ClusterStatusResponse) {
	if res.KeyRequired {
		fmt.Fprintf(cmd.OutOrStdout(), "\naccess mode: %s\n", inLine(res.AccessMode))
	}
	for _, w := range res.AccessWarnings {
		fmt.Fprintf(cmd.OutOrStdout(), "warning: %s\n", inLine(w))
	}
}

// fullStatus returns the cluster's status. It refuses a restricted status, in which all members would appear to be down.
func fullStatus(ctx context.Context, c *pawl.Client) (*apiv1.ClusterStatusResponse, error) {
	res, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if res.GetRestricted() {
		return nil, refusalf("permission_denied", "the cluster status needs the permission cluster.read; the role monitor has it")
	}
	return res, err
}
