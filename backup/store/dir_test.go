package store

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

func TestDirectoryKeepsObjects(t *testing.T) {
	dir := t.TempDir()
	checkContract(t, open(t, dir, Options{}))
	missing := open(t, filepath.Join(dir, "unmounted"), Options{})
	wantError(t, missing.Put(t.Context(), one+"a", strings.NewReader("a")), "does not exist: create or mount it")
	_, err := missing.List(t.Context(), "")
	wantError(t, err, "does not exist: create or mount it")
}

func TestDirectoryMayBeASymbolicLink(t *testing.T) {
	dir, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := errors.Join(os.Symlink(dir, link), os.Symlink(t.TempDir(), filepath.Join(dir, two))); err != nil {
		t.Fatal(err)
	}
	checkContract(t, open(t, link, Options{}))
}

func TestDirectoryIgnoresLostAndFound(t *testing.T) {
	fsys := disk.Faulty(disk.Mem(), disk.Plan{Rules: []disk.Rule{{Ops: disk.OpReadDir, Name: "lost+found", Err: fs.ErrPermission}}})
	if err := fsys.MkdirAll("lost+found", disk.FolderPerm); err != nil {
		t.Fatal(err)
	}
	s := open(t, "volume", Options{FS: fsys})
	if err := s.Put(t.Context(), one+"a", strings.NewReader("a")); err != nil {
		t.Fatal(err)
	}
	if got, err := s.List(t.Context(), ""); err != nil || len(got) != 1 {
		t.Errorf("got %v, %v, want one object", got, err)
	}
}

// After a power loss at any step, an object is complete or absent. Once Put has returned it is
// complete, and once Delete has returned it is absent.
func TestDirectorySurvivesPowerLossAtAnyStep(t *testing.T) {
	fsys := disk.Faulty(disk.Mem(), disk.Plan{Trace: true})
	s, name, content := open(t, "volume", Options{FS: fsys}), one+"a", bytes.Repeat([]byte("backup"), 2000)
	if err := s.Put(t.Context(), name, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	stored := fsys.Steps()
	if err := s.Delete(t.Context(), name); err != nil {
		t.Fatal(err)
	}
	deleted := fsys.Steps()
	for step := range deleted + 1 {
		for seed, keep := range []disk.Keep{disk.KeepNone, disk.KeepAll, disk.KeepSome, disk.KeepSome, disk.KeepSome} {
			got, err := get(t, open(t, "image", Options{FS: fsys.Image(step, keep, uint64(seed))}), name)
			complete, absent := err == nil && bytes.Equal(got, content), errors.Is(err, fs.ErrNotExist)
			if !complete && !absent || step == stored && !complete || step == deleted && !absent {
				t.Errorf("power loss after step %d (stored at %d, deleted at %d): got %d of %d bytes, %v", step, stored, deleted, len(got), len(content), err)
			}
		}
	}
}

// Crash images never lose a directory, so this test looks at the calls.
func TestDirectorySyncsTheParentOfANewTimeline(t *testing.T) {
	fsys := disk.Faulty(disk.Mem(), disk.Plan{Trace: true})
	if err := open(t, "volume", Options{FS: fsys}).Put(t.Context(), one+"a", strings.NewReader("a")); err != nil {
		t.Fatal(err)
	}
	steps := fsys.Trace()
	created := slices.IndexFunc(steps, func(s disk.Step) bool { return s.Op == disk.OpMkdir })
	if !slices.ContainsFunc(steps[created+1:], func(s disk.Step) bool { return s.Op == disk.OpSyncDir && s.Name == "." }) {
		t.Errorf("got the calls %v", steps)
	}
}

func TestDirectoryReportsDiskErrors(t *testing.T) {
	for _, op := range []disk.Op{disk.OpMkdir, disk.OpOpen, disk.OpWrite, disk.OpSync, disk.OpRename, disk.OpSyncDir} {
		fsys := disk.Faulty(disk.Mem(), disk.Plan{Rules: []disk.Rule{{Ops: op}}})
		if err := open(t, "volume", Options{FS: fsys}).Put(t.Context(), one+"a", strings.NewReader("a")); !errors.Is(err, disk.ErrInjected) {
			t.Errorf("%s fails: got %v", op, err)
		}
		if left, _ := fsys.ReadDir(strings.TrimSuffix(one, "/")); len(left) > 0 {
			t.Errorf("%s fails: %s is left", op, left[0].Name())
		}
	}
}

func TestDirectoryThatHangsTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := disk.Faulty(disk.Mem(), disk.Plan{Rules: []disk.Rule{{Ops: disk.OpSync, Do: disk.Hang}}})
		defer fsys.Clear()
		s := open(t, "volume", Options{FS: fsys})
		for range maxCalls + 2 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			wantError(t, s.Put(ctx, one+"a", strings.NewReader("a")), "does not respond")
			cancel()
		}
	})
}
