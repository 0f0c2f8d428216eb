package main

import (
	"context"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newSecret(g *globals) *cobra.Command {
	return group("secret", "Manage secrets, referenced as ${workflow.secrets.NAME}", "  pawl secret put CARD_KEY < key.txt", nil,
		newSecretPut(g), newSecretList(g), newSecretDelete(g))
}

func newSecretPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put NAME [VALUE]", Short: "Set a secret from an argument or standard input",
		Example: "  pawl secret put CARD_KEY < key.txt", Args: wantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := value(cmd, args)
			if err != nil {
				return err
			}
			req := &apiv1.PutSecretRequest{Name: args[0], Value: value}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().PutSecret(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "set")
			})
		},
	})
}

func newSecretList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the names of secrets", Aliases: []string{"ls"}, Example: "  pawl secret list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().ListSecrets(ctx, &apiv1.ListSecretsRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "UPDATED")
				for _, x := range res.Secrets {
					t.row(x.Name, when(x.Updated))
				}
				return t.flush()
			})
		},
	}
}

func newSecretDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a secret", Example: "  pawl secret delete CARD_KEY", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteSecretRequest{Name: args[0]}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().DeleteSecret(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}

func newEnv(g *globals) *cobra.Command {
	return group("env", "Manage variables, referenced as ${workflow.env.NAME}", "  pawl env put HOST example.org", nil,
		newEnvPut(g), newEnvList(g), newEnvDelete(g))
}

func newEnvPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put NAME [VALUE]", Short: "Set a variable from an argument or standard input",
		Example: "  pawl env put HOST example.org", Args: wantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := value(cmd, args)
			if err != nil {
				return err
			}
			req := &apiv1.PutVariableRequest{Name: args[0], Value: value}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().PutVariable(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "set")
			})
		},
	})
}

func newEnvList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List variables", Aliases: []string{"ls"}, Example: "  pawl env list -o json", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "VALUE", "UPDATED")
				for _, x := range res.Variables {
					t.row(x.Name, x.Value, when(x.Updated))
				}
				return t.flush()
			})
		},
	}
}

func newEnvDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a variable", Example: "  pawl env delete HOST", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteVariableRequest{Name: args[0]}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().DeleteVariable(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}
