package fsm

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// The stream of an execution is a sequence of JSON values, called chunks, that its leased tasks append. Chunks are
// stored in pages. Pages belong to the execution instead of a task, so they outlive a restart or a rerun. The newest
// page is deleted only with the execution, so a cursor is never used twice. Idle pages are spilled to disk.

// Streams is the State version from which tasks may append chunks.
const Streams = Version10

const (
	// MaxStreamBytes limits the stored size of one stream. The oldest pages are deleted first.
	MaxStreamBytes = 16 << 20
	// MaxAppendBytes limits the total size of the chunks in one AppendChunks, and so the size of a chunk.
	MaxAppendBytes = 256 << 10
	// MaxAppendChunks limits the number of chunks in one AppendChunks.
	MaxAppendChunks = 4096
	// fullPage is the size from which a page takes no more chunks. It limits a stream to about quantum pages.
	fullPage = MaxStreamBytes / quantum
)

// ChunksAppended reports that a task has added chunks to the stream of its execution.
const ChunksAppended EventKind = 150

// AppendChunks adds chunks to the stream of a leased task's execution. It skips the chunks that the same lease has
// already appended.
type AppendChunks struct {
	Task   TaskID
	Lease  Lease
	Number uint64   // of the first chunk; each lease numbers its chunks from 1
	Chunks [][]byte // JSON values
}

func (c *AppendChunks) tasks() taskRefs     { return taskRefs{id: c.Task} }
func (c *AppendChunks) masks() MaskedFields { return MaskedFields{Lease: c.Lease, Chunks: c.Chunks} }

func (c *AppendChunks) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Number)
	store.Each(f, 4, &c.Chunks, (*store.Codec).Bytes)
}

func (c *AppendChunks) validate() *Rejection {
	if c.Number == 0 {
		return badField("number", "must be at least 1")
	}
	if len(c.Chunks) == 0 || len(c.Chunks) > MaxAppendChunks {
		return badField("chunks", "needs 1 to ", itoa(MaxAppendChunks), " entries")
	}
	size := 0
	for i, chunk := range c.Chunks {
		if size += len(chunk); size > MaxAppendBytes {
			return badField("chunks", "must not exceed ", itoa(MaxAppendBytes), " bytes in total")
		}
		if err := expr.Check(chunk); err != nil {
			return badField("chunks", "entry ", itoa(int64(i)), " is not valid JSON: ", err.Error())
		}
	}
	return first(checkTask("task", c.Task), checkLease(c.Lease))
}

func (s *State) doAppendChunks(c *AppendChunks) (Result, *Rejection) {
	if !s.since(Streams) {
		return Result{}, featureStreams.Unavailable()
	}
	t, done, rej := s.workerFenced(c.Task, c.Lease)
	if done {
		rej = stale(s.execOf(t), t, c.Lease)
	}
	if rej != nil {
		return Result{}, rej
	}
	stored, _ := s.chunkCounts.Get(t.id)
	if c.Number > stored+1 {
		return Result{}, reject(Conflict, "task ", t.id.String(), ": the next chunk of this lease must have the number ", itoa(int64(stored+1)))
	}
	fresh := c.Chunks[min(stored+1-c.Number, uint64(len(c.Chunks))):]
	if len(fresh) == 0 {
		return Result{Exec: t.id.Exec, Task: t.id, Repeated: true}, nil
	}
	s.chunkCounts.Put(t.id, stored+uint64(len(fresh)))
	b := chunkBatch{serial: t.id.Serial, ref: visibleRef(s, t), retry: t.retry, at: s.now, first: stored == 0, chunks: fresh}
	s.trimStream(s.appendBatch(t.id.Exec, b))
	s.emit(Event{Kind: ChunksAppended, Exec: t.id.Exec, Serial: t.id.Serial, Ref: b.ref})
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}

// chunkCountFields encodes the number of chunks that the current lease of a task has appended. The row is deleted
// when the lease ends.
func chunkCountFields(f *store.Codec, id *TaskID, count *uint64) {
	taskID(f, 1, id)
	store.Num(f, 2, count)
}

// chunkBatch holds the new chunks of one AppendChunks. It is a stored format.
type chunkBatch struct {
	serial, retry uint32
	ref           string
	at            Millis
	first         bool // the batch starts with the first chunk of a lease
	chunks        [][]byte
}

