package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/platform"
)

const (
	suffix = ".history"
	// unfinished is the suffix of a replacement file while it is being written.
	unfinished = ".new"
	// A file covers one period, so its executions expire at about the same time. Compacting it takes one or two
	// seconds. At one file per day, 400 files hold a year.
	fileExecutions = 250_000
	fileBytes      = 512 << 20
	fileSpan       = types.Micros(24 * time.Hour / time.Microsecond)
	// fileMapped is the initial mapping size of a new file; an existing file is mapped at its own size. The
	// mapping doubles when the file outgrows it. Remapping waits for all readers, but happens only a few times per
	// file. A mapping uses only address space.
	fileMapped = 64 << 20
	// lockWait bounds the wait for a file's lock. Only an external tool can hold that lock.
	lockWait = time.Second
)

var (
	headRows      = []byte("heads")
	termRows      = []byte("terms")
	blockRows     = []byte("blocks")
	tombstoneRows = []byte("back")
	replacedRows  = []byte("gone")
	damagedRows   = []byte("damaged")
)

// file is one of the store's files.
type file struct {
	db    *bbolt.DB
	path  string
	first uint64 // no block of the file begins before this index
	guard *guard.Guard
	dir   *disk.Direct // nil for a temporary or read-only file
	fileKeys

	// Guarded by Store.mu:
	number int          // of executions written to it
	bytes  int64        // of their blocks
	began  types.Micros // the latest archive time in its first block
	next   *file        // the file that replaced this one in a compaction
	gone   bool         // closed
}

// row is the stored form of a block.
type row struct {
	from               uint64
	head, terms, block []byte    // if block is empty, only the head is written
	chunked            chunkSets // must be in the file before the block is written
}

// bytes returns the size of the executions on disk.
func (r *row) bytes() int { return len(r.block) + r.chunked.bytes() }

