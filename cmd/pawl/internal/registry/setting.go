package registry

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewSecret returns the command "pawl secret".
func NewSecret(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("secret", "Manage secrets, referenced as ${workflow.secrets.NAME}", "  pawl secret put CARD_KEY < key.txt", nil,
		newSecretPut(g), newSecretList(g), newSecretDelete(g))
}

func newSecretPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put NAME [VALUE]", Short: "Set a secret from an argument or standard input",
		Example: "  pawl secret put CARD_KEY < key.txt", Args: cli.WantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := cli.ReadValue(cmd, args)
			if err != nil {
				return err
			}
			req := &apiv1.PutSecretRequest{Name: args[0], Value: value}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().PutSecret(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "set")
			})
		},
	})
}

func newSecretList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the names of secrets", Aliases: []string{"ls"}, Example: "  pawl secret list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().ListSecrets(ctx, &apiv1.ListSecretsRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "UPDATED")
				for _, x := range res.Secrets {
					t.Row(x.Name, cli.TimeText(x.Updated))
				}
				return t.Flush()
			})
		},
	}
}

func newSecretDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a secret", Example: "  pawl secret delete CARD_KEY", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteSecretRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().DeleteSecret(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}

// NewEnv returns the command "pawl env".
func NewEnv(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("env", "Manage variables, referenced as ${workflow.env.NAME}", "  pawl env put HOST example.org", nil,
		newEnvPut(g), newEnvList(g), newEnvDelete(g))
}

func newEnvPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put NAME [VALUE]", Short: "Set a variable from an argument or standard input",
		Example: "  pawl env put HOST example.org", Args: cli.WantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := cli.ReadValue(cmd, args)
			if err != nil {
				return err
			}
			req := &apiv1.PutVariableRequest{Name: args[0], Value: value}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().PutVariable(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "set")
			})
		},
	})
}

func newEnvList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List variables", Aliases: []string{"ls"}, Example: "  pawl env list -o json", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().ListVariables(ctx, &apiv1.ListVariablesRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "VALUE", "UPDATED")
				for _, x := range res.Variables {
					t.Row(x.Name, x.Value, cli.TimeText(x.Updated))
				}
				return t.Flush()
			})
		},
	}
}

func newEnvDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a variable", Example: "  pawl env delete HOST", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteVariableRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Settings().DeleteVariable(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}
