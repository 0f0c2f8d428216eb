package operate

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// defaultEraseWait is how long the command waits for a running erasure unless the user sets a timeout.
const defaultEraseWait = 30 * time.Minute

func newRetentionErase(g *cli.Globals) *cobra.Command {
	return cli.WithDryRun(&cobra.Command{
		Use: "erase", Short: "Erase the data of deleted and expired executions from all nodes now",
		Long: `Erase the data of deleted and expired executions from the Raft log, snapshots,
spill files and history files of all nodes. Each node also does this
automatically within 24 hours. An erasure covers all namespaces, and needs the
permission execution.delete in the namespace default.

The command waits for all nodes, by default for up to 30 minutes. It exits with
5 if a node is unreachable, with 1 if an erasure failed, and with 6 if one is
still running. It does not change backups, or the before-* directories that
"pawl node rebuild" leaves behind; the output lists those directories.`,
		Example: "  pawl retention erase --dry-run\n  pawl retention erase", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return g.Call(cmd, func(ctx context.Context, c *pawl.Client) error {
				res, err := c.Retention().Erase(ctx, &apiv1.EraseRequest{DryRun: cli.IsDryRun(cmd)})
				if err != nil {
					return err
				}
				if _, set := os.LookupEnv("PAWL_TIMEOUT"); !set && !cmd.Flags().Changed("timeout") {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(cmd.Context(), defaultEraseWait)
					defer cancel()
				}
				if res = awaitErasure(ctx, g, c, res); g.JSON() {
					err = cli.PrintJSON(cmd, res)
				} else {
					err = printErasure(cmd, res)
				}
				if err != nil {
					return err
				}
				return erasureError(res)
			})
		},
	})
}

// awaitErasure waits until an erasure has ended on every node. If the time runs out or the cluster
// stops answering, it returns the last known states.
func awaitErasure(ctx context.Context, g *cli.Globals, c *pawl.Client, res *apiv1.EraseResponse) *apiv1.EraseResponse {
	for len(nodesIn(res, apiv1.NodeErasure_RUNNING)) > 0 {
		call, cancel := context.WithTimeout(ctx, g.Timeout)
		next, err := c.Retention().Erase(call, &apiv1.EraseRequest{Position: res.Position})
		if cancel(); err != nil {
			break
		}
		res = next
	}
	return res
}

func printErasure(cmd *cobra.Command, res *apiv1.EraseResponse) error {
	var notes []string
	t := cli.NewTable(cmd.OutOrStdout(), "NODE", "ADDRESS", "RESULT", "ERASED UNTIL")
	for _, n := range res.Nodes {
		result := strings.ToLower(n.State.String())
		if n.State == apiv1.NodeErasure_READY {
			result = "would erase"
		}
		t.Row(n.Name, n.ClientAddress, result, cmp.Or(cli.TimeText(n.ErasedUntil), "-"))
		if n.Error != "" {
			notes = append(notes, n.Name+": "+n.Error)
		}
		for _, w := range n.Warnings {
			notes = append(notes, n.Name+": warning: "+w)
		}
		for _, dir := range n.OldDirectories {
			notes = append(notes, n.Name+": warning: "+dir+" holds the data from before a rebuild and is not erased; delete it manually")
		}
	}
	if err := t.Flush(); err != nil || len(notes) == 0 {
		return err
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "\n%s\n", strings.Join(notes, "\n"))
	return err
}

// erasureError names the nodes that may still hold deleted data. It returns nil if there are none.
func erasureError(res *apiv1.EraseResponse) error {
	var problems []string
	code := 0
	for _, p := range []struct {
		state  apiv1.NodeErasure_State
		code   int
		format string
	}{
		{apiv1.NodeErasure_RUNNING, cli.ExitUnknown, "the erasure had not finished on %s"},
		{apiv1.NodeErasure_UNREACHABLE, cli.ExitUnreachable, "could not reach %s"},
		{apiv1.NodeErasure_FAILED, cli.ExitFailed, "the erasure failed on %s"},
	} {
		if names := nodesIn(res, p.state); len(names) > 0 {
			problems, code = append(problems, fmt.Sprintf(p.format, strings.Join(names, ", "))), p.code
		}
	}
	if code == 0 {
		return nil
	}
	slices.Reverse(problems) // The problem that determines the exit code comes first.
	return &cli.CodedError{Code: code, Err: fmt.Errorf("%s; deleted data may remain there", strings.Join(problems, "; "))}
}

// nodesIn names the nodes whose erasure is in a state.
func nodesIn(res *apiv1.EraseResponse, state apiv1.NodeErasure_State) (names []string) {
	for _, n := range res.Nodes {
		if n.State == state {
			names = append(names, fmt.Sprintf("node %s (%s)", n.Name, n.ClientAddress))
		}
	}
	return names
}
