package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

func TestBackupsRestoreToAnyIndexAndTime(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *harness) {
		h.saved()
		var views []fsm.View
		for i := range 30 {
			h.write(fmt.Sprint("type-", i))
			views = append(views, h.view())
			time.Sleep(time.Duration(i%4)*time.Second + 10*time.Millisecond)
			if i == 15 {
				if _, err := h.leader().p.Members.Transfer(t.Context(), fsm.NodeID{}); err != nil {
					t.Fatal(err)
				}
			}
		}
		h.checkLoad(store.Target{}, h.saved())
		for _, v := range views {
			h.checkLoad(store.Target{Index: v.Index()}, v)
			if b, _, err := h.load(store.Target{Time: toTime(v.Time())}); err != nil || b.Index < v.Index() || b.state.Now() != v.Time() {
				t.Errorf("to the time of index %d: got %+v, %v", v.Index(), b, err)
			}
		}
		h.checkVerify("")
		if n := len(h.names("log-")); n > 3 {
			t.Errorf("the log of two leaders is in %d objects, want at most 3", n)
		}
	})
}

func TestBackupsContinueAfterAFailoverDuringAnUpload(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *harness) {
		for _, kind := range []string{"full-", "log-"} {
			h.store.setHook(func(ctx context.Context, op, name string) error {
				if op == "put" && strings.Contains(name, kind) {
					<-ctx.Done()
				}
				return ctx.Err()
			})
			h.startUploaders()
			old := h.leader()
			h.write(kind)
			time.Sleep(3 * uploadInterval)
			h.stops[old]()
			old.stop()
			h.store.setHook(nil)
			h.write(kind + "after")
			h.checkLoad(store.Target{}, h.saved())
			old.start()
		}
		h.checkVerify("")
	})
}

func TestSavedBackupSurvivesPowerLoss(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		ids := h.archive("a", 3)
		h.saved()
		h.write("later")
		v := h.saved()
		h.stopUploaders()
		h.store.fs.Crash(disk.KeepNone)
		h.checkRestore(v, ids)
	})
}

func TestStoppingLeaderUploadsItsLastEntries(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		h.stopUploaders()
		h.write("last")
		h.uploader().Finish(t.Context())
		h.checkLoad(store.Target{}, h.view())
	})
}

func TestAgeDescribesTheStore(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		time.Sleep(time.Minute)
		if age, healthy := h.metrics(h.uploader()); age > uploadInterval.Seconds() || healthy != 1 {
			t.Errorf("on an idle cluster: got the age %v and the health %v", age, healthy)
		}
		h.store.fail("put")
		h.write("unsaved")
		time.Sleep(40 * time.Second)
		for _, when := range []string{"before", "after"} {
			h.awaitCheck(h.uploader(), "injected failure")
			if age, healthy := h.metrics(h.uploader()); age < 39 || age > 60 || healthy != 0 {
				t.Errorf("%s a restart: got the age %v and the health %v", when, age, healthy)
			}
			h.stopUploaders()
			h.startUploaders()
		}
		h.stopUploaders()
		h.store.fail("")
		h.startUploaders()
		h.awaitCheck(h.uploader(), "injected failure")
		if age, _ := h.metrics(h.uploader()); !math.IsInf(age, 1) {
			t.Errorf("with an unreadable store: got the age %v", age)
		}
		h.store.setHook(nil)
		h.checkLoad(store.Target{}, h.saved())
		h.awaitCheck(h.uploader(), "")
		h.checkVerify("")
	})
}

func TestHangingStoreIsReported(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.store.setHook(func(ctx context.Context, _, _ string) error { <-ctx.Done(); return ctx.Err() })
		h.startUploaders()
		time.Sleep(startupGrace + time.Second)
		if age, healthy := h.metrics(h.uploader()); !math.IsInf(age, 1) || healthy != 0 || h.uploader().Check() == nil {
			t.Errorf("got the age %v and the health %v", age, healthy)
		}
	})
}

func TestFailingFullBackupIsReportedUntilOneSucceeds(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.store.fail("full-")
		h.startUploaders()
		h.awaitCheck(h.uploader(), "injected failure")
		for i := range 60 {
			if err := h.uploader().Check(); err == nil || !strings.Contains(err.Error(), "write a full backup") {
				t.Fatalf("after %d seconds: got %v", i, err)
			}
			time.Sleep(time.Second)
		}
		h.store.setHook(nil)
		h.checkLoad(store.Target{}, h.saved())
		h.awaitCheck(h.uploader(), "")
	})
}

func TestFullBackupFollowsACompactedLog(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		before := h.saved()
		h.store.fail("")
		h.compactLog()
		h.store.setHook(nil)
		h.checkLoad(store.Target{}, h.saved())
		h.checkLoad(store.Target{Index: before.Index()}, before)
		if _, _, err := h.load(store.Target{Index: before.Index() + 5}); err == nil || !strings.Contains(err.Error(), fmt.Sprint("a restore can go up to index ", before.Index())) {
			t.Errorf("to a compacted entry: got %v", err)
		}
		h.checkVerify("")
	}, shortLog)
}

