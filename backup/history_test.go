package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// Inputs that tests look for in backups.
const deletedWord, expiredWord = "QZXJKVWQ", "WYGBFPHW"

func (h *harness) storeContains(word string) bool {
	return slices.ContainsFunc(h.names(""), func(name string) bool { return contains(h.object(name), word) })
}

// seal closes the leader's open history block. Only closed blocks are trimmed after a deletion.
func (h *harness) seal() {
	if err := h.leader().p.Archive.Store().Erase(context.Background(), history.Retention{Expired: history.Never}); err != nil {
		h.t.Fatal(err)
	}
}

// trimmed waits until the leader has erased all but a number of executions from its history files.
func (h *harness) trimmed(left int) {
	h.t.Helper()
	h.until(10*time.Minute, "trimmed history", func() bool { return h.leader().p.Archive.Store().Usage().Executions == left })
}

func TestRestoreToAnyIndexHasTheHistoryOfThatIndex(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 8)
		h.seal()
		before := h.saved()
		for _, id := range ids[:6] {
			h.do(&fsm.DeleteExecution{Exec: id})
		}
		deleted := h.saved()
		h.trimmed(2)
		later := append(h.archive("b", 2), ids[6:]...)
		h.nextFull()
		h.checkRestore(before, ids)
		h.checkRestore(deleted, ids[6:])
		h.checkRestore(h.saved(), later)
		h.checkVerify("")
	})
}

func TestRestoreUndoesAWrongRetentionRule(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 5)
		before := h.saved()
		h.do(&fsm.SetRetention{Retain: fsm.Retain{Age: 1000}})
		h.trimmed(0)
		h.write("later")
		h.nextFull()
		time.Sleep(listInterval)
		h.checkRestore(before, ids)
		h.checkRestore(h.saved(), nil)
		h.checkVerify("")
	})
}

func TestDeletedAndExpiredDataLeavesTheStoreOfAnIdleCluster(t *testing.T) {
	const bound = (testKeepDays+1)*testDay + listInterval + 3*uploadInterval
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		h.archive(expiredWord, 1)
		finished := time.Now()
		ids := append(h.archive(deletedWord, 1), h.archive("kept", 5)...)
		h.nextFull()
		if name := h.names("history-")[0]; !contains(h.object(name), deletedWord) || !contains(h.object(name), expiredWord) {
			t.Fatal("the words cannot be found in the history, so the test proves nothing")
		}
		const age = bound + 3*testDay
		h.do(&fsm.SetRetention{Retain: fsm.Retain{Age: fsm.Millis(age.Milliseconds())}})
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		time.Sleep(bound)
		if h.storeContains(deletedWord) || !h.storeContains(expiredWord) {
			t.Errorf("deleted data is in the store: %t, unexpired data: %t", h.storeContains(deletedWord), h.storeContains(expiredWord))
		}
		h.checkVerify("")
		time.Sleep(time.Until(finished.Add(age + bound)))
		if h.storeContains(expiredWord) {
			t.Error("expired data is still in the store")
		}
		h.checkVerify("")
		if n := len(h.names("history-")); n > 2*(testKeepDays+2) {
			t.Errorf("%d history objects have piled up", n)
		}
	})
}

func TestUnchangedHistoryIsUploadedOnce(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		for day := range 3 {
			ids := h.archive(fmt.Sprint("day", day), 3)
			h.do(&fsm.DeleteExecution{Exec: ids[0]})
			h.nextFull()
		}
		total := uint64(0)
		for _, p := range h.timeline().History {
			total += p.Count
		}
		if total != 6 {
			t.Errorf("the objects hold %d executions, want 6: %v", total, h.names("history-"))
		}
	})
}

func TestDeletionDuringAFullBackupDoesNotSpoilIt(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 4)
		h.seal()
		v := h.view()
		var file bytes.Buffer
		z := newCompressor(&file)
		slow := writerFunc(func(p []byte) (int, error) {
			if h.view().Index() == v.Index() {
				for _, id := range ids[1:] {
					h.do(&fsm.DeleteExecution{Exec: id})
				}
				h.seal()
				time.Sleep(5 * time.Minute) // long enough for a node to free the disk space
			}
			return z.Write(p)
		})
		if err := errors.Join(Write(slow, Info{}, nil, v, h.leader().p.Archive.Store()), z.Close()); err != nil {
			t.Fatal(err)
		}
		checkRestoredHistory(t, mustRead(t, file.Bytes()), v, ids)
		h.trimmed(1)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// A newer version of a lost object lacks what was deleted in between.
