package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A large execution is archived in chunks, so that no step holds all of it in memory. Its rows are divided into
// groups. Each group is stored as two byte strings: the rows without their larger payloads, and those payloads. Each
// byte string is cut into chunks. Kept.Body is then only an index of the groups. A reader decodes the rows, and
// reads a payload when it is used.

// archivesInChunks is the State version from which all members can read chunks, and no execution is too large to
// archive.
const archivesInChunks = Version13

const (
	// maxUnchunked is the size above which an execution is archived in chunks.
	maxUnchunked = 1 << 20
	// maxUnchunkedBefore13 replaces it while a member may be unable to read chunks. They are then used only where
	// the alternative may exhaust memory. The format is not part of State, so nodes need not agree on it.
	maxUnchunkedBefore13 = 8 << 20
	// maxRowPayload is the size up to which a payload stays in its row.
	maxRowPayload = 128
	// rowOverhead estimates the encoded size of a row without its payloads and texts.
	rowOverhead = 128
	// fullGroup is the size at which a group ends. With small rows, its payloads then fit into one chunk.
	fullGroup = types.ChunkBytes * 3 / 4
)

// chunkIndex is the Body of a chunked execution. It is a stored format. Its tags follow those of remains, so an
// older binary rejects it.
type chunkIndex struct {
	groups      []groupSize
	queues      []namedQueue
	key         string // the idempotency key
	firstSerial uint32 // of the oldest task, or 0 without tasks
}

func (x *chunkIndex) fields(f *store.Codec) {
	store.List(f, 60, &x.groups, (*groupSize).fields)
	store.List(f, 61, &x.queues, (*namedQueue).fields)
	store.Str(f, 62, &x.key)
	store.Num(f, 63, &x.firstSerial)
}

// groupSize holds the lengths of the two byte strings of a group.
type groupSize struct{ rows, payloads uint32 }

func (g *groupSize) fields(f *store.Codec) {
	store.Num(f, 1, &g.rows)
	store.Num(f, 2, &g.payloads)
}

// chunksFor returns the number of chunks of a byte string.
func chunksFor(length uint32) int { return (int(length) + types.ChunkBytes - 1) / types.ChunkBytes }

// payloadRef describes a payload that was removed from its row. It is a stored format.
type payloadRef struct {
	slot uint32 // position in remains.payloads of the group
	size uint32
	sum  uint64
}

func (p *payloadRef) fields(f *store.Codec) {
	store.Num(f, 1, &p.slot)
	store.Num(f, 2, &p.size)
	store.Num(f, 3, &p.sum)
}

// rowGroupFields encodes or decodes the rows of a group. Decoding appends to r.
func rowGroupFields(f *store.Codec, r *remains, refs *[]payloadRef) {
	f.Message(1, r.fields)
	store.List(f, 2, refs, (*payloadRef).fields)
}

// payloads returns the payloads that may be stored outside their rows. It skips the rows that before has. The order
// is part of the stored format.
func (r *remains) payloads(before *remains) (list []*Data) {
	if r.exec != nil && before.exec == nil {
		list = r.exec.payloads(forReading).appendTo(list, inChunk)
	}
	for _, table := range archivedTables {
		rows := table.rows(r)
		for i := table.rows(before).len(); i < rows.len(); i++ {
			list = rows.at(i).payloads(forReading).appendTo(list, inChunk)
		}
	}
	return list
}

// detachPayloads removes the larger payloads from the rows of a group, and returns them.
func (r *remains) detachPayloads() (refs []payloadRef, payloads []Data) {
	for slot, d := range r.payloads(&remains{}) {
		if d.kind == dataRaw && d.size() > maxRowPayload {
			refs, payloads = append(refs, payloadRef{uint32(slot), uint32(d.size()), d.sum}), append(payloads, *d)
			*d = Data{}
		}
	}
	return refs, payloads
}

