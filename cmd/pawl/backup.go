package main

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

func newBackup(g *globals) *cobra.Command {
	return group("backup", "Keep all that a cluster has stored, and begin a new cluster with it",
		"  pawl backup create today.pawl\n  pawl backup restore s3://backups/pawl --data /var/lib/pawl", nil,
		newBackupCreate(g), newBackupList(g), newBackupVerify(g), newBackupRestore(g))
}

func newBackupCreate(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "create FILE|PLACE", Short: "Write everything that the cluster has stored, while it works",
		Long: `Write everything that was acknowledged until now to a file, or to a place for backups: a folder that
is there, or s3://BUCKET/PREFIX. - is standard output. Nobody has to wait meanwhile. Values of secrets
stay sealed: a restore needs the same secret key file. What is written is read back before it gets its
name.

Nodes that are started with --backup keep a place up to date by themselves.`,
		Example: "  pawl backup create /backups/$(date +%F).pawl\n  pawl backup create s3://backups/pawl", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := g.connect(cmd.Context(), quiet)
			if err != nil {
				return err
			}
			defer c.Close()
			if args[0] == standardInput {
				return fetchBackup(cmd.Context(), c, bare(cmd.OutOrStdout()))
			}
			b, err := createBackup(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			return contents(args[0], b).tell(cmd, g)
		},
	}
}

// createBackup writes a backup to a file or place, once it could be read back.
func createBackup(ctx context.Context, c *pawl.Client, name string) (*backup.Backup, error) {
	dir, toPlace := filepath.Dir(name), store.IsStore(name)
	if toPlace {
		dir = ""
	}
	f, err := os.CreateTemp(dir, ".backup-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name()) // it has another name by then, or is of no use
	if err := errors.Join(fetchBackup(ctx, c, f), f.Sync(), f.Close()); err != nil {
		return nil, err
	}
	b, err := readBackup(f.Name())
	if err != nil {
		return nil, err
	}
	if !toPlace {
		return b, os.Rename(f.Name(), name)
	}
	place, err := store.Open(name)
	if err != nil {
		return nil, &usageError{err}
	}
	if f, err = os.Open(f.Name()); err != nil {
		return nil, err
	}
	defer f.Close()
	_, err = backup.Save(ctx, place, b, f)
	return b, err
}

// fetchBackup packs what a node gives.
func fetchBackup(ctx context.Context, c *pawl.Client, w io.Writer) error {
	stream, err := c.Cluster().Backup(ctx, &apiv1.BackupRequest{})
	if err != nil {
		return err
	}
	defer stream.Close()
	z := gzip.NewWriter(w)
	for stream.Receive() {
		if _, err := z.Write(stream.Msg().Data); err != nil {
			return err
		}
	}
	return errors.Join(stream.Err(), z.Close())
}

func readBackup(name string) (*backup.Backup, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return nil, fmt.Errorf("%s is no backup: %w", name, err)
	}
	b, err := backup.Read(z)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

// backupContents is what a person is told of a backup.
type backupContents struct {
	File string `json:"file"`
	backup.Info
	Digest  string `json:"digest"`
	Running int    `json:"running"`
	Ended   int    `json:"ended"`
}

func contents(name string, b *backup.Backup) backupContents {
	running, ended := b.Executions()
	return backupContents{name, b.Info, b.Digest().String(), running, ended}
}

func (x backupContents) tell(cmd *cobra.Command, g *globals) error {
	if g.json() {
		return printJSON(cmd, x)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: cluster %s at %s, index %d, %d executions running and %d ended\n",
		x.File, x.Cluster, x.Made.Format(time.RFC3339), x.Index, x.Running, x.Ended)
	return err
}

// backupRange is what a full backup in a place, and the log behind it, lead to.
type backupRange struct {
	Cluster string    `json:"cluster"`
	Index   uint64    `json:"index"`
	Time    time.Time `json:"time"`
	ToIndex uint64    `json:"toIndex"`
	ToTime  time.Time `json:"toTime"`
	Bytes   int64     `json:"bytes"`
}

func newBackupList(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "list PLACE", Short: "Say to which indexes and times one can go back",
		Long: `List the full backups in a place, those of the newest cluster first. From each one can go to any index
and time up to that at the end of its line.`,
		Example: "  pawl backup list s3://backups/pawl", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			_, lines, err := openLines(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			ranges := []backupRange{}
			for _, l := range lines {
				for _, full := range l.Fulls {
					path := l.From(full)
					end := path[len(path)-1]
					ranges = append(ranges, backupRange{l.Cluster, full.To, full.Time, end.To, end.Time, full.Size})
				}
			}
			if g.json() {
				return printJSON(cmd, struct {
					Backups []backupRange `json:"backups"`
				}{ranges})
			}
			t := newTable(cmd.OutOrStdout(), "CLUSTER", "INDEX", "TIME", "TO INDEX", "TO TIME", "BYTES")
			number := func(n uint64) string { return strconv.FormatUint(n, 10) }
			for _, r := range ranges {
				t.row(r.Cluster, number(r.Index), r.Time.Format(time.RFC3339), number(r.ToIndex), r.ToTime.Format(time.RFC3339), number(uint64(r.Bytes)))
			}
			return t.flush()
		},
	}
}

func openLines(ctx context.Context, name string) (store.Store, []store.Timeline, error) {
	place, err := store.Open(name)
	if err != nil {
		return nil, nil, &usageError{err}
	}
	lines, err := store.Timelines(ctx, place)
	if err == nil && len(lines) == 0 {
		err = fmt.Errorf("%s: there are no backups", place)
	}
	return place, lines, err
}

