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
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/platform"
)

const (
	suffix = ".history"
	// unfinished is added to the name of a file that is to take the place of another.
	unfinished = ".new"
	// A file is one period: what is in it expires at about one time, and it takes a second or
	// two to write it anew. By a day, 400 files hold a year.
	fileExecutions = 250_000
	fileBytes      = 512 << 20
	fileSpan       = types.Micros(24 * time.Hour / time.Microsecond)
	// fileMapped is mapped for a new file, its own size for any other, and twice as much whenever a file has outgrown that, which
	// has to wait until nobody reads: a few times in the life of a file. Only addresses are taken.
	fileMapped = 64 << 20
	// lockWait bounds the wait for a file's lock: only a person with a tool can be in the way.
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
	first uint64 // it has no block that begins before
	guard *guard.Guard
	dir   *disk.Direct // nil for a temporary or read-only file

	// By Store.mu:
	number int          // of executions written to it
	bytes  int64        // of their blocks
	began  types.Micros // when the last in its first block left State
	next   *file        // has its blocks since it was written anew
	gone   bool         // closed
}

// row is a block as a file holds it.
type row struct {
	from               uint64
	head, terms, block []byte // without block the head alone is written
}

func key(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

// openFile opens or creates a file in the directory of the store.
func (s *Store) openFile(path string, first uint64) (*file, error) {
	return openBy(os.OpenFile, path, first, s.direct, s.guard)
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
func openBy(open func(string, int, fs.FileMode) (*os.File, error), path string, first uint64, dir *disk.Direct, g *guard.Guard) (f *file, err error) {
	mapped := 0
	if info, err := os.Stat(path); platform.MapsBeyondEnd && (err != nil || info.Size() == 0) {
		mapped = fileMapped
	}
	f = &file{path: path, first: first, guard: g, dir: dir}
	defer f.rescue(&err, debug.SetPanicOnFault(true))
	f.db, err = bbolt.Open(path, disk.FilePerm, &bbolt.Options{
		Timeout: lockWait, FreelistType: bbolt.FreelistMapType, OpenFile: open, InitialMmapSize: mapped, NoSync: dir == nil, NoGrowSync: dir == nil,
	})
	if err != nil {
		return nil, f.damage(err)
	}
	whole := false
	_ = f.db.View(func(tx *bbolt.Tx) error { whole = tx.Bucket(damagedRows) != nil; return nil })
	if whole { // so a start on a full disk writes nothing
		return f, nil
	}
	err = f.change(func(tx *bbolt.Tx) error {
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

// lookAtFile opens a file that stays as it is.
func (s *Store) lookAtFile(path string, first uint64) (f *file, err error) {
	f = &file{path: path, first: first, guard: s.guard}
	defer f.rescue(&err, debug.SetPanicOnFault(true))
	f.db, err = bbolt.Open(path, disk.FilePerm, &bbolt.Options{Timeout: lockWait, ReadOnly: true})
	return f, f.damage(err)
}

// openTemporary makes a file that is gone with the process.
func openTemporary(first uint64, g *guard.Guard) (*file, error) {
	temp, err := os.CreateTemp("", "pawl-*"+suffix)
	if err != nil {
		return nil, err
	}
	if err := temp.Close(); err != nil {
		return nil, errors.Join(err, os.Remove(temp.Name()))
	}
	return openBy(platform.OpenTemporary, temp.Name(), first, nil, g)
}

// rescue turns a panic into damage: bbolt maps the file and follows what its pages say, so a bad
// page ends in a panic or at a bad address.
func (f *file) rescue(err *error, panicOnFault bool) {
	debug.SetPanicOnFault(panicOnFault)
	if p := recover(); p != nil {
		*err = f.damaged(fmt.Sprint(p))
	}
}

func (f *file) damaged(what string) error {
	return &guard.Damaged{File: filepath.Join("history", filepath.Base(f.path)), Offset: -1, What: what}
}

// damage names the errors of bbolt that mean it.
func (f *file) damage(err error) error {
	for _, bad := range []error{berrors.ErrInvalid, berrors.ErrVersionMismatch, berrors.ErrChecksum, berrors.ErrInvalidMapping, berrors.ErrIncompatibleValue} {
		if errors.Is(err, bad) {
			return f.damaged(bad.Error())
		}
	}
	if err != nil && strings.HasPrefix(err.Error(), "file size too small") { // bbolt has no error value for it
		return f.damaged(err.Error())
	}
	return err
}

func (f *file) view(do func(*bbolt.Tx) error) (err error) {
	defer f.rescue(&err, debug.SetPanicOnFault(true))
	return f.damage(f.db.View(do))
}

// rest takes what was read of the file out of the memory of the process, which would else seem to grow
// with its history.
func (f *file) rest() {
	_ = f.view(func(tx *bbolt.Tx) error { // who reads it next hears what is wrong with it
		disk.DropMapped(f.db.Info().Data, tx.Size())
		return nil
	})
}

// update changes the file. The guard watches the disk, and ends the node if that fails; damage and a
// file that is closed are for the caller.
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
	defer f.rescue(&err, debug.SetPanicOnFault(true))
	return f.damage(f.dir.Write(f.path, !f.db.NoSync, func() error { return f.db.Update(do) }))
}

// sync makes the transactions durable that were committed with NoSync.
func (f *file) sync() error { return f.dir.Write(f.path, true, f.db.Sync) }

// put writes a block within a transaction.
func (r *row) put(tx *bbolt.Tx) error {
	k := key(r.from)
	if len(r.block) > 0 {
		if err := tx.Bucket(termRows).Put(k, r.terms); err != nil {
			return err
		}
		if err := tx.Bucket(blockRows).Put(k, r.block); err != nil {
			return err
		}
	}
	return tx.Bucket(headRows).Put(k, r.head)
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
	c := &cursor{rest: k}
	b := tombstone{exec: c.id()}
	at := c.take(8)
	if c.bad || len(c.rest) > 0 {
		return tombstone{}, false
	}
	b.at = binary.BigEndian.Uint64(at)
	return b, true
}

// used is what the file takes on the disk: it is longer than what was written.
func (f *file) used() int64 {
	info, err := os.Stat(f.path)
	if err != nil {
		return 0
	}
	return platform.Occupied(info)
}

// putAside gives a damaged file a name under which nothing opens or overwrites it.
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

// fileName is free: a file that begins at the same index may have been given up or put aside.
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
