package fsm

import "testing"

func TestClusterSizeIsStoredUntilARestore(t *testing.T) {
	w := newTwin(t)
	for _, size := range []uint8{0, 2, 7} {
		if validateBody(&SetClusterSize{Size: size}) == nil {
			t.Errorf("size %d was accepted", size)
		}
	}
	w.must(&SetClusterSize{Size: 5})
	if !w.must(&SetClusterSize{Size: 5}).Repeated || w.a.View().ClusterSize() != 5 {
		t.Errorf("got size %d, want 5 and a repetition", w.a.View().ClusterSize())
	}
	w.must(&RaiseIncarnation{To: 9})
	if got := w.a.View().ClusterSize(); got != 0 {
		t.Errorf("got size %d after a restore, want 0", got)
	}
}
