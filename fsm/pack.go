package fsm

import (
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// What nobody has changed for a while takes less memory: small records are packed, and large payloads
// and the finished tasks of loops are spilled to whoever runs the machine. None of that is State.

type (
	// PackStep is what State.Pack may do.
	PackStep = store.Step
	// Spill takes bytes out of memory.
	Spill = store.Spill
	// Lost is the panic of spilled bytes that cannot be read. Apply does not catch it.
	Lost = store.Lost
)

// MaxInline is the largest payload that stays in memory while nobody uses it.
const MaxInline = 64 << 10

var packing = store.Packing{Rest: 15_000, Rows: 1 << 16, Inline: MaxInline, Page: 32 << 10}

// packBy says how executions and tasks are packed.
func (s *State) packBy(p store.Packing) {
	s.executions.Packer = &store.Packer[*execution]{
		Packing: p, Index: s.signature,
		Largest: func(e *execution) int { return max(e.input.size(), e.output.size()) },
		Shed: func(e *execution, to Spill) *execution {
			if max(len(e.input.raw), len(e.output.raw)) <= p.Inline {
				return e
			}
			own := *e
			own.input, own.output = e.input.spilled(p.Inline, to), e.output.spilled(p.Inline, to)
			return &own
		},
	}
	s.tasks.Packer = &store.Packer[*task]{
		Packing: p, Local: func(t *task) **string { return &t.opened },
		Cold:    func(t *task) bool { return t.loop != 0 && !t.open() },
		Largest: func(t *task) int { return max(t.input.size(), t.output.size()) },
		Shed: func(t *task, to Spill) *task {
			if max(len(t.input.raw), len(t.output.raw)) <= p.Inline {
				return t
			}
			own := *t
			own.input, own.output = t.input.spilled(p.Inline, to), t.output.spilled(p.Inline, to)
			return &own
		},
	}
}

// signature lets a search pass over an execution without reading it. It holds until the execution
// is changed, which it is whenever a task of it fails. One is read every time whose text takes long
// to put together, or that is at fault.
func (s *State) signature(e *execution) string {
	failures := s.bad.Rank(TaskID{Exec: e.id, Serial: 1<<32 - 1}) - s.bad.Rank(TaskID{Exec: e.id})
	if e.sweep != sweepNone || e.faulted || e.output.kind > dataRaw || e.input.size()+e.output.size() > MaxInline || failures > chunk {
		return string(search.Anything)
	}
	if s.terms == nil {
		s.terms = new(search.Terms)
	}
	s.terms.Reset()
	s.terms.Add(executionSubject{v: View{s}, e: e}, search.Executions)
	return string(s.terms.Signature())
}
