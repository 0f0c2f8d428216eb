package wal

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
)

var marker = []byte("deleted-payload")

// filesWithMarker names the files of the log that contain the marker.
func filesWithMarker(t *testing.T, fsys disk.FS) (names []string) {
	t.Helper()
	files, err := fsys.ReadDir(testOptions.Dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		data, err := disk.ReadFile(fsys, testOptions.path(f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(data, marker) {
			names = append(names, f.Name())
		}
	}
	return names
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEraseLeavesNoBytesInActiveSpareOrRecycledSegments(t *testing.T) {
	// The number of later entries decides how many recycled files are only partly overwritten.
	for later := uint64(1); later < 30; later++ {
		fsys := disk.Faulty(disk.Mem(), disk.Plan{})
		o := testOptions
		o.Boot = 7
		l, _ := open(t, fsys, o)
		for i := uint64(1); i <= 60; i++ {
			must(t, l.StoreLog(&raft.Log{Index: i, Term: 1, Data: marker}))
		}
		must(t, l.DeleteRange(1, 30)) // The deleted segments become spares.
		b, err := l.Rotate()
		must(t, err)
		must(t, l.DeleteRange(31, 55)) // Raft compacts the log during an erasure, too.
		store(t, l, 61, 60+later, 1)
		l.Hold("reader")
		must(t, l.EraseBefore(b, 61))

		fsys.Crash(disk.KeepNone)
		if names := filesWithMarker(t, fsys); len(names) > 0 {
			t.Fatalf("%d later entries: got the marker in %v, want it nowhere", later, names)
		}
		o.SnapshotIndex = 61
		o.Accept = func(f Found) error {
			if f.Boot != 7 {
				t.Errorf("got boot %d, want 7", f.Boot)
			}
			return nil
		}
		l, _ = open(t, fsys, o)
		checkAll(t, l, entries(61, 60+later, 1))
	}
}

func TestEraseRefusesToDeleteEntriesThatMustStay(t *testing.T) {
	l, _ := open(t, disk.Mem(), testOptions)
	store(t, l, 1, 10, 1)
	b, err := l.Rotate()
	must(t, err)
	if err := l.EraseBefore(b, 10); err == nil {
		t.Error("got no error for the deletion of entry 10")
	}
	checkAll(t, l, entries(1, 10, 1))
}

// eraseOp rotates the log, appends an entry and erases all earlier entries.
func eraseOp(m *model, term uint64) op {
	e := entry(m.next, term)
	stored := m.clone()
	stored.store([]*raft.Log{e})
	erased := stored.clone()
	erased.first = e.Index
	return op{"erase", func(l *Log) error {
		b, err := l.Rotate()
		if err == nil {
			err = l.StoreLog(e)
		}
		if err == nil {
			err = l.EraseBefore(b, e.Index)
		}
		return err
	}, []*model{m, stored, erased}}
}
