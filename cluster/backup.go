package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// BackupInfo is the first line of a backup, as JSON. The stream of a snapshot follows.
type BackupInfo struct {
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

// WriteBackup writes all that a View shows.
func WriteBackup(w io.Writer, info BackupInfo, v fsm.View) error {
	info.Format, info.Index = backupFormat, v.Index()
	b, err := json.Marshal(info)
	if err != nil {
		return err
	}
	if _, err := w.Write(append(b, '\n')); err != nil {
		return err
	}
	return writeState(w, v, info.Index)
}

// Backup is one that was read. It is used by one goroutine.
type Backup struct {
	BackupInfo
	state *fsm.State
	next  uint8  // the least incarnation of a cluster that begins with it
	read  uint64 // what was read of the log of a place, so far

	leavers leavers        // nil when nobody wants what has left State
	left    uint64         // the last entry with which something did, as it was written
	history *history.Store // nil while there is none
}

// ReadBackup reads a whole backup. The digest in it has to be that of what was read, so that one
// that is damaged or cut is an error.
func ReadBackup(r io.Reader) (*Backup, error) { return readBackup(r, machine{}) }

func readBackup(r io.Reader, l leavers) (*Backup, error) {
	b := bufio.NewReaderSize(r, streamBuffer)
	line, err := b.ReadSlice('\n')
	if err != nil && !errors.Is(err, bufio.ErrBufferFull) && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	x := &Backup{leavers: l}
	if len(line) > maxBackupLine || json.Unmarshal(line, &x.BackupInfo) != nil || x.Format == 0 {
		return nil, errors.New("this is no backup")
	}
	if x.Format > backupFormat {
		return nil, fmt.Errorf("the backup has format %d, and this program knows up to %d: use a newer one", x.Format, backupFormat)
	}
	if x.state, _, err = readState(b, nil); err != nil {
		return nil, fmt.Errorf("the backup is damaged: %w", err)
	}
	if l != nil {
		x.left = l.last(x.state.View())
	}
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

// seedFile is what a cluster that is about to be founded begins with: the stream of a snapshot.
const seedFile = "seed"

// returnsAtOnce bounds the leases that one entry gives back.
const returnsAtOnce = 256

// FitsInto refuses a folder that Plant would refuse, for not being new or empty.
func (*Backup) FitsInto(dir string) error {
	if entries, err := os.ReadDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if len(entries) > 0 {
		return fmt.Errorf("%s is not empty: give it an empty folder, or a new one", dir)
	}
	return nil
}

// Plant makes the backup what a new cluster begins with, whose nodes are started with folders that
// each have it. Its ids and leases differ from all that the old cluster made since, and what was
// leased is given back: workers of the old cluster are refused. The folder has to be new or empty.
func (b *Backup) Plant(dir string) error {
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
	f, err := fsys.Open(seedFile+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	err = writeState(io.NewOffsetWriter(f, 0), b.state.View(), b.state.Index())
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return errors.Join(fsys.Rename(seedFile+".new", seedFile), fsys.SyncDir("."))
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
		e, err := fsm.Decode((&fsm.Entry{Time: b.state.Now(), Work: fsm.MaxWork, Commands: commands[:n]}).AppendTo(nil))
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

// beginning tells one seed from another.
type beginning struct {
	Digest      fsm.Digest // zero without one
	Incarnation uint8
}

// readSeed reads the seed of a folder, if it has one.
func readSeed(fsys disk.FS) (beginning, *fsm.State, error) {
	f, err := fsys.Open(seedFile, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return beginning{}, nil, nil
	}
	if err != nil {
		return beginning{}, nil, fmt.Errorf("read %s: %w", seedFile, err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return beginning{}, nil, fmt.Errorf("read %s: %w", seedFile, err)
	}
	s, _, err := readState(io.NewSectionReader(f, 0, size), nil)
	if err != nil {
		return beginning{}, nil, &guard.Damaged{File: seedFile, Offset: -1, What: err.Error()}
	}
	v := s.View()
	return beginning{Digest: v.Digest(), Incarnation: v.Incarnation()}, s, nil
}

// plantTerm is that of the snapshot that a seed becomes, before the first election.
const plantTerm = 1

// grow makes the first snapshot of a new cluster of its seed. A crash may let it happen twice, with
// the same result.
func grow(fsys disk.FS, s *fsm.State, id Identity, members []Member, g *guard.Guard, deps Deps) error {
	snaps, err := openSnaps(Config{FS: fsys}, id, g, deps.Log)
	if err == nil {
		err = snaps.Tidy() // which makes its folder
	}
	if err != nil {
		return err
	}
	sink, err := snaps.Create(raft.SnapshotVersionMax, s.Index(), plantTerm, voters(members), s.Index(), nil)
	if err != nil {
		return err
	}
	if err := writeState(sink, s.View(), s.Index()); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