func newBackupVerify(g *globals) *cobra.Command {
	return &cobra.Command{
		Use: "verify FILE|PLACE", Short: "Read a whole backup, and say what it is",
		Long: `Read a whole backup. Of a place, that is all that it has: each full backup, and the log behind it, which
has to lead to the same state as the cluster had. What is damaged is named.`,
		Example: "  pawl backup verify today.pawl\n  pawl backup verify s3://backups/pawl", Args: wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if store.IsStore(args[0]) {
				return verifyPlace(cmd, g, args[0])
			}
			b, err := readBackup(args[0])
			if err != nil {
				return err
			}
			return contents(args[0], b).tell(cmd, g)
		},
	}
}

func verifyPlace(cmd *cobra.Command, g *globals, name string) error {
	place, lines, err := openLines(cmd.Context(), name)
	if err != nil {
		return err
	}
	damaged := 0
	var whole []backupContents
	for _, l := range lines {
		b, err := backup.Verify(cmd.Context(), place, l, func(damage error) {
			damaged++
			fmt.Fprintln(cmd.ErrOrStderr(), "pawl:", damage)
		})
		if err != nil {
			return err
		}
		if b != nil {
			whole = append(whole, contents(name, b))
		}
	}
	if err := tellPlace(cmd, g, whole); err != nil {
		return err
	}
	if damaged > 0 {
		return fmt.Errorf("%s: %d objects are damaged", place, damaged)
	}
	return nil
}

// tellPlace tells of the clusters in a place. The document is that of the newest, with a list of the others.
func tellPlace(cmd *cobra.Command, g *globals, all []backupContents) error {
	if g.json() && len(all) > 0 {
		return printJSON(cmd, struct {
			backupContents
			Earlier []backupContents `json:"earlier"`
		}{all[0], all[1:]})
	}
	for _, x := range all {
		if err := x.tell(cmd, g); err != nil {
			return err
		}
	}
	return nil
}

// restoring is what the flags of a restore say.
type restoring struct {
	data   []string
	check  bool
	time   string
	target store.Target
}

func newBackupRestore(g *globals) *cobra.Command {
	var r restoring
	c := &cobra.Command{
		Use: "restore FILE|PLACE", Short: "Let a new cluster begin with a backup",
		Long: `Put a backup into a new data folder. Do so for each node of a new cluster, with the same file, or with
the same place and index, and start its servers as for any new cluster: --data, --expect and --join. They
begin with all that the backup has. What workers of the old cluster had is given back, and their late
reports are refused.

From a place one can go to any index or time that "pawl backup list" shows. Without one it is the newest
entry.`,
		Example: "  pawl backup restore today.pawl --data /var/lib/pawl\n  pawl backup restore s3://backups/pawl --time 2026-12-01T11:59:00Z --data /var/lib/pawl\n  pawl backup restore s3://backups/pawl --check",
		Args:    wantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if r.check == (len(r.data) > 0) {
				return usagef("data: name the folder of the new node, or give --check to try it without one")
			}
			b, err := r.read(cmd, args[0])
			if err != nil {
				return err
			}
			defer b.Close()              // of its temporary files
			said := contents(args[0], b) // before it leaves the old cluster
			if isDryRun(cmd) {
				return r.rehearse(g, cmd, b)
			}
			if r.check {
				dir, err := os.MkdirTemp("", "pawl-restore-")
				if err != nil {
					return err
				}
				defer os.RemoveAll(dir)
				r.data = []string{filepath.Join(dir, "data")}
			}
			for _, dir := range r.data {
				if err := b.Restore(dir); err != nil {
					return err
				}
			}
			return said.tell(cmd, g)
		},
	}
	c.Flags().StringSliceVar(&r.data, "data", nil, "new data folder; several for nodes on one machine")
	c.Flags().BoolVar(&r.check, "check", false, "do all of it in a temporary folder, as a drill")
	c.Flags().Uint64Var(&r.target.Index, "index", 0, "leave out what came after this index")
	c.Flags().StringVar(&r.time, "time", "", "leave out what came after this time, such as 2026-12-01T11:59:00Z")
	c.Flags().StringVar(&r.target.Cluster, "cluster", "", "id of the cluster, if a place has several; that which began last when empty")
	return withDryRun(c)
}

func (r *restoring) rehearse(g *globals, cmd *cobra.Command, b *backup.Backup) error {
	var effects []string
	for _, dir := range r.data {
		if err := b.FitsInto(dir); err != nil {
			return err
		}
		effects = append(effects, fmt.Sprintf("put the backup of cluster %s at index %d into %s", b.Cluster, b.Index, dir))
	}
	return printDryRun(g, cmd, effects...)
}

// read gives the backup that a restore begins with.
func (r *restoring) read(cmd *cobra.Command, name string) (*backup.Backup, error) {
	if r.time != "" {
		at, err := time.Parse(time.RFC3339, r.time)
		if err != nil || r.target.Index > 0 {
			return nil, usagef("time: want one such as 2026-12-01T11:59:00Z, and no index with it")
		}
		r.target.Time = at
	}
	if !store.IsStore(name) {
		if r.target != (store.Target{}) {
			return nil, usagef("index, time, cluster: %s is a file, and has one state of one cluster; these are for places", name)
		}
		return readBackup(name)
	}
	place, err := store.Open(name)
	if err != nil {
		return nil, &usageError{err}
	}
	return backup.Load(cmd.Context(), place, r.target, func(damage error) { fmt.Fprintln(cmd.ErrOrStderr(), "pawl:", damage) })
}
