package history

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm/types"
)

// record is an execution in a block.
type record struct {
	types.Kept // on the disk without its Terms and Key
	marks
	chunkBytes int // compressed size of its chunks
}

// chunkedFlag is added to the number of a record's definition if the record has chunks. An older binary therefore
// rejects the block, and cannot copy it without the chunks.
const chunkedFlag = 1 << 32

// marks holds two bytes of each term, sorted. That rules out most executions that do not match a search, in a
// quarter of the space.
type marks []byte

func recordOf(k *types.Kept) record {
	some := make([]uint16, len(k.Terms))
	for i, term := range k.Terms {
		some[i] = uint16(term)
	}
	slices.Sort(some)
	m := make(marks, 0, 2*len(some))
	for _, mark := range slices.Compact(some) {
		m = binary.BigEndian.AppendUint16(m, mark)
	}
	r := record{Kept: *k, marks: m}
	r.measureChunks()
	return r
}

// has reports whether the execution may match a term.
func (r *record) has(term uint64) bool { return r.MatchesAll || r.marks.has(term) }

// diskBytes estimates the disk space of the execution.
func (r *record) diskBytes() int { return len(r.Body)/packed + r.chunkBytes }

// has reports whether a term may be among those of the execution.
func (m marks) has(term uint64) bool {
	at := sort.Search(len(m)/2, func(i int) bool { return binary.BigEndian.Uint16(m[2*i:]) >= uint16(term) })
	return 2*at < len(m) && binary.BigEndian.Uint16(m[2*at:]) == uint16(term)
}

// recordOverhead is the approximate size of the fields of a record and their slices.
const recordOverhead = 192

// weight returns the approximate memory use of an execution, in bytes.
func weight(k *types.Kept) int {
	n := recordOverhead + len(k.Body) + 10*len(k.Terms)
	if k.ReadChunk != nil { // it retains records that State has deleted
		n += min(k.Chunks*types.ChunkBytes, waitingBytes/4)
	}
	return n
}

// encodeRecords encodes the executions of a block. It writes shared data only once.
func encodeRecords(from uint64, records []record) []byte {
	var shared [][]byte
	var names []string
	parts, definitions := map[xxh3.Uint128]uint64{}, map[string]uint64{}
	size := 4 << 10 // for the names and the shared parts
	for i := range records {
		size += recordOverhead + len(records[i].Body) + len(records[i].marks)
	}
	buffers := bufferPool.Get().(*blockBuffers)
	if size <= maxPooledBytes {
		defer bufferPool.Put(buffers)
	}
	body := binary.AppendUvarint(slices.Grow(buffers.plain[:0], size), uint64(len(records)))
	for i := range records {
		r := &records[i]
		name, ok := definitions[r.Definition]
		if !ok {
			name = uint64(len(names))
			definitions[r.Definition] = name
			names = append(names, r.Definition)
		}
		body = append(appendID(body, r.Exec), byte(r.Status))
		body = binary.AppendUvarint(body, r.Left)
		body = r.appendDefinition(body, name)
		body = binary.AppendVarint(body, int64(r.Created))
		body = binary.AppendVarint(body, int64(r.LeftAt-r.Created.Micros()))
		body = binary.AppendUvarint(body, uint64(len(r.Shared)))
		for _, part := range r.Shared {
			sum := xxh3.Hash128(part)
			at, ok := parts[sum]
			if !ok {
				at = uint64(len(shared))
				parts[sum] = at
				shared = append(shared, part)
			}
			body = binary.AppendUvarint(body, at)
		}
		body = appendBytes(appendBytes(body, r.marks), r.Body)
	}
	// The names and shared parts follow the records, which avoids another copy.
	end := len(body)
	body = binary.AppendUvarint(body, uint64(len(names)))
	for _, name := range names {
		body = appendBytes(body, []byte(name))
	}
	body = binary.AppendUvarint(body, uint64(len(shared)))
	for _, part := range shared {
		body = appendBytes(body, part)
	}
	body = binary.BigEndian.AppendUint64(body, uint64(end))
	buffers.plain, buffers.small = body, s2.Encode(buffers.small[:cap(buffers.small)], body)
	if size > maxPooledBytes && 2*len(buffers.small) > cap(buffers.small) { // the buffer is not reused, and wastes little
		return appendChecksum(buffers.small, from)
	}
	return appendChecksum(append(make([]byte, 0, len(buffers.small)+sumBytes), buffers.small...), from)
}

