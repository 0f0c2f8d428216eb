package snap

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/guard"
)

// position returns the associated data of an encrypted chunk.
func (h *header) position(chunk uint32) []byte {
	le := binary.LittleEndian
	return le.AppendUint32(le.AppendUint64(le.AppendUint64(nil, h.term), h.index), chunk)
}

// decrypt returns the plaintext of the next chunk, whose checksum matched.
func (r *reader) decrypt(envelope []byte) (_ []byte, err error) {
	if r.plaintext, err = r.key.Decrypt(r.plaintext[:0], envelope, r.header.position(r.chunks)); err != nil {
		return nil, r.damaged(err.Error())
	}
	return r.plaintext, nil
}

// readKeyIDs reads the data key of each file from its header.
func (s *Store) readKeyIDs() error {
	for _, f := range s.files {
		r, err := s.openReader(f.id()+suffix, sha256.New())
		if err == nil {
			err = r.Close()
		}
		// An unusable file is reported when it is needed.
		if err != nil && !errors.As(err, new(*guard.Damaged)) && !errors.As(err, new(*guard.Missing)) && !errors.As(err, new(*guard.Newer)) {
			return err
		}
		f.key = r.header.key
	}
	return nil
}

// KeysInUse returns the data keys of all snapshots, including those that are being written.
func (s *Store) KeysInUse() (ids []datakey.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		ids = append(ids, f.key)
	}
	for k := range s.sinks {
		ids = append(ids, k.header.key)
	}
	return ids
}

// UnencryptedBytes returns the size of the snapshot files that are not encrypted.
func (s *Store) UnencryptedBytes() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		if f.key == 0 {
			n += f.size
		}
	}
	return n
}

// addSink selects the data key of a new sink, and keeps the key in use until removeSink.
func (s *Store) addSink(k *Sink) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k.key, err = s.opts.Keys.Current(); k.key != nil {
		k.header.key, s.sinks[k] = k.key.ID(), struct{}{}
	}
	return err
}

func (s *Store) removeSink(k *Sink) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sinks, k)
}
