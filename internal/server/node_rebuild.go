package server

import "github.com/pawlhq/pawl/cluster"

// RebuildNode empties the data directory of a stopped node, so that its next start copies all data from its
// peers.
var RebuildNode = cluster.RebuildNode

// DryRunRebuild returns the result of RebuildNode without changing anything.
var DryRunRebuild = cluster.DryRunRebuild
