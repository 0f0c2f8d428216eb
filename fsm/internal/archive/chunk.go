package archive

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A large execution is archived in chunks, so that no step holds all of it in memory. Its rows are divided into
// groups. Each group is stored as two byte strings: the rows without their larger payloads, and those payloads. Each
// byte string is cut into chunks. Kept.Body is then only an index of the groups. A reader decodes the rows, and
// reads a payload when it is used.

const (
	// MaxUnchunked is the size above which an execution is archived in chunks.
	MaxUnchunked = 1 << 20
	// maxUnchunkedBefore13 replaces it while a member may be unable to read chunks. They are then used only where
	// the alternative may exhaust memory. The format is not part of State, so nodes need not agree on it.
	maxUnchunkedBefore13 = 8 << 20
	// maxRowPayload is the size up to which a payload stays in its row.
	maxRowPayload = 128
	// fullGroup is the size at which a group ends. With small rows, its payloads then fit into one chunk.
	fullGroup = types.ChunkBytes * 3 / 4
)

// ChunkIndex is the Body of a chunked execution. It is a stored format. Its tags follow those of state.Remains, so an
// older binary rejects it.
type ChunkIndex struct {
	groups       []groupSize
	queues       []state.NamedQueue
	Key          string // the idempotency key
	firstSerial  uint32 // of the oldest task, or 0 without tasks
	KeyWasQuoted bool
}

// Fields encodes or decodes the index.
func (x *ChunkIndex) Fields(f *store.Codec) {
	store.List(f, 60, &x.groups, (*groupSize).fields)
	store.List(f, 61, &x.queues, (*state.NamedQueue).Fields)
	store.Str(f, 62, &x.Key)
	store.Num(f, 63, &x.firstSerial)
	f.Flag(64, &x.KeyWasQuoted)
}

// groupSize holds the lengths of the two byte strings of a group.
type groupSize struct{ rows, payloads uint32 }

func (g *groupSize) fields(f *store.Codec) {
	store.Num(f, 1, &g.rows)
	store.Num(f, 2, &g.payloads)
}

// chunksFor returns the number of chunks of a byte string.
func chunksFor(length uint32) int { return (int(length) + types.ChunkBytes - 1) / types.ChunkBytes }

// PayloadRef describes a payload that was removed from its row. It is a stored format.
type PayloadRef struct {
	slot uint32 // position in payloads of the group
	size uint32
	sum  uint64
}

// Fields encodes or decodes the reference.
func (p *PayloadRef) Fields(f *store.Codec) {
	store.Num(f, 1, &p.slot)
	store.Num(f, 2, &p.size)
	store.Num(f, 3, &p.sum)
}

// rowGroupFields encodes or decodes the rows of a group. Decoding appends to r.
func rowGroupFields(f *store.Codec, r *state.Remains, refs *[]PayloadRef) {
	f.Message(1, func(f *store.Codec) { RemainsFields(r, f) })
	store.List(f, 2, refs, (*PayloadRef).Fields)
}

// payloads returns the payloads that may be stored outside their rows. It skips the rows that before has. The order
// is part of the stored format.
func payloads(r *state.Remains, before *state.Remains) (list []*state.Data) {
	if r.Execution != nil && before.Execution == nil {
		list = r.Execution.Payloads(state.ForReading).AppendTo(list, state.InChunk)
	}
	for _, table := range archivedTables {
		rows := table.Rows(r)
		for i := table.Rows(before).Len(); i < rows.Len(); i++ {
			list = rows.at(i).Payloads(state.ForReading).AppendTo(list, state.InChunk)
		}
	}
	return list
}

// detachPayloads removes the larger payloads from the rows of a group, and returns them.
func detachPayloads(r *state.Remains) (refs []PayloadRef, detached []state.Data) {
	for slot, d := range payloads(r, &state.Remains{}) {
		if d.Kind == state.DataRaw && d.Size() > maxRowPayload {
			refs, detached = append(refs, PayloadRef{uint32(slot), uint32(d.Size()), d.Sum}), append(detached, *d)
			*d = state.Data{}
		}
	}
	return refs, detached
}

// rowCursor copies one group of an execution's rows into r, and returns the cursor of the next group, or nil. Each
// call returns the same rows. The caller may replace the payloads that payloads lists.
type rowCursor func(r *state.Remains) (next rowCursor)

// rowCursors returns the first cursor of the execution record and of each archived table.
func rowCursors(s *state.State, e *state.Execution) []rowCursor {
	cursors := []rowCursor{func(r *state.Remains) rowCursor { setExecution(r, e); return nil }}
	for _, table := range archivedTables {
		cursors = append(cursors, table.cursor(s, e, RowPosition{}))
	}
	return cursors
}

func (a *Archiving) cursor(s *state.State, e *state.Execution, from RowPosition) rowCursor {
	return func(r *state.Remains) rowCursor {
		r.CountsProgress = s.Since(state.ProgressIsSized)
		next := a.Read(s, e, r, from, fullGroup-1)
		if a.Rows(r).unshare(); next == (RowPosition{}) {
			return nil
		}
		return a.cursor(s, e, next)
	}
}

// chunkEncoder encodes any chunk of an execution on demand. It is immutable, so it is safe for concurrent use.
type chunkEncoder struct {
	ChunkIndex
	cursors []rowCursor // of each group
	first   []int       // the number of the first chunk of each group
	Chunks  int
}

// NewChunkEncoder divides an execution into groups. s must not change afterwards.
func NewChunkEncoder(s *state.State, e *state.Execution) *chunkEncoder {
	c := &chunkEncoder{ChunkIndex: ChunkIndex{Key: e.IndexedKey(), KeyWasQuoted: e.Linked().KeyWasQuoted}}
	var named state.Remains
	for _, next := range rowCursors(s, e) {
		for next != nil {
			cursor, r := next, &state.Remains{}
			if next = cursor(r); r.Bytes == 0 {
				continue
			}
			for _, t := range r.Tasks {
				if nameQueue(s, &named, t.Queue); c.firstSerial == 0 {
					c.firstSerial = t.ID.Serial
				}
			}
			refs, _ := detachPayloads(r)
			size := groupSize{rows: uint32(store.Measure(func(f *store.Codec) { rowGroupFields(f, r, &refs) }))}
			for _, ref := range refs {
				size.payloads += ref.size
			}
			c.groups, c.cursors, c.first = append(c.groups, size), append(c.cursors, cursor), append(c.first, c.Chunks)
			c.Chunks += chunksFor(size.rows) + chunksFor(size.payloads)
		}
	}
	c.queues = named.Queues
	return c
}

// ReadChunk implements Kept.ReadChunk.
func (c *chunkEncoder) ReadChunk(b []byte, n int) ([]byte, error) {
	after, _ := slices.BinarySearch(c.first, n+1)
	group, r := after-1, &state.Remains{}
	c.cursors[group](r)
	refs, payloads := detachPayloads(r)
	n -= c.first[group]
	if size := c.groups[group].rows; n < chunksFor(size) {
		f := store.Write(make([]byte, 0, size+state.RowOverhead))
		rowGroupFields(&f, r, &refs)
		payloads = []state.Data{{Raw: f.Written()}}
	} else {
		n -= chunksFor(size)
	}
	b = b[:0]
	offset := n * types.ChunkBytes // of the chunk, relative to the current payload
	for _, d := range payloads {
		if from, to := max(offset, 0), min(offset+types.ChunkBytes, d.Size()); from < to {
			b = append(b, d.Given()[from:to]...)
		}
		offset -= d.Size()
	}
	return b, nil
}
