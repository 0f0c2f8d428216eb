package cluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

const (
	identityFile    = "identity"
	identityMagic   = "PAWLID01"
	identityVersion = uint16(fsm.Newest) // the highest that this binary reads; see identities.require
	membersFile     = "members"
	membersMagic    = "PAWLMB01"
	membersVersion  = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Identity is who a node is, for as long as its disk lives.
type Identity struct {
	Cluster     [16]byte // zero until the node belongs to a cluster
	Genesis     [16]byte // made once, with the first configuration; zero before
	Incarnation uint8
	Node        fsm.NodeID
	Key         ed25519.PrivateKey
	Boot        uint32     // raised before each start
	Admitted    bool       // the node belongs to the cluster of Genesis
	Promised    fsm.NodeID // the one node that may found a cluster with this one
	// Alone says that a program without a witness wrote this: the first version raises Boot
	// before it looks at the rest, which it may refuse.
	Alone bool
	// KeyRequired means that the node's cluster requires its cluster key.
	KeyRequired bool
}

// witnessed stands in what is stored of Boot, above the 32 bits that the first version reads
// and writes.
const witnessed = 1 << 32

// ClusterID is the text form of the cluster's id, empty until there is one.
func (i *Identity) ClusterID() string {
	if i.Cluster == [16]byte{} {
		return ""
	}
	return hex.EncodeToString(i.Cluster[:])
}

// Member is what a node remembers of a member across restarts.
type Member struct {
	ID         fsm.NodeID
	Key        peer.Fingerprint
	PeerAddr   string
	ClientAddr string
}

// identities keeps the identity of a node and what it knows of the members. It is used
// by one goroutine at a time, except that require and requireKey may run concurrently.
type identities struct {
	fs    disk.FS
	id    Identity
	fresh bool     // made in this start
	nonce [16]byte // of this start

	mu     sync.Mutex // held by require and requireKey
	format uint16     // version in the header of the identity file; 0 stands for 1
}

// readIdentity reads the identity of a folder, or makes one for an empty folder. It
// changes nothing: raise comes when all else in the folder is found to be right.
func readIdentity(fsys disk.FS) (*identities, error) {
	s := &identities{fs: fsys}
	body, format, err := readSealedVersion(fsys, identityFile, identityMagic, identityVersion)
	s.format = format
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if err = s.create(); err != nil {
			return nil, err
		}
	case err != nil:
		return nil, err
	default:
		if err = s.id.decode(body); err != nil {
			return nil, err
		}
	}
	if s.id.Admitted {
		return s, nil
	}
	if name := s.beside(); name != "" {
		return nil, &guard.Missing{File: identityFile, What: "predates the node's cluster membership, but " + name + " exists"}
	}
	return s, nil
}

// beside is a file or folder that only a member of a cluster has, empty if there is none.
func (s *identities) beside() string {
	for _, name := range []string{"raft/wal", "raft/snap", "raft/stable.db", "raft/stable", historyFolder} {
		if name == historyFolder && s.has(seedFile) {
			continue // it came with the backup that the node begins with
		}
		if holdsData(s.fs, name) {
			return name
		}
	}
	return ""
}

func (s *identities) has(file string) bool {
	f, err := s.fs.Open(file, os.O_RDONLY, 0)
	if err == nil {
		err = f.Close()
	}
	return !errors.Is(err, fs.ErrNotExist)
}

// raise begins a start: it makes a higher boot durable, first in the witness.
func (s *identities) raise(w *witness, found wal.Found) error {
	if _, err := rand.Read(s.nonce[:]); err != nil {
		return fmt.Errorf("generate process nonce: %w", err)
	}
	if err := w.begin(s.id, start{s.id.Boot + 1, s.nonce}, found); err != nil {
		return err
	}
	s.id.Boot++
	return s.save()
}

// create makes a new identity. A folder that has data but no identity is not empty:
// its node's votes must not be cast a second time.
func (s *identities) create() error {
	name := s.beside()
	if name == "" && s.has(membersFile) {
		name = membersFile
	}
	if name != "" {
		return &guard.Missing{File: identityFile, What: "is missing, but " + name + " exists"}
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("generate node key: %w", err)
	}
	s.id, s.fresh = Identity{Key: key}, true
	if _, err := rand.Read(s.id.Node[:]); err != nil {
		return fmt.Errorf("generate node id: %w", err)
	}
	return nil
}

// save makes the identity durable.
func (s *identities) save() error {
	format := max(s.format, 1)
	if s.id.KeyRequired { // an older binary must exit, because it would not demand the key
		format = max(format, uint16(fsm.AccessControl))
	}
	return writeSealed(s.fs, identityFile, identityMagic, format, s.id.encode())
}

// requireKey records durably that the cluster requires its key.
func (s *identities) requireKey() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.id.KeyRequired = true
	return s.save()
}

// require makes binaries that do not support a State version refuse the identity file. The layout of
// the file stays the same. Binaries up to Version7 read format 1 only, so lower versions are not recorded.
func (s *identities) require(v fsm.Version) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.format
	if v <= fsm.Version7 || uint16(v) <= before {
		return nil
	}
	s.format = uint16(v)
	err := s.save()
	if err != nil {
		s.format = before
	}
	return err
}

