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

// seedID identifies a seed.
type seedID struct {
	Digest      fsm.Digest // zero if there is no seed
	Incarnation uint8
}

// readSeed reads the seed of a data directory, if it has one.
func readSeed(fsys disk.FS) (seedID, *fsm.State, error) {
	f, err := fsys.Open(seedFile, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return seedID{}, nil, nil
	}
	if err != nil {
		return seedID{}, nil, fmt.Errorf("read %s: %w", seedFile, err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return seedID{}, nil, fmt.Errorf("read %s: %w", seedFile, err)
	}
	s, _, err := readState(io.NewSectionReader(f, 0, size), nil)
	if err != nil {
		return seedID{}, nil, &guard.Damaged{File: seedFile, Offset: -1, What: err.Error()}
	}
	v := s.View()
	return seedID{Digest: v.Digest(), Incarnation: v.Incarnation()}, s, nil
}

// seedTerm is the term of the snapshot that is created from a seed, before the first election.
const seedTerm = 1

// snapshotSeed writes the seed as the first snapshot of a new cluster. Repeating it after a crash has the same
// result.
func snapshotSeed(fsys disk.FS, s *fsm.State, id Identity, members []Member, g *guard.Guard, deps Deps) error {
	snaps, err := openSnaps(Config{FS: fsys}, id, g, deps.Log)
	if err == nil {
		err = snaps.Tidy() // creates the snapshot directory
	}
	if err != nil {
		return err
	}
	sink, err := snaps.Create(raft.SnapshotVersionMax, s.Index(), seedTerm, voters(members), s.Index(), nil)
	if err != nil {
		return err
	}
	if err := writeState(sink, s.View(), s.Index()); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
