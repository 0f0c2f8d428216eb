package transport

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestStreamChunksAreNotReportedAsChanges(t *testing.T) {
	if got := word(fsm.ChunksAppended); got != "" {
		t.Errorf("a watcher sees a stream chunk as %s", got)
	}
}
