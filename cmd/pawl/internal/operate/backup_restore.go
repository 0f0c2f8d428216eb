package operate

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring"
)

// restoreFlags are the flags of "backup restore".
type restoreFlags struct {
	data            []string
	check           bool
	allowIncomplete bool
	revokeTokens    bool
	paused          bool
	time            string
	target          store.Target
	keys            backup.Keys
	source          store.Store // nil for a file
}

func newBackupRestore(g *cli.Globals) *cobra.Command {
	var r restoreFlags
	c := &cobra.Command{
		Use: "restore FILE|STORE", Short: "Restore a backup into the data directories of a new cluster",
		Long: `Restore a backup file (- is standard input) or a store into a data directory
that no node has used. Do this for each node of the new cluster, with the same
flags and file, or the same store and index. Then start the servers as for any new
cluster, with --data, --expect and --join. Tasks that were leased are dispatched
again, and workers of the old cluster are refused.

A store can be restored to any index or time that "pawl backup list" shows. The
default is the newest entry. A backup with an incomplete history is refused
without --allow-incomplete-history.

A restore undoes all later promotions of builds. The command lists those that the
store has after the restore point, and names the time after which it cannot know.
Review them before you resume dispatch, because work that runs again on another
build can get new idempotency keys.

A restore covers all namespaces. --paused pauses each of them. Review and resume
them separately, with --namespace.

An encrypted backup needs its cluster key (--keys) or the private key of a backup
recipient (--identity). With --keys, the restored data directory is encrypted.
An identity does not decrypt secrets: without the old cluster key, set each
secret again after the restore.`,
		Example: "  pawl backup restore today.pawl --data /var/lib/pawl\n  pawl backup restore s3://backups/pawl --time 2026-12-01T11:59:00Z --data /var/lib/pawl\n  pawl backup restore s3://backups/pawl --check",
		Args:    cli.WantArgs(1, 1),
		RunE:    func(cmd *cobra.Command, args []string) error { return r.run(cmd, g, args[0]) },
	}
	c.Flags().StringSliceVar(&r.data, "data", nil, "data directory of a new node; several for nodes on one machine")
	c.Flags().BoolVar(&r.check, "check", false, "restore into a temporary directory, and exit with 1 if anything is damaged or missing")
	c.Flags().BoolVar(&r.allowIncomplete, "allow-incomplete-history", false, "restore even if archived executions are missing; the new cluster reports the gap")
	c.Flags().BoolVar(&r.revokeTokens, "revoke-tokens", false, "delete the tokens of all accounts, so that none that was revoked after the backup is valid again")
	c.Flags().BoolVar(&r.paused, "paused", false, "dispatch no task until you run: pawl queue resume '*'")
	c.Flags().Uint64Var(&r.target.Index, "index", 0, "restore up to this log index")
	c.Flags().StringVar(&r.time, "time", "", "restore up to this time, such as 2026-12-01T11:59:00Z")
	c.Flags().StringVar(&r.target.Cluster, "cluster", "", "id of the cluster, if the store has several; by default the most recently restored one")
	return cli.WithDryRun(withBackupKeys(c))
}

func (r *restoreFlags) run(cmd *cobra.Command, g *cli.Globals, name string) error {
	if r.check == (len(r.data) > 0) {
		return cli.Usagef("data: name the data directory of the new node, or give --check to use a temporary one")
	}
	for _, dir := range r.data {
		if dir == "" {
			return cli.Usagef("data: the name of a directory is empty")
		}
		if err := backup.CheckDataDir(dir); err != nil {
			return err
		}
	}
	problems := problemLog{cmd: cmd}
	summary, err := r.restore(cmd, g, name, problems.report)
	if err != nil {
		return err
	}
	r.reportPromotions(cmd, summary)
	if cli.IsDryRun(cmd) {
		var effects []string
		for _, dir := range r.data {
			effects = append(effects, fmt.Sprintf("put the backup of cluster %s at index %d into %s", summary.Cluster, summary.Index, dir))
		}
		for _, p := range summary.Promotions.Undone {
			effects = append(effects, "undo "+describePromotion(p, summary.Cluster))
		}
		return cli.PrintDryRun(g, cmd, effects...)
	}
	if err := summary.print(cmd, g); err != nil || !r.check {
		return err
	}
	return problems.err(name)
}

