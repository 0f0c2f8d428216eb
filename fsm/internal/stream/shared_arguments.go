package stream

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Each execution has an append-only byte sequence for shared arguments. It holds the inputs and stack traces that several
// tasks have in common. A shared payload is a list of ranges in that sequence, so no task depends on another, and a
// rerun may delete any of them. The sequence is deleted when the execution has no task left.
//
// The sequence is stored in the table of stream pages, under the cursors from state.FirstArgumentPage. Its pages are
// therefore spilled, archived, restored and deleted like those of a stream.

// SharedData encodes a shared payload. Each offset is relative to the end of the previous range.
func SharedData(hash uint64, ranges []state.ByteRange) state.Data {
	d, end := state.Data{Kind: state.DataShared, Sum: hash, Raw: binary.BigEndian.AppendUint64(nil, hash)}, uint64(0)
	for _, r := range ranges {
		d.Raw = binary.AppendUvarint(binary.AppendVarint(d.Raw, int64(r.Offset-end)), r.Size)
		d.Of, end = d.Of+uint32(r.Size), r.Offset+r.Size
	}
	return d
}

// LastArgumentPage returns nil if the execution has no shared arguments.
func LastArgumentPage(s *state.State, id types.ExecID) *state.StreamPage {
	if HasPagesBetween(s, id, state.FirstArgumentPage, math.MaxUint64) {
		for _, p := range s.Pages.Before(state.PageKey{Exec: id, Cursor: math.MaxUint64}) {
			return p
		}
	}
	return nil
}

// ArgumentBytes returns the stored size of the shared arguments of an execution.
func ArgumentBytes(s *state.State, id types.ExecID) uint64 {
	if p := LastArgumentPage(s, id); p != nil {
		return (p.Cursor-state.FirstArgumentPage)*state.ArgumentPageBytes + uint64(p.Batches.Size())
	}
	return 0
}

// AppendArguments adds bytes to the shared arguments of an execution, and returns their range.
func AppendArguments(s *state.State, id types.ExecID, b []byte) state.ByteRange {
	added := state.ByteRange{Offset: ArgumentBytes(s, id), Size: uint64(len(b))}
	for end := added.Offset; len(b) > 0; {
		p, ok := s.Pages.Get(state.ArgumentPageKey(id, end))
		if ok {
			p = s.Pages.Mut(p)
		} else {
			p = s.Pages.Insert(&state.StreamPage{PageKey: state.ArgumentPageKey(id, end)})
		}
		n := min(len(b), state.ArgumentPageBytes-p.Batches.Size())
		p.Batches = state.RawData(slices.Concat(p.Batches.Given(), b[:n]))
		b, end = b[n:], end+uint64(n)
	}
	return added
}

// DeleteArguments deletes the shared arguments of an execution without tasks, within the work budget. It reports
// whether some may be left. It starts at the end, so that the remaining pages have no gap.
func DeleteArguments(s *state.State, e *state.Execution) (more bool) {
	for p := LastArgumentPage(s, e.ID); p != nil && s.HasNoTasks(e); p = LastArgumentPage(s, e.ID) {
		s.Pages.Remove(p)
		if s.Spend(1); s.Scratch.Steps <= 0 {
			return true
		}
	}
	return false
}
