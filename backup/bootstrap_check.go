package backup

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/internal/keyring"
)

const (
	// bootstrapListTimeout limits how long an unresponsive store delays a bootstrap.
	bootstrapListTimeout = 30 * time.Second
	// bootstrapListInterval limits how often a waiting node lists the store.
	bootstrapListInterval = 10 * time.Second
)

// NewBootstrapCheck returns a function for cluster.Deps.CheckBootstrap, or nil if src is nil. The function fails
// while the store has backups that the node could restore. A store that was never readable does not prevent a
// bootstrap; a StoreMonitor reports its backups later. keys may be nil.
func NewBootstrapCheck(src store.Store, keys *keyring.Source, log *slog.Logger) func(context.Context) error {
	if src == nil {
		return nil
	}
	var result error
	var next time.Time
	return func(ctx context.Context) error {
		if time.Now().Before(next) {
			return result
		}
		call, cancel := context.WithTimeout(ctx, bootstrapListTimeout)
		defer cancel()
		all, err := store.Timelines(call, src)
		next = time.Now().Add(bootstrapListInterval)
		switch l := newestDecryptable(all, keys); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			log.Warn("cannot check the backup store for backups of an earlier cluster", "store", src.String(), "err", err)
		case l == nil:
			result = nil
		default:
			result = fmt.Errorf("the backup store has backups of cluster %s up to %s. To recover that cluster, stop the nodes, "+
				"empty their data directories and run `pawl backup restore %s --data DIR`. To create a new cluster, set --backup to "+
				"another directory or prefix. See docs/recovery.md#loss-of-all-disks", l.Cluster, l.Newest(), src)
		}
		return result
	}
}

// newestDecryptable returns the most recently written timeline that is unencrypted or uses one of keys. It
// returns nil if there is none. Backups with other keys belong to another installation.
func newestDecryptable(all []store.Timeline, keys *keyring.Source) (newest *store.Timeline) {
	ids := []string{""}
	if ring := keys.Ring(); ring != nil {
		for _, id := range ring.IDs() {
			ids = append(ids, id.String())
		}
	}
	decryptable := func(p store.Part) bool {
		id, _, _ := strings.Cut(p.Encryption(), "-")
		return slices.Contains(ids, id)
	}
	for i := range all {
		if l := &all[i]; slices.ContainsFunc(l.Fulls, decryptable) && (newest == nil || l.Newest().Time.After(newest.Newest().Time)) {
			newest = l
		}
	}
	return newest
}
