package operate

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func newBackupRefill(g *cli.Globals) *cobra.Command {
	var source restoreFlags
	c := &cobra.Command{
		Use: "refill FILE|STORE", Short: "Copy lost archived executions from a backup into the running cluster",
		Long: `Copy the archived executions that no reachable node has from a backup of the same
cluster. The cluster keeps running, and nothing is rolled back. Executions that
were deleted or have expired since the backup are not imported.

The command loads the backup on this machine, as "pawl backup restore --check"
does. It exits with 1 if some history is still missing, and is safe to repeat.`,
		Example: "  pawl backup refill s3://backups/pawl --keys ./keys --dry-run\n  pawl backup refill today.pawl", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := g.Connect(cmd.Context(), cli.DiscardLog)
			if err != nil {
				return err
			}
			defer c.Close()
			if source.target.Cluster == "" && args[0] != cli.StandardInput && store.IsStore(args[0]) {
				if source.target.Cluster, err = connectedClusterID(cmd.Context(), g, c); err != nil {
					return err
				}
			}
			problems := problemLog{cmd: cmd}
			b, err := source.load(cmd, g, args[0], problems.report)
			if err != nil {
				return err
			}
			defer b.Close()
			return refillHistory(cmd, g, c, b)
		},
	}
	c.Flags().Uint64Var(&source.target.Index, "index", 0, "read the store up to this log index instead of its newest entry")
	c.Flags().StringVar(&source.target.Cluster, "cluster", "", "id of the cluster, if the store has several; by default the running cluster")
	return cli.WithDryRun(withBackupKeys(c))
}

func connectedClusterID(ctx context.Context, g *cli.Globals, c *pawl.Client) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout)
	defer cancel()
	status, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	return status.GetClusterId(), g.ExplainTimeout(err)
}

func refillHistory(cmd *cobra.Command, g *cli.Globals, c *pawl.Client, b *backup.Backup) error {
	var gaps []*apiv1.LogRange
	for _, gap := range b.Missing {
		gaps = append(gaps, &apiv1.LogRange{After: gap.From, Through: gap.To})
	}
	var remaining *apiv1.RefillHistoryResponse
	send := func(part []byte) (err error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), g.Timeout)
		defer cancel()
		remaining, err = c.Cluster().RefillHistory(ctx, &apiv1.RefillHistoryRequest{ClusterId: b.Cluster, Index: b.Index, Missing: gaps, Part: part})
		return g.ExplainTimeout(err)
	}
	if err := send(nil); err != nil {
		return err
	}
	plan := remaining
	extent := plan.Refillable.GetExtent()
	if cli.IsDryRun(cmd) {
		var effects []string
		if extent != "" {
			effects = append(effects, "refill "+extent)
		}
		return errors.Join(cli.PrintDryRun(g, cmd, effects...), notRefillable(plan))
	}
	for _, r := range plan.Ranges {
		if err := b.ExportHistory(r.After, r.Through, send); err != nil {
			return err
		}
	}
	if rest := remaining.Refillable.GetExtent(); rest != "" {
		return errors.New("the cluster is still missing " + rest + "; check \"pawl cluster members\", and repeat the command")
	}
	text := "there is nothing to refill from this backup"
	if extent != "" {
		text = "refilled " + extent
	}
	return errors.Join(cli.PrintResult(g, cmd, plan, text), notRefillable(remaining))
}

// notRefillable returns an error if the cluster is missing history that the backup cannot provide.
func notRefillable(res *apiv1.RefillHistoryResponse) error {
	var reasons []string
	if extent := res.Absent.GetExtent(); extent != "" {
		reasons = append(reasons, "the backup does not have "+extent)
	}
	if extent := res.Unsafe.GetExtent(); extent != "" {
		reasons = append(reasons, "the backup may be missing deletions among "+extent)
	}
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; ") + "; try another backup or --index, or run \"pawl cluster accept-loss\"")
}
