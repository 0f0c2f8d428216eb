package backup

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// refill sends the whole history of the backup at v to the leader, and returns the history that is still missing.
func (h *harness) refill(v fsm.View) archive.RefillPlan {
	h.t.Helper()
	b, a := h.checkLoad(store.Target{Index: v.Index()}, v), h.leader().p.Archive
	source := archive.Backup{Index: b.Index, Missing: b.Missing}
	if err := b.ExportHistory(0, b.Index, func(part []byte) error { return a.Refill(source, part) }); err != nil {
		h.t.Fatal(err)
	}
	return a.PlanRefill(source)
}

// checkStored checks that the leader's history files hold exactly the given executions, including hidden ones.
func (h *harness) checkStored(want []fsm.ExecID) {
	h.t.Helper()
	a := h.leader().p.Archive
	h.until(time.Minute, "a history without holes", func() bool { return len(a.Store().Holes(h.view().Index())) == 0 })
	got, stored := sorted(archived(h.t, a.Store(), h.view())), a.Store().Usage().Executions
	if !slices.Equal(got, sorted(want)) || stored != len(want) || a.Status().State != archive.Complete {
		h.t.Errorf("got %v, %d stored executions and the status %q, want only %v", got, stored, a.Status(), want)
	}
}

func TestRefillOmitsExecutionsThatWereErasedAfterTheBackup(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 4)
		before := h.saved()
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		a := h.leader().p.Archive
		if err := a.Erase(t.Context(), h.view()); err != nil {
			t.Fatal(err)
		}
		if err := a.Store().Discard(history.Range{To: before.Index()}); err != nil {
			t.Fatal(err)
		}
		for range 2 { // A refill is idempotent.
			h.refill(before)
			h.checkStored(ids[1:])
		}
	})
}

func TestRefillRefusesABackupThatPredatesALostDeletion(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved() // The history is then only in the backup's log.
		ids := h.archive("a", 4)
		before := h.saved()
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		after := h.saved()
		h.loseHistory()
		plan := h.refill(before)
		if stored := h.leader().p.Archive.Store().Usage().Executions; stored != 0 || plan.Unsafe.Entries == 0 || plan.Absent.Entries == 0 {
			t.Fatalf("got %d stored executions and %+v, want none, and an unsafe and an absent range", stored, plan)
		}
		h.refill(after)
		h.checkStored(ids[1:])
	})
}

func TestRefillDoesNotUndoAnAcceptedLoss(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("a", 4)
		v := h.saved()
		h.loseHistory()
		if _, err := h.leader().p.Archive.AcceptLoss(t.Context(), false, false); err != nil {
			t.Fatal(err)
		}
		h.view()
		h.refill(v)
		if stored := h.leader().p.Archive.Store().Usage().Executions; stored != 0 {
			t.Errorf("got %d stored executions, want none", stored)
		}
	})
}

func TestRefillOmitsExpiredExecutions(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("old", 2)
		time.Sleep(4 * time.Minute)
		ids := h.archive("new", 3)
		v := h.saved()
		h.do(&fsm.SetRetention{Retain: fsm.Retain{Age: fsm.Millis(3 * time.Minute.Milliseconds())}})
		h.loseHistory()
		h.refill(v)
		h.checkStored(ids)
	})
}

func TestRefillImportsChunkedExecutions(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive(strings.Repeat("large ", 200_000), 2)
		v := h.saved()
		h.loseHistory()
		h.refill(v)
		h.checkStored(ids)
	})
}
