package cluster

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm"
)

// ApplyEntry applies a log entry to State, for replicas and for backups. Only tests replace it, to inject a
// panic. They must do so before any node starts.
var ApplyEntry = fsm.Machine.Apply

// invariantError is a panic that the state machine could not roll back.
type invariantError struct {
	index uint64
	what  any
	stack []byte
}

func (e *invariantError) Error() string {
	return fmt.Sprintf("panic while applying entry %d: %v. This is a bug in Pawl. If every node exits at this entry after a restart, "+
		"keep the data directories and run `pawl node recover --data DIR --index %d FILE`. See docs/recovery.md#panic-while-applying-an-entry",
		e.index, e.what, e.index-1)
}
