//go:build faults

package run

import (
	"os"

	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/jepsen/inject"
)

// canBreak reports whether this binary can inject disk and clock faults into its servers.
const canBreak = true

// breakable wraps a server's file system and clock for fault injection.
func breakable(cfg server.Config, opts *server.Options) error {
	if cfg.Data == "" || os.Getenv(inject.DisableVariable) != "" {
		return nil
	}
	b, err := inject.Open(cfg.Data)
	if err != nil {
		return err
	}
	opts.FS, opts.Wall, opts.FastMaintenance = b.FS, b.Wall, b.FastMaintenance
	opts.StopWatchdog = b.PowerLost()
	if cfg.Backup != "" {
		opts.BackupFS = b.BackupFS(cfg.Backup) // ignored for a bucket
	}
	return nil
}
