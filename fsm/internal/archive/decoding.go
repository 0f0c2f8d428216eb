package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// DecodeKept decodes an archived execution, or a part of one.
func DecodeKept(k *types.Kept) (r *state.Remains, err error) {
	if r = new(state.Remains); k.Chunks > 0 {
		err = decodeChunks(r, k)
	} else {
		f := store.Read(k.Body)
		RemainsFields(r, &f)
		err = f.End()
	}
	if err != nil {
		return nil, err
	}
	for i, t := range r.Tasks {
		if t.ID.Exec != k.Exec || i > 0 && t.ID.Serial <= r.Tasks[i-1].ID.Serial {
			return nil, command.ErrCorrupt
		}
	}
	if r.Execution != nil && r.Execution.ID != k.Exec {
		return nil, command.ErrCorrupt
	}
	return r, nil
}

// decodeChunks decodes the rows of all groups. Their larger payloads are read on demand, like spilled ones.
func decodeChunks(r *state.Remains, k *types.Kept) error {
	index, err := IndexOfKept(k)
	if err != nil {
		return err
	}
	r.Queues = index.queues
	chunk := 0
	for _, g := range index.groups {
		rows, err := readChunks(k, chunk, 0, int(g.rows))
		if err != nil {
			return err
		}
		var refs []PayloadRef
		before, f := *r, store.Read(rows)
		if rowGroupFields(&f, r, &refs); f.End() != nil {
			return f.End()
		}
		chunk += chunksFor(g.rows)
		slots, offset := payloads(r, &before), 0
		for _, ref := range refs {
			if int(ref.slot) >= len(slots) {
				return command.ErrCorrupt
			}
			*slots[ref.slot] = ref.lazy(k, chunk, offset)
			offset += int(ref.size)
		}
		chunk += chunksFor(g.payloads)
	}
	return nil
}

// lazy returns the payload at an offset of the byte string that starts with a chunk.
func (p PayloadRef) lazy(k *types.Kept, first, offset int) state.Data {
	return state.Data{Kind: state.DataRaw, Of: p.size, Sum: p.sum, File: func() []byte {
		b, err := readChunks(k, first, offset, int(p.size))
		if err == nil && store.HashPayload(b) != p.sum {
			err = command.ErrCorrupt
		}
		if err != nil {
			panic(store.Lost{Err: err})
		}
		return b
	}}
}

// readChunks returns a copy of a range of the byte string that starts with a chunk.
func readChunks(k *types.Kept, first, offset, size int) ([]byte, error) {
	if first+(offset+size-1)/types.ChunkBytes >= k.Chunks {
		return nil, command.ErrCorrupt
	}
	b := make([]byte, 0, size)
	for len(b) < size {
		at := offset + len(b)
		chunk, err := k.ReadChunk(nil, first+at/types.ChunkBytes)
		if err != nil {
			return nil, err
		}
		if at %= types.ChunkBytes; at >= len(chunk) {
			return nil, command.ErrCorrupt
		}
		b = append(b, chunk[at:min(len(chunk), at+size-len(b))]...)
	}
	return b, nil
}

// IndexOfKept returns the index of an archived execution, and reads no chunk. For an execution without chunks, it sets
// only Key, KeyWasQuoted and firstSerial.
func IndexOfKept(k *types.Kept) (index ChunkIndex, err error) {
	if k.Chunks > 0 {
		f := store.Read(k.Body)
		index.Fields(&f)
		return index, f.End()
	}
	r, err := DecodeKept(k)
	if err != nil {
		return index, err
	}
	if r.Execution != nil {
		index.Key, index.KeyWasQuoted = r.Execution.IndexedKey(), r.Execution.Linked().KeyWasQuoted
	}
	if len(r.Tasks) > 0 {
		index.firstSerial = r.Tasks[0].ID.Serial
	}
	return index, nil
}

// ReadSize returns the number of encoded bytes that view.Shelf.Lay holds in memory for an execution.
func ReadSize(k *types.Kept) int {
	n := len(k.Body)
	if k.Chunks > 0 {
		index, _ := IndexOfKept(k) // Lay reports the error
		for _, g := range index.groups {
			n += int(g.rows)
		}
	}
	return n
}

// HasKey reports whether an archived execution was started with an idempotency key.
func HasKey(k *types.Kept, definition, key string) bool {
	index, err := IndexOfKept(k)
	return err == nil && index.Key == key && k.PlainDefinition() == definition
}

// MayHaveRestarted reports whether Kept.Created of an archived execution may be later than the time at
// which it got its id.
func MayHaveRestarted(k *types.Kept) bool {
	index, err := IndexOfKept(k)
	return err != nil || index.firstSerial != 1
}

// CatchLost turns a panic with a Lost into an error. A View with an archived execution reads payloads on demand, and
// panics if no node can provide one. A goroutine that reads such a View must defer CatchLost or recover by itself.
func CatchLost(err *error) { HandlePanic(recover(), err) }

// HandlePanic is CatchLost for a caller that has called recover itself.
func HandlePanic(recovered any, err *error) {
	switch v := recovered.(type) {
	case nil:
	case store.Lost:
		*err = v.Err
	default:
		panic(v)
	}
}
