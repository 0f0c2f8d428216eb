package history

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm/types"
)

// ErrClosed is returned by the methods of a closed store.
var ErrClosed = errors.New("the history is closed")

// Options configure a store.
type Options struct {
	// Dir is the directory, which is created if it is missing. If Dir is empty, the store uses temporary files,
	// which are created on the first write and vanish when the process exits.
	Dir string
	// FS is the parent directory of Dir, and may be nil. If it injects faults, they also apply to Dir.
	FS  disk.FS
	Log *slog.Logger // nil: silent
	// Guard stops the node if the disk fails. If it is nil, the caller must handle disk errors.
	Guard *guard.Guard
	// Before, unless 0, is an index that the log has not reached. A file with history from there on belongs to
	// another cluster, and is put aside like a damaged one.
	Before uint64
	// ReadOnly opens the directory without changing it. Such a store accepts no writes.
	ReadOnly bool
	// Keys encrypt new files, and must include the keys of the existing ones. Nil writes plaintext.
	Keys *datakey.Keys

	blockMost, fileMost int // executions per block and file, for tests; 0 selects the default
	groupMost           int // blocks per group, for tests
}

// Store holds archived executions. Its methods are safe for concurrent use, except that only the goroutine
// that applies the log may call Add, Room and Skip.
type Store struct {
	dir      string
	parent   disk.FS
	before   uint64       // Options.Before
	direct   *disk.Direct // of dir; nil if the store is temporary or read-only
	log      *slog.Logger
	guard    *guard.Guard
	readOnly bool
	keys     *datakey.Keys
	cache    cache
	groups   grouping

	holds  atomic.Int32 // see Hold
	upkeep sync.Mutex   // held by Trim and Import, which change files outside the writer

	mu         sync.Mutex
	files      []*file  // by first index
	current    *file    // the file that the writer fills
	blocks     []*block // sorted by range; existing elements are immutable
	batches    []*batch // the blocks that are still in memory; never empty
	missing    []Range  // ranges that neither blocks nor batches cover
	tombstones map[types.ExecID][]*activeTombstone
	spent      []tombstone // sorted tombstones whose copies this store does not have
	generation uint64
	sealing    uint64            // seal waits until no batch in memory begins before it
	names      map[string]string // interned definition names
	raw        []*item           // items that the writer has yet to encode
	waiting    int               // executions that are not on the disk
	unsaved    int               // their bytes
	asked      uint64            // the highest index that Sync waits for
	damages    int
	suspects   []suspect
	failed     error
	wrote      chan struct{} // closed and replaced when the writer makes progress

	wake, closing, ended chan struct{}
	blockMost, fileMost  int    // blockExecutions and fileExecutions, except in tests
	committed            func() // for tests: after each transaction of the writer
}

// block is a block that is stored in a file.
type block struct {
	head
	file  *file
	sound sync.Once // verifies the checksum of the term filter
	maybe bool      // the term filter is damaged, so the block matches every term
}

// Open opens or creates a store. It moves unreadable files aside and logs them.
func Open(o Options) (*Store, error) {
	s := &Store{
		dir: o.Dir, parent: o.FS, before: cmp.Or(o.Before, math.MaxUint64), log: o.Log, guard: o.Guard, readOnly: o.ReadOnly, keys: o.Keys, blockMost: cmp.Or(o.blockMost, blockExecutions), fileMost: cmp.Or(o.fileMost, fileExecutions),
		tombstones: map[types.ExecID][]*activeTombstone{}, names: map[string]string{}, committed: func() {},
		wrote: make(chan struct{}), wake: make(chan struct{}, 1), closing: make(chan struct{}), ended: make(chan struct{}),
	}
	s.groups.size = cmp.Or(o.groupMost, groupBlocks)
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	through := uint64(0)
	if s.dir != "" {
		if err := s.load(); err != nil {
			return nil, errors.Join(fmt.Errorf("open the history: %w", err), s.closeFiles())
		}
		for _, b := range s.blocks {
			through = max(through, b.span.To)
		}
		if n := len(s.files); n > 0 {
			s.current = s.files[n-1]
		}
	}
	s.begin(through)
	s.updateHoles()
	go s.write()
	return s, nil
}

