package server

import "github.com/pawlhq/pawl/cluster"

// Folder describes the contents of a node's data directory.
type Folder = cluster.Folder

// Inspect reads the data directory of a stopped node, and changes nothing.
var Inspect = cluster.Inspect
