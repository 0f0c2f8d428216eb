package server

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// keyFileInterval is the time between two reads of the key file. A change takes two reads.
	keyFileInterval = 500 * time.Millisecond
	// keyCommandInterval is longer, because the command usually calls a secret manager.
	keyCommandInterval = 30 * time.Second
)

// keyReloader replaces the ring of a running node when its file, or the output of its command, changes.
// Any failure keeps the current ring.
type keyReloader struct {
	keys     *keyring.Source
	read     func(context.Context) (*keyring.Ring, error)
	interval time.Duration
	// confirm makes a change wait for a second, equal read. A file that is still being written can be a
	// valid ring that lacks its last keys.
	confirm bool
	log     *slog.Logger

	previous *keyring.Ring // the result of the previous read; nil after an error
	problem  string        // of the previous read
	warned   string        // the last problem that was logged
}

// newKeyReloader returns nil if the keys cannot change.
func newKeyReloader(cfg Config, keys *keyring.Source, log *slog.Logger) *keyReloader {
	if keys == nil || cfg.ClusterKey != "" {
		return nil
	}
	r := &keyReloader{keys: keys, log: log, interval: keyFileInterval, confirm: true}
	if cfg.ClusterKeyCommand != "" {
		r.interval, r.confirm = keyCommandInterval, false
	}
	r.read = func(ctx context.Context) (*keyring.Ring, error) {
		ring, _, err := cfg.readClusterKeys(ctx)
		return ring, err
	}
	return r
}

// start reloads the ring until stop returns. It may be called again after that, and on a nil keyReloader.
func (r *keyReloader) start(ctx context.Context) (stop func()) {
	if r == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for syncx.Sleep(ctx, r.interval) {
			r.reload(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (r *keyReloader) reload(ctx context.Context) {
	ring, err := r.read(ctx)
	if ctx.Err() != nil {
		return
	}
	current := r.keys.Ring()
	if err == nil && !slices.ContainsFunc(ring.IDs(), func(id keyring.ID) bool { _, ok := current.Find(id); return ok }) {
		err = fmt.Errorf("the new keys %v include none of the current keys: add key %s back before you restart the node, "+
			"because it encrypts the node's data; a rotation removes it only after the new key is primary", ring.IDs(), current.Primary())
	}
	previous, previousProblem := r.previous, r.problem
	if err != nil {
		r.previous, r.problem = nil, err.Error()
		if r.problem != r.warned && (!r.confirm || r.problem == previousProblem) {
			r.warned = r.problem
			r.log.Warn("failed to reload the cluster keys; the node keeps its current keys", "keys", current.IDs(), "err", err)
		}
		return
	}
	r.previous, r.problem, r.warned = ring, "", ""
	if r.confirm && (previous == nil || !previous.Equal(ring)) {
		return
	}
	if r.keys.Replace(ring) {
		r.log.Info("reloaded the cluster keys", "primary", ring.Primary().ID(), "keys", ring.IDs())
	}
}
