package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/platform"
)

// Stopped gives read-only access to the data directory of a stopped node, and locks it until Close.
type Stopped struct {
	Node    fsm.NodeID
	Cluster string
	Members int
	// State is that of the newest readable snapshot, and belongs to the caller. Index and Term identify
	// the last entry in that snapshot.
	State       fsm.Machine
	Index, Term uint64
	// DataKeys decrypt the node's history. They may be nil.
	DataKeys *datakey.Keys

	lock io.Closer
	log  *wal.Log
}

// OpenStopped loads the newest snapshot of a stopped node and opens its log. It writes nothing, so the
// directory may be read-only. The error wraps disk.ErrLocked while the node is running. keys may be nil
// unless the directory is encrypted.
func OpenStopped(dir string, keys *keyring.Source, to fsm.Spill, log *slog.Logger) (*Stopped, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return nil, err
	}
	s := &Stopped{}
	if s.lock, err = lockShared(dir); err != nil {
		return nil, err
	}
	if err := s.open(fsys, keys, to, log); err != nil {
		return nil, errors.Join(err, s.lock.Close())
	}
	return s, nil
}

// lockShared keeps a node from starting in a data directory, if one has ever run there.
func lockShared(dir string) (io.Closer, error) {
	f, err := os.Open(filepath.Join(dir, "LOCK"))
	if errors.Is(err, fs.ErrNotExist) {
		return io.NopCloser(nil), nil
	}
	if err != nil {
		return nil, err
	}
	lock, err := platform.LockShared(f)
	if errors.Is(err, platform.ErrLocked) {
		err = fmt.Errorf("lock %s: %w", dir, disk.ErrLocked)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return lock, nil
}

func (s *Stopped) open(fsys disk.FS, keys *keyring.Source, to fsm.Spill, log *slog.Logger) (err error) {
	if s.DataKeys, err = datakey.Load(fsys, keys, nil); err != nil {
		return err
	}
	ids, err := readIdentity(fsys)
	if err != nil {
		return err
	}
	if !ids.id.Admitted {
		return errors.New("the directory contains no data of a cluster member")
	}
	members, err := ids.loadMembers()
	if err != nil {
		return err
	}
	g := guard.New(guard.Options{Log: log})
	snaps, err := openSnaps(Config{FS: fsys, dataKeys: s.DataKeys}, ids.id, g, log)
	if err != nil {
		return err
	}
	state, at, err := loadNewest(snaps, to, ids.id.Incarnation, log)
	if err != nil {
		return err
	}
	s.Node, s.Cluster, s.Members = ids.id.Node, ids.id.ClusterID(), len(members)
	s.State, s.Index, s.Term = state, at.Index, at.Term
	s.log, _, err = wal.Open(fsys, wal.Options{ClusterID: ids.id.Cluster, NodeID: ids.id.Node, SnapshotIndex: at.Index, ReadOnly: true, Keys: s.DataKeys}, g)
	return err
}

// Replay calls apply for each entry after the snapshot, committed or not, and stops at the first error.
func (s *Stopped) Replay(apply func(LogEntry) error) error {
	last, err := s.log.LastIndex()
	for i := s.Index + 1; err == nil && i <= last; i++ {
		var e LogEntry
		if e, err = readLogEntry(s.log, i); err == nil {
			err = apply(e)
		}
	}
	return err
}

// Close releases the data directory.
func (s *Stopped) Close() error { return errors.Join(s.log.Close(), s.lock.Close()) }
