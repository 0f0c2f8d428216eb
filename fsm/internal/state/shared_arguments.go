package state

import (
	"encoding/binary"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// FullInput returns a shared input of an execution as an ordinary payload, and any other payload unchanged.
func (s *State) FullInput(id types.ExecID, d Data) Data {
	if d.Kind != DataShared {
		return d
	}
	return Data{Kind: DataRaw, Sum: d.Sum, Raw: s.argumentsOf(id).MustRead(nil, d)}
}

// FullOutput returns the output of a task, including a stack trace that it shares with other attempts.
func (s *State) FullOutput(t *Task) Data {
	if !t.Retried || t.Progress().Stack.Kind == DataNone {
		return t.Output
	}
	output := t.Output.Bytes()
	if object, ok := expr.Get(output, "error"); ok {
		return RawData(expr.SetKey(output, "error", s.withStack(t, object)))
	}
	return t.Output
}

// FullStallError returns the stall error of an open attempt, including a shared stack trace, or nil.
func (s *State) FullStallError(t *Task) []byte {
	p := t.Progress()
	if p.StallError.Kind == DataNone || p.Stack.Kind == DataNone {
		return p.StallError.Given()
	}
	return s.withStack(t, p.StallError.Given())
}

func (s *State) withStack(t *Task, object []byte) []byte {
	return expr.SetKey(object, "stack", s.FullInput(t.ID.Exec, t.Progress().Stack).Given())
}

const (
	// FirstArgumentPage is above the cursor of every chunk.
	FirstArgumentPage = 1 << 62
	// ArgumentPageBytes is the size of every argument page of an execution but the last.
	ArgumentPageBytes = 16 << 10
	// maxCachedPages limits an ArgumentReader to 16 MiB.
	maxCachedPages = 1024
	// hashBytes is the size of the hash that precedes the encoded ranges of a shared input.
	hashBytes = 8
)

// ByteRange is a part of the shared arguments of an execution.
type ByteRange struct{ Offset, Size uint64 }

// Ranges iterates over the ranges of a shared input. It stops at invalid bytes.
func (d Data) Ranges(yield func(ByteRange) bool) {
	for b, end := d.Raw[hashBytes:], uint64(0); len(b) > 0; {
		gap, n := binary.Varint(b)
		size, m := binary.Uvarint(b[max(n, 0):])
		if n <= 0 || m <= 0 || size > command.MaxPayload || !yield(ByteRange{end + uint64(gap), size}) {
			return
		}
		b, end = b[n+m:], end+uint64(gap)+size
	}
}

// readRanges decodes the second value in the field of a shared input.
func (d *Data) readRanges(f *store.Codec, tag int) {
	if f.Bytes(tag, &d.Raw); len(d.Raw) <= hashBytes || d.Of > command.MaxPayload {
		f.Fail(command.ErrCorrupt)
		return
	}
	d.Sum = binary.BigEndian.Uint64(d.Raw)
}

// ArgumentPageKey returns the key of the page that contains an offset of an execution's shared arguments.
func ArgumentPageKey(id types.ExecID, offset uint64) PageKey {
	return PageKey{Exec: id, Cursor: FirstArgumentPage + offset/ArgumentPageBytes}
}

// ArgumentReader assembles the shared inputs of one execution. It caches pages, because they may be on disk.
type ArgumentReader struct {
	Exec  types.ExecID
	Load  func(PageKey) (*StreamPage, bool)
	cache map[uint64][]byte
}

func (s *State) argumentsOf(id types.ExecID) *ArgumentReader {
	return &ArgumentReader{Exec: id, Load: s.Pages.Get}
}

// read assembles an input in buffer, and reports whether it has the recorded size and hash.
func (x *ArgumentReader) read(buffer []byte, d Data) ([]byte, bool) {
	b := slices.Grow(buffer[:0], int(d.Of))
	for r := range d.Ranges {
		for r.Size > 0 {
			page, from := x.page(r.Offset), r.Offset%ArgumentPageBytes
			if from >= uint64(len(page)) || len(b) > int(d.Of) {
				return nil, false
			}
			n := min(r.Size, uint64(len(page))-from)
			b, r = append(b, page[from:from+n]...), ByteRange{r.Offset + n, r.Size - n}
		}
	}
	return b, len(b) == int(d.Of) && store.HashPayload(b) == d.Sum
}

// MustRead assembles a shared input in buffer. It panics if the result differs from the recorded size or hash.
func (x *ArgumentReader) MustRead(buffer []byte, d Data) []byte {
	b, ok := x.read(buffer, d)
	if !ok {
		panic("fsm: a shared input does not match its hash")
	}
	return b
}

// page returns the page that contains an offset, or nil.
func (x *ArgumentReader) page(offset uint64) []byte {
	k := ArgumentPageKey(x.Exec, offset)
	if b, ok := x.cache[k.Cursor]; ok {
		return b
	}
	if x.cache == nil || len(x.cache) == maxCachedPages {
		x.cache = map[uint64][]byte{}
	}
	if p, ok := x.Load(k); ok {
		x.cache[k.Cursor] = p.Batches.Given()
	}
	return x.cache[k.Cursor]
}
