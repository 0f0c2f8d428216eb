package state

import (
	"cmp"
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/table"
	"github.com/pawlhq/pawl/fsm/types"
)

// StallGroup holds the facts by which stalled executions are counted and listed without being read.
type StallGroup struct {
	Definition  string
	Step        string // as returned by StalledAt
	Build       string
	Status      types.Status
	ParkedCalls int
}

// StallKey is a row of StallIndex. A group is never changed, and all its rows share it.
type StallKey struct {
	Group *StallGroup
	TimeKey
}

func compareStalls(a, b StallKey) int {
	if x, y := a.Group, b.Group; x != y {
		switch {
		case x == nil:
			return -1
		case y == nil:
			return 1
		}
		if c := cmp.Or(strings.Compare(x.Definition, y.Definition), strings.Compare(x.Step, y.Step), strings.Compare(x.Build, y.Build),
			cmp.Compare(x.Status, y.Status), cmp.Compare(x.ParkedCalls, y.ParkedCalls)); c != 0 {
			return c
		}
	}
	return CompareTime(a.TimeKey, b.TimeKey)
}

// StallIndex lists the stalled executions, newest first. Each has one row in its group, and one in the group nil. The
// index is derived: it is in no digest and no snapshot, and IndexStall updates it at the end of an entry.
//
// Its methods are not inlined, so that other packages do not compile the generic code again.
type StallIndex struct {
	rows *table.Tree[StallKey, None]
	keys *table.Tree[types.ExecID, StallKey]
	// The next two fields change the trees. They are nil in a view.
	ownedRows *table.Owned[StallKey, None]
	ownedKeys *table.Owned[types.ExecID, StallKey]
}

func newStallIndex() StallIndex {
	rows, keys := table.New[StallKey, None](compareStalls), table.New[types.ExecID, StallKey](types.ExecID.Compare)
	return StallIndex{table.Read(rows), table.Read(keys), rows, keys}
}

func (x *StallIndex) view() StallIndex {
	return StallIndex{rows: table.View(x.ownedRows), keys: table.View(x.ownedKeys)}
}

func (x *StallIndex) fork() StallIndex {
	f := newStallIndex()
	table.Fork(f.ownedRows, x.rows)
	table.Fork(f.ownedKeys, x.keys)
	return f
}

// Len returns the number of stalled executions.
//
//go:noinline
func (x *StallIndex) Len() int { return table.Len(x.keys) }

// Get returns the row of a stalled execution in its group.
//
//go:noinline
func (x *StallIndex) Get(id types.ExecID) (StallKey, bool) { return table.Get(x.keys, id) }

// All yields each stalled execution with its row, in the order of their ids.
//
//go:noinline
func (x *StallIndex) All() iter.Seq2[types.ExecID, StallKey] { return table.All(x.keys) }

// Count returns the number of executions in a group that were created from lo to hi.
//
//go:noinline
func (x *StallIndex) Count(g *StallGroup, lo, hi types.Millis) int {
	return table.Rank(x.rows, StallKey{g, TimeKey{Created: lo}}) - table.Rank(x.rows, StallKey{g, TimeKey{Created: hi, Exec: NewestExec}})
}

// Scan yields the executions of k's group that follow k, or that precede it in reverse order.
//
//go:noinline
func (x *StallIndex) Scan(k StallKey, backward bool, yield func(TimeKey) bool) {
	direction := table.RangeFrom
	if backward {
		direction = table.RangeBefore
	}
	table.Scan(x.rows, direction, k, func(row StallKey, _ None) bool { return row.Group == k.Group && yield(row.TimeKey) })
}

// Groups yields each group with the number of its executions, ordered by definition and step.
//
//go:noinline
func (x *StallIndex) Groups() iter.Seq2[*StallGroup, int] {
	return func(yield func(*StallGroup, int) bool) {
		for i := x.Len(); i < table.Len(x.rows); {
			k, _ := table.At(x.rows, i)
			n := x.Count(k.Group, FirstTime, LastTime)
			if i += n; !yield(k.Group, n) {
				return
			}
		}
	}
}

// shared returns the group that existing rows use, or a copy that keeps no decoded record in memory.
func (x *StallIndex) shared(g StallGroup) (shared *StallGroup) {
	table.Scan(x.rows, table.RangeFrom, StallKey{&g, TimeKey{Created: LastTime, Exec: NewestExec}}, func(row StallKey, _ None) bool {
		shared = row.Group
		return false
	})
	if shared != nil && *shared == g {
		return shared
	}
	return &StallGroup{strings.Clone(g.Definition), strings.Clone(g.Step), strings.Clone(g.Build), g.Status, g.ParkedCalls}
}

// IndexStall updates the rows of an execution in StallIndex.
//
//go:noinline
func (s *State) IndexStall(id types.ExecID) {
	x := &s.StallIndex
	old, listed := x.Get(id)
	g, at, stalled := s.StallGroupOf(id)
	if listed && stalled && *old.Group == g && old.TimeKey == at {
		return
	}
	if listed {
		table.Delete(x.ownedKeys, id)
		table.Delete(x.ownedRows, old)
		table.Delete(x.ownedRows, StallKey{TimeKey: old.TimeKey})
	}
	if stalled {
		k := StallKey{x.shared(g), at}
		table.Set(x.ownedKeys, id, k)
		table.Set(x.ownedRows, k, None{})
		table.Set(x.ownedRows, StallKey{TimeKey: at}, None{})
	}
}

// StallGroupOf computes the row of an execution from its records. It reads none unless the execution has a stalled task.
func (s *State) StallGroupOf(id types.ExecID) (g StallGroup, at TimeKey, stalled bool) {
	for task := range s.Stalled.From(types.TaskID{Exec: id}) {
		stalled = task.Exec == id
		break
	}
	if !stalled {
		return g, at, false
	}
	e, ok := s.Find(id)
	if !ok || e.Loaded() {
		return g, at, false
	}
	g = StallGroup{s.PlanOf(e).Name, s.StalledAt(e), e.Build(), e.Status, s.ParkedCallCount(e)}
	return g, TimeKey{Created: e.Created, Exec: id}, g.Step != ""
}

// StalledAt returns the name of the oldest stalled call of an execution, or def.FunctionRef if its own code is stalled.
// It returns "" if the execution is not stalled.
func (s *State) StalledAt(e *Execution) string {
	t, stalled := s.StalledTask(e)
	switch {
	case !stalled:
		return ""
	case e.IsCall(t):
		return s.CallOf(t).Call.Name
	}
	return def.FunctionRef
}
