package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// NewBackup returns the command "pawl backup".
func NewBackup(g *cli.Globals) *cobra.Command {
	return cli.NewGroup("backup", "Create, verify and restore backups",
		"  pawl backup create today.pawl\n  pawl backup restore s3://backups/pawl --data /var/lib/pawl", nil,
		newBackupCreate(g), newBackupList(g), newBackupVerify(g), newBackupRestore(g), newBackupRefill(g))
}

func newBackupCreate(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "create FILE|STORE", Short: "Write a full backup of a running cluster",
		Long: `Write a full backup to a file, to standard output (-), or to a backup store: an
existing directory or s3://BUCKET/PREFIX. It contains every acknowledged change,
but no deleted or expired executions. The cluster keeps working meanwhile.
Except on standard output, the backup is verified before it gets its name.

If the cluster has a cluster key, the backup is encrypted for that key and for
the node's backup_recipient. This command needs neither key. Secrets always stay
encrypted, so a restored cluster needs the same cluster key or secret key file.

Nodes that run with --backup keep a store up to date by themselves.`,
		Example: "  pawl backup create /backups/$(date +%F).pawl\n  pawl backup create s3://backups/pawl", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := g.Connect(cmd.Context(), cli.DiscardLog)
			if err != nil {
				return err
			}
			defer c.Close()
			var b *backup.Backup
			switch name := args[0]; {
			case name == cli.StandardInput:
				return downloadBackup(cmd.Context(), c, cli.Unfiltered(cmd.OutOrStdout()))
			case store.IsStore(name):
				b, err = createInStore(cmd.Context(), g, c, name)
			default:
				err = backup.CreateFile(name, func(w io.Writer) (err error) {
					b, err = downloadVerified(cmd.Context(), c, w)
					return err
				})
			}
			defer b.Close()
			if err != nil {
				return err
			}
			return summarize(args[0], b).print(cmd, g)
		},
	}
}

// createInStore stages the backup in a temporary file, because its name depends on its contents. It may
// return a backup along with an error.
func createInStore(ctx context.Context, g *cli.Globals, c *pawl.Client, location string) (*backup.Backup, error) {
	dst, err := openStore(g, location)
	if err != nil {
		return nil, err
	}
	f, err := os.CreateTemp("", ".backup-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	b, err := downloadVerified(ctx, c, f)
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return b, err
	}
	return b, backup.Upload(ctx, dst, b, f)
}

// downloadVerified writes a backup to w, and loads it at the same time. It may return a backup along
// with an error.
func downloadVerified(ctx context.Context, c *pawl.Client, w io.Writer) (*backup.Backup, error) {
	stream, err := c.Cluster().Backup(ctx, &apiv1.BackupRequest{})
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	return backup.SaveVerified(w, &backupReader{stream: stream})
}

// downloadBackup writes a backup to w.
func downloadBackup(ctx context.Context, c *pawl.Client, w io.Writer) error {
	stream, err := c.Cluster().Backup(ctx, &apiv1.BackupRequest{})
	if err != nil {
		return err
	}
	defer stream.Close()
	return backup.Save(w, &backupReader{stream: stream})
}

// backupReader reads the data that a node sends in response to Backup.
type backupReader struct {
	stream interface {
		Receive() bool
		Msg() *apiv1.BackupResponse
		Err() error
	}
	unread []byte
}

