//go:build faults

package main

import (
	"github.com/pawlhq/pawl/cmd/pawl/server"
	"github.com/pawlhq/pawl/jepsen/breaker"
)

// canBreak says that the disks and clocks of this program's servers can be broken on purpose.
const canBreak = true

func init() { version += "+faults" }

// breakable puts what can be broken between a server and its data and clock.
func breakable(cfg server.Config, opts *server.Options) error {
	if cfg.Data == "" {
		return nil
	}
	b, err := breaker.Open(cfg.Data)
	if err != nil {
		return err
	}
	opts.FS, opts.Wall, opts.FastMaintenance = b.FS, b.Wall, b.FastMaintenance
	if cfg.Backup != "" {
		opts.BackupFS = b.BackupFS(cfg.Backup) // ignored for a bucket
	}
	return nil
}
