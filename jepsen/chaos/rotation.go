package chaos

import (
	"context"

	"github.com/pawlhq/pawl/internal/keyring"
)

// rotatesKeys reports whether the run rotates keys. Under memory pressure, each rotation would rewrite too much data.
func (r *Run) rotatesKeys() bool { return r.Fleet.Keys != "" && !r.capsMemory() }

// rotateKeys rotates the cluster key and the CA of a secure fleet repeatedly until the load ends.
func (r *Run) rotateKeys(load context.Context) error {
	// A run with a backup keeps its old cluster keys, so the size of a ring limits its rotations.
	for !r.checksHistory() || r.rotations.Load() < keyring.MaxKeys-1 {
		for _, step := range []func(context.Context) error{r.Fleet.AddKeys, r.Fleet.PromoteKeys, r.retireKeys} {
			if err := step(load); load.Err() != nil {
				return nil
			} else if err != nil {
				return err
			}
		}
		r.rotations.Add(1)
	}
	return nil
}

// retireKeys waits until no disk image exists, because the old key may be the only one that can decrypt it.
func (r *Run) retireKeys(ctx context.Context) error {
	r.diskImage.Lock()
	defer r.diskImage.Unlock()
	return r.Fleet.RetireKeys(ctx)
}
