package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newRole(g *globals) *cobra.Command {
	return group("role", "Manage roles, which are named lists of permissions", "  pawl role list\n  pawl role put auditor audit.read cluster.read", nil,
		newRoleList(g), newRoleGet(g), newRolePut(g), newRoleDelete(g))
}

func newRoleList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List built-in and custom roles", Aliases: []string{"ls"}, Example: "  pawl role list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().ListRoles(ctx, &apiv1.ListRolesRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				rows := [][]string{{"NAME", "BUILT-IN", "PATTERNS", "DESCRIPTION"}}
				for _, r := range res.Roles {
					rows = append(rows, []string{r.Name, yesNo(r.BuiltIn), yesNo(r.TakesPatterns), r.Description})
				}
				return printFitted(cmd.OutOrStdout(), rows)
			})
		},
	}
}

func newRoleGet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show the permissions of a role", Example: "  pawl role get operator", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				r, err := findRole(ctx, c, args[0])
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, r)
				}
				printFields(cmd.OutOrStdout(), [][2]string{
					{"name", r.Name}, {"description", inLine(r.Description)}, {"built-in", yesNo(r.BuiltIn)}, {"permissions", strings.Join(r.Permissions, "\n")},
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
	return nil, refusalf("not_found", "role %q not found", name)
}

func newRolePut(g *globals) *cobra.Command {
	req := &apiv1.PutRoleRequest{}
	c := &cobra.Command{
		Use: "put NAME PERMISSION...", Short: "Create or replace a custom role", Args: wantArgs(2, 1+len(access.Permissions())),
		Long:    "Create a custom role, or replace its permissions and description. The change\napplies to all subjects that have the role.\n\n" + permissionsHelp(),
		Example: "  pawl role put auditor audit.read cluster.read --description 'Reads the logs'",
		RunE: func(cmd *cobra.Command, args []string) error {
			req.Name, req.Permissions = args[0], args[1:]
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().PutRole(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "role "+req.Name+" has "+strings.Join(req.Permissions, ", "))
			})
		},
	}
	c.Flags().StringVar(&req.Description, "description", "", "free text that describes the role")
	return withDryRun(c)
}

func newRoleDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a custom role with its bindings", Example: "  pawl role delete auditor", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteRoleRequest{Name: args[0]}
			return g.change(cmd, effectOnAccess, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().DeleteRole(ctx, req)
				if err != nil {
					return err
				}
				return accessChanged(g, cmd, res, "deleted")
			})
		},
	})
}

func permissionNames() (names []string) {
	for _, p := range access.Permissions() {
		names = append(names, string(p))
	}
	return names
}

func permissionsHelp() string {
	return wrap("The permissions are "+strings.Join(permissionNames(), ", ")+".", 0, helpWidth)
}