func TestNewerHistoryDoesNotHideALoss(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 4)
		before := h.saved()
		original := h.names("history-")[0]
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		h.nextFull()
		h.replace(original, nil)
		h.checkVerify("the history is incomplete")
		if b, _, err := h.load(store.Target{Index: before.Index()}); err != nil || b.Incomplete() == nil {
			t.Errorf("got %v, want an incomplete history", err)
		}
		h.checkRestore(h.saved(), ids[1:])
	})
}

// loseHistory restarts the only node without its history files.
func (h *harness) loseHistory() {
	n := h.leader()
	if err := n.p.Snapshots.Take(context.Background()); err != nil {
		h.t.Fatal(err)
	}
	h.stopUploaders()
	n.stop()
	if err := os.RemoveAll(cluster.HistoryDir(n.cfg.Dir)); err != nil {
		h.t.Fatal(err)
	}
	n.start()
}

func TestLeaderWithAGapKeepsBackingUp(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("lost", 3)
		h.loseHistory()
		v := h.saved()
		h.awaitCheck(h.uploader(), "this node lacks them too")
		h.checkVerify("the history is incomplete")
		if err := Write(io.Discard, Info{}, nil, v, h.leader().p.Archive.Store()); !errors.As(err, new(*IncompleteError)) {
			t.Errorf("a backup file: got %v", err)
		}
		h.write("later")
		v = h.saved()
		b, _, err := h.load(store.Target{})
		if err != nil || b.Digest() != v.Digest() || len(b.Missing) != 1 {
			t.Fatalf("got %+v, %v", b, err)
		}
		gap := b.Missing[0]
		restored, err := history.Open(history.Options{Dir: cluster.HistoryDir(restoreDir(t, b))})
		if err != nil {
			t.Fatal(err)
		}
		defer restored.Close()
		if got := findMissing(restored, v.Manifest()); !slices.Equal(got, []history.Range{gap}) {
			t.Errorf("the restored node has the gaps %v, want %v", got, gap)
		}
		if n := len(h.names("full-")); n != 1 {
			t.Errorf("got %d full backups, want 1", n)
		}
		h.do(&fsm.AcceptLoss{From: gap.From, To: gap.To})
		h.awaitCheck(h.uploader(), "")
		h.checkRestore(h.saved(), nil)
	})
}

func TestLeaderWithAGapKeepsTheStoredHistory(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 3)
		h.saved()
		h.loseHistory()
		h.startUploaders()
		time.Sleep((testKeepDays + 3) * testDay)
		h.checkRestore(h.saved(), ids)
		h.checkVerify("")
	})
}

// Version 0.2.0 wrote unfiltered objects under other names.
func TestUnfilteredObjectsAreReadAndThenReplaced(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := append(h.archive(deletedWord, 1), h.archive("kept", 3)...)
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		v := h.saved()
		h.stopUploaders()
		p, err := h.leader().p.Archive.Store().Export(history.Range{To: v.LastLeft()}, historyPartBytes)
		if err != nil {
			t.Fatal(err)
		}
		name := h.names("history-")[0]
		h.replace(name, nil)
		h.replace(fmt.Sprintf("%sended-%020d-%020d.part", name[:strings.Index(name, "history-")], 0, v.LastLeft()), p.Data)
		h.checkRestore(v, ids[1:])
		h.startUploaders()
		time.Sleep((testKeepDays + 2) * testDay)
		if h.storeContains(deletedWord) || len(h.names("ended-")) > 0 {
			t.Errorf("the store still has %v", h.names(".part"))
		}
		h.checkRestore(h.saved(), ids[1:])
	})
}

