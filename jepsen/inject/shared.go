package inject

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"sync"

	"github.com/pawlhq/pawl/cluster/disk"
)

// sharedDir injects faults into a directory that several processes write, such as the backup directory.
// A disk.FaultFS around it would undo the writes of the other processes at a power loss. So each write
// goes first to a FaultFS in memory, the shadow, and a power loss affects only the files that it holds.
type sharedDir struct {
	disk.FS
	shadow *disk.FaultFS

	mu    sync.Mutex
	files map[string]bool // names that this process has written
}

func (d *sharedDir) track(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files[name] = true
}

// Open opens a file. Only files that are created here get a shadow.
func (d *sharedDir) Open(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if flag&os.O_CREATE == 0 {
		return d.FS.Open(name, flag, perm)
	}
	d.track(name)
	shadow, err := d.shadow.Open(name, flag, perm)
	if err != nil {
		return nil, err
	}
	f, err := d.FS.Open(name, flag, perm)
	if err != nil {
		return nil, errors.Join(err, shadow.Close())
	}
	return shadowedFile{f, shadow}, nil
}

// both changes the shadow and then the directory. The shadow lacks the files of other processes.
func (d *sharedDir) both(change func(disk.FS) error) error {
	if err := change(d.shadow); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return change(d.FS)
}

// Rename renames a file.
func (d *sharedDir) Rename(from, to string) error {
	if f, err := d.FS.Open(to, os.O_RDONLY, 0); err == nil {
		_ = f.Close() // the shadow may lack the old content, so a power loss leaves this name alone
	} else {
		d.track(to)
	}
	return d.both(func(fsys disk.FS) error { return fsys.Rename(from, to) })
}

// Remove deletes a file.
func (d *sharedDir) Remove(name string) error {
	return d.both(func(fsys disk.FS) error { return fsys.Remove(name) })
}

// MkdirAll creates a directory.
func (d *sharedDir) MkdirAll(name string, perm fs.FileMode) error {
	return d.both(func(fsys disk.FS) error { return fsys.MkdirAll(name, perm) })
}

// SyncDir syncs a directory.
func (d *sharedDir) SyncDir(name string) error {
	return d.both(func(fsys disk.FS) error { return fsys.SyncDir(name) })
}

// losePower deletes or corrupts the files that this process has not synced. The process must end afterwards.
func (d *sharedDir) losePower() {
	d.mu.Lock() // never unlocked, which stops further files from appearing
	d.shadow.Crash(disk.KeepSome)
	for name := range d.files {
		now, err := disk.ReadFile(d.FS, name)
		if err != nil {
			continue // it was renamed or deleted
		}
		switch left, err := disk.ReadFile(d.shadow, name); {
		case err != nil:
			_ = d.FS.Remove(name) // another process may have deleted it
		case !bytes.Equal(left, now):
			temp := path.Join(path.Dir(name), ".power")
			_ = errors.Join(disk.Replace(d.FS, temp, left), d.FS.Rename(temp, name)) // likewise its directory
		}
	}
}

type shadowedFile struct {
	disk.File
	shadow disk.File
}

// WriteAt writes to the file.
func (f shadowedFile) WriteAt(p []byte, offset int64) (int, error) {
	if n, err := f.shadow.WriteAt(p, offset); err != nil {
		return n, err
	}
	return f.File.WriteAt(p, offset)
}

// Sync syncs the file.
func (f shadowedFile) Sync() error {
	if err := f.shadow.Sync(); err != nil {
		return err
	}
	return f.File.Sync()
}

// Close closes the file.
func (f shadowedFile) Close() error { return errors.Join(f.shadow.Close(), f.File.Close()) }
