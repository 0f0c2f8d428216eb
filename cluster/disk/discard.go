package disk

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// A file system that trims what is freed holds up the syncs of all files meanwhile: those of the log for
// a tenth of a second when a snapshot of 500 MB goes at once. So large files go in steps.
const (
	discardStep  = 16 << 20
	discardPause = 20 * time.Millisecond
	// discardSteps bounds how long one file takes; the steps of a very large one are larger.
	discardSteps = 64
)

// Discard is Remove for a file that may be large, while others wait for the disk. It takes up to two
// seconds.
func Discard(fsys FS, name string) error {
	remove := func() error { return fsys.Remove(name) }
	if d, ok := fsys.(*dir); ok {
		return DiscardAfter(filepath.Join(d.path, filepath.FromSlash(name)), remove)
	}
	return remove()
}

// DiscardAfter calls unlink, which takes its name from a file of the machine, and then frees the room
// of the file in steps. One that has another name, or that anybody has open, stays whole for them.
func DiscardAfter(path string, unlink func() error) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0) //nolint:gosec // a file of the data folder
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
	// No crash may leave the name with a part of the file.
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	if err := errors.Join(folder.Sync(), folder.Close()); err != nil {
		return err
	}
	for size, step := st.Size(), max(discardStep, st.Size()/discardSteps); size > 0; time.Sleep(discardPause) {
		if size = max(0, size-step); f.Truncate(size) != nil || f.Sync() != nil {
			break // the rest goes at once
		}
	}
	return nil
}