func (r *backupReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if !r.stream.Receive() {
			return 0, cmp.Or(r.stream.Err(), io.EOF)
		}
		r.unread = r.stream.Msg().Data
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// readBackup loads a backup file, or standard input.
func readBackup(cmd *cobra.Command, name string, keys backup.Keys) (*backup.Backup, error) {
	r := cmd.InOrStdin()
	if name != cli.StandardInput {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		r = f
	}
	b, err := backup.Read(r, keys)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return b, nil
}

func openStore(g *cli.Globals, location string) (store.Store, error) {
	s, err := store.Open(location, store.Options{Timeout: g.Timeout})
	if err != nil {
		return nil, &cli.UsageError{Err: err}
	}
	return s, nil
}

// listStore opens a store that must contain backups.
func listStore(ctx context.Context, g *cli.Globals, location string) (store.Store, []store.Timeline, error) {
	s, err := openStore(g, location)
	if err != nil {
		return nil, nil, err
	}
	timelines, err := store.Timelines(ctx, s)
	if err == nil && len(timelines) == 0 {
		err = fmt.Errorf("%s: there are no backups", s)
	}
	return s, timelines, err
}

// problemLog prints the problems of a backup to standard error, and counts them.
type problemLog struct {
	cmd   *cobra.Command
	count int
	// missingKey is the first problem that is a missing key. Such problems are not counted.
	missingKey error
}

func (p *problemLog) report(problem error) {
	if !backup.IsMissingKey(problem) {
		p.count++
	} else if p.missingKey == nil {
		p.missingKey = problem
	}
	fmt.Fprintln(p.cmd.ErrOrStderr(), "pawl:", problem)
}

// err returns an error if any problem was reported.
func (p *problemLog) err(name string) error {
	if p.count == 0 && p.missingKey != nil {
		return &cli.CodedError{Code: cli.ExitCode(p.missingKey), Err: fmt.Errorf("%s: some backups could not be checked, because their keys are missing", name)}
	}
	if p.count == 0 {
		return nil
	}
	return fmt.Errorf("%s: objects are damaged or missing (problems found: %d)", name, p.count)
}

// backupSummary is the output of the commands that load a backup.
type backupSummary struct {
	File string `json:"file"`
	backup.Info
	Digest         string       `json:"digest"`
	Running        int          `json:"running"`
	Ended          int          `json:"ended"`
	MissingHistory []entryRange `json:"missingHistory,omitempty"`
	// Promotions is set by a restore and by a recovery.
	Promotions *backup.PromotionReport `json:"promotions,omitempty"`
}

// entryRange is a range of log entries that includes both ends.
type entryRange struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

func summarize(name string, b *backup.Backup) backupSummary {
	s := backupSummary{File: name, Info: b.Info, Digest: b.Digest().String()}
	s.Running, s.Ended = b.Executions()
	for _, r := range b.Missing {
		s.MissingHistory = append(s.MissingHistory, entryRange{r.From + 1, r.To})
	}
	return s
}

func (s backupSummary) print(cmd *cobra.Command, g *cli.Globals) error {
	if g.JSON() {
		return cli.PrintJSON(cmd, s)
	}
	note := ""
	if len(s.MissingHistory) > 0 {
		note = "; the history is incomplete"
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s: cluster %s at %s, index %d, %d executions running and %d ended%s\n",
		s.File, s.Cluster, s.Made.Format(time.RFC3339), s.Index, s.Running, s.Ended, note)
	return err
}

// backupRange is the range to which a full backup and the log after it can be restored.
type backupRange struct {
	Cluster string    `json:"cluster"`
	Index   uint64    `json:"index"`
	Time    time.Time `json:"time"`
	ToIndex uint64    `json:"toIndex"`
	ToTime  time.Time `json:"toTime"`
	Bytes   int64     `json:"bytes"`
	// KeyIDs are the cluster keys that a restore needs, up to the next full backup.
	KeyIDs []string `json:"keyIds,omitempty"`
	// PartlyEncrypted is set if such a restore also reads unencrypted objects.
	PartlyEncrypted bool `json:"partlyEncrypted,omitempty"`
}

// backupRanges returns a range for each full backup, and reports whether any of them needs a key.
func backupRanges(timelines []store.Timeline) (ranges []backupRange, encrypted bool) {
	for _, l := range timelines {
		for _, full := range l.Fulls {
			end := l.Reach(full)
			ids, unencrypted := l.Keys(full)
			ranges = append(ranges, backupRange{l.Cluster, full.To, full.Time, end.To, end.Time, full.Size, ids, unencrypted && len(ids) > 0})
			encrypted = encrypted || len(ids) > 0
		}
	}
	return ranges, encrypted
}

// keys describes the keys that a restore needs.
func (r backupRange) keys() string {
	text := cmp.Or(strings.Join(r.KeyIDs, ","), "none (not encrypted)")
	if r.PartlyEncrypted {
		text += " (partly encrypted)"
	}
	return text
}

func newBackupList(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use: "list STORE", Short: "List the indexes and times to which a store can be restored",
		Long: `List the full backups in a store, those of the newest cluster first. Each line
is a range: a restore can go to any index or time in it. For encrypted
backups, KEYS lists the cluster keys that a restore needs, up to the next full
backup. The command reads only object names and needs no key; "pawl backup
verify" checks the contents.`,
		Example: "  pawl backup list s3://backups/pawl", Args: cli.WantArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, timelines, err := listStore(cmd.Context(), g, args[0])
			if err != nil {
				return err
			}
			ranges, encrypted := backupRanges(timelines)
			if len(ranges) == 0 {
				return fmt.Errorf("%s: %w", s, timelines[0].NoFullBackup(false))
			}
			if g.JSON() {
				return cli.PrintJSON(cmd, struct {
					Backups []backupRange `json:"backups"`
				}{ranges})
			}
			columns := []string{"CLUSTER", "INDEX", "TIME", "TO INDEX", "TO TIME", "BYTES"}
			if encrypted {
				columns = append(columns, "KEYS")
			}
			t := cli.NewTable(cmd.OutOrStdout(), columns...)
			number := func(n uint64) string { return strconv.FormatUint(n, 10) }
			for _, r := range ranges {
				cells := []string{r.Cluster, number(r.Index), r.Time.Format(time.RFC3339), number(r.ToIndex), r.ToTime.Format(time.RFC3339), number(uint64(r.Bytes)), r.keys()}
				t.Row(cells[:len(columns)]...)
			}
			return t.Flush()
		},
	}
}
