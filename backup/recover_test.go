package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// recoverFile returns the backup file of a stopped node.
func recoverFile(t *testing.T, dir string) (*Recovered, []byte) {
	t.Helper()
	r, err := Recover(dir, "test", 0, nil, quiet)
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := errors.Join(r.Save(&file, nil), r.Close()); err != nil {
		t.Fatal(err)
	}
	return r, file.Bytes()
}

// The node has one part of its data in a snapshot, and the rest in the log.
func TestStoppedNodeBecomesABackup(t *testing.T) {
	withHarness(t, 3, func(t *testing.T, h *harness) {
		ids := append(h.archive(deletedWord, 1), h.archive("old", 4)...)
		n := h.leader()
		if err := n.p.Snapshots.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, h.archive("new", 3)...)
		h.do(&fsm.DeleteExecution{Exec: ids[0]})
		v := h.view()
		h.stopAll()
		r, file := recoverFile(t, n.cfg.Dir)
		if r.Node != n.p.Node || r.Members != 3 || r.Last < v.Index() || len(r.Missing) > 0 || contains(file, deletedWord) {
			t.Errorf("got %+v, with deleted data: %t", r, contains(file, deletedWord))
		}
		if err := CheckStopped(n.cfg.Dir, nil); err != nil {
			t.Error(err)
		}
		checkRestoredHistory(t, mustRead(t, file), v, ids[1:])
	})
}

func TestIncompleteHistoryOfAStoppedNodeIsReported(t *testing.T) {
	for name, spoil := range map[string]func(file string, data []byte) error{
		"deleted file": func(file string, _ []byte) error { return os.Remove(file) },
		"damaged block": func(file string, data []byte) error {
			return os.WriteFile(file, bytes.ReplaceAll(data, []byte(deletedWord), []byte(expiredWord)), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHarness(t, 1, func(t *testing.T, h *harness) {
				h.archive(deletedWord, 3)
				n := h.leader()
				if err := n.p.Snapshots.Take(t.Context()); err != nil {
					t.Fatal(err)
				}
				n.stop()
				files, _ := filepath.Glob(filepath.Join(cluster.HistoryDir(n.cfg.Dir), "*"))
				for _, file := range files {
					if data, err := os.ReadFile(file); err != nil || spoil(file, data) != nil {
						t.Fatalf("cannot change %s: %v", file, err)
					}
				}
				if err := CheckStopped(n.cfg.Dir, nil); !errors.As(err, new(*IncompleteError)) {
					t.Errorf("check: got %v", err)
				}
				if r, file := recoverFile(t, n.cfg.Dir); r.Incomplete() == nil || mustRead(t, file).Incomplete() == nil {
					t.Error("the recovered backup counts as complete")
				}
			})
		})
	}
}

func TestRecoveredFileHasTheTimeOfItsData(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.write("last")
		n := h.leader()
		n.stop()
		stopped := time.Now()
		time.Sleep(time.Hour)
		_, file := recoverFile(t, n.cfg.Dir)
		b, err := Read(bytes.NewReader(file), Keys{})
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		if stopped.Sub(b.Made).Abs() > time.Minute {
			t.Errorf("got the time %v, want about %v", b.Made, stopped)
		}
	})
}

func TestRecoveryStopsAtAnIndex(t *testing.T) {
	withHarness(t, 1, func(t *testing.T, h *harness) {
		h.write("in-snapshot")
		n := h.leader()
		wantProblem(t, n.p.Snapshots.Take(t.Context()), "")
		h.write("kept")
		want := h.view()
		h.write("omitted")
		n.stop()
		r, err := Recover(n.cfg.Dir, "test", want.Index(), nil, quiet)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		if r.Digest() != want.Digest() || r.Last <= want.Index() {
			t.Errorf("got digest %v and last entry %d, want %v and an entry after %d", r.Digest(), r.Last, want.Digest(), want.Index())
		}
		for index, problem := range map[uint64]string{1: "snapshot already includes", r.Last + 1: "log ends at"} {
			_, err := Recover(n.cfg.Dir, "test", index, nil, quiet)
			wantProblem(t, err, problem)
		}
	})
}
