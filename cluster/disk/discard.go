package disk

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// A file system that trims freed blocks stalls the syncs of all files meanwhile. Deleting a 500 MB snapshot at
// once delays the log by 100 ms. Large files are therefore freed in steps.
const (
	discardStep  = 16 << 20
	discardPause = 20 * time.Millisecond
	// discardSteps bounds the time for one file. A very large file uses larger steps.
	discardSteps = 64
)

// Discard removes a file that may be large, without stalling other users of the disk. It takes up to two seconds.
func Discard(fsys FS, name string) error {
	remove := func() error { return fsys.Remove(name) }
	if d, ok := fsys.(*dir); ok {
		return DiscardAfter(filepath.Join(d.path, filepath.FromSlash(name)), remove)
	}
	return remove()
}

// DiscardAfter calls unlink, which must remove or replace the file at an operating system path, and then frees the
// file's disk space in steps. A file that has another link, or that is open elsewhere, stays intact.
func DiscardAfter(path string, unlink func() error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0) //nolint:gosec // a file in the data directory
	if err != nil {
		return unlink()
	}
	defer f.Close()
	if err := unlink(); err != nil {
		return err
	}
	st, err := f.Stat()
	if err != nil || st.Size() <= discardStep || !alone(f) {
		return nil
	}
	// Sync the directory first, so that a crash cannot leave a truncated file under the old name.
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	if err := errors.Join(folder.Sync(), folder.Close()); err != nil {
		return err
	}
	for size, step := st.Size(), max(discardStep, st.Size()/discardSteps); size > 0; time.Sleep(discardPause) {
		if size = max(0, size-step); f.Truncate(size) != nil || f.Sync() != nil {
			break // closing the file frees the rest at once
		}
	}
	return nil
}
