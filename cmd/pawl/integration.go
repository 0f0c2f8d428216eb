package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newIntegration(g *globals) *cobra.Command {
	return group("integration", "Manage connections to Kafka, NATS, webhooks, LLMs and MCP servers", "  pawl integration put orders.yaml", nil,
		newIntegrationPut(g), newIntegrationGet(g), newIntegrationList(g), newIntegrationDelete(g), newIntegrationCheck(g))
}

func newIntegrationPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace an integration",
		Long: `Register an integration from a JSON or YAML file. Prefer
${workflow.secrets.NAME} for passwords. A literal password is stored, but is
never returned by the API.`,
		Example: "  pawl integration put orders.yaml", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := readDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutIntegrationRequest{Source: source}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Put(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "set")
			})
		},
	})
}

func newIntegrationGet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an integration, without its passwords", Example: "  pawl integration get orders", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Get(ctx, &apiv1.GetIntegrationRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return printSource(g, cmd, res, res.Integration.Source)
			})
		},
	}
}

func newIntegrationList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List integrations", Aliases: []string{"ls"}, Example: "  pawl integration list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().List(ctx, &apiv1.ListIntegrationsRequest{})
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "TYPE", "ENABLED", "UPDATED")
				for _, i := range res.Integrations {
					t.row(i.Name, i.Type, strconv.FormatBool(i.Enabled), when(i.Updated))
				}
				return t.flush()
			})
		},
	}
}

func newIntegrationDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an integration", Example: "  pawl integration delete orders", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteIntegrationRequest{Name: args[0]}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Delete(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}

func newIntegrationCheck(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "check NAME", Short: "Test the connection to an integration from a cluster node", Example: "  pawl integration check orders", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Integrations().Check(ctx, &apiv1.CheckIntegrationRequest{Name: args[0]})
				if err != nil {
					return err
				}
				if res.Problem != "" {
					return &codedError{code: exitFailed, err: errors.New("integration " + args[0] + ": " + res.Problem)}
				}
				return done(g, cmd, res, "the connection works")
			})
		},
	}
}