// restore loads a backup, and writes the data directories unless this is a dry run. It releases the backup's memory.
func (r *restoreFlags) restore(cmd *cobra.Command, g *cli.Globals, name string, report func(error)) (summary backupSummary, err error) {
	b, err := r.load(cmd, g, name, report)
	if err != nil {
		return summary, err
	}
	defer b.Close()
	summary = summarize(name, b) // restoring changes the digest
	if err := r.checkHistory(cmd, g, b, summary); err != nil {
		return summary, err
	}
	summary.Promotions = b.Promotions()
	b.RevokeTokens, b.Paused = r.revokeTokens, r.paused
	if !r.check {
		warnAboutRestoredAccess(cmd, b)
	}
	warnAboutSecretKeys(cmd, b, r.keys.Cluster.Ring())
	if cli.IsDryRun(cmd) {
		return summary, nil
	}
	dirs, keys := r.data, r.keys.Cluster
	if r.check {
		dir, err := os.MkdirTemp("", "pawl-restore-")
		if err != nil {
			return summary, err
		}
		defer os.RemoveAll(dir)
		dirs, keys = []string{dir}, keyring.NewSource(keyring.Generate()) // no plaintext reaches the temporary directory
	}
	if b.Encrypted && keys == nil {
		fmt.Fprintln(cmd.ErrOrStderr(), "pawl: warning: without --keys the restored data directory is not encrypted, and secrets stay unreadable without the old cluster key")
	}
	for _, dir := range dirs {
		if err := b.Restore(dir, keys); err != nil {
			return summary, err
		}
	}
	return summary, nil
}

// reportPromotions completes and prints summary.Promotions. It never fails a restore. A check starts no cluster, so it
// prints only the promotions that it has found.
func (r *restoreFlags) reportPromotions(cmd *cobra.Command, summary backupSummary) {
	w, report := cmd.ErrOrStderr(), summary.Promotions
	if r.source != nil {
		if err := report.Search(cmd.Context(), r.source, r.keys, summary.Info); err != nil {
			fmt.Fprintf(w, "pawl: warning: cannot search the store for later promotions: %v\n", err)
		}
	}
	if r.check {
		warnAboutUndone(w, "restore", report.Undone, summary.Cluster)
	} else {
		warnAboutPromotions(w, report, summary.Cluster, r.paused)
		if r.paused {
			printResumeCommands(w, report.Namespaces)
		}
	}
}

// warnAboutSecretKeys names the keys that encrypt secrets of a backup and are not in the ring, which may be nil.
// Secrets keep their old key for a while after a promotion, so a backup can need a key that does not encrypt it.
func warnAboutSecretKeys(cmd *cobra.Command, b *backup.Backup, ring *keyring.Ring) {
	if ring == nil {
		return
	}
	secrets := map[string]int{}
	for _, encrypted := range b.Secrets() {
		secrets[builtin.SecretKeyID(encrypted)]++
	}
	for _, id := range ring.IDs() {
		delete(secrets, id.String())
	}
	for _, id := range slices.Sorted(maps.Keys(secrets)) {
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: key %s encrypts %s of the backup, but is not among the cluster keys; "+
			"start the nodes with it in %s or --secret-key-file, or set the secrets again\n", id, cli.Count(secrets[id], "secret"), keyring.RingFile)
	}
}

// checkHistory refuses an incomplete history, or warns about it if the flags allow it.
func (r *restoreFlags) checkHistory(cmd *cobra.Command, g *cli.Globals, b *backup.Backup, summary backupSummary) error {
	missing := b.Incomplete()
	switch {
	case missing == nil:
		return nil
	case r.allowIncomplete:
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: %v; the new cluster reports the gap until you run \"pawl cluster accept-loss\"\n", missing)
		return nil
	case r.check:
		if err := summary.print(cmd, g); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: %w; --allow-incomplete-history restores the rest", summary.File, missing)
}

func (r *restoreFlags) load(cmd *cobra.Command, g *cli.Globals, name string, report func(error)) (_ *backup.Backup, err error) {
	if r.keys, err = backupKeys(cmd); err != nil {
		return nil, err
	}
	if r.time != "" {
		at, err := time.Parse(time.RFC3339, r.time)
		if err != nil || r.target.Index > 0 {
			return nil, cli.Usagef("time: use a time such as 2026-12-01T11:59:00Z, and do not combine it with --index")
		}
		r.target.Time = at
	}
	if name == cli.StandardInput || !store.IsStore(name) {
		if r.target != (store.Target{}) {
			return nil, cli.Usagef("index, time, cluster: these flags need a backup store, but %s is a file", name)
		}
		return readBackup(cmd, name, r.keys)
	}
	if r.source, err = openStore(g, name); err != nil {
		return nil, err
	}
	return backup.Load(cmd.Context(), r.source, r.keys, r.target, report)
}

// warnAboutRestoredAccess reports the tokens and grants that may have been removed after the backup.
func warnAboutRestoredAccess(cmd *cobra.Command, b *backup.Backup) {
	if n := b.AccountTokens(); n > 0 && !b.RevokeTokens {
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: the backup has %s, and any that were revoked later are valid again, with their earlier roles; "+
			"revoke them after the start, or restore with --revoke-tokens\n", cli.Count(n, "account token"))
	}
	if n := b.ExternalGrants(); n > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: warning: the backup has %s to users, groups or certificates, and any that were removed later apply again; "+
			"review `pawl grant list` after the start\n", cli.Count(n, "grant"))
	}
}
