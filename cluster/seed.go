package cluster

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/spill"
	"github.com/pawlhq/pawl/fsm"
)

// seedFile holds the initial State of a restored cluster, in the format of a snapshot.
const seedFile = "seed"

// An encrypted seed is encryptedSeedMagic, the id of a data key, a random stream id, and a datakey stream.
// A seed with legacySeedMagic has no stream id.
const (
	encryptedSeedMagic = "PAWLSE02"
	legacySeedMagic    = "PAWLSE01"
	seedStreamIDOffset = len(encryptedSeedMagic) + 4
	seedStreamIDBytes  = 16
)

// seedsHaveStreamIDs is the State version from which a seed has a stream id. An older State keeps the legacy format,
// because an older binary may still start from it.
const seedsHaveStreamIDs = fsm.Version14

// WriteSeed stores v in an unused data directory. Nodes that start with equal seeds bootstrap a
// cluster whose initial State is v. The seed is durable when WriteSeed returns. It is encrypted unless
// keys is nil.
func WriteSeed(fsys disk.FS, v fsm.View, keys *datakey.Keys) error {
	f, err := fsys.Open(seedFile+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	err = encodeSeed(io.NewOffsetWriter(f, 0), v, keys)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return errors.Join(fsys.Rename(seedFile+".new", seedFile), fsys.SyncDir("."))
}

func encodeSeed(w io.Writer, v fsm.View, keys *datakey.Keys) error {
	key, err := keys.Current()
	if err != nil {
		return err
	}
	if key == nil {
		return WriteState(w, v)
	}
	magic, streamID := legacySeedMagic, []byte(nil)
	if v.Version() >= seedsHaveStreamIDs {
		magic, streamID = encryptedSeedMagic, make([]byte, seedStreamIDBytes)
		_, _ = rand.Read(streamID) // it never fails
	}
	if _, err := w.Write(append(binary.BigEndian.AppendUint32([]byte(magic), uint32(key.ID())), streamID...)); err != nil {
		return err
	}
	encrypted := key.NewWriter(w, streamID)
	return errors.Join(WriteState(encrypted, v), encrypted.Close())
}

// decryptSeed returns the plaintext of a seed file, which may be encrypted or not.
func decryptSeed(file io.Reader, keys *datakey.Keys) (io.Reader, error) {
	r := bufio.NewReader(file)
	header := seedStreamIDOffset
	magic, _ := r.Peek(len(encryptedSeedMagic))
	if string(magic) == encryptedSeedMagic {
		header += seedStreamIDBytes
	} else if string(magic) != legacySeedMagic {
		return r, nil
	}
	b, err := r.Peek(header + datakey.Overhead)
	if err != nil {
		return r, nil // readState reports an invalid file
	}
	id := datakey.ID(binary.BigEndian.Uint32(b[len(encryptedSeedMagic):]))
	if id != datakey.IDOf(b[header:]) { // the first envelope repeats the id
		return nil, &guard.Damaged{File: seedFile, Offset: 0, What: "it has an invalid header"}
	}
	key, err := keys.Find(id)
	if err != nil {
		return nil, err
	}
	streamID := bytes.Clone(b[seedStreamIDOffset:header])
	_, err = r.Discard(header)
	return key.NewReader(r, streamID), err
}

// seedID identifies a seed.
type seedID struct {
	Digest      fsm.Digest // zero if there is no seed
	Incarnation uint8
}

// readSeed reads the seed of a data directory, if it has one. The State is readable until openStores deletes the spill files.
func readSeed(cfg Config, g *guard.Guard, log *slog.Logger) (seedID, fsm.Machine, error) {
	f, err := cfg.FS.Open(seedFile, os.O_RDONLY, 0)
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
	r, err := decryptSeed(io.NewSectionReader(f, 0, size), cfg.dataKeys)
	if err != nil {
		return seedID{}, nil, err
	}
	files, err := spill.Open(cfg.FS, cfg.dataKeys != nil, g, log)
	if err != nil {
		return seedID{}, nil, err
	}
	s, _, err := readState(r, files.Now)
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
func snapshotSeed(cfg Config, s fsm.Machine, id Identity, members []Member, g *guard.Guard, deps Deps) error {
	snaps, err := openSnaps(Config{FS: cfg.FS, dataKeys: cfg.dataKeys}, id, g, deps.Log)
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
