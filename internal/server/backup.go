package server

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

// writeBackup writes a backup of the cluster.
func (n *Node) writeBackup(w io.Writer, v fsm.View) error {
	info := backup.Info{Cluster: n.parts.Cluster, Made: time.Now().UTC(), Version: n.version}
	return backup.Write(w, info, backup.NewEncryptor(n.clusterKeys, n.backupRecipients), v, n.parts.Archive.Store())
}

// BackupRecipients returns the public keys that can decrypt backups besides the cluster key. keys is the
// result of ClusterKeys.
func (c *Config) BackupRecipients(keys *keyring.Source) ([]string, error) {
	recipients, err := backup.ParseRecipients(c.BackupRecipient)
	if err != nil {
		return nil, c.bad("backup_recipient", err.Error())
	}
	if len(recipients) > 0 && keys == nil {
		return nil, c.bad("backup_recipient", "backups are encrypted only on a node with a cluster key; set keys as well")
	}
	return recipients, nil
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

func (n *Node) newUploader(dst store.Store, cfg Config, opts Options) *backup.Uploader {
	if dst == nil {
		return nil
	}
	u := backup.NewUploader(n.parts, dst, time.Duration(cfg.BackupKeepDays)*24*time.Hour, opts.Version, n.log)
	u.SetEncryption(n.clusterKeys, n.backupRecipients)
	if opts.FastMaintenance {
		u.SetFullInterval(fastFullBackup)
	}
	n.parts.Eraser.WaitForBackup(u.Saved)
	n.storeMonitor = backup.NewStoreMonitor(n.parts, dst, n.clusterKeys, n.log)
	return u
}

// checkBackups is the health check of a node with a backup store.
func (n *Node) checkBackups(context.Context) error {
	return cmp.Or(n.uploader.Check(), n.storeMonitor.Check())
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
	saving.Go(func() { n.storeMonitor.Run(ctx) })
	return func(closing context.Context) {
		stop()
		saving.Wait()
		if !n.isKilled() {
			n.uploader.Finish(closing)
		}
	}
}
