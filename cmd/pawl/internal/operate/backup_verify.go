package operate

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

func newBackupVerify(g *cli.Globals) *cobra.Command {
	var maxAge time.Duration
	c := withBackupKeys(&cobra.Command{
		Use: "verify FILE|STORE", Short: "Check that a backup can be restored",
		Long: `Check that a backup file (- is standard input) or a store can be restored with
its complete history. For a store, that covers every range that "pawl backup
list" shows, and the newest entry. The command names each damaged or missing
object and then exits with 1.

A store that is no longer written can still be intact. To detect that, pass
--max-age with a duration above the cluster's longest period without writes.

Encrypted backups need --keys or --identity. If a key is missing and nothing is
damaged, the command names the key and exits with 64.`,
		Example: "  pawl backup verify today.pawl\n  pawl backup verify s3://backups/pawl", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if maxAge < 0 {
				return cli.Usagef("max-age: must not be negative")
			}
			name := args[0]
			keys, err := backupKeys(cmd)
			if err != nil {
				return err
			}
			if name != cli.StandardInput && store.IsStore(name) {
				return verifyStore(cmd, g, name, keys, maxAge)
			}
			b, err := readBackup(cmd, name, keys)
			if err != nil {
				return err
			}
			defer b.Close()
			if err := summarize(name, b).print(cmd, g); err != nil {
				return err
			}
			if b.Incomplete() == nil {
				return checkBackupAge(name, b.Made, maxAge)
			}
			return fmt.Errorf("%s: %w", name, b.Incomplete())
		},
	})
	c.Flags().DurationVar(&maxAge, "max-age", 0, "exit with 1 if the newest backup is older than this, such as 1h")
	return c
}

// checkBackupAge returns an error if the newest backup is older than maxAge. A maxAge of 0 disables the check.
func checkBackupAge(name string, newest time.Time, maxAge time.Duration) error {
	if maxAge == 0 || time.Since(newest) <= maxAge {
		return nil
	}
	return fmt.Errorf("%s: the newest backup is from %s, which is older than --max-age %s; run `pawl doctor` to check that backups are written",
		name, newest.Format(time.RFC3339), maxAge)
}

func verifyStore(cmd *cobra.Command, g *cli.Globals, location string, keys backup.Keys, maxAge time.Duration) error {
	src, timelines, err := listStore(cmd.Context(), g, location)
	if err != nil {
		return err
	}
	problems := problemLog{cmd: cmd}
	var summaries []backupSummary
	if _, err := store.Choose(timelines, store.Target{}); err != nil && len(timelines) > 1 {
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: a restore cannot select a cluster: %v\n", err)
	}
	var newest time.Time
	for _, l := range timelines {
		if at := l.Newest().Time; at.After(newest) {
			newest = at
		}
		for i := 1; i < len(l.Fulls); i++ {
			if end := l.Reach(l.Fulls[i-1]).To; end+1 < l.Fulls[i].To {
				fmt.Fprintf(cmd.ErrOrStderr(), "pawl: note: the log of cluster %s has a gap, so no restore can stop at the entries %d to %d\n", l.Cluster, end+1, l.Fulls[i].To-1)
			}
		}
		b, err := backup.Verify(cmd.Context(), src, keys, l, problems.report)
		if b != nil {
			summaries = append(summaries, summarize(location, b))
		}
		if err := errors.Join(err, b.Close()); err != nil {
			return err
		}
	}
	ranges, encrypted := backupRanges(timelines)
	if !encrypted {
		ranges = nil
	}
	if err := printSummaries(cmd, g, summaries, ranges); err != nil {
		return err
	}
	return cmp.Or(problems.err(location), checkBackupAge(location, newest, maxAge))
}

// printSummaries prints the clusters of a store. The JSON document is that of the newest cluster, with a
// list of the others. ranges is nil unless the store has encrypted backups.
func printSummaries(cmd *cobra.Command, g *cli.Globals, all []backupSummary, ranges []backupRange) error {
	if g.JSON() && len(all) > 0 {
		return cli.PrintJSON(cmd, struct {
			backupSummary
			Earlier []backupSummary `json:"earlier"`
			Backups []backupRange   `json:"backups,omitempty"`
		}{all[0], all[1:], ranges})
	}
	for _, r := range ranges {
		if !g.JSON() {
			fmt.Fprintf(cmd.OutOrStdout(), "cluster %s from index %d (%s): keys %s\n", r.Cluster, r.Index, r.Time.Format(time.RFC3339), r.keys())
		}
	}
	for _, s := range all {
		if err := s.print(cmd, g); err != nil {
			return err
		}
	}
	return nil
}
