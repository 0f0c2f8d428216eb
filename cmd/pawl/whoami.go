package main

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newWhoAmI(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show your subject, roles and permissions", Example: "  pawl whoami", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().WhoAmI(ctx, &apiv1.WhoAmIRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				var permissions []string
				for _, p := range res.Permissions {
					permissions = append(permissions, bindingText(p.Permission, p.Patterns))
				}
				printFields(cmd.OutOrStdout(), [][2]string{
					{"subject", inLine(res.Subject)}, {"name", inLine(res.Name)}, {"groups", inLine(strings.Join(res.Groups, ", "))},
					{"token", res.TokenId}, {"expires", when(res.Expires)}, {"mode", modeText(res.Mode)},
					{"roles", strings.Join(res.Roles, ", ")}, {"permissions", strings.Join(permissions, "\n")},
				})
				return nil
			})
		},
	}
}

func newCan(g *globals) *cobra.Command {
	req := &apiv1.CanRequest{}
	c := &cobra.Command{
		Use: "can PERMISSION [NAME]", Short: "Check whether you or another subject have a permission", Args: wantArgs(1, 2),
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
				if req.Name = args[1]; isBlank(req.Name) {
					return usagef("name: is empty; give a value, or omit the argument")
				}
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Access().Can(ctx, req)
				if err == nil {
					err = done(g, cmd, res, yesNo(res.Allowed))
				}
				if err != nil {
					return err
				}
				if !res.Allowed {
					return errors.New(res.Reason)
				}
				explain(g, cmd, inLine(res.Reason))
				return nil
			})
		},
	}
	c.Flags().StringVar(&req.Subject, "as", "", "subject to check instead of yourself; needs access.manage")
	c.Flags().StringSliceVar(&req.Groups, "group", nil, "group of the user in --as, as group:PROVIDER/NAME; repeatable")
	return c
}
