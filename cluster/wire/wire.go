// Package wire encodes the messages between nodes and the small files of a node. Frequent messages use
// Writer and Reader. Rare ones use MessagePack through Marshal and Unmarshal. Reader also decodes the
// stored history, so its encodings must not change.
package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/pawlhq/pawl/fsm/types"
)

// ErrMalformed is the error of a Reader that has met invalid input.
var ErrMalformed = errors.New("message is truncated or malformed")

// msgpack encodes structs as arrays, without field names. A new field must therefore be the last one.
var msgpack = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{}
	h.StructToArray = true
	h.WriteExt = true
	return h
}()

// Marshal returns the MessagePack encoding of v.
func Marshal(v any) ([]byte, error) {
	var b []byte
	if err := codec.NewEncoderBytes(&b, msgpack).Encode(v); err != nil {
		return nil, fmt.Errorf("encode %T: %w", v, err)
	}
	return b, nil
}

// Unmarshal decodes the result of Marshal into v.
func Unmarshal(b []byte, v any) error {
	if err := codec.NewDecoderBytes(b, msgpack).Decode(v); err != nil {
		return fmt.Errorf("decode %T: %w", v, err)
	}
	return nil
}

// Writer appends values to Buf.
type Writer struct{ Buf []byte }

// Uint appends an unsigned varint.
func (w *Writer) Uint(v uint64) { w.Buf = binary.AppendUvarint(w.Buf, v) }

// Int appends a signed varint.
func (w *Writer) Int(v int64) { w.Buf = binary.AppendVarint(w.Buf, v) }

// Byte appends one byte.
func (w *Writer) Byte(v byte) { w.Buf = append(w.Buf, v) }

// Bool appends the byte 0 or 1.
func (w *Writer) Bool(v bool) {
	if v {
		w.Byte(1)
	} else {
		w.Byte(0)
	}
}

// Fixed appends eight big-endian bytes.
func (w *Writer) Fixed(v uint64) { w.Buf = binary.BigEndian.AppendUint64(w.Buf, v) }

// Bytes appends a byte string after its length.
func (w *Writer) Bytes(v []byte) { w.Uint(uint64(len(v))); w.Buf = append(w.Buf, v...) }

// Text appends a string after its length.
func (w *Writer) Text(v string) { w.Uint(uint64(len(v))); w.Buf = append(w.Buf, v...) }

// Node appends a node id.
func (w *Writer) Node(n types.NodeID) { w.Buf = append(w.Buf, n[:]...) }

// Exec appends an execution id.
func (w *Writer) Exec(id types.ExecID) { w.Fixed(id.Hi); w.Fixed(id.Lo) }

// Task appends a task id.
func (w *Writer) Task(id types.TaskID) { w.Exec(id.Exec); w.Uint(uint64(id.Serial)) }

// WriteTexts appends a list of strings after its length.
func WriteTexts[T ~string](w *Writer, list []T) {
	w.Uint(uint64(len(list)))
	for _, s := range list {
		w.Text(string(s))
	}
}

// Reader consumes the values that a Writer has appended. After invalid input, Err is ErrMalformed and every
// method returns a zero value.
type Reader struct {
	Rest []byte
	Err  error
}

// Fail marks the input as invalid.
func (r *Reader) Fail() { r.Rest, r.Err = nil, ErrMalformed }

// Uint reads an unsigned varint.
func (r *Reader) Uint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Int reads a signed varint.
func (r *Reader) Int() int64 {
	v, n := binary.Varint(r.Rest)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Count reads the length of a list. It fails if fewer bytes remain, so the result is safe to allocate.
func (r *Reader) Count() int {
	n := r.Uint()
	if n > uint64(len(r.Rest)) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Take returns the next n bytes without copying them.
func (r *Reader) Take(n int) []byte {
	if n < 0 || n > len(r.Rest) {
		r.Fail()
		return nil
	}
	v := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return v
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if v := r.Take(1); v != nil {
		return v[0]
	}
	return 0
}

// Fixed reads eight big-endian bytes.
func (r *Reader) Fixed() uint64 {
	if v := r.Take(8); v != nil {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

// Bytes reads a byte string without copying it.
func (r *Reader) Bytes() []byte { return r.Take(r.Count()) }

// Text reads a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

// Node reads a node id.
func (r *Reader) Node() (n types.NodeID) { copy(n[:], r.Take(len(n))); return n }

// Exec reads an execution id.
func (r *Reader) Exec() types.ExecID { return types.ExecID{Hi: r.Fixed(), Lo: r.Fixed()} }

// Task reads a task id.
func (r *Reader) Task() types.TaskID { return types.TaskID{Exec: r.Exec(), Serial: uint32(r.Uint())} }

// ReadTexts reads a list of strings.
func ReadTexts[T ~string](r *Reader) []T {
	n := r.Count()
	if n == 0 {
		return nil
	}
	list := make([]T, 0, n)
	for range n {
		list = append(list, T(r.Text()))
	}
	return list
}
