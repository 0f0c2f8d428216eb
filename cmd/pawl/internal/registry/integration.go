package registry

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewIntegration returns the command "pawl integration".
func NewIntegration(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("integration", "Manage connections to Kafka, NATS, webhooks, LLMs and MCP servers", "  pawl integration put orders.yaml", nil,
		newIntegrationPut(g), newIntegrationGet(g), newIntegrationList(g), newIntegrationDelete(g), newIntegrationCheck(g))
}

func newIntegrationPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace an integration",
		Long: `Register an integration from a JSON or YAML file. Prefer
${workflow.secrets.NAME} for passwords. A literal password is stored, but is
never returned by the API.`,
		Example: "  pawl integration put orders.yaml", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutIntegrationRequest{Source: source}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Put(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "set")
			})
		},
	})
}

func newIntegrationGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an integration, without its passwords", Example: "  pawl integration get orders", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Get(ctx, &apiv1.GetIntegrationRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Integration.Source)
			})
		},
	}
}

func newIntegrationList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List integrations", Aliases: []string{"ls"}, Example: "  pawl integration list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().List(ctx, &apiv1.ListIntegrationsRequest{})
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "TYPE", "ENABLED", "UPDATED")
				for _, i := range res.Integrations {
					t.Row(i.Name, i.Type, strconv.FormatBool(i.Enabled), cli.TimeText(i.Updated))
				}
				return t.Flush()
			})
		},
	}
}

func newIntegrationDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an integration", Example: "  pawl integration delete orders", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteIntegrationRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Delete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}

func newIntegrationCheck(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "check NAME", Short: "Test the connection to an integration from a cluster node", Example: "  pawl integration check orders", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Check(ctx, &apiv1.CheckIntegrationRequest{Name: args[0]})
				if err != nil {
					return err
				}
				if res.Problem != "" {
					return &cli.CodedError{Code: cli.ExitFailed, Err: errors.New("integration " + args[0] + ": " + res.Problem)}
				}
				return cli.PrintResult(g, cmd, res, "the connection works")
			})
		},
	}
}
