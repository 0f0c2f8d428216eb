package spill

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"runtime"
)

// maxUnspilled bounds the bytes that one call of EraseUnread moves back into memory.
const maxUnspilled = 64 << 20

// Mark identifies a point in time for EraseUnread.
type Mark uint64

// Mark returns the current point in time.
func (s *Store) Mark() Mark { return Mark(s.marks.Add(1)) }

// EraseUnread durably deletes the files that were neither created nor read since a mark. A snapshot
// reads all of State, so after a snapshot these files hold only data that has left State.
//
// A long call may still hold an old View that refers to such a file. The file's bytes then move
// into memory, where they stay until the View is released.
func (s *Store) EraseUnread(since Mark) error {
	runtime.GC() // Clears the weak pointers to blobs that no View refers to.
	s.Flush()
	s.mu.Lock()
	files := maps.Clone(s.files)
	s.mu.Unlock()
	budget, inUse := int64(maxUnspilled), 0
	for f, w := range files {
		switch b := w.Value(); {
		case b == nil:
			s.release(f)
		case Mark(b.used.Load()) >= since:
		case f.size > budget:
			inUse++
		default:
			if err := b.unspill(); err != nil {
				return err
			}
			budget -= f.size
			s.release(f)
		}
	}
	if err := s.removeUnused(); err != nil {
		return err
	}
	if err := s.fs.SyncDir(Folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("sync %s: %w", Folder, err)
	}
	if inUse > 0 {
		return fmt.Errorf("%d old spill files are still used by open calls, such as a watch or a backup", inUse)
	}
	return nil
}

// unspill moves the bytes of a blob back into memory, so that its file can be deleted.
func (b *blob) unspill() error {
	b.fileMu.Lock()
	defer b.fileMu.Unlock()
	data, err := b.readFile()
	if err == nil {
		b.held.Store(&data)
	}
	return err
}
