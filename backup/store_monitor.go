package backup

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/syncx"
)

// monitorInterval is how long the leader may take to upload an entry before a follower reports it as missing.
const monitorInterval = time.Minute

// StoreMonitor detects two problems that do not make uploads fail: a store that the nodes do not share, and an
// empty cluster that has replaced a cluster with backups. After a check has passed, it does not list the store
// again until the term changes.
type StoreMonitor struct {
	node    *cluster.Parts
	src     store.Store
	keys    *keyring.Source
	log     *slog.Logger
	problem atomic.Pointer[error]
}

// NewStoreMonitor returns a StoreMonitor for a node. keys may be nil.
func NewStoreMonitor(node *cluster.Parts, src store.Store, keys *keyring.Source, log *slog.Logger) *StoreMonitor {
	return &StoreMonitor{node: node, src: src, keys: keys, log: log.With("store", src.String())}
}

// Run checks the store until ctx ends.
func (m *StoreMonitor) Run(ctx context.Context) {
	var passedTerm uint64
	for {
		term, index := m.node.Replica.Term(), m.node.Replica.View().Index()
		if !syncx.Sleep(ctx, monitorInterval) {
			return
		}
		if leader, _ := m.node.Leadership.Leader(); leader.IsZero() || term == passedTerm || term != m.node.Replica.Term() {
			continue
		}
		if err := m.inspect(ctx, index); err == nil {
			m.problem.Store(nil)
			passedTerm = term
		} else if ctx.Err() == nil && m.problem.Swap(&err) == nil {
			m.log.Warn("the backup store check failed", "err", err)
		}
	}
}

// Check returns the problem that the last check found, or nil. Any goroutine may call it.
func (m *StoreMonitor) Check() error {
	if err := m.problem.Load(); err != nil {
		return *err
	}
	return nil
}

// inspect lists the store, which should contain the log up to index.
func (m *StoreMonitor) inspect(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, err := store.Timelines(ctx, m.src)
	if err != nil {
		return fmt.Errorf("this node cannot list the backup store: %w", err)
	}
	i := slices.IndexFunc(all, func(l store.Timeline) bool { return l.Cluster == m.node.Cluster })
	if i < 0 || all[i].Newest().To < index {
		return fmt.Errorf("the leader's recent backups are not in this node's store %s. Unless the leader reports an upload error, "+
			"the store is not shared: give all nodes the same bucket or network file system", m.src)
	}
	own := all[i]
	if own.Incarnation > 0 || len(own.Fulls) == 0 { // A restored cluster is expected to have predecessors.
		return nil
	}
	earlier := slices.DeleteFunc(all, func(l store.Timeline) bool { return !l.Newest().Time.Before(own.Fulls[0].Time) })
	if l := newestDecryptable(earlier, m.keys); l != nil {
		return fmt.Errorf("this cluster started empty, but the store has backups of the earlier cluster %s up to %s. If data is missing, "+
			"run `pawl backup restore` with `--cluster %s`. Otherwise move %s out of the store. See docs/recovery.md#loss-of-all-disks",
			l.Cluster, l.Newest(), l.Cluster, l.Prefix())
	}
	return nil
}