func key(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// openFile opens or creates a file in the directory of the store.
func (s *Store) openFile(path string, first uint64) (*file, error) {
	return s.openBy(os.OpenFile, path, first, s.direct)
}

// createFile creates a file and makes its name durable. A disk error or a hang stops the node.
func (s *Store) createFile(first uint64) (f *file, err error) {
	path, err := fileName(s.dir, first)
	if err != nil {
		return nil, err
	}
	err = s.guard.Do(guard.OpArchive, func() (err error) {
		if err := s.makeDir(); err != nil {
			return err
		}
		if f, err = s.openFile(path, first); err != nil {
			return err
		}
		return s.direct.Sync()
	})
	if err != nil && f != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, err
}

// openBy opens or creates a file. A file without a directory is temporary and is never synced.
func (s *Store) openBy(open func(string, int, fs.FileMode) (*os.File, error), path string, first uint64, dir *disk.Direct) (f *file, err error) {
	mapped := 0
	if info, err := os.Stat(path); platform.MapsBeyondEnd && (err != nil || info.Size() == 0) {
		mapped = fileMapped
	}
	f = &file{path: path, first: first, guard: s.guard, dir: dir, fileKeys: fileKeys{keys: s.keys}}
	defer f.recoverDamage(&err, debug.SetPanicOnFault(true))
	f.db, err = bbolt.Open(path, disk.FilePerm, &bbolt.Options{
		Timeout: lockWait, FreelistType: bbolt.FreelistMapType, OpenFile: open, InitialMmapSize: mapped, NoSync: dir == nil, NoGrowSync: dir == nil,
	})
	if err != nil {
		return nil, f.damage(err)
	}
	whole := false
	_ = f.db.View(func(tx *bbolt.Tx) error { whole = tx.Bucket(damagedRows) != nil; return nil })
	if whole { // skip the write, so that a node can start on a full disk
		return f, nil
	}
	err = f.change(func(tx *bbolt.Tx) error {
		if f.encrypted = s.keys != nil && tx.Bucket(headRows) == nil; f.encrypted {
			if _, err := tx.CreateBucketIfNotExists(keyRows); err != nil {
				return err
			}
		}
		for _, name := range [][]byte{headRows, termRows, blockRows, tombstoneRows, replacedRows, damagedRows} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, f.db.Close())
	}
	return f, nil
}

// openReadOnly opens a file without changing it.
func (s *Store) openReadOnly(path string, first uint64) (f *file, err error) {
	f = &file{path: path, first: first, guard: s.guard, fileKeys: fileKeys{keys: s.keys}}
	defer f.recoverDamage(&err, debug.SetPanicOnFault(true))
	f.db, err = bbolt.Open(path, disk.FilePerm, &bbolt.Options{Timeout: lockWait, ReadOnly: true})
	return f, f.damage(err)
}

// openTemporary creates a file that is deleted when the process exits.
func (s *Store) openTemporary(first uint64) (*file, error) {
	temp, err := os.CreateTemp("", "pawl-*"+suffix)
	if err != nil {
		return nil, err
	}
	if err := temp.Close(); err != nil {
		return nil, errors.Join(err, os.Remove(temp.Name()))
	}
	return s.openBy(platform.OpenTemporary, temp.Name(), first, nil)
}

// recoverDamage converts a panic into a damage error. bbolt maps the file and trusts its pages, so a corrupt page
// causes a panic or a memory fault.
func (f *file) recoverDamage(err *error, panicOnFault bool) {
	debug.SetPanicOnFault(panicOnFault)
	if p := recover(); p != nil {
		*err = f.damaged(fmt.Sprint(p))
	}
}

func (f *file) damaged(what string) error {
	return &guard.Damaged{File: filepath.Join("history", filepath.Base(f.path)), Offset: -1, What: what}
}

// damage converts the bbolt errors that indicate corruption into a *guard.Damaged.
func (f *file) damage(err error) error {
	for _, bad := range []error{berrors.ErrInvalid, berrors.ErrVersionMismatch, berrors.ErrChecksum, berrors.ErrInvalidMapping, berrors.ErrIncompatibleValue} {
		if errors.Is(err, bad) {
			return f.damaged(bad.Error())
		}
	}
	if err != nil && strings.HasPrefix(err.Error(), "file size too small") { // bbolt has no error value for it
		return f.damaged(err.Error())
	}
	if err != nil && strings.HasSuffix(err.Error(), syscall.ENOMEM.Error()) { // bbolt does not wrap the error of mmap
		return fmt.Errorf("%w: the history does not fit in the address space; remove `ulimit -v` or LimitAS=, and use a control group limit: "+
			"docs/operations.md#memory-limits", err)
	}
	return err
}

func (f *file) view(do func(*bbolt.Tx) error) (err error) {
	defer f.recoverDamage(&err, debug.SetPanicOnFault(true))
	return f.damage(f.db.View(do))
}

// releasePages drops the file's mapped pages from resident memory. Otherwise the process would appear to grow with
// its history.
func (f *file) releasePages() {
	_ = f.view(func(tx *bbolt.Tx) error { // the next reader gets any error
		disk.DropMapped(f.db.Info().Data, tx.Size())
		return nil
	})
}

// update runs a write transaction. The guard stops the node if the disk fails. The caller must handle the errors
// for a damaged or closed file.
func (f *file) update(do func(*bbolt.Tx) error) error {
	var ours error
	err := f.guard.Do(guard.OpArchive, func() error {
		err := f.change(do)
		if damaged := (*guard.Damaged)(nil); errors.As(err, &damaged) || errors.Is(err, berrors.ErrDatabaseNotOpen) {
			ours = err
			return nil
		}
		return err
	})
	return errors.Join(ours, err)
}

func (f *file) change(do func(*bbolt.Tx) error) (err error) {
	defer f.recoverDamage(&err, debug.SetPanicOnFault(true))
	return f.damage(f.dir.Write(f.path, !f.db.NoSync, func() error { return f.db.Update(do) }))
}

// sync makes the transactions durable that were committed with NoSync.
func (f *file) sync() error { return f.dir.Write(f.path, true, f.db.Sync) }

// put writes a block within a transaction of a file.
func (r *row) put(f *file, tx *bbolt.Tx) error {
	if len(r.block) > 0 {
		if err := f.putRow(tx, termRows, r.from, r.terms); err != nil {
			return err
		}
		if err := f.putRow(tx, blockRows, r.from, r.block); err != nil {
			return err
		}
	}
	for _, set := range r.chunked { // see putChunks
		if err := tx.Bucket(damagedRows).Delete(set.first.key()); err != nil {
			return err
		}
	}
	return f.putRow(tx, headRows, r.from, r.head)
}

// tombstone records that the entry at an index deleted an execution or restored it to State. It hides the
// copies that were archived before that index.
type tombstone struct {
	exec types.ExecID
	at   uint64
}

// tombstoneBytes is the length of the key of a tombstone. The row has no value.
const tombstoneBytes = 24

func (b tombstone) key() []byte { return binary.BigEndian.AppendUint64(appendID(nil, b.exec), b.at) }

func (b tombstone) put(tx *bbolt.Tx) error { return tx.Bucket(tombstoneRows).Put(b.key(), nil) }

func parseTombstone(k []byte) (tombstone, bool) {
	c := &wire.Reader{Rest: k}
	b := tombstone{exec: c.Exec(), at: c.Fixed()}
	if c.Err != nil || len(c.Rest) > 0 {
		return tombstone{}, false
	}
	return b, true
}

// used returns the disk space that the file occupies, which is less than its length.
func (f *file) used() int64 {
	info, err := os.Stat(f.path)
	if err != nil {
		return 0
	}
	return platform.Occupied(info)
}

// putAside renames a damaged file so that the store never opens or overwrites it.
func putAside(path string) (string, error) {
	for n := 1; ; n++ {
		aside := fmt.Sprintf("%s.damaged-%d", path, n)
		if _, err := os.Lstat(aside); errors.Is(err, fs.ErrNotExist) {
			return aside, os.Rename(path, aside)
		} else if err != nil {
			return "", err
		}
	}
}

// fileName returns an unused file name. Another file may already begin at the same index.
func fileName(dir string, first uint64) (string, error) {
	for n := 0; ; n++ {
		path := filepath.Join(dir, fmt.Sprintf("%016x-%03d%s", first, n, suffix))
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
			return path, nil
		} else if err != nil {
			return "", err
		}
	}
}

func firstOf(name string) (first uint64, ok bool) {
	if !strings.HasSuffix(name, suffix) {
		return 0, false
	}
	_, err := fmt.Sscanf(name, "%016x-", &first)
	return first, err == nil
}
