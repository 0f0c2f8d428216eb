package main

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newListener(g *globals) *cobra.Command {
	return group("listener", "Sinks that are told of executions and tasks as they change", "  pawl listener put audit.yaml", nil,
		newListenerPut(g), newListenerGet(g), newListenerList(g), newListenerDrop(g), newListenerDelete(g))
}

func newListenerPut(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register a listener, or replace the one of its name",
		Long: `Register a listener: an object with name and sink, which is kafka:INTEGRATION:TOPIC,
nats:INTEGRATION:SUBJECT or webhook:INTEGRATION. It hears of executions whose definition has
workflowStatusListenerEnabled and, with tasks: true, of tasks.`,
		Example: "  pawl listener put audit.yaml", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := readDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutListenerRequest{Source: source}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Put(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "registered at "+res.Position)
			})
		},
	})
}

func newListenerGet(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show a listener as it was registered", Example: "  pawl listener get audit", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Get(ctx, &apiv1.GetListenerRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return printSource(g, cmd, res, res.Listener.Source)
			})
		},
	}
}

func newListenerList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List listeners, and what waits for them", Aliases: []string{"ls"}, Example: "  pawl listener list", Args: noArgs,
		Long: `List listeners, and how many changes their sinks were not told yet. Sinks that definitions
name themselves are in the list, without a name, while something waits for them.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
				if err != nil {
					return err
				}
				if g.json() {
					return printJSON(cmd, res)
				}
				t := newTable(cmd.OutOrStdout(), "NAME", "SINK", "ACTIVE", "WAITING", "SINCE", "LOST")
				for _, l := range append(res.Listeners, res.Sinks...) {
					t.row(l.Name, l.Sink, strconv.FormatBool(l.Active), strconv.Itoa(int(l.Waiting)), when(l.Oldest), strconv.Itoa(int(l.Lost)))
				}
				return t.flush()
			})
		},
	}
}

func newListenerDrop(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "drop SINK", Short: "Forget what a sink was not told until now", Example: "  pawl listener drop kafka:orders:changes", Args: wantArgs(1, 1),
		Long: `Forget the changes that a sink was not told yet, as pawl listener list shows them: it is gone,
or no longer cares. Its listener stays, and is told of what comes.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DropNoticesRequest{Sink: args[0]}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Drop(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "dropped "+strconv.Itoa(int(res.Dropped)))
			})
		},
	})
}

func newListenerDelete(g *globals) *cobra.Command {
	return withDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Remove a listener, with what it was not told yet", Example: "  pawl listener delete audit", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteListenerRequest{Name: args[0]}
			return g.change(cmd, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Delete(ctx, req)
				if err != nil {
					return err
				}
				return done(g, cmd, res, "deleted at "+res.Position)
			})
		},
	})
}
