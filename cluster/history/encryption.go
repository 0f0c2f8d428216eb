package history

import (
	"encoding/binary"
	"slices"
	"sync"

	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/guard"
)

// keyRows is the bucket that marks a file as encrypted. It lists the data keys of the file with a checksum
// each, so that Open detects a missing key before it can mistake a row for a damaged one.
var keyRows = []byte("keys")

// fileKeys is the encryption state of a file. A file is either encrypted or not, from its creation on.
type fileKeys struct {
	keys      *datakey.Keys // of the store; nil if it does not encrypt
	encrypted bool

	keyMu  sync.Mutex
	keyIDs []datakey.ID
}

// needsEncryption reports whether a file was created before the store had keys. It receives no new blocks.
func (f *fileKeys) needsEncryption() bool { return f.keys != nil && !f.encrypted }

func (f *fileKeys) usedKeys() []datakey.ID {
	f.keyMu.Lock()
	defer f.keyMu.Unlock()
	return slices.Clone(f.keyIDs)
}

// needsRewrite reports whether a file holds plaintext or depends on a surplus key.
func (f *fileKeys) needsRewrite() bool {
	return f.needsEncryption() || slices.ContainsFunc(f.usedKeys(), f.keys.Surplus)
}

// loadKeys reads the list of data keys. The error is a *guard.Missing if the store lacks one of them.
func (f *file) loadKeys(tx *bbolt.Tx) error {
	rows := tx.Bucket(keyRows)
	if f.encrypted = rows != nil; !f.encrypted {
		return nil
	}
	if f.keys == nil {
		return &guard.Missing{File: datakey.File, What: "is missing, but the history is encrypted"}
	}
	return rows.ForEach(func(k, _ []byte) error {
		b, ok := stripChecksum(k, 0)
		if !ok || len(b) != 4 {
			return f.damaged("its list of data keys cannot be read")
		}
		id := datakey.ID(binary.BigEndian.Uint32(b))
		f.keyIDs = append(f.keyIDs, id)
		_, err := f.keys.Find(id)
		return err
	})
}

// currentKey returns the key for new rows, and adds it to the list of the file.
func (f *file) currentKey(tx *bbolt.Tx) (*datakey.Key, error) {
	f.keyMu.Lock()
	defer f.keyMu.Unlock()
	key, err := f.keys.Current()
	if err != nil {
		return nil, err
	}
	if !slices.Contains(f.keyIDs, key.ID()) {
		f.keyIDs = append(f.keyIDs, key.ID())
	}
	rows, k := tx.Bucket(keyRows), appendChecksum(binary.BigEndian.AppendUint32(nil, uint32(key.ID())), 0)
	if rows.Get(k) == nil {
		err = rows.Put(k, []byte{1})
	}
	return key, err
}

// rowPosition returns the associated data of a row.
func rowPosition(bucket, rowKey []byte) []byte { return slices.Concat(rowKey, bucket) }

// putRow writes one row of a block, encrypted if the file is.
func (f *file) putRow(tx *bbolt.Tx, bucket []byte, from uint64, value []byte) error {
	return f.put(tx, bucket, key(from), value)
}

func (f *file) put(tx *bbolt.Tx, bucket, rowKey, value []byte) error {
	if f.encrypted {
		k, err := f.currentKey(tx)
		if err != nil {
			return err
		}
		value = k.Encrypt(nil, value, rowPosition(bucket, rowKey))
	}
	return tx.Bucket(bucket).Put(rowKey, value)
}

// plaintext returns a stored row as it was passed to putRow. Any error means that the row is damaged,
// because Open has found all keys of the file.
func (f *file) plaintext(bucket []byte, from uint64, stored []byte) ([]byte, error) {
	return f.decrypt(bucket, key(from), stored)
}

func (f *file) decrypt(bucket, rowKey, stored []byte) ([]byte, error) {
	if !f.encrypted {
		return stored, nil
	}
	k, err := f.keys.Find(datakey.IDOf(stored))
	if err != nil {
		return nil, datakey.ErrDamaged
	}
	return k.Decrypt(nil, stored, rowPosition(bucket, rowKey))
}

// termFilter returns the membership test of a stored term filter that has been verified. In an encrypted
// file, each test decrypts only the line of its term.
func (f *file) termFilter(stored []byte) func(term uint64) bool {
	if !f.encrypted {
		return filter(stored[:max(len(stored), sumBytes)-sumBytes]).has
	}
	size := len(stored) - datakey.Overhead - sumBytes
	k, err := f.keys.Find(datakey.IDOf(stored))
	if err != nil || size < filterLine {
		return filter(nil).has
	}
	line := make(filter, filterLine)
	return func(term uint64) bool {
		k.DecryptAt(line, stored, lineOffset(term, size))
		return line.has(term)
	}
}

// KeysInUse returns the data keys of all files. Files that are not counted cannot reappear after a crash.
func (s *Store) KeysInUse() (ids []datakey.ID, err error) {
	s.upkeep.Lock() // a replacement file is not in the list while it is being written
	defer s.upkeep.Unlock()
	s.mu.Lock()
	files := s.files
	s.mu.Unlock()
	for _, f := range files {
		ids = append(ids, f.usedKeys()...)
	}
	if s.direct != nil {
		err = s.direct.Sync()
	}
	return ids, err
}

// UnencryptedBytes returns the disk space of the files that are not encrypted.
func (s *Store) UnencryptedBytes() (n int64) {
	s.mu.Lock()
	files := s.files
	s.mu.Unlock()
	for _, f := range files {
		if !f.encrypted {
			n += f.used()
		}
	}
	return n
}
