package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
)

func newBackupVerify(g *globals) *cobra.Command {
	return withBackupKeys(&cobra.Command{
		Use: "verify FILE|STORE", Short: "Check that a backup can be restored",
		Long: `Check that a backup file (- is standard input) or a store can be restored with
its complete history. For a store, that covers every range that "pawl backup
list" shows, and the newest entry. The command names each damaged or missing
object and then exits with 1.

Encrypted backups need --keys or --identity. If a key is missing and nothing is
damaged, the command names the key and exits with 64.`,
		Example: "  pawl backup verify today.pawl\n  pawl backup verify s3://backups/pawl", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name := args[0]
			keys, err := backupKeys(cmd)
			if err != nil {
				return err
			}
			if name != standardInput && store.IsStore(name) {
				return verifyStore(cmd, g, name, keys)
			}
			b, err := readBackup(cmd, name, keys)
			if err != nil {
				return err
			}
			defer b.Close()
			if err := summarize(name, b).print(cmd, g); err != nil || b.Incomplete() == nil {
				return err
			}
			return fmt.Errorf("%s: %w", name, b.Incomplete())
		},
	})
}

func verifyStore(cmd *cobra.Command, g *globals, location string, keys backup.Keys) error {
	src, timelines, err := listStore(cmd.Context(), g, location)
	if err != nil {
		return err
	}
	problems := problemLog{cmd: cmd}
	var summaries []backupSummary
	for _, l := range timelines {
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
	return problems.err(location)
}

// printSummaries prints the clusters of a store. The JSON document is that of the newest cluster, with a
// list of the others. ranges is nil unless the store has encrypted backups.
func printSummaries(cmd *cobra.Command, g *globals, all []backupSummary, ranges []backupRange) error {
	if g.json() && len(all) > 0 {
		return printJSON(cmd, struct {
			backupSummary
			Earlier []backupSummary `json:"earlier"`
			Backups []backupRange   `json:"backups,omitempty"`
		}{all[0], all[1:], ranges})
	}
	for _, r := range ranges {
		if !g.json() {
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
