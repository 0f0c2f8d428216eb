package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// largeFile creates a file that takes four steps to discard, and returns its directory and its path.
func largeFile(t *testing.T) (FS, string) {
	folder := t.TempDir()
	fsys, err := Dir(folder)
	path := filepath.Join(folder, "large")
	if err = errors.Join(err, os.WriteFile(path, nil, FilePerm), os.Truncate(path, 4*discardStep)); err != nil {
		t.Fatal(err)
	}
	return fsys, path
}

func TestLargeFileIsDiscardedInSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys, path := largeFile(t)
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		want := 4 * discardPause
		if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_RDLCK); err != nil {
			want = 0 // without leases, the file system cannot report whether a file is open elsewhere
		}
		f.Close()
		began := time.Now()
		if err := Discard(fsys, "large"); err != nil || time.Since(began) != want {
			t.Errorf("got %v after %v, want it gone after %v", err, time.Since(began), want)
		}
		if err := Discard(fsys, "large"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("once more: got %v, want no such file", err)
		}
	})
}

func TestDiscardedFileStaysWholeForOthers(t *testing.T) {
	for name, keep := range map[string]func(path string) (size func() (fs.FileInfo, error), err error){
		"reader": func(path string) (func() (fs.FileInfo, error), error) {
			f, err := os.Open(path)
			t.Cleanup(func() { f.Close() })
			return f.Stat, err
		},
		"hard link": func(path string) (func() (fs.FileInfo, error), error) {
			return func() (fs.FileInfo, error) { return os.Stat(path + ".copy") }, os.Link(path, path+".copy")
		},
	} {
		fsys, path := largeFile(t)
		stat, err := keep(path)
		if err = errors.Join(err, Discard(fsys, "large")); err != nil {
			t.Fatal(err)
		}
		if st, err := stat(); err != nil || st.Size() != 4*discardStep {
			t.Errorf("%s: got %v, %v, want the whole file", name, st, err)
		}
	}
}
