package spill

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/pawlhq/pawl/cluster/disk"
)

const (
	// A segment is full at maxSegment bytes. On a small disk it is full at 1/minSegments of the disk, so that there is
	// space to rewrite it.
	maxSegment, minSegments = 64 << 20, 64
	// The log has priority, so new data leaves a tenth of the disk free, but at most maxReserve bytes. Compaction may
	// use half of this reserve, because it frees more than it writes.
	reservedPart, maxReserve = 10, 4 << 30
)

var errDiskFull = errors.New("the disk is nearly full")

// segment is an append-only file of extents. Store.lockSegments guards size and extents.
type segment struct {
	name    string
	size    int64
	extents []*extent
	live    int64 // bytes of the extents that are in use; guarded by Store.mu
}

func (s *Store) lockSegments() (unlock func()) {
	s.writing <- struct{}{}
	return func() { <-s.writing }
}

// append writes the stored form of an extent to the active segment, and points the extent to it. The caller
// has locked the segments.
func (s *Store) append(e *extent, stored []byte, compacting bool) error {
	full := int64(maxSegment)
	if space, err := s.fs.Space(); err == nil {
		reserve := min(space.Total/reservedPart, maxReserve)
		if compacting {
			reserve /= 2
		}
		if space.Free < reserve+uint64(len(stored)) {
			return errDiskFull
		}
		full = int64(min(maxSegment, space.Total/minSegments))
	}
	if s.active == nil || s.active.size >= full {
		if err := s.fs.MkdirAll(Folder, disk.FolderPerm); err != nil {
			return err
		}
		s.active = &segment{name: fmt.Sprintf("%s/%016x", Folder, s.last.Add(1))}
		s.segments = append(s.segments, s.active)
	}
	g, offset := s.active, s.active.size
	f, err := s.fs.Open(g.name, os.O_CREATE|os.O_WRONLY, disk.FilePerm)
	if err != nil {
		return err
	}
	// A failed write may leave some of its bytes. They count as unused, so an erasure rewrites the segment.
	g.size += e.size
	s.bytes.Add(e.size)
	_, err = f.WriteAt(stored, offset)
	if err = errors.Join(err, f.Close()); err != nil {
		s.active = nil
		return err
	}
	g.extents = append(g.extents, e)
	s.relocate(e, g, offset)
	return nil
}

// relocate points an extent to a segment. A nil segment releases the extent.
func (s *Store) relocate(e *extent, to *segment, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.segment != nil {
		e.segment.live -= e.size
	}
	if e.segment, e.offset = to, offset; to != nil {
		to.live += e.size
	}
}

func (s *Store) release(e *extent) { s.relocate(e, nil, 0) }

func (s *Store) locate(e *extent) (*segment, int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.segment, e.offset
}

// Compact deletes the segments that are less than half in use, after moving their remaining data. After an error, the
// data stays readable, and a later call continues.
func (s *Store) Compact(ctx context.Context) error {
	s.compacting <- struct{}{}
	defer func() { <-s.compacting }()
	return s.compact(ctx, func(g *segment) bool { return 2*g.live < g.size })
}

func (s *Store) compact(ctx context.Context, due func(*segment) bool) (failed error) {
	for _, g := range s.retire(due) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.evacuate(g); err != nil { // Another segment may need no free space.
			failed = fmt.Errorf("compact %s: %w", g.name, err)
		}
	}
	return failed
}

// retire returns the segments that are due, and ends appending to them.
func (s *Store) retire(due func(*segment) bool) (list []*segment) {
	defer s.lockSegments()()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segments {
		if !due(g) {
			continue
		}
		if list = append(list, g); g == s.active {
			s.active = nil
		}
	}
	return list
}

// evacuate moves the used extents out of a retired segment, and deletes its file.
func (s *Store) evacuate(g *segment) error {
	for _, e := range g.extents {
		if b := e.blob.Value(); b != nil {
			if err := b.moveFrom(g); err != nil {
				return err
			}
		}
	}
	if err := disk.Discard(s.fs, g.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	defer s.lockSegments()()
	s.segments = slices.DeleteFunc(s.segments, func(x *segment) bool { return x == g })
	s.bytes.Add(-g.size)
	return nil
}
