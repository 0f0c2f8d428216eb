package spill

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
)

// maxUnspilled bounds the bytes that one call of EraseUnread moves back into memory.
const maxUnspilled = 64 << 20

// Mark identifies a point in time for EraseUnread.
type Mark uint64

// Mark returns the current point in time.
func (s *Store) Mark() Mark { return Mark(s.marks.Add(1)) }

// EraseUnread durably deletes the data that was neither spilled nor read since a mark. A snapshot
// reads all of State, so after a snapshot this is the data that has left State.
//
// A long call may still hold an old View that refers to such data. The data then moves
// into memory, where it stays until the View is released.
func (s *Store) EraseUnread(ctx context.Context, since Mark) error {
	s.compacting <- struct{}{}
	defer func() { <-s.compacting }()
	runtime.GC() // Clears the weak pointers to blobs that no View refers to.
	s.Flush()
	budget, inUse := int64(maxUnspilled), 0
	for _, e := range s.extents() {
		switch b := e.blob.Value(); {
		case b == nil:
			s.release(e)
		case Mark(b.used.Load()) >= since:
		case e.size > budget:
			inUse++
		default:
			if err := b.unspill(); err != nil {
				return err
			}
			budget -= e.size
		}
	}
	if err := s.compact(ctx, func(g *segment) bool { return g.live < g.size }); err != nil {
		return err
	}
	if err := s.fs.SyncDir(Folder); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("sync %s: %w", Folder, err)
	}
	if inUse > 0 {
		return fmt.Errorf("%d old payloads or pages in spill files are still used by open calls, such as a watch or a backup", inUse)
	}
	return nil
}

// extents returns the extents of all segments.
func (s *Store) extents() (all []*extent) {
	defer s.lockSegments()()
	for _, g := range s.segments {
		all = append(all, g.extents...)
	}
	return all
}
