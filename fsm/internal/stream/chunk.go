package stream

import (
	"iter"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// The stream of an execution is a sequence of JSON values, called chunks, that its leased tasks append. Chunks are
// stored in pages. Pages belong to the execution instead of a task, so they outlive a restart or a rerun. The newest
// page is deleted only with the execution, so a cursor is never used twice. Idle pages are spilled to disk.

const (
	// MaxStreamBytes limits the stored size of one stream. The oldest pages are deleted first.
	MaxStreamBytes = 16 << 20
	// FullPage is the size at which a page accepts no more chunks. It limits a stream to about state.Quantum pages.
	FullPage = MaxStreamBytes / state.Quantum
)

// ChunksAppended reports that a task has added chunks to the stream of its execution.
const ChunksAppended command.EventKind = 150

// Chunk is one value in the stream of an execution.
type Chunk struct {
	Cursor uint64 // from 1, without gaps
	Task   types.TaskID
	Ref    string
	Retry  uint32
	First  bool // the first chunk of a lease
	At     types.Millis
	Data   state.MaskedJSON // read only, with the definition's MaskedFields hidden
}

// ChunkBatch holds the new chunks of one command.AppendChunks. It is a stored format.
type ChunkBatch struct {
	Serial, Retry uint32
	Ref           string
	At            types.Millis
	First         bool // the batch starts with the first chunk of a lease
	Chunks        [][]byte
}

// Fields encodes or decodes the batch.
func (b *ChunkBatch) Fields(f *store.Codec) {
	store.Num(f, 1, &b.Serial)
	store.Str(f, 2, &b.Ref)
	store.Num(f, 3, &b.Retry)
	store.Signed(f, 4, &b.At)
	f.Flag(5, &b.First)
	store.Each(f, 6, &b.Chunks, (*store.Codec).Bytes)
}

// DecodePage returns the batches of a stream page, oldest first.
func DecodePage(p *state.StreamPage) (list []ChunkBatch, err error) {
	f := store.Read(p.Batches.Given())
	store.List(&f, 1, &list, (*ChunkBatch).Fields)
	return list, f.End()
}

// AppendBatch stores a batch and returns the newest page, which the caller may change.
func AppendBatch(s *state.State, id types.ExecID, b ChunkBatch) *state.StreamPage {
	f := store.Write(nil)
	f.Message(1, b.Fields)
	p := PageBefore(s, id, math.MaxUint64)
	switch {
	case p == nil:
		p = s.Pages.Insert(&state.StreamPage{PageKey: state.PageKey{Exec: id, Cursor: 1}})
	case p.Batches.Size() >= FullPage:
		p = s.Pages.Insert(&state.StreamPage{PageKey: state.PageKey{Exec: id, Cursor: p.Next()}, StreamBytes: p.StreamBytes})
	default:
		p = s.Pages.Mut(p)
	}
	p.Batches = state.RawData(slices.Concat(p.Batches.Given(), f.Written()))
	p.Count += uint32(len(b.Chunks))
	p.StreamBytes += uint32(len(f.Written()))
	s.Spend(1 + p.Batches.Size()/state.PayloadUnit)
	return p
}

// Trim deletes the oldest pages until the stream fits. It never reaches the newest page, because one page is
// far below the limit.
func Trim(s *state.State, newest *state.StreamPage) {
	for newest.StreamBytes > MaxStreamBytes {
		newest.StreamBytes -= uint32(deleteOldestPage(s, newest.Exec))
	}
}

// deleteOldestPage returns the size of the page that it deleted, or 0 if the stream has no page.
func deleteOldestPage(s *state.State, id types.ExecID) (size int) {
	var oldest *state.StreamPage
	for oldest = range PagesFrom(s, id, 0) {
		break
	}
	if oldest == nil {
		return 0
	}
	s.Spend(1 + oldest.Batches.Size()/FullPage)
	s.Pages.Remove(oldest)
	return oldest.Batches.Size()
}

// Purge deletes the pages of an execution within the work budget, and reports whether some may be left.
func Purge(s *state.State, id types.ExecID) (more bool) {
	for deleteOldestPage(s, id) > 0 {
		if s.Scratch.Steps <= 0 {
			return true
		}
	}
	return false
}

// PagesFrom returns the pages of an execution that start at or after a cursor, including its argument pages.
func PagesFrom(s *state.State, id types.ExecID, cursor uint64) iter.Seq[*state.StreamPage] {
	return func(yield func(*state.StreamPage) bool) {
		if !HasPagesBetween(s, id, cursor, math.MaxUint64) {
			return
		}
		for k, p := range s.Pages.From(state.PageKey{Exec: id, Cursor: cursor}) {
			if k.Exec != id || !yield(p) {
				return
			}
		}
	}
}

// PageBefore returns the last page of a stream that starts before a cursor, or nil.
func PageBefore(s *state.State, id types.ExecID, cursor uint64) *state.StreamPage {
	cursor = min(cursor, state.FirstArgumentPage)
	if HasPagesBetween(s, id, 0, cursor) {
		for _, p := range s.Pages.Before(state.PageKey{Exec: id, Cursor: cursor}) {
			return p
		}
	}
	return nil
}

// HasPagesBetween reads only keys. An iterator would load the neighbouring page of another execution from disk.
func HasPagesBetween(s *state.State, id types.ExecID, from, to uint64) bool {
	return s.Pages.Len() > 0 && s.Pages.Rank(state.PageKey{Exec: id, Cursor: from}) < s.Pages.Rank(state.PageKey{Exec: id, Cursor: to})
}

// Size returns the stored size of a stream in bytes.
func Size(s *state.State, id types.ExecID) int {
	if p := PageBefore(s, id, math.MaxUint64); p != nil {
		return int(p.StreamBytes)
	}
	return 0
}

// VerifyChunks checks that each stream is contiguous and within its limit, and that only leased tasks have a count.
func VerifyChunks(s *state.State) error {
	for id, count := range s.ChunkCounts.All() {
		if t, ok := s.Tasks.Get(id); !ok || t.Place != state.PlaceLeased || count == 0 {
			return state.InvariantError("chunk count of ", id.String(), ": the task is not leased, or the count is 0")
		}
	}
	next, size := state.PageKey{}, 0
	for k, p := range s.Pages.All() {
		if k.Cursor >= state.FirstArgumentPage {
			if err := verifyArgumentPage(s, p); err != nil {
				return err
			}
			continue
		}
		if k.Exec != next.Exec {
			next, size = k, 0
		}
		e, ok := s.Executions.Get(k.Exec)
		batches, err := DecodePage(p)
		count := 0
		for _, b := range batches {
			count += len(b.Chunks)
		}
		if !ok || err != nil || k != next || count != int(p.Count) || count == 0 {
			return state.InvariantError("stream of ", k.Exec.String(), ": the page at ", command.Itoa(int64(k.Cursor)), " has no execution, is corrupt or follows a gap")
		}
		next.Cursor, size = p.Next(), size+p.Batches.Size()
		newest := !e.Gone && !HasPagesBetween(s, k.Exec, next.Cursor, state.FirstArgumentPage)
		if size > MaxStreamBytes || newest && size != int(p.StreamBytes) {
			return state.InvariantError("stream of ", k.Exec.String(), ": the size is above the limit, or differs from a recount")
		}
	}
	return nil
}

// verifyArgumentPage checks that a page has an execution, and that it follows a full page unless it is the first.
func verifyArgumentPage(s *state.State, p *state.StreamPage) error {
	e, ok := s.Executions.Get(p.Exec)
	if ok && !e.Gone && p.Cursor > state.FirstArgumentPage {
		previous, found := s.Pages.Get(state.PageKey{Exec: p.Exec, Cursor: p.Cursor - 1})
		ok = found && previous.Batches.Size() == state.ArgumentPageBytes
	}
	if !ok || p.Batches.Size() == 0 || p.Batches.Size() > state.ArgumentPageBytes {
		return state.InvariantError("shared arguments of ", p.Exec.String(), ": a page has no execution, has the wrong size or follows a gap")
	}
	return nil
}
