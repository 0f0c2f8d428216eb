package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/syncx"
)

// dataDirCheckInterval limits how long a node keeps running after its data directory has disappeared.
const dataDirCheckInterval = time.Second

// watchDataDir stops the node if its data directory is deleted, moved, unmounted or replaced. Open files keep
// working in all these cases, but the next start would not find them. It returns when ctx ends.
func (p *Parts) watchDataDir(ctx context.Context) {
	for p.marker.Load() != nil && syncx.Sleep(ctx, dataDirCheckInterval) {
		if err := p.checkDataDir(); err != nil {
			_ = p.Guard.Fail(err) // Fail exits the process.
			return
		}
	}
}

// recordDataDir records the identity of the durability marker, which a running node never replaces. It records
// nothing if the node stores its data in memory.
func (p *Parts) recordDataDir() {
	if info, err := os.Stat(filepath.Join(p.cfg.Dir, witnessFile)); p.cfg.Dir != "" && err == nil {
		p.marker.Store(&info)
	}
}

// checkDataDir returns an error if the configured path no longer leads to the node's files.
func (p *Parts) checkDataDir() error {
	marker := p.marker.Load()
	if marker == nil {
		return nil
	}
	for _, name := range []string{witnessFile, identityFile, "raft/wal"} {
		switch info, err := os.Stat(filepath.Join(p.cfg.Dir, name)); {
		case errors.Is(err, fs.ErrNotExist):
			return &dataDirLostError{p.cfg.Dir, name + " is missing"}
		case err == nil && name == witnessFile && !os.SameFile(info, *marker):
			return &dataDirLostError{p.cfg.Dir, name + " was replaced"}
		}
	}
	return nil
}

// diagnoseStorage returns a *dataDirLostError if the loss of the data directory caused err, and otherwise err.
func (p *Parts) diagnoseStorage(err error) error {
	if errors.Is(err, disk.ErrDeleted) || errors.Is(err, fs.ErrNotExist) && p.checkDataDir() != nil {
		return &dataDirLostError{p.cfg.Dir, err.Error()}
	}
	return err
}

// dataDirLostError reports that files disappeared while the node was running.
type dataDirLostError struct{ dir, detail string }

func (e *dataDirLostError) Error() string {
	return fmt.Sprintf("the data directory %s was deleted, moved or unmounted while the node was running (%s). "+
		"If the data still exists, put it back and restart the node. Otherwise run `pawl doctor` against the other nodes: "+
		"replace this node if they have a quorum, or run `pawl backup restore` if no node has data. "+
		"See docs/recovery.md#deleted-data-directory", e.dir, e.detail)
}

// ExitCode returns guard.ExitDamaged.
func (e *dataDirLostError) ExitCode() int { return guard.ExitDamaged }