// encodeChunked sets the body, the chunks and the terms of a large execution.
func (l *Left) encodeChunked(kept *Kept) {
	s, e := privateState(l)
	c, f := newChunkEncoder(s, e), store.Write(nil)
	c.fields(&f)
	kept.Body, kept.Chunks, kept.ReadChunk = f.Written(), c.chunks, c.readChunk
	kept.Terms, kept.MatchesAll = s.chunkedTerms(l, e)
}

// privateState returns a State in which the execution is visible.
func privateState(l *Left) (*State, *execution) {
	if l.unread {
		s := l.from.(*State).forkState()
		return s, s.executions.Insert(copyRow(l.exec))
	}
	s := New(0)
	s.out = &Applied{}
	e := s.putExecution(l.exec, s.adopt(l.plans))
	s.putRecords(e, &l.remains)
	return s, e
}

// rowCursor copies one group of an execution's rows into r, and returns the cursor of the next group, or nil. Each
// call returns the same rows. The caller may replace the payloads that remains.payloads lists.
type rowCursor func(r *remains) (next rowCursor)

// rowCursors returns the first cursor of the execution record and of each archived table.
func (s *State) rowCursors(e *execution) []rowCursor {
	cursors := []rowCursor{func(r *remains) rowCursor { r.setExecution(e); return nil }}
	for _, table := range archivedTables {
		cursors = append(cursors, table.cursor(s, e, rowPosition{}))
	}
	return cursors
}

func (a *archiving) cursor(s *State, e *execution, from rowPosition) rowCursor {
	return func(r *remains) rowCursor {
		r.countsProgress = s.since(progressIsSized)
		next := a.read(s, e, r, from, fullGroup-1)
		if a.rows(r).unshare(); next == (rowPosition{}) {
			return nil
		}
		return a.cursor(s, e, next)
	}
}

// chunkEncoder encodes any chunk of an execution on demand. It is immutable, so it is safe for concurrent use.
type chunkEncoder struct {
	chunkIndex
	cursors []rowCursor // of each group
	first   []int       // the number of the first chunk of each group
	chunks  int
}

// newChunkEncoder divides an execution into groups. s must not change afterwards.
func newChunkEncoder(s *State, e *execution) *chunkEncoder {
	c := &chunkEncoder{chunkIndex: chunkIndex{key: e.indexedKey()}}
	var named remains
	for _, next := range s.rowCursors(e) {
		for next != nil {
			cursor, r := next, &remains{}
			if next = cursor(r); r.bytes == 0 {
				continue
			}
			for _, t := range r.tasks {
				if s.nameQueue(&named, t.queue); c.firstSerial == 0 {
					c.firstSerial = t.id.Serial
				}
			}
			refs, _ := r.detachPayloads()
			size := groupSize{rows: uint32(store.Measure(func(f *store.Codec) { rowGroupFields(f, r, &refs) }))}
			for _, ref := range refs {
				size.payloads += ref.size
			}
			c.groups, c.cursors, c.first = append(c.groups, size), append(c.cursors, cursor), append(c.first, c.chunks)
			c.chunks += chunksFor(size.rows) + chunksFor(size.payloads)
		}
	}
	c.queues = named.queues
	return c
}

// readChunk implements Kept.ReadChunk.
func (c *chunkEncoder) readChunk(b []byte, n int) ([]byte, error) {
	after, _ := slices.BinarySearch(c.first, n+1)
	group, r := after-1, &remains{}
	c.cursors[group](r)
	refs, payloads := r.detachPayloads()
	n -= c.first[group]
	if size := c.groups[group].rows; n < chunksFor(size) {
		f := store.Write(make([]byte, 0, size+rowOverhead))
		rowGroupFields(&f, r, &refs)
		payloads = []Data{{raw: f.Written()}}
	} else {
		n -= chunksFor(size)
	}
	b = b[:0]
	offset := n * types.ChunkBytes // of the chunk, relative to the current payload
	for _, d := range payloads {
		if from, to := max(offset, 0), min(offset+types.ChunkBytes, d.size()); from < to {
			b = append(b, d.given()[from:to]...)
		}
		offset -= d.size()
	}
	return b, nil
}
