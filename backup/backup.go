package backup

import (
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
)

// Backup is a loaded backup: State in memory, and its idle data and the history in temporary files. It is not safe for
// concurrent use, and must be closed.
type Backup struct {
	Info
	// Missing lists the ranges of the log whose archived executions State requires and the backup lacks.
	Missing []history.Range
	// Encrypted reports whether the backup file, or the full backup in the store, was encrypted.
	Encrypted bool
	// RevokeTokens makes Restore delete the tokens of accounts. It always deletes logins.
	RevokeTokens bool
	// Paused makes Restore pause all queues, so that an operator can reconcile before any task is dispatched.
	Paused bool

	state          fsm.Machine
	spill          *cluster.TemporarySpill
	history        *history.Store // nil if only State is wanted
	minIncarnation uint8          // of a cluster that is restored from it
	encryption     string         // the label of the file that SaveVerified has written
	results        []fsm.Result   // of the entry at Index, if it was replayed
}

// returnsPerEntry bounds the leases that one entry returns.
const returnsPerEntry = 256

// newBackup returns a backup whose history is still empty. It takes ownership of spill, also if it fails.
func newBackup(info Info, state fsm.Machine, spill *cluster.TemporarySpill) (*Backup, error) {
	h, err := history.Open(history.Options{Keys: datakey.Ephemeral()})
	if err != nil {
		return nil, errors.Join(err, spill.Close())
	}
	if err := h.Skip(state.View().LastLeft()); err != nil {
		return nil, errors.Join(err, h.Close(), spill.Close())
	}
	return &Backup{Info: info, state: state, spill: spill, history: h}, nil
}

// Close deletes the temporary files. It may be called more than once, and on nil.
func (b *Backup) Close() error {
	if b == nil {
		return nil
	}
	return errors.Join(b.closeHistory(), b.spill.Close())
}

// closeHistory deletes the history, and leaves State usable.
func (b *Backup) closeHistory() error {
	if b == nil || b.history == nil {
		return nil
	}
	h := b.history
	b.history = nil
	return h.Close()
}

// Digest returns the digest of State. The cluster had the same one at the backup's index.
func (b *Backup) Digest() fsm.Digest { return b.state.View().Digest() }

// Secrets returns the names and the encrypted values of the secrets of all namespaces. A name may occur more than once.
func (b *Backup) Secrets() iter.Seq2[string, string] {
	return func(yield func(name, encrypted string) bool) {
		for v := range b.state.View().EachNamespace() {
			for name, encrypted := range v.Sealed() {
				if !yield(name, encrypted) {
					return
				}
			}
		}
	}
}

// Executions counts the running and the finished executions, including the archived ones.
func (b *Backup) Executions() (running, ended int) {
	v := b.state.View()
	for own := range v.EachNamespace() {
		running += own.OpenExecutions()
		ended += own.Count(0, "") - own.OpenExecutions()
	}
	return running, ended + b.history.CountAll(v.Index(), v.Expiry().Expired).Number
}

// Incomplete returns an *IncompleteError if history is missing, and nil otherwise.
func (b *Backup) Incomplete() error { return incomplete(b.Missing) }

// apply applies log entries as a replica does, up to a target.
func (b *Backup) apply(entries []cluster.LogEntry, t store.Target) (err error) {
	var index uint64
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic while applying entry %d: %v; use --index %d to stop before that entry", index, v, index-1)
		}
	}()
	for _, l := range entries {
		if index = l.Index; index <= b.Index {
			continue
		}
		e, err := l.Decode()
		if err != nil {
			return err
		}
		if e == nil {
			continue
		}
		if t.Beyond(index, toTime(e.Time)) {
			return nil
		}
		applied, err := b.applyEntry(index, e)
		if err != nil {
			return err
		}
		b.spill.Applied(b.state, len(l.Data)+applied.Produced)
		b.Index, b.Made, b.results = index, toTime(e.Time), applied.Results
	}
	return nil
}

func (b *Backup) applyEntry(index uint64, e *fsm.Entry) (*fsm.Applied, error) {
	applied := cluster.ApplyEntry(b.state, index, e)
	if b.history == nil {
		return applied, nil
	}
	return applied, local(archive.Replay(b.history, index, applied))
}

// CheckDataDir returns an error if Restore would refuse a data directory.
func CheckDataDir(dir string) error { return cluster.CheckUnused(dir) }

// Restore writes the backup into an unused data directory. Nodes that start in such directories
// bootstrap a new cluster, whose ids and leases differ from those of the old one. Restore accepts an
// incomplete history, and the new cluster then reports the gap. The directory is encrypted unless keys
// is nil.
func (b *Backup) Restore(dir string, keys *keyring.Source) error {
	if err := CheckDataDir(dir); err != nil {
		return err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return err
	}
	if err := b.detach(); err != nil {
		return err
	}
	dataKeys, err := datakey.Load(fsys, keys, nil)
	if err != nil {
		return err
	}
	if err := b.restoreHistory(cluster.HistoryDir(dir), dataKeys); err != nil {
		return err
	}
	return cluster.WriteSeed(fsys, b.state.View(), dataKeys) // last: a server refuses a history without a seed
}

func (b *Backup) restoreHistory(dir string, keys *datakey.Keys) error {
	v := b.state.View()
	if v.LastLeft() == 0 {
		return nil
	}
	h, err := history.Open(history.Options{Dir: dir, Keys: keys})
	if err != nil {
		return err
	}
	if err = h.Skip(v.LastLeft()); err == nil {
		err = exportLive(b.history, history.Range{To: v.LastLeft()}, v, h.Import)
	}
	return errors.Join(err, h.Close())
}

// detach raises the incarnation, deletes logins and returns all leases, so that the new cluster refuses the
// workers of the old one. A second call changes nothing.
func (b *Backup) detach() error {
	if b.state.Index() > b.Index {
		return nil
	}
	commands := []*fsm.Command{{Body: &fsm.RaiseIncarnation{To: max(b.minIncarnation, b.state.View().Incarnation()+1)}}}
	commands = append(commands, b.revocation()...)
	for v := range b.state.View().EachNamespace() {
		if b.Paused {
			commands = append(commands, fsm.NewCommand(v.Namespace(), &fsm.PauseDispatch{}))
		}
	}
	for l := range b.state.View().HeldElsewhere(fsm.NodeID{}, 0) {
		commands = append(commands, fsm.NewCommand(l.Task.Namespace(), &fsm.ReturnLease{Task: l.Task, Lease: l.Lease}))
	}
	for len(commands) > 0 {
		n := min(len(commands), returnsPerEntry)
		// No background work: it could start executions before the new cluster has seeded its ids.
		e, err := fsm.Decode((&fsm.Entry{Time: b.state.Now(), Commands: commands[:n]}).AppendTo(nil))
		if err != nil {
			return err
		}
		applied, err := b.applyEntry(b.state.Index()+1, e)
		if err != nil {
			return err
		}
		for i, r := range applied.Results {
			// A lease that cannot be returned belongs to an execution that has already finished.
			if _, raise := commands[i].Body.(*fsm.RaiseIncarnation); raise && r.Rejection != nil {
				return fmt.Errorf("detach from the old cluster: %w", r.Rejection)
			}
		}
		commands = commands[n:]
	}
	return nil
}

func toTime(t fsm.Millis) time.Time { return time.UnixMilli(int64(t)).UTC() }
