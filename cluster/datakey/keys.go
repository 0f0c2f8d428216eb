// Package datakey holds the keys with which one node encrypts its files.
//
// The data keys are stored in one file, encrypted with the cluster key. Rotating the cluster key therefore
// rewrites only that file. A key is durable before it encrypts anything, and stays in the file for as long
// as any data needs it. The stores of a node call this package; data keys never leave their node.
//
// Three failures have distinct errors. A missing cluster key is a configuration error (exit code 64). A key
// file with a wrong checksum is a *guard.Damaged. A key file that is lost or outdated is a *guard.Missing.
package datakey

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/keyring"
)

const (
	// maxUses is the number of envelopes after which a key is replaced. Random nonces allow 2^32, and the
	// margin covers the writers that still hold the key.
	maxUses = 1 << 29
	// maxKeys is the number of keys above which the oldest are surplus.
	maxKeys = 256
)

// Keys are the data keys of a node. They are safe for concurrent use. A nil *Keys belongs to a node
// without a cluster key: it has no keys, and Current returns nil.
type Keys struct {
	fsys   disk.FS // nil for ephemeral keys
	source *keyring.Source
	guard  *guard.Guard

	all     atomic.Pointer[[]*Key] // oldest first; the slice is immutable
	current atomic.Pointer[Key]    // nil until the first rotation of this process
	// fileKey is the cluster key that encrypts the key file. It is nil until this process has written the file.
	fileKey atomic.Pointer[keyring.ID]

	mu      sync.Mutex // held while the keys change
	primary keyring.ID // the primary cluster key at the last rotation
}

// Ephemeral returns keys that exist only in memory, for files that do not outlive the process.
func Ephemeral() *Keys {
	k := &Keys{}
	k.all.Store(new([]*Key))
	return k
}

func (k *Keys) list() []*Key {
	if k == nil {
		return nil
	}
	return *k.all.Load()
}

// Len returns the number of keys.
func (k *Keys) Len() int { return len(k.list()) }

// ClusterKey returns the id of the cluster key that encrypts the key file. It lags behind a promotion until
// the new file is durable. The result is false until this process has written the file.
func (k *Keys) ClusterKey() (keyring.ID, bool) {
	if k == nil || k.fileKey.Load() == nil {
		return keyring.ID{}, false
	}
	return *k.fileKey.Load(), true
}

// Current returns the key for new data. It creates a key on first use, so no two processes encrypt with the
// same key, and whenever the key has been used too often. Do not retain the key beyond one batch or file.
func (k *Keys) Current() (*Key, error) {
	if k == nil {
		return nil, nil
	}
	if key := k.usable(); key != nil {
		return key, nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.usable() == nil {
		if err := k.rotateLocked(); err != nil {
			return nil, err
		}
	}
	return k.current.Load(), nil
}

func (k *Keys) usable() *Key {
	if key := k.current.Load(); key != nil && key.uses.Load() < maxUses {
		return key
	}
	return nil
}

// Find returns the key with an id. The error is a *guard.Missing, which blames the key file. Callers must
// therefore verify a checksum over the id first.
func (k *Keys) Find(id ID) (*Key, error) {
	for _, key := range slices.Backward(k.list()) {
		if key.id == id {
			return key, nil
		}
	}
	return nil, &guard.Missing{File: File, What: fmt.Sprintf("is missing or older than the data, which needs data key %s", id)}
}

// Rotate starts a new data key, and encrypts the key file with the primary cluster key.
func (k *Keys) Rotate() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rotateLocked()
}

func (k *Keys) rotateLocked() error {
	key, ring := randomKey(), k.source.Ring()
	for slices.ContainsFunc(k.list(), func(o *Key) bool { return o.id == key.id }) {
		key = randomKey()
	}
	if err := k.saveLocked(append(slices.Clone(k.list()), key), ring); err != nil {
		return err
	}
	k.current.Store(key)
	if ring != nil {
		k.primary = ring.Primary().ID()
	}
	return nil
}

func (k *Keys) saveLocked(keys []*Key, ring *keyring.Ring) error {
	if k.fsys != nil {
		err := k.guard.Do(guard.OpWitness, func() error { return disk.Replace(k.fsys, File, encodeFile(keys, ring)) })
		if err != nil {
			return fmt.Errorf("write %s: %w", File, err)
		}
		id := ring.Primary().ID()
		k.fileKey.Store(&id)
	}
	k.all.Store(&keys)
	return nil
}

// Run rotates the keys whenever another cluster key becomes the primary key, until ctx ends. The previous
// cluster key is then no longer needed to read the data directory.
func (k *Keys) Run(ctx context.Context) error {
	if k == nil {
		return nil
	}
	for {
		ring, replaced := k.source.Watch()
		if err := k.follow(ring.Primary().ID()); err != nil {
			return err
		}
		select {
		case <-replaced:
		case <-ctx.Done():
			return k.follow(k.source.Ring().Primary().ID())
		}
	}
}

func (k *Keys) follow(primary keyring.ID) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	fileKey, _ := k.ClusterKey() // Prune may have used a key that was primary only briefly
	if k.primary == primary && fileKey == primary {
		return nil
	}
	return k.rotateLocked()
}

// Prune deletes the keys that no data needs. inUse must return the keys of all data that exists or can
// reappear after a crash, and the keys that writers have received from Current before the call.
func (k *Keys) Prune(inUse func() ([]ID, error)) error {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	old := slices.DeleteFunc(slices.Clone(k.list()), func(key *Key) bool { return key == k.current.Load() })
	k.mu.Unlock()
	used, err := inUse() // without the lock, because stores call Current while they hold their own
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	kept := slices.DeleteFunc(slices.Clone(k.list()), func(key *Key) bool {
		return slices.Contains(old, key) && !slices.Contains(used, key.id)
	})
	if len(kept) == k.Len() {
		return nil
	}
	return k.saveLocked(kept, k.source.Ring())
}

// Surplus reports whether a key is among the oldest of too many keys. Encrypting its data again lets Prune
// delete it, which bounds the key file.
func (k *Keys) Surplus(id ID) bool {
	all := k.list()
	return slices.ContainsFunc(all[:max(len(all)-maxKeys, 0)], func(key *Key) bool { return key.id == id })
}
