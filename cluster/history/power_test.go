package history

import (
	"errors"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// onFaultyDisk returns the options of a store with small files on a disk that can lose power.
func onFaultyDisk(t *testing.T) (Options, *disk.FaultFS) {
	t.Helper()
	root := t.TempDir()
	inner, err := disk.Dir(root)
	if err != nil {
		t.Fatal(err)
	}
	faults := disk.Faulty(inner, disk.Plan{Seed: seed.Of(t)})
	o := small(filepath.Join(root, "history"))
	o.FS = faults
	return o, faults
}

// addAndSync adds n entries to the model and the store, and syncs the store as a snapshot does.
func addAndSync(t *testing.T, m *model, s *Store, n int) {
	t.Helper()
	for range n {
		m.grow()
		m.entries[m.index()-1].add(t, s, m.index())
	}
	if err := s.Sync(t.Context(), m.index()); err != nil {
		t.Fatal(err)
	}
}

// losePower discards everything that was not synced, reopens the store, and checks that it has no gap.
func losePower(t *testing.T, m *model, s *Store, o Options, faults *disk.FaultFS) *Store {
	t.Helper()
	faults.Crash(disk.KeepNone)
	_ = s.Close() // it fails if the writer was at work
	s = open(t, o)
	if holes := s.Holes(m.index()); s.Through() != m.index() || len(holes) > 0 {
		t.Fatalf("after the power loss the store ends at %d and lacks %v, want all %d entries", s.Through(), holes, m.index())
	}
	return s
}

func TestPowerLossKeepsEverythingThatWasSynced(t *testing.T) {
	t.Parallel()
	m := &model{rand: rand.New(rand.NewPCG(seed.Of(t), 3))}
	o, faults := onFaultyDisk(t)
	s := open(t, o)
	for range 6 {
		addAndSync(t, m, s, 15)
		s = losePower(t, m, s, o, faults)
		m.check(t, s, m.index(), Never)
	}
	if len(s.files) < 2 {
		t.Errorf("the store has %d files, want several", len(s.files))
	}
}

func TestPowerLossAfterATrimKeepsTheRemainingExecutions(t *testing.T) {
	t.Parallel()
	m := &model{rand: rand.New(rand.NewPCG(seed.Of(t), 4))}
	o, faults := onFaultyDisk(t)
	s := open(t, o)
	for len(s.files) < 3 { // Two files then expire completely, whatever the seed.
		addAndSync(t, m, s, 20)
	}
	var cutoff types.Micros
	for _, k := range m.kept {
		cutoff = max(cutoff, k.LeftAt)
	}
	addAndSync(t, m, s, 40)
	expired := func(definition string, _ types.Status, left types.Micros) bool {
		return left <= cutoff || definition == "orders-1"
	}
	for trims := 0; ; trims++ {
		freed, err := s.Trim(Retention{Expired: expired, At: s.Through()})
		if err != nil {
			t.Fatal(err)
		}
		if freed == 0 {
			if trims < 2 {
				t.Errorf("%d files were trimmed, want several", trims)
			}
			return
		}
		before := s.Usage().Executions
		s = losePower(t, m, s, o, faults)
		if got := s.Usage().Executions; got != before {
			t.Fatalf("after the power loss the files hold %d executions, want %d", got, before)
		}
		m.check(t, s, m.index(), expired)
	}
}

func TestSyncReportsAFailedDisk(t *testing.T) {
	t.Parallel()
	for _, op := range []disk.Op{disk.OpWrite, disk.OpSync, disk.OpSyncDir} {
		o, faults := onFaultyDisk(t)
		s, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		faults.Add(disk.Rule{Ops: op, Do: disk.Fail})
		k := kept(1, 1)
		k.Left = 1
		entry{left: []*types.Kept{k}}.add(t, s, 1)
		if err := s.Sync(t.Context(), 1); !errors.Is(err, disk.ErrInjected) {
			t.Errorf("%s fails: Sync returned %v, want %v", op, err, disk.ErrInjected)
		}
		_ = s.Close() // it returns the same error
	}
}
