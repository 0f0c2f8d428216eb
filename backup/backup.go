package backup

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// Info is the first line of a backup, as JSON. The stream of a snapshot follows.
type Info struct {
	Format  int       `json:"pawl_backup"`
	Cluster string    `json:"cluster"`
	Made    time.Time `json:"made"`
	Version string    `json:"version"` // of the program that made it
	Index   uint64    `json:"index"`   // everything up to this is in it
}

const (
	backupFormat = 1
	// maxBackupLine bounds the first line of what may be no backup.
	maxBackupLine = 4 << 10
)

// writeState writes all that a View shows.
func writeState(w io.Writer, info Info, v fsm.View) error {
	info.Format, info.Index = backupFormat, v.Index()
	b, err := json.Marshal(info)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(b, '\n')); err != nil {
		return err
	}
	return cluster.WriteState(w, v)
}

// Backup is one that was read. It is used by one goroutine.
type Backup struct {
	Info
	state *fsm.State
	next  uint8  // the least incarnation of a cluster that begins with it
	read  uint64 // what was read of the log of a dst, so far

	left    uint64         // the last entry with which something did, as it was written
	history *history.Store // nil while there is none
}

// Read reads a whole backup. The digest in it has to be that of what was read, so that one
// that is damaged or cut is an error.
func Read(r io.Reader) (*Backup, error) {
	b := bufio.NewReaderSize(r, cluster.StateBuffer)
	line, err := b.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	x := &Backup{}
	if len(line) > maxBackupLine || json.Unmarshal(line, &x.Info) != nil || x.Format == 0 {
		return nil, errors.New("this is no backup")
	}
	if x.Format > backupFormat {
		return nil, fmt.Errorf("the backup has format %d, and this program knows up to %d: use a newer one", x.Format, backupFormat)
	}
	if x.state, err = cluster.ReadState(b); err != nil {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	x.left = x.state.View().LastLeft()
	if err := x.readEnded(b); err != nil { // whoever unpacks it has its checksum at the end
		return nil, errors.Join(fmt.Errorf("the backup is damaged: %w", err), x.Close())
	}
	return x, nil
}

// Digest sums up all that is in it: it is that of the cluster when it had come as far.
func (b *Backup) Digest() fsm.Digest { return b.state.View().Digest() }

// Executions counts those that had not ended, and those that had.
func (b *Backup) Executions() (running, ended int) {
	v := b.state.View()
	for s := fsm.Running; s <= fsm.Terminated; s++ {
		if n := v.Count(s, ""); s.Terminal() {
			ended += n
		} else {
			running += n
		}
	}
	if b.history != nil {
		ended += b.history.Count(b.history.Through(), 0, "", v.Expiry().Expired).Number
	}
	return running, ended
}

// returnsAtOnce bounds the leases that one entry gives back.
const returnsAtOnce = 256

// FitsInto refuses a folder that Restore would refuse, for not being new or empty.
func (*Backup) FitsInto(dir string) error {
	if entries, err := os.ReadDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty: give it an empty folder, or a new one", dir)
	}
	return nil
}

// Restore makes the backup what a new cluster begins with, whose nodes are started with folders that
// each have it. Its ids and leases differ from all that the old cluster made since, and what was
// leased is given back: workers of the old cluster are refused. The folder has to be new or empty.
func (b *Backup) Restore(dir string) error {
	if err := b.FitsInto(dir); err != nil {
		return err
	}
	fsys, err := disk.Dir(dir)
	if err != nil {
		return err
	}
	if err := errors.Join(b.leave(), b.plantEnded(dir)); err != nil {
		return err
	}
	return cluster.WriteSeed(fsys, b.state.View())
}

// leave takes State out of the old cluster, unless that was done.
func (b *Backup) leave() error {
	if b.state.Index() > b.Index {
		return nil
	}
	commands := []*fsm.Command{{Body: &fsm.RaiseIncarnation{To: max(b.next, b.state.View().Incarnation()+1)}}}
	for l := range b.state.View().HeldElsewhere(fsm.NodeID{}, 0) {
		commands = append(commands, &fsm.Command{Body: &fsm.ReturnLease{Task: l.Task, Lease: l.Lease}})
	}
	for len(commands) > 0 {
		n := min(len(commands), returnsAtOnce)
		// No background work: it could start executions before the new cluster has seeded its ids.
		e, err := fsm.Decode((&fsm.Entry{Time: b.state.Now(), Commands: commands[:n]}).AppendTo(nil))
		if err != nil {
			return err
		}
		applied, err := b.step(b.state.Index()+1, e)
		if err != nil {
			return err
		}
		for i, r := range applied.Results {
			// A lease that cannot be given back is over: its execution has ended.
			if _, raise := commands[i].Body.(*fsm.RaiseIncarnation); raise && r.Rejection != nil {
				return fmt.Errorf("leave the old cluster: %w", r.Rejection)
			}
		}
		commands = commands[n:]
	}
	return nil
}
