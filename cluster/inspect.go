package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/platform"
)

// Folder describes the contents of a node's data directory.
type Folder struct {
	Node      fsm.NodeID
	Cluster   string // id of the cluster, empty while the node belongs to none
	Members   []Member
	First     uint64 // index of the first log entry
	Last      uint64
	Snapshot  uint64 // index of the newest snapshot; 0 if there is none
	Damaged   []error
	Spoilt    int   // number of unreadable history files
	Copy      bool  // the node must learn its peers' progress before it participates
	Size      int64 // of all files
	Free      uint64
	Total     uint64 // of the disk
	LeastFree uint64 // the free disk space that a start requires

	Encrypted   bool  // the node encrypts new files
	Unencrypted int64 // if so, the size of the older log, snapshot and history files that are not encrypted
}

// errSeen aborts the opening of the stores before anything is changed.
var errSeen = errors.New("inspection is complete")

// Inspect reads the data directory of a stopped node as a start would, but changes nothing. It returns the error
// that would prevent the start, together with the data that it has read until then. The error wraps disk.ErrLocked
// while the node runs. keys may be nil unless the directory is encrypted.
func Inspect(dir string, keys *keyring.Source) (f Folder, err error) {
	if _, err := os.Stat(dir); err != nil {
		return f, err
	}
	if err := unlocked(dir); err != nil {
		return f, err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return f, fmt.Errorf("open %s: %w", dir, err)
	}
	f.LeastFree = leastFree
	if sp, err := fsys.Space(); err == nil {
		f.Free, f.Total = sp.Free, sp.Total
	}
	if f.Size, err = sizeOf(dir); err != nil {
		return f, err
	}
	if err := f.read(dir, fsys, keys); err != nil {
		return f, errors.Join(unlocked(dir), err) // the node may have started meanwhile
	}
	return f, nil
}

func (f *Folder) read(dir string, fsys disk.FS, keys *keyring.Source) error {
	dataKeys, err := datakey.Load(fsys, keys, nil)
	if err != nil {
		return err
	}
	f.Encrypted = dataKeys.Len() > 0
	ids, err := readIdentity(fsys)
	if err != nil {
		return err
	}
	if ids.fresh {
		return nil
	}
	f.Node, f.Cluster = ids.id.Node, ids.id.ClusterID()
	w, err := readWitness(fsys, nil)
	if err != nil || !ids.id.Admitted {
		return err
	}
	f.Copy = w.held.Copy
	if f.Members, err = ids.loadMembers(); err != nil {
		return err
	}
	var temporary TemporarySpill
	defer temporary.Close()
	cfg, err := Config{Dir: dir, FS: fsys, dataKeys: dataKeys, spill: temporary.Spill}.check()
	if err != nil {
		return err
	}
	var wrong error
	stores, err := openStores(cfg, ids.id, nil, Deps{Log: slog.New(slog.DiscardHandler)}, func(h holdings) error {
		f.First, f.Last, f.Snapshot = h.log.Begin, h.log.Next-1, h.snapshot.Index
		for _, d := range h.damaged {
			f.Damaged = append(f.Damaged, d)
		}
		f.Unencrypted = h.log.Unencrypted
		wrong = w.check(ids.id, h)
		return errSeen
	})
	if errors.Is(err, errSeen) {
		err = wrong
		f.Unencrypted += stores.snaps.UnencryptedBytes()
	}
	if stores.stable != nil {
		err = errors.Join(err, stores.stable.Close())
	}
	return errors.Join(err, f.readHistory(filepath.Join(dir, historyFolder), dataKeys))
}

func (f *Folder) readHistory(dir string, keys *datakey.Keys) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // a start creates it
	}
	s, err := history.Open(history.Options{Dir: dir, ReadOnly: true, Keys: keys})
	if err != nil {
		return err
	}
	f.Spoilt = s.Usage().Damages
	f.Unencrypted += s.UnencryptedBytes()
	return s.Close()
}

// unlocked returns an error if a node has locked the directory. It does not keep the lock.
func unlocked(dir string) error {
	lock, err := lockShared(dir)
	if err != nil {
		return err
	}
	return lock.Close()
}

// sizeOf returns the disk space that the files in a directory occupy.
func sizeOf(dir string) (n int64, err error) {
	// Unlike filepath.WalkDir, this follows dir if it is a symbolic link.
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if name != "." && errors.Is(err, fs.ErrPermission) {
			return nil // such as lost+found; reading the stores reports the node's own files
		}
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			n += platform.Occupied(info)
		}
		return err
	})
	return n, err
}
