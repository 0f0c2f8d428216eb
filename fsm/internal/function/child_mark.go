package function

import (
	"encoding/binary"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A repair deletes calls, but their keyed children keep their keys. It therefore stores marks about these children in the
// repaired execution, where the later calls of that execution and of its descendants find them. A child can be archived
// at any time, so it does not store its own marks.

// RepairsMarkChildren is the State version from which this applies.
const RepairsMarkChildren = command.Version19

const (
	// MaxChildMarks limits the marks of an execution to 1 MiB.
	MaxChildMarks = 1 << 16
	// markSize is the size of a hash and a log index.
	markSize = 16
)

// MarkKind is the meaning of a mark. The numbers are stored, in the two lowest bits of its hash.
type MarkKind uint64

// The kinds of marks. A mark for the zero id applies to all executions.
const (
	MarkAnswered  MarkKind = iota // the code has answered the child's failure with other work
	MarkUndone                    // a compensation of the caller may have undone the execution's work
	markAbandoned                 // the child's caller was replaced, so a new caller may take the child over
	markBelow                     // MarkUndone, for all executions that are joined inside a child with some name
)

// ChildMarks collects the marks of one repair. The zero value is empty.
type ChildMarks struct {
	hashes []uint64
	// indexes has the log index of the repair that has set each mark. The index 0 overrides the mark of an ancestor.
	indexes map[uint64]uint64
}

// Len returns the number of marks.
func (m *ChildMarks) Len() int { return len(m.hashes) }

func (m *ChildMarks) put(hash, index uint64) {
	if m.indexes == nil {
		m.indexes = map[uint64]uint64{}
	}
	if _, known := m.indexes[hash]; !known {
		m.hashes = append(m.hashes, hash)
	}
	m.indexes[hash] = index
}

func markHash(kind MarkKind, id types.ExecID, name string, numbers ...uint64) uint64 {
	return dispatch.DeriveWorkID(command.WorkID(id), dispatch.WorkOfChild, name, numbers...).Lo&^3 | uint64(kind)
}

func markOf(kind MarkKind, id types.ExecID) uint64 { return markHash(kind, id, "") }

func abandonedMark(child types.ExecID, caller types.TaskID) uint64 {
	return markHash(markAbandoned, child, "", caller.Exec.Hi, caller.Exec.Lo, uint64(caller.Serial))
}

// Set adds a mark for an execution. It applies until that execution runs again.
func (m *ChildMarks) Set(s *state.State, kind MarkKind, id types.ExecID) {
	m.put(markOf(kind, id), s.Index)
}

// Clear overrides a mark for an execution.
func (m *ChildMarks) Clear(kind MarkKind, id types.ExecID) { m.put(markOf(kind, id), 0) }

// SetAbandoned lets a new call take a child over, as long as caller is its parent task.
func (m *ChildMarks) SetAbandoned(s *state.State, child types.ExecID, caller types.TaskID) {
	m.put(abandonedMark(child, caller), s.Index)
}

// SetUndoneBelow is MarkUndone for the executions that a child with this name, or one of its descendants, joins.
func (m *ChildMarks) SetUndoneBelow(s *state.State, name string) {
	m.put(markHash(markBelow, types.ExecID{}, name), s.Index)
}

// SetDoubt records that the plan has warned of a keyed child. Later runs may end before they reach that child.
func (m *ChildMarks) SetDoubt(s *state.State) { m.put(doubtMark(), s.Index) }

// HasDoubt reports whether an earlier repair of e has called SetDoubt.
func HasDoubt(e *state.Execution) bool {
	_, found := storedMark(e, doubtMark())
	return found
}

func doubtMark() uint64 { return markHash(MarkAnswered, types.ExecID{}, "doubt") }

// Inherit adds the stored marks of e that m lacks.
func (m *ChildMarks) Inherit(e *state.Execution) {
	for mark := range slices.Chunk(encodedMarks(e), markSize) {
		hash := binary.BigEndian.Uint64(mark)
		if _, known := m.indexes[hash]; !known {
			m.put(hash, binary.BigEndian.Uint64(mark[8:]))
		}
	}
}

// Store replaces the marks of e, which the caller must be allowed to change. Above MaxChildMarks, it stores one mark of
// each kind for all executions instead, so that no child is resumed or joined by mistake.
func (m *ChildMarks) Store(s *state.State, e *state.Execution) {
	hashes := slices.Sorted(slices.Values(m.hashes))
	if len(hashes) > MaxChildMarks {
		var all ChildMarks
		for _, hash := range hashes {
			all.put(markOf(MarkKind(hash&1), types.ExecID{}), s.Index) // markAbandoned becomes MarkAnswered, and markBelow MarkUndone.
		}
		all.Store(s, e)
		return
	}
	encoded := make([]byte, 0, len(hashes)*markSize)
	for _, hash := range hashes {
		encoded = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(encoded, hash), m.indexes[hash])
	}
	s.Spend(len(encoded) / state.PayloadUnit)
	s.Link(e, func(l *state.Links) { l.ChildMarks = &state.ChildMarks{Encoded: state.RawData(encoded)} })
}

