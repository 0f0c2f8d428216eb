package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newHandler(g *globals) *cobra.Command {
	return group("handler", "Manage event handlers and inbound webhooks",
		"  pawl handler put orders.json\n  pawl handler publish shop:orders '{\"total\": 7}'", nil,
		newHandlerPut(g), newHandlerGet(g), newHandlerList(g), newHandlerDelete(g), newHandlerPublish(g), newHandlerEvents(g), newHandlerWebhook(g))
}

func newHandlerPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put FILE...", Short: "Register or replace event handlers",
		Example: "  pawl handler put orders.json", Args: wantArgs(1, 1000),
		RunE: func(cmd *cobra.Command, args []string) error {
			docs, err := readDocuments(cmd, args)
			if err != nil {
				return err
			}
			var found []finding
			var requests []proto.Message
			for _, d := range docs {
				requests = append(requests, &apiv1.PutHandlerRequest{Source: string(d.source)})
				if d.fault != "" {
					found = append(found, finding{File: d.file, Path: d.at, Message: d.fault})
				}
			}
			if len(found) > 0 {
				return &findingsError{summary: "nothing was registered", code: exitRefused, findings: found}
			}
			if isDryRun(cmd) {
				return g.rehearse(cmd, effectOnRegistry, requests...)
			}
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				for _, d := range docs {
					res, err := c.Events().PutHandler(ctx, &apiv1.PutHandlerRequest{Source: string(d.source)})
					if err == nil {
						err = done(g, cmd, res, res.Name+" registered")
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

func newHandlerGet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show an event handler as it was registered", Example: "  pawl handler get orders", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().GetHandler(ctx, &apiv1.GetHandlerRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return printSource(g, cmd, res, res.Handler.Source)
			})
		},
	}
}

func newHandlerList(g *globals) *cobra.Command {
	req := &apiv1.ListHandlersRequest{}
	c := &cobra.Command{
		Use: "list", Short: "List event handlers", Aliases: []string{"ls"}, Example: "  pawl handler list --event shop:orders", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListHandlers(ctx, req)
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "EVENT", "ACTIVE", "UPDATED")
				for _, h := range res.Handlers {
					t.row(h.Name, h.Event, strconv.FormatBool(h.Active), when(h.Updated))
				}
				return t.flush()
			})
		},
	}
	c.Flags().StringVar(&req.Event, "event", "", "filter by event name")
	c.Flags().BoolVar(&req.ActiveOnly, "active", false, "list only active handlers")
	return c
}

func newHandlerDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete an event handler", Example: "  pawl handler delete orders", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteHandlerRequest{Name: args[0]}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().DeleteHandler(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}

func newHandlerPublish(g *globals) *cobra.Command {
	req := &apiv1.PublishRequest{}
	c := &cobra.Command{
		Use: "publish EVENT [PAYLOAD]", Short: "Publish an event, with a payload from an argument or standard input",
		Example: "  pawl handler publish shop:orders '{\"total\": 7}' --id order-17", Args: wantArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			payload, err := value(cmd, args)
			if err != nil {
				return err
			}
			req.Event, req.Payload = args[0], payload
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().Publish(ctx, req)
				if err != nil {
					return err
				}
				printWarning(cmd, res)
				if res.Repeated {
					return done(g, cmd, res, "message "+res.MessageId+" was already published")
				}
				return done(g, cmd, res, "message "+res.MessageId+" published")
			})
		},
	}
	c.Flags().StringVar(&req.MessageId, "id", "", "message id for deduplication; a repeated id has no effect")
	return withDryRun(c)
}

func newHandlerEvents(g *globals) *cobra.Command {
	req := &apiv1.ListHandledRequest{}
	c := &cobra.Command{
		Use: "events", Short: "Show the actions that event handlers ran, newest first", Example: "  pawl handler events --name orders", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListHandled(ctx, req)
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "ID", "EVENT", "HANDLER", "ACTION", "STATUS", "CREATED", "OUTPUT")
				for _, h := range res.Handled {
					t.row(h.Id, h.Event, h.Name, h.Action, h.Status.String(), when(h.Created), h.Output)
				}
				return t.flush()
			})
		},
	}
	c.Flags().StringVar(&req.Event, "event", "", "filter by event name")
	c.Flags().StringVar(&req.Name, "name", "", "filter by handler name")
	c.Flags().StringVar(&req.MessageId, "id", "", "filter by message id")
	c.Flags().Int32Var(&req.Limit, "limit", 0, "maximum number of results, from 1 to 1000")
	return c
}

func newHandlerWebhook(g *globals) *cobra.Command {
	return group("webhook", "Manage inbound webhooks (POST /webhooks/NAME publishes to webhook:NAME)",
		"  pawl handler webhook put github.json", nil, newWebhookPut(g), newWebhookList(g), newWebhookDelete(g))
}

func newWebhookPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace a webhook",
		Example: "  pawl handler webhook put github.json", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := readDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutWebhookRequest{Source: source}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().PutWebhook(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, res.Name+" registered")
			})
		},
	})
}

func newWebhookList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List webhooks", Aliases: []string{"ls"}, Example: "  pawl handler webhook list", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().ListWebhooks(ctx, &apiv1.ListWebhooksRequest{})
				if err != nil || g.json() {
					return errors.Join(err, printIf(err == nil, cmd, res))
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "UPDATED")
				for _, h := range res.Webhooks {
					t.row(h.Name, when(h.Updated))
				}
				return t.flush()
			})
		},
	}
}

func newWebhookDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a webhook", Example: "  pawl handler webhook delete github", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteWebhookRequest{Name: args[0]}
			return g.change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Events().DeleteWebhook(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted")
			})
		},
	})
}
