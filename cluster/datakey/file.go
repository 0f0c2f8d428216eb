package datakey

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/keyring"
)

// File is the name of the key file at the top of a data directory.
const File = "datakeys"

// The key file is a magic, a version, a keyring envelope and a CRC of all three. The envelope holds the id
// and the secret of each key. The CRC needs no key, so it distinguishes damage from a wrong cluster key.
const (
	fileMagic   = "PAWLDK01"
	fileVersion = 1
	headerBytes = len(fileMagic) + 2
	entryBytes  = idBytes + secretBytes
	purpose     = "data keys"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Load reads the key file of a data directory, and changes nothing. It returns nil if there is neither a key
// file nor a cluster key. The error wraps a *keyring.MissingKeyError if the source lacks the cluster key of
// the file. A failed write later stops the node through g, which may be nil.
func Load(fsys disk.FS, source *keyring.Source, g *guard.Guard) (*Keys, error) {
	var keys []*Key
	switch data, err := disk.ReadFile(fsys, File); {
	case errors.Is(err, fs.ErrNotExist) && source == nil:
		return nil, nil
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", File, err)
	default:
		if keys, err = decodeFile(data, source.Ring()); err != nil {
			return nil, err
		}
	}
	k := &Keys{fsys: fsys, source: source, guard: g}
	k.all.Store(&keys)
	return k, nil
}

func encodeFile(keys []*Key, ring *keyring.Ring) []byte {
	var entries []byte
	for _, k := range keys {
		entries = append(binary.BigEndian.AppendUint32(entries, uint32(k.id)), k.secret[:]...)
	}
	b := binary.BigEndian.AppendUint16([]byte(fileMagic), fileVersion)
	b = append(b, ring.Encrypt(purpose, entries, b)...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeFile returns the keys of a key file. The ring may be nil.
func decodeFile(data []byte, ring *keyring.Ring) ([]*Key, error) {
	damaged := func(what string) error { return &guard.Damaged{File: File, Offset: -1, What: what} }
	end := len(data) - crc32.Size
	if end < headerBytes+len(keyring.ID{}) || string(data[:len(fileMagic)]) != fileMagic {
		return nil, damaged("it has an invalid header")
	}
	if binary.BigEndian.Uint32(data[end:]) != crc32.Checksum(data[:end], castagnoli) {
		return nil, damaged("its checksum is wrong")
	}
	if v := binary.BigEndian.Uint16(data[len(fileMagic):]); v > fileVersion {
		return nil, &guard.Newer{File: File, Version: v, Known: fileVersion}
	}
	header, envelope := data[:headerBytes], data[headerBytes:end]
	id, _ := keyring.KeyOf(envelope)
	if ring == nil {
		return nil, &clusterKeyError{needed: id}
	}
	entries, err := ring.Decrypt(purpose, envelope, header)
	if errors.As(err, new(*keyring.MissingKeyError)) {
		return nil, &clusterKeyError{needed: id, configured: ring.IDs()}
	}
	if err != nil || len(entries)%entryBytes != 0 {
		return nil, damaged("its contents fail authentication")
	}
	var keys []*Key
	for ; len(entries) > 0; entries = entries[entryBytes:] {
		keys = append(keys, newKey(ID(binary.BigEndian.Uint32(entries)), [secretBytes]byte(entries[idBytes:])))
	}
	return keys, nil
}

// clusterKeyError reports an intact key file whose cluster key is not configured.
type clusterKeyError struct {
	needed     keyring.ID
	configured []keyring.ID
}

func (e *clusterKeyError) Error() string {
	problem := fmt.Sprintf("the configured keys are %v: add that key to %s", e.configured, keyring.RingFile)
	if len(e.configured) == 0 {
		problem = "no cluster key is configured: pass the key directory with --keys DIR, or set PAWL_CLUSTER_KEY or cluster_key_command"
	}
	return fmt.Sprintf("the data directory is encrypted with cluster key %s, but %s. Nothing was changed", e.needed, problem)
}

func (e *clusterKeyError) Unwrap() error { return &keyring.MissingKeyError{ID: e.needed} }
