package backup

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/history"
)

// An import verifies every chunk, so a restored execution is complete.
func TestChunkedExecutionsAreBackedUpAndRestored(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := append(h.archive(strings.Repeat("large ", 200_000), 2), h.archive("small", 1)...)
		h.nextFull()
		v := h.saved()
		if p, err := h.leader().p.Archive.Store().Export(history.Range{To: v.Index()}, historyPartBytes); err != nil || !p.HasChunks() {
			t.Fatalf("got %v, want a history with chunks", err)
		}
		h.checkRestore(v, ids)
		h.checkVerify("")
		checkRestoredHistory(t, mustRead(t, h.backupFile(v)), v, ids)
		h.loseHistory()
		h.refill(v)
		if got := archived(t, h.leader().p.Archive.Store(), v); len(got) != len(ids) {
			t.Errorf("got the executions %v after a refill, want %v", got, ids)
		}
	})
}