func TestCompactedLogStartsAFullBackupWithoutBackoff(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.saved()
		for i := range 6 {
			h.compactLog()
			start := time.Now()
			v := h.saved()
			if got, limit := time.Since(start), uploadInterval+time.Second; got > limit {
				t.Errorf("compaction %d: the backup was up to date after %s, want at most %s", i+1, got, limit)
			}
			h.checkLoad(store.Target{}, v)
		}
	}, shortLog)
}

func TestFullBackupsAreRateLimitedDuringConstantCompaction(t *testing.T) {
	const intervals = 12
	for _, c := range []struct {
		store    string
		min, max int32 // attempts at a full backup
	}{
		{"healthy", intervals - 1, intervals + 1},
		{"failing", 2, 4},
		{"losing", 2, 4},
	} {
		t.Run(c.store, func(t *testing.T) {
			withHarness(t, 1, func(t *testing.T, h *harness) {
				h.saved()
				var attempts atomic.Int32
				var newest string
				h.store.setHook(func(ctx context.Context, op, name string) error {
					if op == "list" && c.store == "losing" && newest != "" {
						return h.store.Store.Delete(ctx, newest)
					}
					if op != "put" || !strings.Contains(name, "full-") {
						return nil
					}
					newest = name
					attempts.Add(1)
					time.Sleep(uploadInterval / 2) // The log is compacted again during the upload.
					if c.store == "failing" {
						return errors.New("injected failure")
					}
					return nil
				})
				for start := time.Now(); time.Since(start) < intervals*uploadInterval; time.Sleep(uploadInterval / 3) {
					h.compactLog()
				}
				if got := attempts.Load(); got < c.min || got > c.max {
					t.Errorf("got %d attempts at a full backup, want %d to %d", got, c.min, c.max)
				}
			}, shortLog)
		})
	}
}

func TestLeaderReplacesLostObjects(t *testing.T) {
	for _, kind := range []string{"full-", "log-", "history-", "/"} {
		t.Run(kind, func(t *testing.T) {
			withHarness(t, 1, func(t *testing.T, h *harness) {
				ids := h.archive("first", 3)
				h.saved()
				ids = append(ids, h.archive("second", 3)...)
				v := h.saved()
				for _, name := range h.names(kind) {
					h.replace(name, nil)
				}
				time.Sleep(listInterval + 3*uploadInterval)
				h.checkRestore(v, ids)
				h.checkVerify("")
				if err := h.uploader().Check(); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestLossIsReportedWhileItCannotBeRepaired(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.archive("a", 3)
		h.saved()
		h.store.fail("put")
		h.replace(h.names("history-")[0], nil)
		h.awaitCheck(h.uploader(), "the history is incomplete")
		h.replace(h.names("full-")[0], nil)
		time.Sleep(listInterval + 2*uploadInterval)
		if age, healthy := h.metrics(h.uploader()); !math.IsInf(age, 1) || healthy != 0 {
			t.Errorf("without a full backup: got the age %v and the health %v", age, healthy)
		}
	})
}

func TestFollowersReportALeaderWithoutBackups(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *harness) {
		h.saved()
		follower, bare := h.leader(), h.nodes[0]
		if bare == follower {
			bare = h.nodes[1]
		}
		h.stops[bare]()
		bare.stop()
		bare.cfg.Backups = false
		bare.start()
		h.until(time.Minute, "transfer", func() bool {
			_, _ = h.leader().p.Members.Transfer(t.Context(), bare.p.Node) // it fails until the node has caught up
			return h.leader() == bare
		})
		u := h.uploaders[follower]
		h.awaitCheck(u, "runs without --backup")
		objects := h.names("")
		time.Sleep(time.Minute)
		if age, healthy := h.metrics(u); age < 60 || math.IsInf(age, 1) || healthy != 0 || len(h.names("")) != len(objects) {
			t.Errorf("got the age %v and the health %v", age, healthy)
		}
		bare.stop()
		h.checkLoad(store.Target{}, h.saved())
		h.awaitCheck(u, "")
	})
}

// Workers of all earlier clusters may still be running.
func TestEachRestoreIsANewIncarnation(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		good := h.saved()
		h.write("bad")
		h.saved()
		for want := uint8(1); want <= 3; want++ {
			b := h.checkLoad(store.Target{Index: good.Index(), Cluster: h.leader().p.Cluster}, good)
			restoreDir(t, b)
			v := b.state.View()
			if v.Incarnation() != want {
				t.Errorf("got incarnation %d, want %d", v.Incarnation(), want)
			}
			b.Cluster, b.Index = strings.Repeat(fmt.Sprint(want), 32), v.Index()
			if err := Upload(t.Context(), h.store, b, bytes.NewReader([]byte("only its name matters"))); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestOldBackupsAreDeleted(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		for day := range testKeepDays + 4 {
			h.write(fmt.Sprint("day-", day))
			h.saved()
			time.Sleep(testDay)
		}
		l := h.timeline()
		if age := time.Since(l.Fulls[0].Time); age < testKeepDays*testDay || age > (testKeepDays+2)*testDay || l.Logs[0].From <= l.Fulls[0].To {
			t.Errorf("the oldest full backup is %s old, and the store has %v", age, l.Names())
		}
		h.checkVerify("")
	})
}
