package disk

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"syscall"
)

// Direct is a directory whose files a library opens by path, as bbolt does to map them. Such files
// cannot be accessed through an FS. Their owner reports each write here instead, so that a FaultFS
// can inject faults into them and lose their unsynced changes in a power loss. All methods may be
// called concurrently.
type Direct struct {
	path string

	// These are set only if a FaultFS contains the directory.
	faults *FaultFS
	name   string // in faults
	life   int
}

// Breakable is implemented by an FS that is, or wraps, a FaultFS.
type Breakable interface{ Faults() *FaultFS }

// Faults returns f.
func (f *FaultFS) Faults() *FaultFS { return f }

// OpenDirect opens the directory at dir, and creates it durably if it is missing. fsys may be nil, or
// the FS of the parent directory.
func OpenDirect(fsys FS, dir string) (*Direct, error) {
	if err := errors.Join(os.MkdirAll(dir, FolderPerm), syncPath(filepath.Dir(dir))); err != nil {
		return nil, err
	}
	d := &Direct{path: dir, name: filepath.Base(dir)}
	if b, ok := fsys.(Breakable); ok {
		f := b.Faults()
		if _, err := f.inner.ReadDir(d.name); err == nil { // a FaultFS in memory does not contain it
			f.mu.Lock()
			defer f.mu.Unlock()
			d.faults, d.life = f, f.life
			f.stepLocked(Step{Op: OpMkdir, Name: d.name})
		}
	}
	return d, nil
}

// Write calls write, which creates or changes the file at a path in the directory. synced states
// whether write also syncs the file. A nil Direct only calls write.
func (d *Direct) Write(file string, synced bool, write func() error) error {
	if d == nil || d.faults == nil {
		return write()
	}
	name := path.Join(d.name, filepath.Base(file))
	r, err := d.faults.meet(OpWrite, name)
	switch {
	case err != nil:
		return err
	case r != nil && r.Do == Full:
		return pathError("write", name, syscall.ENOSPC)
	case r != nil && (r.Do == Short || r.Do == Torn): // the transaction is not committed
		return pathError("write", name, r.Err)
	case synced:
		if r, err = d.faults.meet(OpSync, name); err != nil {
			return err
		}
		synced = r == nil || r.Do != Lie
	}
	return d.locked(func() error { return errors.Join(write(), d.faults.observeLocked(name, synced)) })
}

// Rename renames a file within the directory. The change is durable after Sync.
func (d *Direct) Rename(from, to string) error {
	if d.faults == nil {
		return os.Rename(from, to)
	}
	if err := d.faults.alive(d.life); err != nil {
		return err
	}
	return d.faults.Rename(path.Join(d.name, filepath.Base(from)), path.Join(d.name, filepath.Base(to)))
}

// Sync makes the creation, renaming and deletion of files in the directory durable. Files may be
// deleted with os.Remove.
func (d *Direct) Sync() error {
	if d.faults == nil {
		return syncPath(d.path)
	}
	err := d.locked(func() error {
		for _, name := range sortedNames(d.faults.platter.live) {
			if parent(name) != d.name {
				continue
			}
			if _, err := os.Lstat(filepath.Join(d.path, path.Base(name))); errors.Is(err, os.ErrNotExist) {
				d.faults.stepLocked(Step{Op: OpRemove, Name: name})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.faults.SyncDir(d.name)
}

// locked calls do with the FaultFS locked, unless it has crashed since the directory was opened.
func (d *Direct) locked(do func() error) error {
	d.faults.mu.Lock()
	defer d.faults.mu.Unlock()
	if d.faults.life != d.life {
		return pathError("use", d.name, ErrCrashed)
	}
	return do()
}

// observeLocked records the changes that were made to a file without the FaultFS.
func (f *FaultFS) observeLocked(name string, synced bool) error {
	now, err := readSparse(f.inner, name)
	if errors.Is(err, os.ErrNotExist) {
		return nil // it was deleted while it was open
	}
	if err != nil {
		return err
	}
	id, known := f.platter.live[name]
	if !known {
		f.nextNode++
		id = f.nextNode
		f.stepLocked(Step{Op: OpOpen, Name: name, node: id})
	}
	n := f.platter.nodes[id]
	before := n.synced
	if len(n.pending) > 0 {
		before = before.clone()
		for _, c := range n.pending {
			c.applyTo(before)
		}
	}
	if now.size < before.size { // a new file has taken the name
		f.stepLocked(Step{Op: OpOpen, Name: name, Flag: os.O_TRUNC, node: id})
		before = &sparse{}
	}
	steps := []Step{{Op: OpZero, Name: name, Off: before.size, End: now.size, node: id}}
	for i := range now.pages {
		if content := now.pageAt(i); *content != *before.pageAt(i) {
			off := int64(i) * pageSize
			steps = append(steps, Step{Op: OpWrite, Name: name, Off: off, Data: content[:min(pageSize, now.size-off)], node: id})
		}
	}
	if synced {
		steps = append(steps, Step{Op: OpSync, Name: name, node: id})
	}
	for _, s := range steps {
		f.stepLocked(s)
	}
	return nil
}

// zeroPage stands for the pages that a sparse file does not store.
var zeroPage page

// pageAt returns page i, which the caller must not change.
func (s *sparse) pageAt(i int) *page {
	if i >= len(s.pages) || s.pages[i] == nil {
		return &zeroPage
	}
	return s.pages[i]
}

func syncPath(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