// appendDefinition appends the number of the record's definition, and the description of any chunks.
func (r *record) appendDefinition(b []byte, name uint64) []byte {
	if r.Chunks == 0 {
		return binary.AppendUvarint(b, name)
	}
	for _, n := range [...]uint64{name + chunkedFlag, uint64(r.Chunks), uint64(r.chunkBytes), r.ChunkSum} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// blockBuffers holds the buffers for encoding and compressing a block. Buffers of up to maxPooledBytes are reused.
type blockBuffers struct{ plain, small []byte }

const maxPooledBytes = 8 * blockBytes

var bufferPool = sync.Pool{New: func() any { return new(blockBuffers) }}

// decoded is a block that was read from disk. Its bodies share one buffer, so copy a body to retain it.
type decoded struct {
	records []record
	bytes   int
}

// checkBlock verifies the checksum of a block.
func checkBlock(from uint64, b []byte) error {
	if _, ok := stripChecksum(b, from); !ok {
		return fmt.Errorf("the block after log index %d has a wrong checksum", from)
	}
	return nil
}

// decodeRecords decodes a block. An error describes the damage.
func decodeRecords(from uint64, b []byte) (*decoded, error) {
	if err := checkBlock(from, b); err != nil {
		return nil, err
	}
	raw, err := s2.Decode(nil, b[:len(b)-sumBytes])
	if err != nil {
		return nil, fmt.Errorf("decompress the block after log index %d: %w", from, err)
	}
	if len(raw) < 8 || binary.BigEndian.Uint64(raw[len(raw)-8:]) > uint64(len(raw)-8) {
		return nil, fmt.Errorf("the block after log index %d is truncated", from)
	}
	end := binary.BigEndian.Uint64(raw[len(raw)-8:])
	c := &wire.Reader{Rest: raw[end : len(raw)-8]}
	names := make([]string, c.Count())
	for i := range names {
		names[i] = string(c.Bytes())
	}
	shared := make([][]byte, c.Count())
	for i := range shared {
		shared[i] = slices.Clone(c.Bytes())
	}
	c.Rest = raw[:end]
	d := &decoded{records: make([]record, c.Count()), bytes: len(raw)}
	for i := range d.records {
		readRecord(c, &d.records[i], names, shared)
		if c.Err != nil {
			return nil, fmt.Errorf("execution %d of the block after log index %d cannot be read", i, from)
		}
		d.bytes += weight(&d.records[i].Kept) - len(d.records[i].Body)
	}
	return d, nil
}

func readRecord(c *wire.Reader, r *record, names []string, shared [][]byte) {
	r.Exec = c.Exec()
	status := c.Take(1)
	r.Left = c.Uint()
	name := c.Uint()
	if name >= chunkedFlag {
		name -= chunkedFlag
		r.Chunks, r.chunkBytes, r.ChunkSum = int(c.Uint()), int(c.Uint()), c.Uint()
	}
	r.Created = types.Millis(c.Int())
	r.LeftAt = r.Created.Micros() + types.Micros(c.Int())
	r.Shared = make([][]byte, c.Count())
	for i := range r.Shared {
		at := c.Uint()
		if at >= uint64(len(shared)) {
			c.Fail()
			return
		}
		r.Shared[i] = shared[at]
	}
	r.marks, r.Body = c.Bytes(), c.Bytes()
	r.MatchesAll = r.Chunks > 0 && len(r.marks) == 0
	if c.Err != nil || name >= uint64(len(names)) {
		c.Fail()
		return
	}
	r.Status, r.Definition = types.Status(status[0]), names[name]
}

// own returns a copy of the execution that shares no buffer with its block.
func (r *record) own() *types.Kept {
	k := r.Kept
	k.Body, k.ReadChunk = slices.Clone(k.Body), nil
	return &k
}
