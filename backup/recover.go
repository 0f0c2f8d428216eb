package backup

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"slices"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/keyring"
)

// Recovered is the data of a stopped node, as a backup.
type Recovered struct {
	*Backup
	Node       fsm.NodeID
	Members    int
	Last, Term uint64 // index and term of the node's last entry
	// Omitted lists the promotions after the requested index. They are unconfirmed.
	Omitted []Promotion
}

// Recover loads the data directory of a stopped node without changing it. It applies the log up to and
// including index. If index is 0, it applies all entries, because only a quorum knows which were committed.
// An incomplete history is not an error: see Backup.Missing. keys may be nil unless the directory is encrypted.
func Recover(dir, version string, index uint64, keys *keyring.Source, log *slog.Logger) (*Recovered, error) {
	spill := new(cluster.TemporarySpill)
	node, err := cluster.OpenStopped(dir, keys, spill.Spill, log)
	if err != nil {
		return nil, errors.Join(err, spill.Close())
	}
	defer node.Close() // it was only read
	if index != 0 && index < node.Index {
		defer spill.Close()
		return nil, fmt.Errorf("cannot stop at index %d, because the node's snapshot already includes entry %d: "+
			"use another node, or `pawl backup restore STORE --index %d`", index, node.Index, index)
	}
	r := &Recovered{Node: node.Node, Members: node.Members, Last: node.Index, Term: node.Term}
	info := Info{Format: fileFormat, Cluster: node.Cluster, Made: toTime(node.State.Now()), Version: version, Index: node.Index}
	if r.Backup, err = newBackup(info, node.State, spill); err != nil {
		return nil, err
	}
	if err = r.copyHistory(cluster.HistoryDir(dir), node.DataKeys, log); err == nil {
		err = node.Replay(func(e cluster.LogEntry) error {
			r.Last, r.Term = e.Index, e.Term
			if index != 0 && e.Index > index {
				r.Omitted, _ = appendPromotions(r.Omitted, r.Cluster, e) // An unreadable entry may be the reason for the index.
				return nil
			}
			return r.apply([]cluster.LogEntry{e}, store.Target{})
		})
	}
	if err == nil && index > r.Last {
		err = fmt.Errorf("cannot stop at index %d, because the node's log ends at entry %d: use another node", index, r.Last)
	}
	if err == nil {
		err = r.checkHistory()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// copyHistory copies the history up to the snapshot. Replaying the log produces the rest.
func (r *Recovered) copyHistory(dir string, keys *datakey.Keys, log *slog.Logger) error {
	h, err := openReadOnly(dir, keys, log)
	if err != nil {
		return err
	}
	v := r.state.View()
	return errors.Join(exportLive(h, history.Range{To: v.LastLeft()}, v, r.history.Import), h.Close())
}

// Save writes a backup file, without deleted and expired executions. It is encrypted unless e is nil.
func (r *Recovered) Save(w io.Writer, e *Encryptor) error {
	return e.encryptTo(w, func(w io.Writer) error {
		z := gzip.NewWriter(w)
		return errors.Join(write(z, firstLine{Info: r.Info}, r.state.View(), r.history), z.Close())
	})
}

// openReadOnly treats a missing history directory as an empty one.
func openReadOnly(dir string, keys *datakey.Keys, log *slog.Logger) (*history.Store, error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return history.Open(history.Options{})
	}
	return history.Open(history.Options{Dir: dir, Log: log, ReadOnly: true, Keys: keys})
}

// CheckStopped reads the whole history of a stopped node, and returns an *IncompleteError if the node
// would lack some of it after a start. Unlike Recover it needs no temporary disk space.
func CheckStopped(dir string, keys *keyring.Source) error {
	log := slog.New(slog.DiscardHandler)
	spill := new(cluster.TemporarySpill)
	defer spill.Close()
	node, err := cluster.OpenStopped(dir, keys, spill.Spill, log)
	if err != nil {
		return err
	}
	defer node.Close() // it was only read
	h, err := openReadOnly(cluster.HistoryDir(dir), node.DataKeys, log)
	if err != nil {
		return err
	}
	defer h.Close() // it was only read
	// A start adds the history after this index from the log.
	through := max(h.Through(), node.State.View().LastLeft())
	b := &Backup{Info: Info{Index: node.Index}, state: node.State, spill: spill}
	if err := node.Replay(func(e cluster.LogEntry) error { return b.apply([]cluster.LogEntry{e}, store.Target{}) }); err != nil {
		return err
	}
	v := b.state.View()
	var readable store.Coverage // exporting skips damaged blocks
	err = exportLive(h, history.Range{To: through}, v, func(p history.Part) error {
		readable.Add(p.Range.From, p.Range.To)
		return nil
	})
	if err != nil {
		return err
	}
	m := v.Manifest()
	m.Segments = slices.DeleteFunc(m.Segments, func(s types.Segment) bool { return s.From >= through })
	var missing []history.Range
	for i := range m.Segments {
		s := &m.Segments[i]
		if s.Changed > through {
			s.To, s.Unverified = min(s.To, through), true
		}
		for _, r := range readable.Gaps(s.From, s.To) {
			if s.Required() {
				missing = append(missing, history.Range(r))
			}
		}
	}
	return incomplete(rangesOf(coverageOf(append(missing, findMissing(h, m)...))))
}