// load reads the files in the directory.
func (s *Store) load() (err error) {
	if !s.readOnly {
		if s.direct, err = disk.OpenDirect(s.parent, s.dir); err != nil {
			return err
		}
	}
	list, err := os.ReadDir(s.dir)
	if err != nil {
		return err
	}
	gone := map[string]bool{}
	for _, entry := range list {
		path := filepath.Join(s.dir, entry.Name())
		if filepath.Ext(path) == unfinished && !s.readOnly {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
		first, ok := firstOf(entry.Name())
		if !ok {
			continue
		}
		f, blocks, err := s.loadFile(path, first, gone)
		if damaged := (*guard.Damaged)(nil); errors.As(err, &damaged) {
			if err := s.quarantine(path, err); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("%s: %w", entry.Name(), err)
		}
		s.files, s.blocks = append(s.files, f), append(s.blocks, blocks...)
	}
	if err := s.removeReplaced(gone); err != nil {
		return err
	}
	slices.SortStableFunc(s.blocks, func(a, b *block) int { return compareRanges(a.span, b.span) })
	end := uint64(0)
	s.blocks = slices.DeleteFunc(s.blocks, func(b *block) bool { // a manually copied file may overlap others
		overlaps := b.span.From < end
		if !overlaps {
			end = b.span.To
		}
		return overlaps
	})
	return nil
}

// makeDir creates the directory again if it was deleted.
func (s *Store) makeDir() error {
	if _, err := os.Stat(s.dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	_, err := disk.OpenDirect(s.parent, s.dir)
	return err
}

// loadFile reads the heads and tombstones of a file. It adds the names of the files that it replaced to gone.
func (s *Store) loadFile(path string, first uint64, gone map[string]bool) (*file, []*block, error) {
	open := s.openFile
	if s.readOnly {
		open = s.openReadOnly
	}
	f, err := open(path, first)
	if err != nil {
		return nil, nil, err
	}
	var blocks []*block
	var tombstones []tombstone
	err = f.view(func(tx *bbolt.Tx) error {
		if err := f.loadKeys(tx); err != nil {
			return err
		}
		_ = tx.Bucket(replacedRows).ForEach(func(k, _ []byte) error { gone[string(k)] = true; return nil })
		err := tx.Bucket(tombstoneRows).ForEach(func(k, _ []byte) error {
			b, ok := parseTombstone(k)
			if !ok {
				return f.damaged("a tombstone cannot be read")
			}
			tombstones = append(tombstones, b)
			return nil
		})
		if err != nil {
			return err
		}
		return tx.Bucket(headRows).ForEach(func(k, v []byte) error {
			c := &wire.Reader{Rest: k}
			from := c.Fixed()
			v, err := f.plaintext(headRows, from, v)
			h, ok := decodeHead(from, v, s.intern)
			if err != nil || !ok || c.Err != nil {
				return f.damaged("a block header cannot be read")
			}
			if h.span.To >= s.before {
				return f.damaged("it is ahead of the log, so it belongs to another cluster or to a later state")
			}
			blocks = append(blocks, &block{head: h, file: f})
			f.wrote(h.number, 0, h.newestLeft())
			return nil
		})
	})
	if err != nil {
		return nil, nil, errors.Join(err, f.db.Close())
	}
	f.bytes = f.used()
	f.releasePages()
	for _, b := range tombstones {
		s.addTombstone(b)
	}
	return f, blocks, nil
}

// removeReplaced finishes an interrupted Trim. It deletes the files whose remaining data is already in another
// file.
func (s *Store) removeReplaced(gone map[string]bool) error {
	for _, f := range slices.Clone(s.files) {
		if !gone[filepath.Base(f.path)] {
			continue
		}
		s.files = slices.DeleteFunc(s.files, func(o *file) bool { return o == f })
		s.blocks = slices.DeleteFunc(s.blocks, func(b *block) bool { return b.file == f })
		err := f.db.Close()
		if !s.readOnly {
			err = errors.Join(err, os.Remove(f.path))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// quarantine moves a damaged file aside and logs the damage.
func (s *Store) quarantine(path string, why error) error {
	s.damages++
	if s.readOnly {
		s.log.Error("a history file is damaged", "err", why)
		return nil
	}
	aside, err := putAside(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("move %s aside: %w", path, err)
	}
	s.log.Error("a history file is damaged: its executions are missing on this node", "err", why, "aside", aside)
	return nil
}

// intern returns the copy of a name that all blocks share.
func (s *Store) intern(name []byte) string {
	if have, ok := s.names[string(name)]; ok {
		return have
	}
	own := string(name)
	s.names[own] = own
	return own
}

// updateHoles recomputes the missing ranges. The caller holds mu.
func (s *Store) updateHoles() {
	covered := make([]Range, 0, len(s.blocks)+len(s.batches))
	for _, b := range s.blocks {
		covered = append(covered, b.span)
	}
	for _, b := range s.batches {
		covered = append(covered, b.span)
	}
	slices.SortFunc(covered, compareRanges)
	s.missing = between(covered)
}

// Holes returns the missing ranges of the log up to an index, in order. Expired ranges do not count as
// missing.
func (s *Store) Holes(to uint64) []Range {
	s.mu.Lock()
	defer s.mu.Unlock()
	return clip(s.missing, Range{0, to})
}

// Usage describes the size of a store.
type Usage struct {
	Executions int
	Bytes      int64        // on the disk
	Oldest     types.Millis // the earliest archive time; 0 if the store is empty
	Damages    int          // files and blocks that could not be read, since the start
}

// Usage returns the current size of the store.
func (s *Store) Usage() Usage {
	s.mu.Lock()
	blocks, batches, files := s.blocks, slices.Clone(s.batches), slices.Clone(s.files)
	u := Usage{Damages: s.damages}
	for _, b := range batches {
		u.Executions += len(b.items)
	}
	s.mu.Unlock()
	for _, g := range s.groups.of(blocks) {
		u.Executions += g.number
		for _, t := range g.tallies {
			if first := t.first.Millis(); u.Oldest == 0 || first < u.Oldest {
				u.Oldest = first
			}
		}
	}
	for _, f := range files {
		u.Bytes += f.used()
	}
	return u
}

// Close writes the pending executions and closes the files. If the store has failed, Close returns that error.
func (s *Store) Close() error {
	s.mu.Lock()
	if errors.Is(s.failed, ErrClosed) {
		s.mu.Unlock()
		return nil
	}
	s.mu.Unlock()
	close(s.closing)
	<-s.ended
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	s.mu.Lock()
	err := s.failed
	s.failed = ErrClosed
	s.mu.Unlock()
	return errors.Join(err, s.closeFiles())
}

func (s *Store) closeFiles() (err error) {
	for _, f := range s.files {
		err = errors.Join(err, f.db.Close())
	}
	return err
}
