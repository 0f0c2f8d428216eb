package history

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/zeebo/xxh3"
	"go.etcd.io/bbolt"

	"github.com/pawlhq/pawl/fsm/types"
)

// chunkStep is the approximate number of bytes of chunks in one transaction, which bbolt holds in memory.
const chunkStep = 2 << 20

// chunkRows is the bucket of chunks. It is created with its first row.
var chunkRows = []byte("chunks")

// ErrNoChunk means that a store does not have a chunk, for example because its execution was erased.
var ErrNoChunk = errors.New("a chunk of an archived execution is not on this node")

// ChunkID identifies one chunk of an archived execution. The order of its fields is a wire format.
type ChunkID struct {
	Exec types.ExecID
	Left uint64 // Kept.Left
	Sum  uint64 // Kept.ChunkSum, because different binaries may encode an execution differently
	N    int
}

// ChunkSource returns a compressed chunk with its checksum. The caller owns the result.
type ChunkSource func(ChunkID) ([]byte, error)

// ChunkOf returns the id of a chunk of an execution.
func ChunkOf(k *types.Kept, n int) ChunkID { return ChunkID{k.Exec, k.Left, k.ChunkSum, n} }

// Decode verifies and decompresses a chunk from a ChunkSource.
func (id ChunkID) Decode(stored []byte) ([]byte, error) {
	if err := id.verify(stored); err != nil {
		return nil, err
	}
	return s2.Decode(nil, stored[:len(stored)-sumBytes])
}

func (id ChunkID) verify(stored []byte) error {
	b, ok := stripChecksum(stored, xxh3.Hash(id.key()))
	if size, err := s2.DecodedLen(b); !ok || err != nil || size > types.ChunkBytes {
		return fmt.Errorf("%w: chunk %d of execution %s has a wrong checksum or size", ErrPart, id.N, id.Exec)
	}
	return nil
}

func (id ChunkID) key() []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(appendID(key(id.Left), id.Exec), id.Sum), uint32(id.N))
}

// chunkSet describes the chunks of one execution.
type chunkSet struct {
	first  ChunkID
	number int
	bytes  int // compressed
}

type chunkSets []chunkSet

func chunkSetsOf(records ...record) (sets chunkSets) {
	for i := range records {
		if r := &records[i]; r.Chunks > 0 {
			sets = append(sets, chunkSet{ChunkOf(&r.Kept, 0), r.Chunks, r.chunkBytes})
		}
	}
	return sets
}

func (sets chunkSets) bytes() (n int) {
	for _, set := range sets {
		n += set.bytes
	}
	return n
}

func (sets chunkSets) ids() iter.Seq[ChunkID] {
	return func(yield func(ChunkID) bool) {
		for _, set := range sets {
			for id := set.first; id.N < set.number; id.N++ {
				if !yield(id) {
					return
				}
			}
		}
	}
}

// measureChunks sets the checksum and the compressed size of the chunks of an execution that is in memory.
func (r *record) measureChunks() {
	var b blockBuffers
	for n := range r.Chunks {
		b.plain, _ = r.ReadChunk(b.plain, n) // the writer reports an error when it reads the chunk again
		b.small = s2.Encode(b.small[:cap(b.small)], b.plain)
		r.ChunkSum = xxh3.HashSeed(b.plain, r.ChunkSum)
		r.chunkBytes += len(b.small) + sumBytes
	}
}

// encodeChunk is the ChunkSource of an execution that is in memory.
func (r *record) encodeChunk(id ChunkID) (_ []byte, err error) {
	b := bufferPool.Get().(*blockBuffers)
	defer bufferPool.Put(b)
	if b.plain, err = r.ReadChunk(b.plain, id.N); err != nil {
		return nil, err
	}
	b.small = s2.Encode(b.small[:cap(b.small)], b.plain)
	return appendChecksum(append(make([]byte, 0, len(b.small)+sumBytes), b.small...), xxh3.Hash(id.key())), nil
}

// Chunk is the ChunkSource of the store. It fails with ErrNoChunk or a *HoleError if the store lacks the chunk. A
// damaged chunk turns its block into a hole.
func (s *Store) Chunk(id ChunkID) ([]byte, error) {
	for _, from := range s.sources(Range{id.Left - 1, id.Left}) {
		records, err := s.recordsOf(from)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			switch {
			case ChunkOf(&r.Kept, id.N) != id || id.N < 0 || id.N >= r.Chunks:
			case from.block == nil:
				return r.encodeChunk(id)
			default:
				return s.chunksOf(from.block)(id)
			}
		}
	}
	return nil, ErrNoChunk
}

// chunksOf returns the source of the chunks that a block lists.
func (s *Store) chunksOf(b *block) ChunkSource {
	return func(id ChunkID) (chunk []byte, err error) {
		err = s.readStored(b, chunkRows, id.key(), func(f *file, stored []byte) (err error) {
			if chunk, err = f.decrypt(chunkRows, id.key(), stored); err != nil {
				return err
			}
			if !f.encrypted {
				chunk = slices.Clone(chunk) // the mapping is valid only within the transaction
			}
			return id.verify(chunk)
		})
		if err == nil && chunk == nil {
			err = ErrNoChunk
		}
		return chunk, err
	}
}

// putChunks copies chunks to a file in small transactions, and calls committed after each. No reader finds them
// until row.put writes their block. Until then, a row among the damaged ones marks each execution, so that Erase
// removes the chunks that a crash leaves behind.
func (f *file) putChunks(sets chunkSets, source ChunkSource, committed func() error) error {
	for _, set := range sets {
		for id := set.first; id.N < set.number; {
			var keys, values [][]byte
			for size := 0; size < chunkStep && id.N < set.number; id.N++ {
				chunk, err := source(id)
				if err == nil {
					err = id.verify(chunk)
				}
				if err != nil {
					return err
				}
				keys, values, size = append(keys, id.key()), append(values, chunk), size+len(chunk)
			}
			err := f.update(func(tx *bbolt.Tx) error {
				_, err := tx.CreateBucketIfNotExists(chunkRows)
				for i := 0; i < len(keys) && err == nil; i++ {
					err = f.put(tx, chunkRows, keys[i], values[i])
				}
				return errors.Join(err, tx.Bucket(damagedRows).Put(set.first.key(), nil))
			})
			if err == nil {
				f.releasePages()
				err = committed()
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