func (b *chunkBatch) fields(f *store.Codec) {
	store.Num(f, 1, &b.serial)
	store.Str(f, 2, &b.ref)
	store.Num(f, 3, &b.retry)
	store.Signed(f, 4, &b.at)
	f.Flag(5, &b.first)
	store.Each(f, 6, &b.chunks, (*store.Codec).Bytes)
}

// pageKey orders the pages of a stream by the cursor of their first chunk.
type pageKey struct {
	exec   ExecID
	cursor uint64
}

func comparePage(a, b pageKey) int {
	return cmp.Or(a.exec.Compare(b.exec), cmp.Compare(a.cursor, b.cursor))
}

// streamPage holds consecutive chunks of one stream. From the cursor firstArgumentPage, batches holds shared
// arguments instead.
type streamPage struct {
	store.Meta
	pageKey
	count uint32
	// streamBytes is the size of all stored pages of the stream. It is current only in the newest page.
	streamBytes uint32
	batches     Data // a repeated field of encoded chunkBatch values, which an append extends without decoding it
}

func (p *streamPage) Key() pageKey { return p.pageKey }

func (p *streamPage) Fields(f *store.Codec) {
	execID(f, 1, &p.exec)
	store.Num(f, 2, &p.cursor)
	store.Num(f, 3, &p.count)
	store.Num(f, 4, &p.streamBytes)
	data(f, 5, &p.batches)
}

// next returns the cursor that follows the page.
func (p *streamPage) next() uint64 { return p.cursor + uint64(p.count) }

func (p *streamPage) decode() (list []chunkBatch, err error) {
	f := store.Read(p.batches.given())
	store.List(&f, 1, &list, (*chunkBatch).fields)
	return list, f.End()
}

// pagePacker spills every idle page, so that the memory of a node does not grow with the size of its streams.
func pagePacker(p store.Packing) *store.Packer[*streamPage] {
	packer := packerOf(p, (*streamPage).payloads)
	packer.Cold = func(*streamPage) bool { return true }
	return packer
}

// appendBatch stores a batch and returns the newest page, which the caller may change.
func (s *State) appendBatch(id ExecID, b chunkBatch) *streamPage {
	f := store.Write(nil)
	f.Message(1, b.fields)
	p := s.pageBefore(id, math.MaxUint64)
	switch {
	case p == nil:
		p = s.pages.Insert(&streamPage{pageKey: pageKey{exec: id, cursor: 1}})
	case p.batches.size() >= fullPage:
		p = s.pages.Insert(&streamPage{pageKey: pageKey{exec: id, cursor: p.next()}, streamBytes: p.streamBytes})
	default:
		p = s.pages.Mut(p)
	}
	p.batches = raw(slices.Concat(p.batches.given(), f.Written()))
	p.count += uint32(len(b.chunks))
	p.streamBytes += uint32(len(f.Written()))
	s.spend(1 + p.batches.size()/payloadUnit)
	return p
}

// trimStream deletes the oldest pages until the stream fits. It never reaches the newest page, because one page is
// far below the limit.
func (s *State) trimStream(newest *streamPage) {
	for newest.streamBytes > MaxStreamBytes {
		newest.streamBytes -= uint32(s.deleteOldestPage(newest.exec))
	}
}

// deleteOldestPage returns the size of the page that it deleted, or 0 if the stream has no page.
func (s *State) deleteOldestPage(id ExecID) (size int) {
	var oldest *streamPage
	for oldest = range s.pagesFrom(id, 0) {
		break
	}
	if oldest == nil {
		return 0
	}
	s.spend(1 + oldest.batches.size()/fullPage)
	s.pages.Remove(oldest)
	return oldest.batches.size()
}

// purgeStream deletes the pages of an execution within the work budget, and reports whether some may be left.
func (s *State) purgeStream(id ExecID) (more bool) {
	for s.deleteOldestPage(id) > 0 {
		if s.scratch.steps <= 0 {
			return true
		}
	}
	return false
}

// pagesFrom returns the pages of an execution that start at or after a cursor, including its argument pages.
func (s *State) pagesFrom(id ExecID, cursor uint64) iter.Seq[*streamPage] {
	return func(yield func(*streamPage) bool) {
		if !s.hasPagesBetween(id, cursor, math.MaxUint64) {
			return
		}
		for k, p := range s.pages.From(pageKey{exec: id, cursor: cursor}) {
			if k.exec != id || !yield(p) {
				return
			}
		}
	}
}

