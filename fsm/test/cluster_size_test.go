package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func TestClusterSizeIsStoredUntilARestore(t *testing.T) {
	w := newTwin(t)
	for _, size := range []uint8{0, 2, 7} {
		if command.ValidateBody(&command.SetClusterSize{Size: size}) == nil {
			t.Errorf("size %d was accepted", size)
		}
	}
	w.must(&command.SetClusterSize{Size: 5})
	if !w.must(&command.SetClusterSize{Size: 5}).Repeated || view.Snapshot(w.a).ClusterSize() != 5 {
		t.Errorf("got size %d, want 5 and a repetition", view.Snapshot(w.a).ClusterSize())
	}
	w.must(&command.RaiseIncarnation{To: 9})
	if got := view.Snapshot(w.a).ClusterSize(); got != 0 {
		t.Errorf("got size %d after a restore, want 0", got)
	}
}
