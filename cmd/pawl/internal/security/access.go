package security

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewAccess returns the command "pawl access".
func NewAccess(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("access", "Show and change whether the cluster enforces permissions", "  pawl access report\n  pawl access enforce", nil,
		newAccessStatus(g), newAccessReport(g), newAccessEnforce(g), newAccessOpen(g))
}

func newAccessStatus(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show the access mode and the identity providers", Example: "  pawl access status", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().GetLoginOptions(ctx, &apiv1.GetLoginOptionsRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				key := "required"
				if !res.KeyRequired {
					key = `not required; run "pawl init" and start each node with --keys`
				}
				cli.PrintFields(cmd.OutOrStdout(), [][2]string{
					{"mode", modeText(res.Mode)}, {"cluster key", key}, {"providers", strings.Join(cli.Distinct(res.Providers, (*apiv1.LoginProvider).GetName), ", ")},
				})
				return nil
			})
		},
	}
}

func modeText(m apiv1.AccessMode) string {
	return strings.ToLower(strings.TrimPrefix(m.String(), "ACCESS_MODE_"))
}

func newAccessReport(g *cli.Globals) *cobra.Command {
	var since string
	c := &cobra.Command{
		Use: "report", Short: "List recent callers without a token, a permission or TLS", Example: "  pawl access report --since 1h", Args: cli.NoArgs,
		Long: `List the recent callers of all nodes that have one of these problems:

  no_token       the enforced mode refuses the call, because it has no token
  no_permission  the enforced mode refuses the call, because it lacks a role
  no_tls         the call used plain text

Each node keeps this data in memory, so a restart clears it.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			seconds, err := cli.ParseAge(since)
			if err != nil || seconds == 0 {
				return cli.Usagef("since: %q is not a duration; use a value such as 15m, 12h or 7d", since)
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().Report(ctx, &apiv1.AccessReportRequest{SinceSeconds: seconds})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return printAccessReport(g, cmd, res, since)
			})
		},
	}
	c.Flags().StringVar(&since, "since", "15m", "age of the oldest calls to consider")
	return c
}

func printAccessReport(g *cli.Globals, cmd *cobra.Command, res *apiv1.AccessReportResponse, since string) error {
	if len(res.UnreachedNodes) > 0 {
		cli.PrintNote(g, cmd, "warning: the report lacks the calls of these nodes, which did not respond: "+strings.Join(res.UnreachedNodes, ", "))
	}
	if res.Truncated {
		cli.PrintNote(g, cmd, "warning: the report is incomplete, because a node had too many distinct callers")
	}
	if len(res.Findings) == 0 {
		return cli.PrintResult(g, cmd, res, "no problems in the last "+since)
	}
	rows := [][]string{{"PROBLEM", "SUBJECT", "SOURCE", "CALLS", "PERMISSION", "LAST SEEN", "CLIENT", "OPERATION"}}
	for _, f := range res.Findings {
		rows = append(rows, []string{
			f.Problem, f.Subject, f.Source, strconv.FormatUint(f.Count, 10), f.Permission, cli.TimeText(f.LastSeen), cli.CutLine(f.UserAgent, 30),
			strings.TrimPrefix(f.Operation, "/pawl.api.v1."),
		})
	}
	return cli.PrintFitted(cmd.OutOrStdout(), rows, "LAST SEEN", "CLIENT", "CALLS", "PERMISSION")
}

func newAccessEnforce(g *cli.Globals) *cobra.Command {
	req := &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_ENFORCED}
	c := &cobra.Command{
		Use: "enforce", Short: "Refuse every call that no role allows", Example: "  pawl access enforce", Args: cli.NoArgs,
		Long: `Switch to the enforced mode. The command fails if that mode would have refused
a call in the last 15 minutes, or if a node does not respond. "pawl access
report" lists those calls.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return setAccessMode(g, cmd, req) },
	}
	c.Flags().BoolVar(&req.Force, "force", false, "enforce regardless of the report")
	return cli.WithDryRun(c)
}

