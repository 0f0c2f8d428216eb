package security

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewRole returns the command "pawl role".
func NewRole(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("role", "Manage roles, which are named lists of permissions", "  pawl role list\n  pawl role put auditor audit.read cluster.read", nil,
		newRoleList(g), newRoleGet(g), newRolePut(g), newRoleDelete(g))
}

func newRoleList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List built-in and custom roles", Aliases: []string{"ls"}, Example: "  pawl role list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListRoles(ctx, &apiv1.ListRolesRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				rows := [][]string{{"NAME", "BUILT-IN", "PATTERNS", "DESCRIPTION"}}
				for _, r := range res.Roles {
					rows = append(rows, []string{r.Name, cli.YesNo(r.BuiltIn), cli.YesNo(r.TakesPatterns), r.Description})
				}
				return cli.PrintFitted(cmd.OutOrStdout(), rows)
			})
		},
	}
}

func newRoleGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show the permissions of a role", Example: "  pawl role get operator", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				r, err := findRole(ctx, c, args[0])
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, r)
				}
				cli.PrintFields(cmd.OutOrStdout(), [][2]string{
					{"name", r.Name}, {"description", cli.InLine(r.Description)}, {"built-in", cli.YesNo(r.BuiltIn)}, {"permissions", strings.Join(r.Permissions, "\n")},
				})
				return nil
			})
		},
	}
}

func findRole(ctx context.Context, c *pawl.Client, name string) (*apiv1.Role, error) {
	res, err := c.Access().ListRoles(ctx, &apiv1.ListRolesRequest{})
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(res.Roles, func(r *apiv1.Role) bool { return r.Name == name }); i >= 0 {
		return res.Roles[i], nil
	}
	return nil, cli.Refusalf("not_found", "role %q not found", name)
}

func newRolePut(g *cli.Globals) *cobra.Command {
	req := &apiv1.PutRoleRequest{}
	c := &cobra.Command{
		Use: "put NAME PERMISSION...", Short: "Create or replace a custom role", Args: cli.WantArgs(2, 1+len(access.Permissions())),
		Long:    "Create a custom role, or replace its permissions and description. The change\napplies to all subjects that have the role.\n\n" + permissionsHelp(),
		Example: "  pawl role put auditor audit.read cluster.read --description 'Reads the logs'",
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Name, req.Permissions = args[0], args[1:]
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().PutRole(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "role "+req.Name+" has "+strings.Join(req.Permissions, ", "))
			})
		},
	}
	c.Flags().StringVar(&req.Description, "description", "", "free text that describes the role")
	return cli.WithDryRun(c)
}

func newRoleDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a custom role with its bindings", Example: "  pawl role delete auditor", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteRoleRequest{Name: args[0]}
			return g.Change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().DeleteRole(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "deleted")
			})
		},
	})
}

// PermissionNames returns the names of all permissions.
func PermissionNames() (names []string) {
	for _, p := range access.Permissions() {
		names = append(names, string(p))
	}
	return names
}

func permissionsHelp() string {
	return cli.Wrap("The permissions are "+strings.Join(PermissionNames(), ", ")+".", 0, cli.HelpWidth)
}
