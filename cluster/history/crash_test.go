package history

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestCrashBehindAnyTransactionLosesAndDoublesNothing copies the directory after each transaction to simulate a
// crash, and replays the log into the copy from the last snapshot.
func TestCrashBehindAnyTransactionLosesAndDoublesNothing(t *testing.T) {
	m := &model{rand: rand.New(rand.NewPCG(seed.Of(t), 1))}
	o := small(t.TempDir())
	s := open(t, o)
	type image struct {
		dir      string
		snapshot uint64
	}
	var images []image
	snapshot := uint64(0)
	s.committed = func() {
		dir := t.TempDir()
		if err := os.CopyFS(dir, os.DirFS(o.Dir)); err != nil {
			t.Error(err)
		}
		images = append(images, image{dir, snapshot})
	}
	for range 12 {
		for range 1 + m.rand.IntN(12) {
			m.grow()
			m.entries[m.index()-1].add(t, s, m.index())
		}
		if err := s.Sync(context.Background(), m.index()); err != nil {
			t.Fatal(err)
		}
		snapshot = m.index() // the writer is idle, so it does not read this variable now
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if len(images) < 12 {
		t.Fatalf("%d images, want one behind each transaction", len(images))
	}
	for _, i := range images {
		again := open(t, small(i.dir))
		if again.Through() < i.snapshot {
			t.Fatalf("the store is at %d, behind the snapshot at %d", again.Through(), i.snapshot)
		}
		for at := i.snapshot + 1; at <= m.index(); at++ {
			m.entries[at-1].add(t, again, at)
		}
		if holes := again.Holes(m.index()); len(holes) > 0 {
			t.Fatalf("missing: %v", holes)
		}
		m.check(t, again, m.index(), Never)
		m.check(t, again, i.snapshot, Never)
	}
}

// TestInterruptedTrimIsEnded recreates the directory as it is between the steps of deleting a file.
func TestInterruptedTrimIsEnded(t *testing.T) {
	m, o, s := full(t, 300)
	before := t.TempDir()
	if err := os.CopyFS(before, os.DirFS(o.Dir)); err != nil {
		t.Fatal(err)
	}
	expired := func(_ string, _ types.Status, left types.Micros) bool { return left < 3500 }
	if _, err := s.Trim(Retention{Expired: expired, At: s.Through()}); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	was, _ := filepath.Glob(filepath.Join(before, "*"+suffix))
	back := 0
	for _, path := range was {
		to := filepath.Join(o.Dir, filepath.Base(path))
		if _, err := os.Stat(to); errors.Is(err, os.ErrNotExist) {
			if err := os.Rename(path, to); err != nil {
				t.Fatal(err)
			}
			back++
		}
	}
	if back == 0 {
		t.Fatal("no file was dropped")
	}
	m.check(t, open(t, o), m.index(), expired)
}

// full returns a store that has written n log entries to disk.
func full(t *testing.T, n int) (*model, Options, *Store) {
	t.Helper()
	m := &model{rand: rand.New(rand.NewPCG(seed.Of(t), 2))}
	o := small(t.TempDir())
	s := open(t, o)
	for range n {
		m.grow()
		m.entries[m.index()-1].add(t, s, m.index())
		if m.index()%20 == 0 {
			if err := s.Sync(context.Background(), m.index()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return m, o, s
}