func encodedMarks(e *state.Execution) []byte {
	if e.Links == nil || e.Links.ChildMarks == nil {
		return nil
	}
	return e.Links.ChildMarks.Encoded.Given()
}

// storedMark returns the log index of a mark of e.
func storedMark(e *state.Execution, hash uint64) (index uint64, found bool) {
	b := encodedMarks(e)
	for low, high := 0, len(b)/markSize; low < high; {
		middle := (low + high) / 2
		switch stored := binary.BigEndian.Uint64(b[middle*markSize:]); {
		case stored == hash:
			return binary.BigEndian.Uint64(b[middle*markSize+8:]), true
		case stored < hash:
			low = middle + 1
		default:
			high = middle
		}
	}
	return 0, false
}

// findMark is storedMark for e or its nearest ancestor that has the mark.
func findMark(s *state.State, e *state.Execution, hash uint64) (index uint64, found bool) {
	for ; e != nil && !found; e = s.ParentOf(e) {
		index, found = storedMark(e, hash)
	}
	return index, found
}

// predates reports whether an execution existed at a log index, and has not run again since.
func predates(s *state.State, x *state.Execution, index uint64) bool {
	return s.CreatedAt(x.ID) <= index && (x.Lineage().Revivals == 0 || x.Status.Terminal() && x.EndIndex <= index)
}

// FailureWasAnswered reports whether an earlier run of e or of an ancestor has answered the failure of c with other work.
func FailureWasAnswered(s *state.State, e, c *state.Execution) bool {
	index, found := findMark(s, e, markOf(MarkAnswered, c.ID))
	if !found {
		index, _ = findMark(s, e, markOf(MarkAnswered, types.ExecID{}))
	}
	return c.HoldsKey() && predates(s, c, index)
}

// IsAbandoned reports whether a repair of an ancestor has replaced the caller of c, so that e can become its parent.
func IsAbandoned(s *state.State, e, c *state.Execution) bool {
	_, found := findMark(s, e, abandonedMark(c.ID, c.Parent))
	return found && !c.Live && c.Depth == e.Depth+1
}

// WasMarkedUndone reports whether a repair of e or of an ancestor has set MarkUndone for an execution. It does not read that
// execution, which may have run again since.
func WasMarkedUndone(s *state.State, e *state.Execution, id types.ExecID) bool {
	index, _ := findMark(s, e, markOf(MarkUndone, id))
	return index != 0
}

// mayBeUndone reports whether a compensation of an earlier run of e or of an ancestor may have undone the work of holder.
func mayBeUndone(s *state.State, e, holder *state.Execution) bool {
	var below []string // the names of the executions between a and the call
	for a := e; a != nil; below, a = append(below, s.PlanOf(a).Name), s.ParentOf(a) {
		if encodedMarks(a) == nil {
			continue
		}
		hashes := []uint64{markOf(MarkUndone, holder.ID)}
		if s.CreatedAt(holder.ID) >= s.CreatedAt(a.ID) {
			hashes = append(hashes, markOf(MarkUndone, types.ExecID{}))
		}
		for _, name := range below {
			hashes = append(hashes, markHash(markBelow, types.ExecID{}, name))
		}
		for _, hash := range hashes {
			if index, _ := storedMark(a, hash); predates(s, holder, index) {
				return true
			}
		}
	}
	return false
}
