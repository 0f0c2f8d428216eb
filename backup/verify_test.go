package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/fsm"
)

// Whichever object is deleted or corrupted, either verify reports a problem, or every index that is
// still on offer can be restored with the right history.
func TestVerifiedStoreCanBeRestoredToEveryIndex(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		var live []fsm.ExecID
		for round := range 3 {
			live = append(live, h.archive(fmt.Sprint("round", round), 3)...)
			h.do(&fsm.DeleteExecution{Exec: live[0]})
			live = live[1:]
			h.nextFull()
		}
		for range 2 { // each uploader starts a new log part
			h.stopUploaders()
			live = append(live, h.archive("tail", 1)...)
			h.saved()
		}
		h.stopUploaders()
		if problems, ended := h.verify(); problems != "" || ended != len(live) {
			t.Fatalf("an intact store: got %q and %d ended executions, want %d", problems, ended, len(live))
		}
		counts := map[uint64]int{}
		restoreAll := func(fault string) {
			l := h.timeline()
			for i, full := range l.Fulls {
				for index := full.To; index <= l.Reach(full).To && (i+1 == len(l.Fulls) || index < l.Fulls[i+1].To); index++ {
					if fault != "" && index != full.To && index != l.Reach(full).To {
						continue
					}
					b, _, err := h.load(store.Target{Index: index})
					if err != nil || len(b.Missing) > 0 {
						t.Fatalf("%s: verify passes, but index %d gives %v, %+v", fault, index, err, b)
					}
					_, ended := b.Executions()
					if b.Close(); fault == "" {
						counts[index] = ended
					} else if ended != counts[index] {
						t.Errorf("%s: index %d has %d ended executions, want %d", fault, index, ended, counts[index])
					}
				}
			}
		}
		restoreAll("")
		for _, name := range h.names("") {
			undo := h.corrupt(name)
			h.checkVerify(name + " is damaged")
			h.replace(name, nil)
			if problems, _ := h.verify(); problems == "" {
				restoreAll("without " + name)
			}
			undo()
		}
		logs := h.names("log-")
		for want, lost := range map[string][]string{
			"there is no full backup of the cluster " + h.leader().p.Cluster: h.names("full-"),
			"cannot be restored":        logs[len(logs)-2 : len(logs)-1],
			"the history is incomplete": h.names("history-"),
		} {
			var undo []func()
			for _, name := range lost {
				undo = append(undo, h.replace(name, nil))
			}
			h.checkVerify(want)
			for _, f := range undo {
				f()
			}
		}
	})
}

func TestVerifyDownloadsSharedHistoryOnce(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("a", 3)
		for day := range 3 {
			h.write(fmt.Sprint("day-", day))
			h.nextFull()
		}
		h.stopUploaders()
		first, downloads := h.names("history-")[0], 0
		h.store.setHook(func(_ context.Context, _, name string) error {
			if name == first {
				downloads++
			}
			return nil
		})
		if h.checkVerify(""); downloads != 2 {
			t.Errorf("got %d downloads, want one for the full backups and one for the newest entry", downloads)
		}
	})
}

func TestRestoreWorksAroundDamage(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		ids := h.archive("a", 3)
		h.nextFull()
		h.write("tail")
		v := h.saved()
		h.stopUploaders()
		for _, name := range []string{h.names("full-")[1], h.names("history-")[0]} {
			undo := h.corrupt(name)
			b, problems, err := h.load(store.Target{})
			if err != nil || b.Digest() != v.Digest() || len(problems) == 0 || !strings.HasPrefix(problems[0], name+" is damaged: ") {
				t.Fatalf("got %v, %q, want the same State from the older full backup", err, problems)
			}
			checkRestoredHistory(t, b, v, ids)
			undo()
		}
		h.corrupt(slices.Max(h.names("log-")))
		if _, _, err := h.load(store.Target{}); err == nil || !strings.Contains(err.Error(), "the backups end before that") {
			t.Errorf("with a damaged log: got %v", err)
		}
	})
}

func TestStoreCanBeReadWhileTheLeaderChangesIt(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		h.write("before")
		once := func(kind string, change func()) {
			h.store.setHook(func(_ context.Context, op, name string) error {
				if op == "get" && strings.Contains(name, kind) {
					h.store.setHook(nil)
					change()
				}
				return nil
			})
		}
		replaceLog := func() { h.write(fmt.Sprint("at-", h.view().Index())); h.saved() }
		v := h.saved()
		once("log-", replaceLog)
		h.checkLoad(store.Target{}, v)
		once("log-", replaceLog)
		h.checkVerify("")

		// A restore must not stop early in silence when the log disappears under it.
		h.stopUploaders()
		once("log-", func() { h.replace(h.names("log-")[0], nil) })
		if b, _, err := h.load(store.Target{}); err == nil {
			t.Errorf("the restore stopped at index %d without an error", b.Index)
		}
	})
}
