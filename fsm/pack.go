package fsm

import (
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// Idle data takes less memory: small records are packed, and large payloads and the finished tasks of loops and functions are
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

var packing = store.Packing{Rest: 15_000, Rows: 1 << 16, Inline: largePayload, Page: 32 << 10}

// packBy configures the packing of executions, tasks and stream pages.
func (s *State) packBy(p store.Packing) {
	s.executions.Packer = packerOf(p, (*execution).payloads)
	s.executions.Packer.Index = s.signature
	s.pages.Packer = pagePacker(p)
	s.tasks.Packer = packerOf(p, (*task).payloads)
	s.tasks.Packer.Local = func(t *task) **string { return &t.opened }
	s.tasks.Packer.Cold = func(t *task) bool { return t.loop != 0 && !t.open() || t.entry != 0 }
}

func (e *execution) payloads() (input, output *Data) { return &e.input, &e.output }
func (t *task) payloads() (input, output *Data)      { return &t.input, &t.output }

func largest(input, output *Data) int { return max(input.size(), output.size()) }

// packerOf returns a Packer for records that have an input and an output.
func packerOf[R any](p store.Packing, payloads func(*R) (input, output *Data)) *store.Packer[*R] {
	return &store.Packer[*R]{
		Packing: p,
		Largest: func(r *R) int { return largest(payloads(r)) },
		Shed: func(r *R, to Spill) *R {
			if input, output := payloads(r); max(len(input.raw), len(output.raw)) <= p.Inline {
				return r
			}
			own := *r
			input, output := payloads(&own)
			*input, *output = input.spilled(p.Inline, to), output.spilled(p.Inline, to)
			return &own
		},
	}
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
	s.terms.Add(executionSubject{v: View{s}, e: e}, search.Executions)
	return string(s.terms.Signature())
}
