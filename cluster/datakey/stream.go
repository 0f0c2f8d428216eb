package datakey

import (
	"encoding/binary"
	"errors"
	"io"
)

// A stream is a sequence of envelopes whose positions are their numbers. Each holds chunkBytes of
// plaintext, except for the last, which holds less. A truncated stream therefore fails authentication.
const chunkBytes = 64 << 10

// Writer encrypts a stream. The stream is complete only after Close.
type Writer struct {
	key       *Key
	to        io.Writer
	number    uint64
	plaintext []byte
	envelope  []byte
}

// NewWriter returns a Writer that writes to w.
func (k *Key) NewWriter(w io.Writer) *Writer { return &Writer{key: k, to: w} }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		part := p[n:min(len(p), n+chunkBytes-len(w.plaintext))]
		w.plaintext, n = append(w.plaintext, part...), n+len(part)
		if len(w.plaintext) == chunkBytes {
			err = w.flush()
		}
	}
	return n, err
}

// Close writes the last envelope. It does not close the underlying writer.
func (w *Writer) Close() error { return w.flush() }

func (w *Writer) flush() error {
	w.envelope = w.key.Encrypt(w.envelope[:0], w.plaintext, binary.BigEndian.AppendUint64(nil, w.number))
	w.plaintext, w.number = w.plaintext[:0], w.number+1
	_, err := w.to.Write(w.envelope)
	return err
}

// NewReader returns the plaintext of a stream. Reading returns ErrDamaged if the stream is modified or
// truncated.
func (k *Key) NewReader(r io.Reader) io.Reader {
	return &reader{key: k, from: r, envelope: make([]byte, chunkBytes+Overhead)}
}

type reader struct {
	key                 *Key
	from                io.Reader
	number              uint64
	envelope, plaintext []byte
	unread              []byte
	err                 error // returned once unread is empty
}

func (r *reader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.err = r.next()
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

func (r *reader) next() error {
	n, err := io.ReadFull(r.from, r.envelope)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	if r.plaintext, err = r.key.Decrypt(r.plaintext[:0], r.envelope[:n], binary.BigEndian.AppendUint64(nil, r.number)); err != nil {
		return err
	}
	r.unread, r.number = r.plaintext, r.number+1
	if n < len(r.envelope) {
		return io.EOF
	}
	return nil
}