// pageBefore returns the last page of a stream that starts before a cursor, or nil.
func (s *State) pageBefore(id ExecID, cursor uint64) *streamPage {
	cursor = min(cursor, firstArgumentPage)
	if s.hasPagesBetween(id, 0, cursor) {
		for _, p := range s.pages.Before(pageKey{exec: id, cursor: cursor}) {
			return p
		}
	}
	return nil
}

// hasPagesBetween reads only keys. An iterator would load the neighbouring page of another execution from disk.
func (s *State) hasPagesBetween(id ExecID, from, to uint64) bool {
	return s.pages.Len() > 0 && s.pages.Rank(pageKey{exec: id, cursor: from}) < s.pages.Rank(pageKey{exec: id, cursor: to})
}

// streamSize returns the stored size of a stream in bytes.
func (s *State) streamSize(id ExecID) int {
	if p := s.pageBefore(id, math.MaxUint64); p != nil {
		return int(p.streamBytes)
	}
	return 0
}

// Chunk is one value in the stream of an execution.
type Chunk struct {
	Cursor uint64 // from 1, without gaps
	Task   TaskID
	Ref    string
	Retry  uint32
	First  bool // the first chunk of a lease
	At     Millis
	Data   MaskedJSON // read only, with the definition's maskedFields hidden
}

// StatusOf returns the status of an execution without reading its payloads.
func (v View) StatusOf(id ExecID) (Status, bool) {
	if e, ok := stateOf(v).find(id); ok {
		return e.status, true
	}
	return 0, false
}

// LastCursor returns the cursor of the newest chunk of an execution, or 0 if there is none.
func (v View) LastCursor(id ExecID) uint64 {
	if _, ok := stateOf(v).find(id); ok {
		if p := stateOf(v).pageBefore(id, math.MaxUint64); p != nil {
			return p.next() - 1
		}
	}
	return 0
}

// Chunks returns the stored chunks of an execution whose cursor is above after, in order.
//
//go:noinline
func (v View) Chunks(id ExecID, after uint64) iter.Seq[Chunk] {
	return func(yield func(Chunk) bool) {
		s := stateOf(v)
		e, ok := s.find(id)
		if !ok {
			return
		}
		from := after
		if p := s.pageBefore(id, after); p != nil {
			from = p.cursor
		}
		for p := range s.pagesFrom(id, from) {
			if p.cursor >= firstArgumentPage {
				return
			}
			batches, err := p.decode()
			if err != nil {
				panic("fsm: a stream page cannot be decoded")
			}
			cursor := p.cursor
			for _, b := range batches {
				c := Chunk{Task: TaskID{Exec: id, Serial: b.serial}, Ref: b.ref, Retry: b.retry, At: b.at}
				for i, value := range b.chunks {
					if c.Cursor, cursor = cursor, cursor+1; c.Cursor <= after {
						continue
					}
					if c.First, c.Data = b.first && i == 0, stateOf(v).masked(e, value); !yield(c) {
						return
					}
				}
			}
		}
	}
}

// verifyStreams checks that each stream is contiguous and within its limit, and that only leased tasks have a count.
func (s *State) verifyStreams() error {
	for id, count := range s.chunkCounts.All() {
		if t, ok := s.tasks.Get(id); !ok || t.place != placeLeased || count == 0 {
			return broken("chunk count of ", id.String(), ": the task is not leased, or the count is 0")
		}
	}
	next, size := pageKey{}, 0
	for k, p := range s.pages.All() {
		if k.cursor >= firstArgumentPage {
			if err := s.verifyArgumentPage(p); err != nil {
				return err
			}
			continue
		}
		if k.exec != next.exec {
			next, size = k, 0
		}
		e, ok := s.executions.Get(k.exec)
		batches, err := p.decode()
		count := 0
		for _, b := range batches {
			count += len(b.chunks)
		}
		if !ok || err != nil || k != next || count != int(p.count) || count == 0 {
			return broken("stream of ", k.exec.String(), ": the page at ", itoa(int64(k.cursor)), " has no execution, is corrupt or follows a gap")
		}
		next.cursor, size = p.next(), size+p.batches.size()
		newest := !e.gone && !s.hasPagesBetween(k.exec, next.cursor, firstArgumentPage)
		if size > MaxStreamBytes || newest && size != int(p.streamBytes) {
			return broken("stream of ", k.exec.String(), ": the size is above the limit, or differs from a recount")
		}
	}
	return nil
}
