package wal

import (
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/cluster/datakey"
	"github.com/pawlhq/pawl/cluster/guard"
)

// positionOf returns the associated data of a record: the fields of its header without the two
// checksums, which are computed after the encryption.
func positionOf(header []byte) []byte {
	position := slices.Clone(header[8:recordHeader])
	clear(position[52-8 : 56-8])
	return position
}

// appendEncrypted appends the encrypted payload to a buffer that ends with the record's header.
func (r *record) appendEncrypted(buf []byte) []byte {
	plaintext := r.data
	if len(r.ext) > 0 {
		plaintext = slices.Concat(r.data, r.ext)
	}
	return r.key.Encrypt(buf, plaintext, buf[len(buf)-recordHeader+8:]) // the checksums are still zero
}

// decrypt returns the plaintext of a stored entry whose checksums match, appended to dst. A failure is
// never a torn write, because the checksums cover the ciphertext.
func (s *segment) decrypt(o *Options, dst, stored []byte, offset int64) ([]byte, error) {
	header, envelope := stored[:recordHeader], stored[recordHeader:]
	key, err := o.Keys.Find(datakey.IDOf(envelope))
	if err != nil {
		return nil, err
	}
	plaintext, err := key.Decrypt(dst, envelope, positionOf(header))
	if err != nil {
		return nil, s.damaged(o, offset, err.Error())
	}
	return plaintext, nil
}

// decrypt returns the plaintext of an intact entry in the scanner's buffer, and notes its key.
func (s *scanner) decrypt(seg *segment, data []byte, at int64, h header) (_ []byte, err error) {
	stored := data[at : at+recordHeader+int64(h.length)]
	if s.plaintext, err = seg.decrypt(&s.log.opts, s.plaintext[:0], stored, at); err == nil {
		seg.noteKey(datakey.IDOf(stored[recordHeader:]))
	}
	return s.plaintext, err
}

// checkEncrypted refuses to continue an encrypted segment without keys.
func (s *segment) checkEncrypted(o *Options) error {
	if s.encrypted && o.Keys == nil {
		return &guard.Missing{File: datakey.File, What: fmt.Sprintf("is missing, but %s is encrypted", o.path(s.name))}
	}
	return nil
}

func (s *segment) noteKey(id datakey.ID) {
	if n := len(s.keys); n == 0 || s.keys[n-1] != id {
		s.keys = append(s.keys, id)
	}
}

// needsEncryption reports whether a segment was written before the log had keys. Such a file is neither
// continued nor recycled, because it would keep its plaintext.
func (l *Log) needsEncryption(s *segment) bool { return l.opts.Keys != nil && !s.encrypted }

// startEncryption makes the next record begin an encrypted segment, and deletes the spares, which may hold
// plaintext from an earlier use.
func (l *Log) startEncryption() error {
	l.w.rotate = true
	return l.discardSpares()
}

// KeysInUse returns the data keys of all records in the segment files. It waits for a running append or delete.
func (l *Log) KeysInUse() (ids []datakey.ID) {
	l.wmu.Lock()
	l.mu.RLock()
	for _, s := range l.segments {
		ids = append(ids, s.keys...)
	}
	l.mu.RUnlock()
	l.wmu.Unlock()
	l.rmu.Lock() // a segment leaves the list before its file is removed
	defer l.rmu.Unlock()
	return ids
}

// unencryptedBytes returns the size of the segment files that may hold plaintext.
func unencryptedBytes(segments []*segment) (n int64) {
	for _, s := range segments {
		if !s.encrypted {
			n += s.size
		}
	}
	return n
}
