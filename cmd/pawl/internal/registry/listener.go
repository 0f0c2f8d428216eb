package registry

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewListener returns the command "pawl listener".
func NewListener(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("listener", "Manage listeners that publish status changes to external systems", "  pawl listener put audit.yaml", nil,
		newListenerPut(g), newListenerGet(g), newListenerList(g), newListenerDrop(g), newListenerDelete(g))
}

func newListenerPut(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "put FILE", Short: "Register or replace a listener",
		Long: `Register a listener: an object with a name and a sink. The sink is
kafka:INTEGRATION:TOPIC, nats:INTEGRATION:SUBJECT or webhook:INTEGRATION. The
listener receives the status changes of executions whose definition sets
workflowStatusListenerEnabled. With tasks: true, it also receives task changes.`,
		Example: "  pawl listener put audit.yaml", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			source, err := cli.ReadDocument(cmd, args[0])
			if err != nil {
				return err
			}
			req := &apiv1.PutListenerRequest{Source: source}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Put(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "registered")
			})
		},
	})
}

func newListenerGet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "get NAME", Short: "Show a listener as it was registered", Example: "  pawl listener get audit", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Get(ctx, &apiv1.GetListenerRequest{Name: args[0]})
				if err != nil {
					return err
				}
				return cli.PrintSource(g, cmd, res, res.Listener.Source)
			})
		},
	}
}

func newListenerList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List listeners and their undelivered notifications", Aliases: []string{"ls"}, Example: "  pawl listener list", Args: cli.NoArgs,
		Long: `List listeners and the number of notifications that their sinks have not
received yet. A sink that a definition names directly is listed without a name
while it has undelivered notifications.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().List(ctx, &apiv1.ListListenersRequest{})
				if err != nil {
					return err
				}
				if g.JSON() {
					return cli.PrintJSON(cmd, res)
				}
				t := cli.NewTable(cmd.OutOrStdout(), "NAME", "SINK", "ACTIVE", "WAITING", "SINCE", "LOST")
				for _, l := range append(res.Listeners, res.Sinks...) {
					t.Row(l.Name, l.Sink, strconv.FormatBool(l.Active), strconv.Itoa(int(l.Waiting)), cli.TimeText(l.Oldest), strconv.Itoa(int(l.Lost)))
				}
				return t.Flush()
			})
		},
	}
}

func newListenerDrop(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "drop SINK", Short: "Discard the undelivered notifications of a sink", Example: "  pawl listener drop kafka:orders:changes", Args: cli.WantArgs(1, 1),
		Long: `Discard the undelivered notifications of a sink, for example because the sink no
longer exists. "pawl listener list" shows the sinks. The listener stays
registered and receives future notifications.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DropNoticesRequest{Sink: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Drop(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "dropped "+strconv.Itoa(int(res.Dropped)))
			})
		},
	})
}

func newListenerDelete(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "delete NAME", Short: "Delete a listener and its undelivered notifications", Example: "  pawl listener delete audit", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := &apiv1.DeleteListenerRequest{Name: args[0]}
			return g.Change(cmd, effectOnRegistry, req, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Listeners().Delete(ctx, req)
				if err != nil {
					return err
				}
				return cli.PrintResult(g, cmd, res, "deleted")
			})
		},
	})
}
