package wal

import (
	"errors"
	"fmt"
	"math"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
)

// Boundary separates the segments that were written before a call of Rotate from later ones.
type Boundary struct{ segment uint64 }

// Rotate seals the active segment and continues in a zeroed file, so that EraseBefore can delete
// every byte that has been written so far. Only one goroutine at a time may call it.
//
// A recycled segment keeps its old records until they are overwritten. Rotate therefore deletes
// the spare files, and segments before the boundary are never recycled.
func (l *Log) Rotate() (Boundary, error) {
	if !l.hasRoom(l.opts.SegmentBytes) {
		return Boundary{}, errors.New("rotate log: not enough disk space for a new segment")
	}
	if err := l.deleteSpares(); err != nil {
		return Boundary{}, fmt.Errorf("rotate log: %w", err)
	}
	if err := l.prepare(); err != nil { // Appends must not wait while the file is zeroed.
		return Boundary{}, fmt.Errorf("rotate log: %w", err)
	}
	l.wmu.Lock()
	defer l.wmu.Unlock()
	l.w.rotate = true
	// Found.Boot must survive the deletion of the older segments.
	if err := l.appendLocked([]record{{kind: typeOpened, index: l.w.next, term: uint64(l.opts.Boot)}}); err != nil {
		return Boundary{}, fmt.Errorf("rotate log: %w", err)
	}
	l.recycleFrom.Store(l.w.segment.number)
	return Boundary{l.w.segment.number}, nil
}

// deleteSpares deletes all spare files and stops the recycling of segments.
func (l *Log) deleteSpares() error {
	l.rmu.Lock()
	defer l.rmu.Unlock()
	l.recycleFrom.Store(math.MaxUint64)
	return l.discardSpares()
}

func (l *Log) discardSpares() error {
	return l.guard.Do(guard.OpPrepare, func() error {
		for _, name := range l.spares.takeAll() {
			if err := disk.Discard(l.fsys, l.opts.path(name)); err != nil {
				return err
			}
		}
		return l.fsys.SyncDir(l.opts.Dir)
	})
}

// EraseBefore durably deletes the segments before a boundary, regardless of holds and of
// Options.KeepBytes. It refuses to delete an entry whose index is keep or higher: a snapshot must
// cover all earlier entries.
func (l *Log) EraseBefore(b Boundary, keep uint64) error {
	if err := l.forgetBefore(b, keep); err != nil {
		return fmt.Errorf("erase log: %w", err)
	}
	return l.retireUnused()
}

func (l *Log) forgetBefore(b Boundary, keep uint64) error {
	l.wmu.Lock()
	defer l.wmu.Unlock()
	if l.failed != nil {
		return l.failed
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	first := l.index.find(func(at loc) bool { return uint64(at.segment) >= b.segment })
	if first > keep && l.index.has(first-1) {
		return fmt.Errorf("entry %d is before the boundary, but entries from %d on must stay", first-1, keep)
	}
	l.index.dropBefore(first)
	l.cache.dropBefore(first)
	return nil
}
