package cluster

import (
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/fsm"
)

// Survivor is what a stopped node has, although a majority of its cluster is lost.
type Survivor struct {
	*Backup
	Node    fsm.NodeID
	Members int
	Last    uint64 // index of its newest entry
	Term    uint64 // in which that was written
}

// ReadSurvivor reads the data folder of a node that is stopped, and changes nothing in it. All
// entries of its log count: which of them were committed, only the lost nodes could tell.
func ReadSurvivor(dir, version string, log *slog.Logger) (x *Survivor, err error) {
	fsys, err := disk.Dir(dir)
	if err != nil {
		return nil, err
	}
	lock, err := fsys.Lock("LOCK")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return readSurvivor(fsys, filepath.Join(dir, historyFolder), version, machine{}, log)
}

func readSurvivor(fsys disk.FS, kept, version string, leave leavers, log *slog.Logger) (*Survivor, error) {
	ids, err := readIdentity(fsys)
	if err != nil {
		return nil, err
	}
	if !ids.id.Admitted {
		return nil, errors.New("the folder holds no member of a cluster")
	}
	members, err := ids.loadMembers()
	if err != nil {
		return nil, err
	}
	g := guard.New(guard.Options{Log: log})
	snaps, err := openSnaps(Config{FS: fsys}, ids.id, g, log)
	if err != nil {
		return nil, err
	}
	state, at, err := loadNewest(snaps, nil, ids.id.Incarnation, log)
	if err != nil {
		return nil, err
	}
	x := &Survivor{Node: ids.id.Node, Members: len(members), Last: at.Index, Term: at.Term}
	x.Backup = &Backup{state: state, leavers: leave, BackupInfo: BackupInfo{
		Format: backupFormat, Cluster: ids.id.ClusterID(), Made: moment(state.Now()), Version: version, Index: at.Index,
	}}
	if err := x.copyFolder(kept, log); err != nil {
		return nil, err
	}
	l, _, err := wal.Open(fsys, wal.Options{ClusterID: ids.id.Cluster, NodeID: ids.id.Node, SnapshotIndex: at.Index, ReadOnly: true}, g)
	if err != nil {
		return nil, err
	}
	return x, errors.Join(x.goOn(l), l.Close())
}

// goOn applies the entries of a log behind the snapshot.
func (x *Survivor) goOn(l *wal.Log) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	for i := x.Last + 1; i <= last; i++ {
		var e raft.Log
		if err := l.GetLog(i, &e); err != nil {
			return err
		}
		x.Last, x.Term = e.Index, e.Term
		if e.Type != raft.LogCommand {
			continue
		}
		if err := x.apply([]logged{{e.Index, e.Term, e.Data}}, archive.Target{}); err != nil {
			return err
		}
	}
	return nil
}

// Save writes what it has as a backup.
func (x *Survivor) Save(w io.Writer) error {
	z := gzip.NewWriter(w)
	info := x.BackupInfo
	info.Made = time.Now().UTC()
	err := WriteBackup(z, info, x.state.View())
	if err == nil && x.history != nil {
		err = appendEnded(z, x.history, x.history.Through())
	}
	return errors.Join(err, z.Close())
}
