package backup

import (
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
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
	node, err := cluster.OpenStopped(dir, log)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	x = &Survivor{Node: node.Node, Members: node.Members, Last: node.Index, Term: node.Term}
	x.Backup = &Backup{state: node.State, Info: Info{
		Format: backupFormat, Cluster: node.Cluster, Made: moment(node.State.Now()), Version: version, Index: node.Index,
	}}
	if err := x.copyFolder(cluster.HistoryDir(dir), log); err != nil {
		return nil, err
	}
	return x, node.Replay(func(e cluster.LogEntry) error {
		x.Last, x.Term = e.Index, e.Term
		return x.apply([]cluster.LogEntry{e}, store.Target{})
	})
}

// Save writes what it has as a backup.
func (x *Survivor) Save(w io.Writer) error {
	z := gzip.NewWriter(w)
	info := x.Info
	info.Made = time.Now().UTC()
	err := writeState(z, info, x.state.View())
	if err == nil && x.history != nil {
		err = appendEnded(z, x.history, x.history.Through())
	}
	return errors.Join(err, z.Close())
}
