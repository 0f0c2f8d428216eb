// Package spill moves data that State does not need in memory to files: large payloads, and pages of old
// iterations. A file is deleted once neither State nor any View refers to its data.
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
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

// Folder is the subdirectory of the data directory that holds the spill files.
const Folder = "spill"

// The log has priority, so spill files leave a tenth of the disk free, but at most mostSpared bytes.
const sparedPart, mostSpared = 10, 4 << 30

// Store holds the spill files of one node. Its methods are safe for concurrent use.
type Store struct {
	fs    disk.FS
	guard *guard.Guard
	log   *slog.Logger
	keys  *datakey.Keys // nil if the files are not encrypted

	last, bytes atomic.Int64
	failing     atomic.Bool
	marks       atomic.Uint64 // the latest Mark

	removeMu sync.Mutex // held while files are removed

	mu      sync.Mutex
	waiting []weak.Pointer[blob]        // to be written
	files   map[file]weak.Pointer[blob] // written and not released
	unused  []file                      // to be removed
}

type file struct{ number, size int64 }

func (f file) name() string { return fmt.Sprintf("%s/%016x", Folder, f.number) }

// blob is a spilled byte slice.
type blob struct {
	store *Store
	held  atomic.Pointer[[]byte] // the data until it is written; writing sets file and sum
	file  file
	sum   uint64
	key   *datakey.Key  // nil if the file is not encrypted
	used  atomic.Uint64 // the latest Mark when the blob was last read or created
	// fileMu keeps the file from being erased while it is read.
	fileMu sync.RWMutex
	// cached serves repeated reads until the next garbage collection.
	cached atomic.Pointer[weak.Pointer[[]byte]]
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
	s := &Store{fs: fsys, guard: g, log: log, files: map[file]weak.Pointer[blob]{}}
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
	defer s.Flush()
	return s.Later(data)
}

// Flush deletes the unused files and writes the pending data. It stops at the first failed write.
func (s *Store) Flush() {
	_ = s.removeUnused() // The next Flush tries again.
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
			s.log.Warn("large payloads and old iterations stay in memory for now", "err", err)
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

func (s *Store) release(f file) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.files[f]; ok {
		delete(s.files, f)
		s.unused = append(s.unused, f)
	}
}

// removeUnused removes the released files. A file that cannot be removed stays on the list.
func (s *Store) removeUnused() (failed error) {
	s.removeMu.Lock()
	defer s.removeMu.Unlock()
	s.mu.Lock()
	unused := s.unused
	s.unused = nil
	s.mu.Unlock()
	for _, f := range unused {
		if err := s.fs.Remove(f.name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = fmt.Errorf("remove a spill file: %w", err)
			s.mu.Lock()
			s.unused = append(s.unused, f)
			s.mu.Unlock()
			continue
		}
		s.bytes.Add(-f.size)
	}
	return failed
}

func (b *blob) write() (err error) {
	s, data := b.store, *b.held.Load()
	if room, err := s.fs.Space(); err == nil && room.Free < min(room.Total/sparedPart, mostSpared)+uint64(len(data)) {
		return errors.New("the disk is nearly full")
	}
	if err := s.fs.MkdirAll(Folder, disk.FolderPerm); err != nil {
		return err
	}
	if b.key, err = s.keys.Current(); err != nil {
		return err
	}
	if b.file.number = s.last.Add(1); b.key != nil {
		data = b.key.Encrypt(nil, data, []byte(b.file.name()))
	}
	b.file.size, b.sum = int64(len(data)), xxh3.Hash(data)
	f, err := s.fs.Open(b.file.name(), os.O_CREATE|os.O_EXCL|os.O_WRONLY, disk.FilePerm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, s.fs.Remove(b.file.name()))
	}
	s.bytes.Add(b.file.size)
	runtime.AddCleanup(b, s.release, b.file)
	b.held.Store(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[b.file] = weak.Make(b)
	return nil
}

func (b *blob) read() []byte {
	b.used.Store(b.store.marks.Load())
	have := b.held.Load()
	if w := b.cached.Load(); w != nil {
		have = w.Value()
	}
	if have != nil {
		return *have
	}
	return b.load()
}

func (b *blob) load() []byte {
	b.fileMu.RLock()
	defer b.fileMu.RUnlock()
	if held := b.held.Load(); held != nil { // The file has been erased.
		return *held
	}
	data, err := b.readFile()
	if err != nil {
		panic(fsm.Lost{Err: err})
	}
	w := weak.Make(&data)
	b.cached.Store(&w)
	return data
}

func (b *blob) readFile() (data []byte, err error) {
	err = b.store.guard.Do(guard.OpBlob, func() (err error) {
		if data, err = disk.ReadFile(b.store.fs, b.file.name()); err == nil && xxh3.Hash(data) != b.sum {
			err = errors.New("its checksum does not match")
		}
		if err == nil && b.key != nil {
			data, err = b.key.Decrypt(nil, data, []byte(b.file.name()))
		}
		if err != nil {
			return fmt.Errorf("read %s, which the next start recreates: %w", b.file.name(), err)
		}
		return nil
	})
	return data, err
}
