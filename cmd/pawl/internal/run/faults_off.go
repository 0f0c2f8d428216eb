//go:build !faults

package run

import "github.com/pawlhq/pawl/internal/server"

// canBreak reports whether this binary can inject disk and clock faults into its servers.
const canBreak = false

func breakable(server.Config, *server.Options) error { return nil }
