package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// Idle data takes less memory: small records are packed, and other records and payloads are
// spilled to storage that the caller provides. Packing and spilling are not part of the replicated State.

type (
	// PackStep sets the budget and the options of one State.Pack call.
	PackStep = store.Step
	// Spill moves bytes out of memory.
	Spill = store.Spill
	// Lost is the panic value for spilled bytes that cannot be read. Apply does not recover it.
	Lost = store.Lost
)

// largePayload is the size above which an unused payload is spilled. It also decides which executions are archived
// early, so a different value needs a new Version.
const largePayload = 64 << 10

// Small is about the memory that a spilled payload still needs. With SpillRest, most finished executions are archived
// before they would be spilled.
var packing = store.Packing{Rest: 15_000, Rows: 1 << 16, Inline: largePayload, Page: 32 << 10, Small: 256, SpillRest: 300_000}

// packBy configures all tables that hold the payloads of executions.
func (s *State) packBy(p store.Packing) {
	s.executions.Packer = packerOf(p, (*execution).payloads)
	s.executions.Packer.Index = s.signature
	for _, table := range &ownedTables {
		table.spill(s, p)
	}
	s.entities.Packer = entityPacker(p)
	s.questions.Shedder = shedderOf(p, (*question).payloads)
	s.cache.Shedder = shedderOf(p, (*cached).payloads)
	s.published.Shedder = shedderOf(p, (*published).payloads)
	s.outbox.Shedder = shedderOf(p, (*notice).payloads)
	s.uploads.Shedder = &store.Shedder[upload]{Packing: p, Shed: spillUpload}
}

func spillUpload(u upload, above int, to Spill) upload {
	u.pieces = slices.Clone(u.pieces)
	for i, d := range u.pieces {
		u.pieces[i] = d.spilled(above, to)
	}
	return u
}

func (s *State) packTasks(p store.Packing) {
	packer := packerOf(p, (*task).payloads)
	packer.Cold = func(t *task) bool { return t.loop != 0 && !t.open() || t.entry != 0 }
	packer.Local = func(t *task) any { return t.opened }
	packer.Head = func(t *task) []byte {
		if !t.open() {
			return nil
		}
		f := store.Write(nil)
		t.head(&f)
		return f.Written()
	}
	s.tasks.Packer, s.tasks.SetLocal = packer, func(t *task, v any) { t.opened, _ = v.(*string) }
	store.FreezeRecords(s.tasks.Records, taskIDKey)
	store.FreezeRows(s.latest.Rows, p)
}

// packCalls configures the fragments of calls, which share their plans. Other fragments mostly consist of their plans,
// so packing them would save little.
func (s *State) packCalls(p store.Packing) {
	p.Small = 0 // A fragment is small, but a function has many.
	s.fragments.Packer = &store.Packer[*fragment]{
		Packing: p,
		Largest: func(*fragment) int { return 0 },
		Pinned:  func(f *fragment) bool { return f.call.kind == 0 },
		Local:   func(f *fragment) any { return f.compiled },
	}
	s.fragments.SetLocal = func(f *fragment, v any) { f.compiled, _ = v.(*def.Plan) }
	store.FreezeRecords(s.fragments.Records, taskIDKey)
	store.FreezeRows(s.equalCalls.Rows, p)
}

func taskIDKey(f *store.Codec, id *TaskID) { taskID(f, 1, id) }

func copyRow[R any](row *R) *R {
	own := *row
	return &own
}

// unshare replaces a struct that a View may see with a copy, and returns the copy.
func unshare[T any](p **T) *T {
	own := **p
	*p = &own
	return &own
}

// packerOf returns a Packer for records with payloads.
func packerOf[R any](p store.Packing, payloads func(*R, payloadAccess) payloadList) *store.Packer[*R] {
	largest := func(r *R) int { return payloads(r, forReading).largest(canSpill) }
	return &store.Packer[*R]{Packing: p, Largest: largest, Shed: func(r *R, above int, to Spill) *R {
		own := *r
		payloads(&own, forWriting).spill(above, func(b []byte) store.Spilled {
			r = &own
			return to(b)
		})
		return r
	}}
}

// shedderOf returns a Shedder for rows with payloads.
func shedderOf[V any](p store.Packing, payloads func(*V, payloadAccess) payloadList) *store.Shedder[V] {
	var scratch V // saves an allocation for each visited row
	return &store.Shedder[V]{Packing: p, Shed: func(v V, above int, to Spill) V {
		scratch = v
		payloads(&scratch, forWriting).spill(above, to)
		v, scratch = scratch, *new(V)
		return v
	}}
}

// maxSignedFailures is how many failed tasks an execution may have and still get a signature.
const maxSignedFailures = 64

// signature returns a filter that lets a search skip an execution without reading it. The filter is valid until the
// execution changes, which includes every failure of one of its tasks. An execution that is faulted, or whose text
// is expensive to build, gets a filter that matches every search.
func (s *State) signature(e *execution) string {
	failures := s.bad.Rank(TaskID{Exec: e.id, Serial: 1<<32 - 1}) - s.bad.Rank(TaskID{Exec: e.id})
	if e.sweep != sweepNone || e.faulted || e.output.kind > dataRaw || e.input.size()+e.output.size() > largePayload || failures > maxSignedFailures {
		return string(search.Anything)
	}
	if s.terms == nil {
		s.terms = new(search.Terms)
	}
	s.terms.Reset()
	s.terms.Add(executionSubject{s: s, e: e}, search.Executions)
	return string(s.terms.Signature())
}
