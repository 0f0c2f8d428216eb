package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// backups returns a function that writes a backup of the cluster.
func backups(p *cluster.Parts, version string) func(w io.Writer, v fsm.View) error {
	return func(w io.Writer, v fsm.View) error {
		return backup.Write(w, backup.Info{Cluster: p.Cluster, Made: time.Now().UTC(), Version: version}, v, p.Archive.Store())
	}
}

// backupStore returns the configured store, or nil. fsys is nil unless faults are injected.
func (c *Config) backupStore(fsys disk.FS) (store.Store, error) {
	if c.Backup == "" {
		return nil, nil
	}
	if c.BackupKeepDays < 1 {
		return nil, c.bad("backup_keep_days", fmt.Sprintf("%d is not 1 or more", c.BackupKeepDays))
	}
	p, err := store.Open(c.Backup, store.Options{FS: fsys})
	if err != nil {
		return nil, c.bad("backup", err.Error())
	}
	return p, nil
}

func newUploader(p *cluster.Parts, dst store.Store, cfg Config, opts Options, log *slog.Logger) *backup.Uploader {
	if dst == nil {
		return nil
	}
	u := backup.NewUploader(p, dst, time.Duration(cfg.BackupKeepDays)*24*time.Hour, opts.Version, log)
	if opts.FastMaintenance {
		u.SetFullInterval(fastFullBackup)
	}
	p.Eraser.WaitForBackup(u.Saved)
	return u
}

// save runs continuous backups until finish is called, if a backup store is configured. finish uploads the
// remaining changes, unless the node was killed.
func (n *Node) save(ctx context.Context) (finish func(context.Context)) {
	if n.uploader == nil {
		return func(context.Context) {}
	}
	ctx, stop := context.WithCancel(ctx)
	var saving sync.WaitGroup
	saving.Go(func() { n.uploader.Run(ctx) })
	return func(closing context.Context) {
		stop()
		saving.Wait()
		if !n.isKilled() {
			n.uploader.Finish(closing)
		}
	}
}
