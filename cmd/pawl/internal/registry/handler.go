package registry

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewHandler returns the command "pawl handler".
func NewHandler(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("handler", "Manage event handlers and inbound webhooks",
		"  pawl handler put orders.json\n  pawl handler publish shop:orders '{\"total\": 7}'", nil,
		newHandlerPut(g), newHandlerGet(g), newHandlerList(g), newHandlerDelete(g), newHandlerPublish(g), newHandlerEvents(g), newHandlerWebhook(g))
}

func newHandlerPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE...", Short: "Register or replace event handlers",
		Example: "  pawl handler put orders.json", Args: cli.WantArgs(1, 1000),
		RunE: func(cmd *cobra.Command, args []string) error {
			docs, err := ReadDocuments(cmd, args)
			if err != nil {
				return err
			}
			var found []cli.Finding
			var requests []proto.Message
			for _, d := range docs {
				requests = append(requests, &apiv1.PutHandlerRequest{Source: string(d.Source)})
				if d.Fault != "" {
					found = append(found, cli.Finding{File: d.File, Path: d.at, Message: d.Fault})
				}
			}
			if len(found) > 0 {
				return &cli.FindingsError{Summary: "nothing was registered", Code: cli.ExitRefused, Findings: found}
			}
			if cli.IsDryRun(cmd) {
				return g.DryRun(cmd, effectOnRegistry, requests...)
			}
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				for _, d := range docs {
					res, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: string(d.Source)})
					if err == nil {
						err = cli.PrintResult(g, cmd, res, res.Name+" registered")
					}
					if err != nil {
						return err
					}
				}
				return nil
			})
		},
	})
}

func newHandlerGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an event handler as it was registered", Example: "  pawl handler get orders", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().GetHandler(ctx, &apiv1.GetHandlerRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Handler.Source)
			})
		},
	}
}

func newHandlerList(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListHandlersRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List event handlers", Aliases: []string{"ls"}, Example: "  pawl handler list --event shop:orders", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListHandlers(ctx, req)
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "EVENT", "ACTIVE", "UPDATED")
				for _, h := range res.Handlers {
					t.Row(h.Name, h.Event, strconv.FormatBool(h.Active), cli.TimeText(h.Updated))
				}
				return t.Flush()
			})
		},
	}
	c.Flags().StringVar(&req.Event, "event", "", "filter by event name")
	c.Flags().BoolVar(&req.ActiveOnly, "active", false, "list only active handlers")
	return c
}

func newHandlerDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an event handler", Example: "  pawl handler delete orders", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteHandlerRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().DeleteHandler(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}

func newHandlerPublish(g *cli.Globals) *cobra.Command {
	req := &apiv1.PublishRequest{}
	c := &cobra.Command{
		Use: "publish EVENT [PAYLOAD]", Short: "Publish an event, with a payload from an argument or standard input",
		Example: "  pawl handler publish shop:orders '{\"total\": 7}' --id order-17", Args: cli.WantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			payload, err := cli.ReadValue(cmd, args)
			if err != nil {
				return err
			}
			req.Event, req.Payload = args[0], payload
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().Publish(ctx, req)
				if err != nil {
					return err
				}
				cli.PrintWarning(cmd, res)
				if res.Repeated {
					return cli.PrintResult(g, cmd, res, "message "+res.MessageId+" was already published")
				}
				return cli.PrintResult(g, cmd, res, "message "+res.MessageId+" published")
			})
		},
	}
	c.Flags().StringVar(&req.MessageId, "id", "", "message id for deduplication; a repeated id has no effect")
	return cli.WithDryRun(c)
}

func newHandlerEvents(g *cli.Globals) *cobra.Command {
	req := &apiv1.ListHandledRequest{}
	c := &cobra.Command{
		Use: "events", Short: "Show the actions that event handlers ran, newest first", Example: "  pawl handler events --name orders", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListHandled(ctx, req)
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "ID", "EVENT", "HANDLER", "ACTION", "STATUS", "CREATED", "OUTPUT")
				for _, h := range res.Handled {
					t.Row(h.Id, h.Event, h.Name, h.Action, h.Status.String(), cli.TimeText(h.Created), h.Output)
				}
				return t.Flush()
			})
		},
	}
	c.Flags().StringVar(&req.Event, "event", "", "filter by event name")
	c.Flags().StringVar(&req.Name, "name", "", "filter by handler name")
	c.Flags().StringVar(&req.MessageId, "id", "", "filter by message id")
	c.Flags().Int32Var(&req.Limit, "limit", 0, "maximum number of results, from 1 to 1000")
	return c
}

func newHandlerWebhook(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("webhook", "Manage inbound webhooks (POST /webhooks/NAME publishes to webhook:NAME)",
		"  pawl handler webhook put github.json", nil, newWebhookPut(g), newWebhookList(g), newWebhookDelete(g))
}

func newWebhookPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace a webhook",
		Long:    "Register or replace a webhook. Its path is /webhooks/NAME, or\n/ns/NAMESPACE/webhooks/NAME in a namespace other than default.",
		Example: "  pawl handler webhook put github.json", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutWebhookRequest{Source: source}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().PutWebhook(ctx, req)
				if err != nil {
					return err
				}
				if prefix := cli.NamespacePath(g.Namespace()); prefix != "" {
					return cli.PrintResult(g, cmd, res, res.Name+" registered at "+prefix+"/webhooks/"+res.Name)
				}
				return cli.PrintResult(g, cmd, res, res.Name+" registered")
			})
		},
	})
}

func newWebhookList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List webhooks", Aliases: []string{"ls"}, Example: "  pawl handler webhook list", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListWebhooks(ctx, &apiv1.ListWebhooksRequest{})
				if err != nil || g.JSON() {
					return errors.Join(err, cli.PrintJSONIf(err == nil, cmd, res))
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "UPDATED")
				for _, h := range res.Webhooks {
					t.Row(h.Name, cli.TimeText(h.Updated))
				}
				return t.Flush()
			})
		},
	}
}

func newWebhookDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a webhook", Example: "  pawl handler webhook delete github", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteWebhookRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().DeleteWebhook(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}