func newAccessOpen(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "open", Short: "Allow all calls without a token, except the management of access", Example: "  pawl access open", Args: cli.NoArgs,
		Long: `Switch to the open mode. Anybody who can reach the client port may then read and
change all workflows, secrets and executions. Accounts and roles are kept.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return setAccessMode(g, cmd, &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN})
		},
	})
}

func setAccessMode(g *cli.Globals, cmd *cobra.Command, req *apiv1.SetModeRequest) error {
	req.DryRun = cli.IsDryRun(cmd)
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		res, err := c.Access().SetMode(ctx, req)
		if err != nil {
			return err
		}
		if req.DryRun {
			return cli.PrintDryRun(g, cmd, "set the access mode to "+modeText(req.Mode))
		}
		return accessChanged(g, cmd, res, "the access mode is "+modeText(req.Mode))
	})
}

// accessChanged is done for a change that can reduce permissions. It also names the nodes that lag.
func accessChanged(g *cli.Globals, cmd *cobra.Command, res interface{ GetPendingNodes() []string }, line string) error {
	if pending := res.GetPendingNodes(); len(pending) > 0 {
		cli.PrintNote(g, cmd, "warning: these nodes have not applied the change yet, and may still serve stale reads: "+strings.Join(pending, ", "))
	}
	return cli.PrintResult(g, cmd, res, line)
}

// PrintAccessStatus prints the part of "pawl cluster status" about access control. A cluster without a key has none.
func PrintAccessStatus(cmd *cobra.Command, res *apiv1.ClusterStatusResponse) {
	if res.KeyRequired {
		fmt.Fprintf(cmd.OutOrStdout(), "\naccess mode: %s\n", cli.InLine(res.AccessMode))
	}
	for _, w := range slices.Concat(res.AccessWarnings, res.AccessNotices) {
		fmt.Fprintf(cmd.OutOrStdout(), "warning: %s\n", cli.InLine(w))
	}
}

// NewWhoAmI returns the command "pawl whoami".
func NewWhoAmI(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show your subject, roles and permissions", Example: "  pawl whoami", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				var permissions []string
				for _, p := range res.Permissions {
					permissions = append(permissions, bindingText(p.Permission, p.Patterns))
				}
				cli.PrintFields(cmd.OutOrStdout(), [][2]string{
					{"subject", cli.InLine(res.Subject)}, {"name", cli.InLine(res.Name)}, {"groups", cli.InLine(strings.Join(res.Groups, ", "))},
					{"token", res.TokenId}, {"expires", cli.TimeText(res.Expires)}, {"mode", modeText(res.Mode)},
					namespaceField(res), {"roles", strings.Join(res.Roles, ", ")}, {"permissions", strings.Join(permissions, "\n")},
				})
				if others := namespacesWithRoles(ctx, c, res); len(others) > 0 {
					cli.PrintNote(g, cmd, "you have no role in namespace "+res.Namespace+"; pass --namespace with one of: "+strings.Join(others, ", "))
				}
				return nil
			})
		},
	}
}

// namespaceField returns the caller's namespace for PrintFields, which omits the default one.
func namespaceField(who *apiv1.WhoAmIResponse) [2]string {
	if !cli.IsOtherNamespace(who.Namespace) {
		return [2]string{}
	}
	return [2]string{"namespace", who.Namespace}
}

// namespacesWithRoles returns the other namespaces of a caller that has no permission in its current one. The result is
// only advice, so it is empty after an error.
func namespacesWithRoles(ctx context.Context, c *pawl.Client, who *apiv1.WhoAmIResponse) []string {
	if len(who.Permissions) > 0 {
		return nil
	}
	names, _ := cli.RegisteredNames(ctx, c, "namespace")
	return slices.DeleteFunc(names, func(name string) bool { return name == who.Namespace })
}

// NewCan returns the command "pawl can".
func NewCan(g *cli.Globals) *cobra.Command {
	req := &apiv1.CanRequest{}
	c := &cobra.Command{
		Use: "can PERMISSION [NAME]", Short: "Check whether you or another subject have a permission", Args: cli.WantArgs(1, 2),
		Long: `Check whether the roles of a subject give it a permission. NAME is a definition
for execution.start, an event for event.publish, or a queue for task.work. The
result is that of the enforced mode, even while the mode is open.

The command prints yes and exits with 0, or prints no and exits with 1. The
reason goes to standard error.

` + permissionsHelp(),
		Example: "  pawl can execution.operate\n  pawl can task.work email --as account:mailer",
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Permission, req.Subject = args[0], fullSubject(req.Subject)
			if len(args) == 2 {
				if req.Name = args[1]; cli.IsBlank(req.Name) {
					return cli.Usagef("name: is empty; give a value, or omit the argument")
				}
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().Can(ctx, req)
				if err == nil {
					err = cli.PrintResult(g, cmd, res, cli.YesNo(res.Allowed))
				}
				if err != nil {
					return err
				}
				if !res.Allowed {
					return errors.New(res.Reason)
				}
				cli.PrintNote(g, cmd, cli.InLine(res.Reason))
				return nil
			})
		},
	}
	c.Flags().StringVar(&req.Subject, "as", "", "subject to check instead of yourself; needs access.manage")
	c.Flags().StringSliceVar(&req.Groups, "group", nil, "group of the user in --as, as group:PROVIDER/NAME; repeatable")
	return c
}
