package operate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewNamespace returns the command "pawl namespace".
func NewNamespace(g *cli.Globals) *cobra.Command {
	c := cli.NewGroup("namespace", "Separate teams and environments on one cluster",
		"  pawl namespace create billing --max-open 10000\n  pawl grant developer group:sso/billing --namespace billing\n  pawl execution list -n billing", []string{"ns"},
		newNamespaceCreate(g), newNamespaceList(g), newNamespaceUpdate(g), newNamespaceDelete(g))
	c.Long = `Each namespace has its own definitions, executions, queues, secrets, accounts
and role bindings. The namespace "default" always exists.

Other commands use the first of these that is set: --namespace, the namespace of
--context, PAWL_NAMESPACE, the namespace of the current context, the namespace of
your account, "default".`
	return c
}

// namespaceSettings holds the flags that create and update share.
type namespaceSettings struct {
	description    string
	maxOpen        uint64
	allowAddresses []string
}

func (s *namespaceSettings) addFlags(c *cobra.Command) *cobra.Command {
	c.Flags().StringVar(&s.description, "description", "", "free text that describes the namespace")
	c.Flags().Uint64Var(&s.maxOpen, "max-open", 0, "quota of open executions, at which new starts are refused; 0 for no quota")
	c.Flags().StringSliceVar(&s.allowAddresses, "allow-addresses", nil, "private IP addresses or CIDR ranges that its built-in tasks may call, if the nodes also allow them")
	return cli.WithDryRun(c)
}

// describe lists the settings whose flags the user has passed.
func (s *namespaceSettings) describe(cmd *cobra.Command) (parts []string) {
	add := func(flag string, isSet bool, set, unset string) {
		if cmd.Flags().Changed(flag) && isSet {
			parts = append(parts, set)
		} else if cmd.Flags().Changed(flag) {
			parts = append(parts, unset)
		}
	}
	add("max-open", s.maxOpen > 0, "a quota of "+cli.Count(int(s.maxOpen), "open execution"), "no quota")
	add("allow-addresses", len(s.allowAddresses) > 0, "access to "+strings.Join(s.allowAddresses, ", "), "no access to private addresses")
	add("description", s.description != "", "the description "+strconv.Quote(s.description), "no description")
	return parts
}

func newNamespaceCreate(g *cli.Globals) *cobra.Command {
	var s namespaceSettings
	return s.addFlags(&cobra.Command{
		Use: "create NAME", Short: "Create a namespace", Args: cli.WantArgs(1, 1),
		Long: `Create an empty namespace. The name has up to 63 lower-case letters, digits and
hyphens. On a secure cluster, only holders of cluster.admin can use the namespace
until you grant a role in it.`,
		Example: "  pawl namespace create billing --max-open 10000 --allow-addresses 10.2.0.0/16",
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeNamespace(g, cmd, "create", s.describe(cmd), func(ctx context.Context, c *pawl.Client) (*apiv1.NamespaceChangeResponse, error) {
				return c.Namespaces().Create(ctx, &apiv1.CreateNamespaceRequest{
					Name: args[0], Description: s.description, MaxOpen: s.maxOpen, AllowAddresses: s.allowAddresses, DryRun: cli.IsDryRun(cmd),
				})
			})
		},
	})
}

func newNamespaceUpdate(g *cli.Globals) *cobra.Command {
	var s namespaceSettings
	return s.addFlags(&cobra.Command{
		Use: "update NAME", Short: "Change the quota or other settings of a namespace", Args: cli.WantArgs(1, 1),
		Long: `Change the settings whose flags you pass, and keep the others. An empty value
removes a setting. A lower quota does not stop executions that are already open.`,
		Example: "  pawl namespace update billing --max-open 50000\n  pawl namespace update billing --allow-addresses ''",
		RunE: func(cmd *cobra.Command, args []string) error {
			settings := s.describe(cmd)
			if len(settings) == 0 {
				return cli.Usagef("nothing to change; pass --max-open, --allow-addresses or --description")
			}
			req := &apiv1.UpdateNamespaceRequest{Name: args[0], DryRun: cli.IsDryRun(cmd)}
			if cmd.Flags().Changed("description") {
				req.Description = &s.description
			}
			if cmd.Flags().Changed("max-open") {
				req.MaxOpen = &s.maxOpen
			}
			if cmd.Flags().Changed("allow-addresses") {
				req.AllowAddresses = &apiv1.AddressRanges{Ranges: s.allowAddresses}
			}
			return changeNamespace(g, cmd, "update", settings, func(ctx context.Context, c *pawl.Client) (*apiv1.NamespaceChangeResponse, error) {
				return c.Namespaces().Update(ctx, req)
			})
		},
	})
}

func newNamespaceDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an empty namespace with its accounts and bindings", Args: cli.WantArgs(1, 1),
		Long: `Delete a namespace with its accounts, tokens and role bindings. If it has any
other contents, the command lists them and changes nothing.`,
		Example: "  pawl namespace delete staging --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			return changeNamespace(g, cmd, "delete", []string{"its accounts and role bindings"}, func(ctx context.Context, c *pawl.Client) (*apiv1.NamespaceChangeResponse, error) {
				return c.Namespaces().Delete(ctx, &apiv1.DeleteNamespaceRequest{Name: args[0], DryRun: cli.IsDryRun(cmd)})
			})
		},
	})
}

// changeNamespace sends a change or its dry run, and prints the effect.
func changeNamespace(g *cli.Globals, cmd *cobra.Command, operation string, details []string,
	send func(context.Context, *pawl.Client) (*apiv1.NamespaceChangeResponse, error),
) error {
	return callNamespaces(g, cmd, func(ctx context.Context, c *pawl.Client) error {
		res, err := send(ctx, c)
		if err != nil {
			return err
		}
		effect := " namespace " + cmd.Flags().Arg(0)
		if len(details) > 0 {
			effect += " with " + strings.Join(details, " and ")
		}
		if cli.IsDryRun(cmd) {
			return cli.PrintDryRun(g, cmd, operation+effect)
		}
		return cli.PrintResult(g, cmd, res, operation+"d"+effect)
	})
}

// callNamespaces is Globals.Call for a cluster that supports namespaces.
func callNamespaces(g *cli.Globals, cmd *cobra.Command, f func(context.Context, *pawl.Client) error) error {
	return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
		if err := cli.RequireNamespaces(ctx, c); err != nil {
			return err
		}
		return f(ctx, c)
	})
}

func newNamespaceList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List your namespaces and the use of their quotas", Aliases: []string{"ls"}, Args: cli.NoArgs,
		Long:    "List the namespaces in which you have a permission. With cluster.read, list all.",
		Example: "  pawl namespace list",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return callNamespaces(g, cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Namespaces().List(ctx, &apiv1.ListNamespacesRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				return printNamespaces(cmd, res.Namespaces)
			})
		},
	}
}

func printNamespaces(cmd *cobra.Command, all []*apiv1.Namespace) error {
	rows := [][]string{{"NAME", "OPEN", "QUOTA", "ALLOWED ADDRESSES", "DESCRIPTION"}}
	for _, n := range all {
		quota := "-"
		if n.MaxOpen > 0 {
			quota = fmt.Sprintf("%d (%d%% used)", n.MaxOpen, 100*n.OpenExecutions/n.MaxOpen)
		}
		addresses := cli.TextOrDash(len(n.AllowAddresses) > 0, strings.Join(n.AllowAddresses, ","))
		rows = append(rows, []string{n.Name, fmt.Sprint(n.OpenExecutions), quota, addresses, n.Description})
	}
	if !slices.ContainsFunc(all, func(n *apiv1.Namespace) bool { return len(n.AllowAddresses) > 0 }) {
		for i := range rows {
			rows[i] = slices.Delete(rows[i], 3, 4)
		}
	}
	return cli.PrintFitted(cmd.OutOrStdout(), rows, "DESCRIPTION")
}
