package work

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// guardOperations makes the commands that manage executions check the cluster first, in cases where they
// could do more than the user expects.
func guardOperations(g *cli.Globals, verbs []*cobra.Command) []*cobra.Command {
	for _, c := range verbs {
		goAhead := c.RunE
		c.RunE = func(cmd *cobra.Command, ids []string) error {
			mistaken := (len(ids) == 0) == (cli.FlagText(cmd, "query") == "") // the operation reports this error
			// A terminate with --query warns only after its first page, so that the lookup does not delay the selection.
			if mistaken || !cli.IsDryRun(cmd) && (cmd.Name() != "terminate" || len(ids) == 0) {
				return goAhead(cmd, ids)
			}
			answered := false
			err := g.Call(cmd, func(ctx context.Context, c *pawl.Client) (err error) {
				if cmd.Name() == "terminate" {
					warnOfLostReasons(ctx, cmd, c, ids)
				}
				if cli.IsDryRun(cmd) {
					answered, err = dryRunOnOlderNodes(ctx, g, cmd, c)
				}
				return err
			})
			if err != nil || answered {
				return err
			}
			return goAhead(cmd, ids)
		}
	}
	return verbs
}

// dryRunOnOlderNodes handles a dry run if the cluster may have a node that predates the dry_run field.
// Such a node would ignore the field and make the change.
func dryRunOnOlderNodes(ctx context.Context, g *cli.Globals, cmd *cobra.Command, c *pawl.Client) (answered bool, _ error) {
	if cmd.Name() == "upgrade" && cmd.Flags().NArg() == 1 { // its request has always had the field
		return false, nil
	}
	const serverDryRun = uint32(fsm.Version4)
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	// A restricted status omits the versions, but only an upgraded cluster restricts it.
	if err != nil || st.Restricted || st.StateVersion >= serverDryRun || len(st.Members) == 1 && st.NewestVersion >= serverDryRun {
		return false, err
	}
	if cmd.Flags().NArg() > 0 {
		return true, cli.Refusalf("conflict", "dry-run: requires --query until all nodes are upgraded")
	}
	ids, err := SelectExecutions(cmd.Context(), g, c, cli.FlagText(cmd, "query"), cmd.Name() == "terminate" || cmd.Name() == "delete")
	if err != nil {
		return true, err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "warning: the dry run cannot check for rejections until all nodes are upgraded")
	return true, printIDs(g, cmd, ids)
}

// warnWithin is how long the lookup for a warning may delay the operation.
const warnWithin = 5 * time.Second

// warnOfLostReasons warns that terminate, as in Conductor, also applies to failed executions. It checks
// only the first ids, which fit into a query.
func warnOfLostReasons(ctx context.Context, cmd *cobra.Command, c *pawl.Client, ids []string) {
	ctx, cancel := context.WithTimeout(ctx, warnWithin)
	defer cancel()
	which := cli.FlagText(cmd, "query")
	if len(ids) > 0 {
		which = queryForIDs(ids[:min(len(ids), maxIDsInQuery)])
	}
	// A failed lookup for a warning must not fail the command.
	res, _ := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: "(" + which + ") AND status IN (FAILED, TIMED_OUT)", Limit: 1})
	for _, e := range res.GetExecutions() {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: terminate overwrites the status and reason of failed executions, such as %s: %s\n",
			e.Id, cli.CutLine(RootCause(e.Reason), MaxCause))
	}
}
