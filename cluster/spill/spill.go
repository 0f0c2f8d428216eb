// Package spill moves data that State does not need in memory to files: payloads, and pages of idle
// records. It appends the data to segment files, and reclaims the space once neither State nor any View refers to it.
//
// The files are not needed for durability. A snapshot or the log also holds their data, so they are not synced,
// and each start recreates them. Data that cannot be written stays in memory. A failed read stops the node, and
// the next start repairs it.
package spill

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
)

// Folder is the subdirectory of the data directory that holds the spill files.
const Folder = "spill"

// Store holds the spill files of one node. Its methods are safe for concurrent use.
type Store struct {
	fs    disk.FS
	guard *guard.Guard
	log   *slog.Logger
	keys  *datakey.Keys // nil if the files are not encrypted

	last, bytes atomic.Int64
	failing     atomic.Bool
	marks       atomic.Uint64 // the latest Mark

	// These channels are locks that are held during I/O. The lock order is compacting, writing, mu.
	compacting chan struct{} // held during a compaction or an erasure
	writing    chan struct{} // guards segments and active
	segments   []*segment
	active     *segment // nil if the next write starts a segment

	mu      sync.Mutex
	waiting []weak.Pointer[blob] // to be written
}

// Open returns an empty Store. It deletes the files of earlier runs. If encrypt is set, it encrypts the files with
// a key that exists only in the memory of this process.
func Open(fsys disk.FS, encrypt bool, g *guard.Guard, log *slog.Logger) (*Store, error) {
	old, err := fsys.ReadDir(Folder)
	for _, f := range old {
		if err == nil && f.Type().IsRegular() {
			err = fsys.Remove(Folder + "/" + f.Name())
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("empty %s: %w", Folder, err)
	}
	s := &Store{fs: fsys, guard: g, log: log, writing: make(chan struct{}, 1), compacting: make(chan struct{}, 1)}
	if encrypt {
		s.keys = datakey.Ephemeral()
	}
	return s, nil
}

// Later is an fsm.Spill that does not wait for the disk. The data stays in memory until a Flush writes it.
func (s *Store) Later(data []byte) func() []byte {
	b := &blob{store: s}
	b.held.Store(&data)
	b.used.Store(s.marks.Load())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, weak.Make(b))
	return b.read
}

// Now calls Later and then Flush.
func (s *Store) Now(data []byte) func() []byte {
	read := s.Later(data)
	s.Flush()
	return read
}

// Flush writes the pending data. It stops at the first failed write.
func (s *Store) Flush() {
	s.mu.Lock()
	waiting := s.waiting
	s.waiting = nil
	s.mu.Unlock()
	for i, w := range waiting {
		b := w.Value()
		if b == nil {
			continue
		}
		err := b.write()
		if was := s.failing.Swap(err != nil); err == nil {
			continue
		} else if !was {
			s.log.Warn("cannot write spill files; idle data stays in memory", "err", err)
		}
		s.mu.Lock()
		s.waiting = append(waiting[i:], s.waiting...)
		s.mu.Unlock()
		return
	}
}

// Failing reports whether the last write failed. Further data would only queue up after it.
func (s *Store) Failing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failing.Load() && len(s.waiting) > 0
}

// Bytes returns the total size of the spill files.
func (s *Store) Bytes() int64 { return s.bytes.Load() }
