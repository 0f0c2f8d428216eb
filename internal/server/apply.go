package server

import (
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// SetApplyForTest replaces the function that applies log entries in this process, so that a test can inject a
// panic. It must be called before any node starts.
func SetApplyForTest(apply func(fsm.Machine, uint64, *fsm.Entry) *fsm.Applied) {
	cluster.ApplyEntry = apply
}
