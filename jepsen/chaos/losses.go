package chaos

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

// losses are the faults in which a stopped node loses its data or reverts to older data.
var losses = []kind{
	{name: "lost", what: "destroyed with its disk, then replaced by a new node", loss: true, do: func(r *Run, p *fleet.Node) (func() error, error) {
		p.Kill()
		return withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Replace(ctx, p) }), os.RemoveAll(p.Dir)
	}},
	{name: "gutted", alias: "log-loss", what: "stripped of its log, then rebuilt from its peers", loss: true, do: func(r *Run, p *fleet.Node) (func() error, error) {
		p.Kill()
		return withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Revive(ctx, p) }), os.RemoveAll(filepath.Join(p.Dir, "raft", "wal"))
	}},
	{name: "old-disk", what: "rolled back to an old disk image, then rebuilt from its peers", loss: true, do: (*Run).oldDisk},
	{name: "dismissed", alias: "remove-node", what: "removed from the cluster, then joined as a new node", loss: true, do: func(r *Run, p *fleet.Node) (func() error, error) {
		return withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Replace(ctx, p) }), withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Dismiss(ctx, p) })()
	}},
}

// repairTimeout limits the time to replace or rebuild a node.
const repairTimeout = time.Minute

func withRepairTimeout(f func(ctx context.Context) error) func() error {
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), repairTimeout)
		defer cancel()
		return f(ctx)
	}
}

// oldDisk rolls the data directory of a node back to its content before the last start.
func (r *Run) oldDisk(p *fleet.Node) (heal func() error, err error) {
	r.diskImage.Lock()
	heal = withRepairTimeout(func(ctx context.Context) error {
		defer r.diskImage.Unlock()
		return r.Fleet.Revive(ctx, p)
	})
	defer func() {
		if err != nil { // the caller does not heal a fault that has failed
			r.diskImage.Unlock()
		}
	}()
	p.Kill()
	image := p.Dir + ".image"
	defer os.RemoveAll(image)
	if err := os.CopyFS(image, os.DirFS(p.Dir)); err != nil {
		return heal, err
	}
	err = withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Start(ctx, p) })()
	p.Kill()
	if err != nil {
		return heal, err
	}
	if err := os.RemoveAll(p.Dir); err != nil {
		return heal, err
	}
	return heal, os.Rename(image, p.Dir)
}
