package server

import "github.com/pawlhq/pawl/cluster"

// smallLog is empty in a release. test/upgrade/build.sh sets it with the linker flag -X, so that the upgrade test can
// force snapshot transfers without compiling the server again.
var smallLog string

// applySmallLog sets the same limits that build.sh patches into older releases.
func applySmallLog(c *cluster.Config) {
	if smallLog != "" {
		c.WALSegment, c.WALKeep, c.TrailingLogs = 64<<10, 512<<10, 1
		c.SnapshotMin, c.SnapshotMax = 128<<10, 128<<10
	}
}
