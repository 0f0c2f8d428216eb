package fsm

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CatchLost turns a panic with a Lost into an error. A View with an archived execution reads payloads on demand, and
// panics if no node can provide one. A goroutine that reads such a View must defer CatchLost or recover by itself.
func CatchLost(err *error) {
	switch v := recover().(type) {
	case nil:
	case Lost:
		*err = v.Err
	default:
		panic(v)
	}
}

// ReadSize returns the number of encoded bytes that Shelf.Lay holds in memory for an execution.
func ReadSize(k *Kept) int {
	n := len(k.Body)
	if k.Chunks > 0 {
		index, _ := indexOfKept(k) // Lay reports the error
		for _, g := range index.groups {
			n += int(g.rows)
		}
	}
	return n
}

// indexOfKept reads no chunk. For an execution without chunks, it sets only key and firstSerial.
func indexOfKept(k *Kept) (index chunkIndex, err error) {
	if k.Chunks > 0 {
		f := store.Read(k.Body)
		index.fields(&f)
		return index, f.End()
	}
	r, err := decodeKept(k)
	if err != nil {
		return index, err
	}
	if r.exec != nil {
		index.key = r.exec.indexedKey()
	}
	if len(r.tasks) > 0 {
		index.firstSerial = r.tasks[0].id.Serial
	}
	return index, nil
}

// decodeKept decodes an archived execution, or a part of one.
func decodeKept(k *Kept) (r *remains, err error) {
	if r = new(remains); k.Chunks > 0 {
		err = r.decodeChunks(k)
	} else {
		f := store.Read(k.Body)
		r.fields(&f)
		err = f.End()
	}
	if err != nil {
		return nil, err
	}
	for i, t := range r.tasks {
		if t.id.Exec != k.Exec || i > 0 && t.id.Serial <= r.tasks[i-1].id.Serial {
			return nil, ErrCorrupt
		}
	}
	if r.exec != nil && r.exec.id != k.Exec {
		return nil, ErrCorrupt
	}
	return r, nil
}

// decodeChunks decodes the rows of all groups. Their larger payloads are read on demand, like spilled ones.
func (r *remains) decodeChunks(k *Kept) error {
	index, err := indexOfKept(k)
	if err != nil {
		return err
	}
	r.queues = index.queues
	chunk := 0
	for _, g := range index.groups {
		rows, err := readChunks(k, chunk, 0, int(g.rows))
		if err != nil {
			return err
		}
		var refs []payloadRef
		before, f := *r, store.Read(rows)
		if rowGroupFields(&f, r, &refs); f.End() != nil {
			return f.End()
		}
		chunk += chunksFor(g.rows)
		slots, offset := r.payloads(&before), 0
		for _, ref := range refs {
			if int(ref.slot) >= len(slots) {
				return ErrCorrupt
			}
			*slots[ref.slot] = ref.lazy(k, chunk, offset)
			offset += int(ref.size)
		}
		chunk += chunksFor(g.payloads)
	}
	return nil
}

// lazy returns the payload at an offset of the byte string that starts with a chunk.
func (p payloadRef) lazy(k *Kept, first, offset int) Data {
	return Data{kind: dataRaw, of: p.size, sum: p.sum, file: func() []byte {
		b, err := readChunks(k, first, offset, int(p.size))
		if err == nil && store.HashPayload(b) != p.sum {
			err = ErrCorrupt
		}
		if err != nil {
			panic(Lost{Err: err})
		}
		return b
	}}
}

// readChunks returns a copy of a range of the byte string that starts with a chunk.
func readChunks(k *Kept, first, offset, size int) ([]byte, error) {
	if first+(offset+size-1)/types.ChunkBytes >= k.Chunks {
		return nil, ErrCorrupt
	}
	b := make([]byte, 0, size)
	for len(b) < size {
		at := offset + len(b)
		chunk, err := k.ReadChunk(nil, first+at/types.ChunkBytes)
		if err != nil {
			return nil, err
		}
		if at %= types.ChunkBytes; at >= len(chunk) {
			return nil, ErrCorrupt
		}
		b = append(b, chunk[at:min(len(chunk), at+size-len(b))]...)
	}
	return b, nil
}