// Version 0.2.0 deleted the oldest history objects after their executions had expired.
func TestExpiredStartOfAnOldHistoryIsNotAGap(t *testing.T) {
	const minute = 60_000
	for age, complete := range map[fsm.Millis]bool{25 * minute: false, 15 * minute: true} {
		source, err := newBackup(Info{}, fsm.Blank(0), new(cluster.TemporarySpill))
		if err != nil {
			t.Fatal(err)
		}
		defer source.Close()
		apply := func(at fsm.Millis, body fsm.Body) {
			e, err := fsm.Decode((&fsm.Entry{Time: at, Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: body}}}).AppendTo(nil))
			if err != nil {
				t.Fatal(err)
			}
			if applied, err := source.applyEntry(source.state.Index()+1, e); err != nil || applied.Results[0].Rejection != nil {
				t.Fatalf("%T: got %v, %v", body, applied.Results[0].Rejection, err)
			}
		}
		apply(minute, &fsm.RaiseVersion{To: fsm.Version7})
		var ends []uint64
		for _, at := range []fsm.Millis{10 * minute, 20 * minute, 30 * minute} {
			apply(at-6*minute, &fsm.StartExecution{Definition: []byte(testDefinition)})
			apply(at, &fsm.SetStay{})
			ends = append(ends, source.state.Index())
		}
		apply(40*minute, &fsm.SetRetention{Retain: fsm.Retain{Age: age}})

		b, err := newBackup(Info{}, source.state, source.spill)
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		p, err := source.history.Export(history.Range{From: ends[0], To: ends[2]}, historyPartBytes)
		if err = errors.Join(err, b.history.Import(p), b.coverExpiredPrefix(), b.checkHistory()); err != nil || p.Executions() != 2 {
			t.Fatalf("got %d executions, %v", p.Executions(), err)
		}
		if (b.Incomplete() == nil) != complete {
			t.Errorf("with an age limit of %d minutes: got %v", age/minute, b.Incomplete())
		}
	}
}

func TestCountLiveAgreesWithTheExport(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		var ids []fsm.ExecID
		for range 4 {
			ids = append(ids, h.archive("a", 3)...)
			time.Sleep(10 * time.Second)
			h.seal()
		}
		ids = append(ids, h.archive("unsealed", 2)...)
		for _, i := range []int{0, 4, 5, 9, 13} {
			h.do(&fsm.DeleteExecution{Exec: ids[i]})
		}
		h.do(&fsm.SetRetention{Retain: fsm.Retain{Age: 40_000}})
		v, s := h.view(), h.leader().p.Archive.Store()
		for from := range v.Index() {
			for to := from + 1; to <= v.Index(); to += 3 {
				r, want := history.Range{From: from, To: to}, 0
				err := exportLive(s, r, v, func(p history.Part) error { want += p.Executions(); return nil })
				if got := s.CountLive([]history.Range{r}, v.Index(), v.Expiry().Expired)[0]; err != nil || got != want {
					t.Fatalf("%v: got %d, want %d (%v)", r, got, want, err)
				}
			}
		}
	})
}

func TestBackupFileHasOnlyLiveHistory(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive(expiredWord, 1)
		time.Sleep(20 * time.Second)
		ids := append(h.archive(deletedWord, 1), h.archive("kept", 10)...)
		first := h.backupFile(h.view())
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		h.do(&fsm.SetRetention{Retain: fsm.Retain{Age: 15_000}})
		v := h.view()
		h.archive("later", 1)
		file := h.backupFile(v)
		for _, word := range []string{deletedWord, expiredWord} {
			if !contains(first, word) || contains(file, word) {
				t.Errorf("%s: in the earlier backup %t, in the later one %t", word, contains(first, word), contains(file, word))
			}
		}
		checkRestoredHistory(t, mustRead(t, file), v, ids[1:])
		if _, err := Read(bytes.NewReader(file[:len(file)-100]), Keys{}); err == nil {
			t.Error("a truncated backup was accepted")
		}
	})
}

func TestRestoredClusterHasTheHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := newCluster(t, 1)
		ids := old.archive("old", 10)
		file := old.backupFile(old.view())
		old.stopAll()
		dir := restoreDir(t, mustRead(t, file))
		c := newCluster(t, 1, func(cfg *cluster.Config) { cfg.Dir = dir })
		defer c.stopAll()
		ids = append(ids, c.archive("new", 3)...)
		h := c.leader().p.Archive.Store()
		if got := archived(t, h, c.view()); !slices.Equal(sorted(got), sorted(ids)) || len(h.Check(c.view().Manifest())) > 0 {
			t.Errorf("got the executions %v, want %v", got, ids)
		}
	})
}
