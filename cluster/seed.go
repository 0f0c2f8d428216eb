package cluster

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/fsm"
)

// seedFile holds the initial State of a restored cluster, in the format of a snapshot.
const seedFile = "seed"

// WriteSeed stores v in an unused data directory. Nodes that start with equal seeds bootstrap a
// cluster whose initial State is v. The seed is durable when WriteSeed returns.
func WriteSeed(fsys disk.FS, v fsm.View) error {
	f, err := fsys.Open(seedFile+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	err = WriteState(io.NewOffsetWriter(f, 0), v)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return errors.Join(fsys.Rename(seedFile+".new", seedFile), fsys.SyncDir("."))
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
