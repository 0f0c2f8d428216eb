package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
)

// encryptedFormat is the identity format of a node that encrypts its files. Binaries without encryption
// refuse it before they read anything else, so they cannot mistake a history file for a damaged one.
const encryptedFormat = fsm.AccessControl

// checkClusterKey returns an error if the data directory needs a cluster key that is not configured. It
// runs before the directory is locked, because even the lock changes a file.
func checkClusterKey(cfg Config) error {
	_, err := datakey.Load(cfg.FS, cfg.Keys, nil)
	return err
}

// renewDataKeys starts the data key of this process, and deletes the keys that no data needs. All stores
// have found their keys by then, so a lost or outdated key file is never overwritten.
func (p *Parts) renewDataKeys(ids *identities) error {
	if p.cfg.dataKeys == nil {
		return nil
	}
	if err := ids.require(encryptedFormat); err != nil {
		return err
	}
	if err := p.cfg.dataKeys.Rotate(); err != nil || p.planted != nil { // the seed still needs its key
		return err
	}
	if len(p.Archive.Store().Holes(p.Replica.View().LastLeft())) > 0 {
		return nil // the missing history files may return, for example when their volume is mounted
	}
	return p.pruneDataKeys()
}

// pruneDataKeys deletes the data keys whose data is gone.
func (p *Parts) pruneDataKeys() error {
	err := p.cfg.dataKeys.Prune(func() ([]datakey.ID, error) {
		used, err := p.Archive.Store().KeysInUse()
		used = slices.Concat(used, p.stores.log.KeysInUse(), p.stores.snaps.KeysInUse())
		// A deleted file must not reappear after a power loss without its key.
		return used, errors.Join(err, p.cfg.FS.SyncDir("raft/wal"), p.cfg.FS.SyncDir("raft/snap"), p.cfg.FS.SyncDir("."))
	})
	if err != nil {
		return fmt.Errorf("delete unused data keys: %w", err)
	}
	return nil
}

func (p *Parts) encryptionMetrics() []meter.Sample {
	return []meter.Sample{
		meter.DataKeys.Is(float64(p.cfg.dataKeys.Len())),
		meter.Unencrypted.Is(float64(p.stores.log.Stats().Unencrypted), "log"),
		meter.Unencrypted.Is(float64(p.stores.snaps.UnencryptedBytes()), "snapshots"),
		meter.Unencrypted.Is(float64(p.Archive.Store().UnencryptedBytes()), "history"),
	}
}
