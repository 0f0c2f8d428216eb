package archive

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Idle data takes less memory: small records are packed, and other records and payloads are
// spilled to storage that the caller provides. Packing and spilling are not part of the replicated State.

// DefaultPacking holds the thresholds for packing and spilling. Small is about the memory that a spilled payload still
// needs. With SpillRest, most finished executions are archived before they would be spilled.
var DefaultPacking = store.Packing{Rest: 15_000, Rows: 1 << 16, Inline: state.LargePayload, Page: 32 << 10, Small: 256, SpillRest: 300_000}

// ConfigurePacking configures all tables that hold the payloads of executions.
func ConfigurePacking(s *state.State, p store.Packing) {
	s.Executions.Packer = packerOf(p, (*state.Execution).Payloads)
	s.Executions.Packer.Index = func(e *state.Execution) string { return Signature(s, e) }
	for _, table := range &OwnedTables {
		table.spill(s, p)
	}
	s.Entities.Packer = entityPacker(p)
	s.Questions.Shedder = shedderOf(p, (*state.Question).Payloads)
	s.Cache.Shedder = shedderOf(p, (*state.Cached).Payloads)
	s.Published.Shedder = shedderOf(p, (*state.Published).Payloads)
	s.Outbox.Shedder = shedderOf(p, (*state.Notice).Payloads)
	s.Uploads.Shedder = &store.Shedder[state.Upload]{Packing: p, Shed: spillUpload}
}

func spillUpload(u state.Upload, above int, to store.Spill) state.Upload {
	u.Pieces = slices.Clone(u.Pieces)
	for i, d := range u.Pieces {
		u.Pieces[i] = d.Spilled(above, to)
	}
	return u
}

func packTasks(s *state.State, p store.Packing) {
	packer := packerOf(p, (*state.Task).Payloads)
	packer.Cold = func(t *state.Task) bool { return t.Loop != 0 && !t.Open() || t.Entry != 0 }
	packer.Local = func(t *state.Task) any { return t.Opened }
	packer.Head = func(t *state.Task) []byte {
		if !t.Open() {
			return nil
		}
		f := store.Write(nil)
		t.Head(&f)
		return f.Written()
	}
	s.Tasks.Packer, s.Tasks.SetLocal = packer, func(t *state.Task, v any) { t.Opened, _ = v.(*string) }
	store.FreezeRecords(s.Tasks.Records, taskIDKey)
	store.FreezeRows(s.Latest.Rows, p)
}

// packCalls configures the fragments of calls, which share their plans. Other fragments mostly consist of their plans,
// so packing them would save little.
func packCalls(s *state.State, p store.Packing) {
	p.Small = 0 // A fragment is small, but a function has many.
	s.Fragments.Packer = &store.Packer[*state.Fragment]{
		Packing: p,
		Largest: func(*state.Fragment) int { return 0 },
		Pinned:  func(f *state.Fragment) bool { return f.Call.Kind == 0 },
		Local:   func(f *state.Fragment) any { return f.Compiled },
	}
	s.Fragments.SetLocal = func(f *state.Fragment, v any) { f.Compiled, _ = v.(*def.Plan) }
	store.FreezeRecords(s.Fragments.Records, taskIDKey)
	store.FreezeRows(s.EqualCalls.Rows, p)
}

func taskIDKey(f *store.Codec, id *types.TaskID) { command.TaskIDField(f, 1, id) }

// shedderOf returns a Shedder for rows with payloads.
func shedderOf[V any](p store.Packing, payloads func(*V, state.PayloadAccess) state.PayloadList) *store.Shedder[V] {
	var scratch V // saves an allocation for each visited row
	return &store.Shedder[V]{Packing: p, Shed: func(v V, above int, to store.Spill) V {
		scratch = v
		payloads(&scratch, state.ForWriting).Spill(above, to)
		v, scratch = scratch, *new(V)
		return v
	}}
}

// maxSignedFailures is how many failed tasks an execution may have and still get a signature.
const maxSignedFailures = 64

// Signature returns a filter that lets a search skip an execution without reading it. The filter is valid until the
// execution changes, which includes every failure of one of its tasks. An execution that is faulted, or whose text
// is expensive to build, gets a filter that matches every search.
func Signature(s *state.State, e *state.Execution) string {
	failures := s.Bad.Rank(types.TaskID{Exec: e.ID, Serial: 1<<32 - 1}) - s.Bad.Rank(types.TaskID{Exec: e.ID})
	if e.Sweep != state.SweepNone || e.Faulted || e.Output.Kind > state.DataRaw || e.Input.Size()+e.Output.Size() > state.LargePayload || failures > maxSignedFailures {
		return string(search.Anything)
	}
	if s.Terms == nil {
		s.Terms = new(search.Terms)
	}
	s.Terms.Reset()
	s.Terms.Add(render.ExecutionSubject{S: s, E: e}, search.Executions)
	return string(s.Terms.Signature())
}

// packerOf returns a Packer for records with payloads.
func packerOf[R any](p store.Packing, payloads func(*R, state.PayloadAccess) state.PayloadList) *store.Packer[*R] {
	largest := func(r *R) int { return payloads(r, state.ForReading).Largest(state.CanSpill) }
	return &store.Packer[*R]{Packing: p, Largest: largest, Shed: func(r *R, above int, to store.Spill) *R {
		own := *r
		payloads(&own, state.ForWriting).Spill(above, func(b []byte) store.Spilled {
			r = &own
			return to(b)
		})
		return r
	}}
}

// entityPacker spills a state as soon as it is idle, because states are never archived.
func entityPacker(p store.Packing) *store.Packer[*state.Entity] {
	packer := packerOf(p, (*state.Entity).Payloads)
	packer.Cold = func(x *state.Entity) bool { return x.State.Size() > p.Small/2 }
	return packer
}

// pagePacker spills every idle page, so that the memory of a node does not grow with the size of its streams.
func pagePacker(p store.Packing) *store.Packer[*state.StreamPage] {
	packer := packerOf(p, (*state.StreamPage).Payloads)
	packer.Cold = func(*state.StreamPage) bool { return true }
	return packer
}