func (i *Identity) encode() []byte {
	w := wire.Writer{}
	w.Buf = append(w.Buf, i.Cluster[:]...)
	w.Buf = append(w.Buf, i.Genesis[:]...)
	w.Byte(i.Incarnation)
	w.Node(i.Node)
	w.Bytes(i.Key.Seed())
	w.Uint(uint64(i.Boot) | witnessed)
	w.Bool(i.Admitted)
	w.Node(i.Promised)
	if i.KeyRequired {
		w.Bool(true)
	}
	return w.Buf
}

func (i *Identity) decode(b []byte) error {
	r := wire.Reader{Rest: b}
	copy(i.Cluster[:], r.Take(16))
	copy(i.Genesis[:], r.Take(16))
	i.Incarnation = r.Byte()
	i.Node = r.Node()
	seed := r.Bytes()
	boot := r.Uint()
	i.Boot, i.Alone = uint32(boot), boot < witnessed
	i.Admitted = r.Byte() == 1
	i.Promised = r.Node()
	i.KeyRequired = len(r.Rest) > 0 && r.Byte() == 1
	if r.Err != nil || len(r.Rest) != 0 || len(seed) != ed25519.SeedSize {
		return &guard.Damaged{File: identityFile, Offset: -1, What: "its fields are inconsistent"}
	}
	i.Key = ed25519.NewKeyFromSeed(seed)
	return nil
}

func (s *identities) saveMembers(ms []Member) error {
	w := wire.Writer{}
	w.Uint(uint64(len(ms)))
	for _, m := range ms {
		w.Node(m.ID)
		w.Buf = append(w.Buf, m.Key[:]...)
		w.Text(m.PeerAddr)
		w.Text(m.ClientAddr)
	}
	return writeSealed(s.fs, membersFile, membersMagic, membersVersion, w.Buf)
}

// loadMembers reads the members, which each member of a cluster knows.
func (s *identities) loadMembers() ([]Member, error) {
	body, err := readSealed(s.fs, membersFile, membersMagic, membersVersion)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &guard.Missing{File: membersFile, What: "is missing (you can copy it from another node of the cluster)"}
	}
	if err != nil {
		return nil, err
	}
	r := wire.Reader{Rest: body}
	ms := make([]Member, 0, r.Count())
	for range cap(ms) {
		m := Member{ID: r.Node()}
		copy(m.Key[:], r.Take(len(m.Key)))
		m.PeerAddr, m.ClientAddr = r.Text(), r.Text()
		ms = append(ms, m)
	}
	if r.Err != nil || len(r.Rest) != 0 {
		return nil, &guard.Damaged{File: membersFile, Offset: -1, What: "its fields are inconsistent"}
	}
	if !slices.ContainsFunc(ms, func(m Member) bool { return m.ID == s.id.Node }) {
		return nil, &guard.Foreign{File: membersFile, What: "this node is not listed in it"}
	}
	return ms, nil
}

// seal puts a body between magic, version and checksum.
func seal(magic string, version uint16, body []byte) []byte {
	b := binary.BigEndian.AppendUint16([]byte(magic), version)
	b = append(b, body...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// writeSealed replaces a small file.
func writeSealed(fsys disk.FS, name, magic string, version uint16, body []byte) error {
	if err := disk.Replace(fsys, name, seal(magic, version, body)); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// readSealed reads what writeSealed wrote. The error is a *guard.Newer, a
// *guard.Damaged or that of the file system.
func readSealed(fsys disk.FS, name, magic string, known uint16) ([]byte, error) {
	body, _, err := readSealedVersion(fsys, name, magic, known)
	return body, err
}

// readSealedVersion is readSealed that also returns the version in the file's header.
func readSealedVersion(fsys disk.FS, name, magic string, known uint16) (body []byte, version uint16, err error) {
	b, err := disk.ReadFile(fsys, name)
	if err != nil {
		return nil, 0, fmt.Errorf("read %s: %w", name, err)
	}
	if body, err = unseal(name, magic, known, b); err != nil {
		return nil, 0, err
	}
	return body, binary.BigEndian.Uint16(b[len(magic):]), nil
}

// unseal gives the body of what seal made. The name is for errors.
func unseal(name, magic string, known uint16, b []byte) ([]byte, error) {
	head := len(magic) + 2
	if len(b) < head+4 || string(b[:len(magic)]) != magic {
		return nil, &guard.Damaged{File: name, Offset: 0, What: "it has an invalid header"}
	}
	if v := binary.BigEndian.Uint16(b[len(magic):]); v > known {
		return nil, &guard.Newer{File: name, Version: v, Known: known}
	}
	body := b[:len(b)-4]
	if binary.BigEndian.Uint32(b[len(b)-4:]) != crc32.Checksum(body, castagnoli) {
		return nil, &guard.Damaged{File: name, Offset: -1, What: "its checksum is wrong"}
	}
	return body[head:], nil
}
