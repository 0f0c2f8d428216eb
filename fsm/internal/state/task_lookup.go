package state

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// FindTask gives a record that has not been deleted, of an execution that has not.
func (s *State) FindTask(id types.TaskID) (*Task, bool) {
	t, ok := s.Tasks.Get(id)
	if !ok {
		return nil, false
	}
	if e := s.ExecOf(t); s.Hidden(e) || s.Hides(e, id.Serial) {
		return nil, false
	}
	return t, true
}

// TaskAt returns the task with a serial, even if it is hidden. It panics if there is none.
func (s *State) TaskAt(e *Execution, serial uint32) *Task {
	t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: serial})
	if !ok {
		panic("fsm: no record with that serial")
	}
	return t
}

// ExecOf is the execution of a task that exists.
func (s *State) ExecOf(t *Task) *Execution {
	e, ok := s.Executions.Get(t.ID.Exec)
	if !ok {
		panic("fsm: task without its execution")
	}
	return e
}

// RecordsOf gives the records of an execution from a serial on, in the order in which
// they were made. It is the one way by which readers see records.
func (s *State) RecordsOf(e *Execution, from uint32) iter.Seq[*Task] {
	return func(yield func(*Task) bool) {
		for k, t := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: from}) {
			if k.Exec != e.ID {
				return
			}
			if !s.Hides(e, k.Serial) && !yield(t) {
				return
			}
		}
	}
}

// RecordCount returns the number of tasks of an execution that are not hidden.
func (s *State) RecordCount(e *Execution) int {
	if e.Revival != nil && e.Revival.Partial() { // what is gone lies between what is left
		n := 0
		for range s.RecordsOf(e, 0) {
			n++
		}
		return n
	}
	t := s.Tasks
	hidden := t.Rank(types.TaskID{Exec: e.ID, Serial: e.HideTo}) - t.Rank(types.TaskID{Exec: e.ID, Serial: e.HideFrom})
	return t.Rank(types.TaskID{Exec: e.ID, Serial: 1<<32 - 1}) - t.Rank(types.TaskID{Exec: e.ID}) - hidden
}

// HasNoTasks reports whether an execution has no task.
func (s *State) HasNoTasks(e *Execution) bool {
	for id := range s.Tasks.From(types.TaskID{Exec: e.ID}) {
		return id.Exec != e.ID
	}
	return true
}

// Hides says whether the record of a serial is deleted and only not yet taken away.
func (s *State) Hides(e *Execution, serial uint32) bool {
	if serial < e.HideFrom || serial >= e.HideTo {
		return false
	}
	if !e.Revival.Partial() {
		return true
	}
	t, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: serial})
	return !ok || s.Follows(e, t)
}

// newestVisible goes from a record back to the attempt that is not hidden.
func (s *State) newestVisible(e *Execution, t *Task) (*Task, bool) {
	for s.Hides(e, t.ID.Serial) {
		if t.RetriedOf == 0 {
			return nil, false
		}
		older, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.RetriedOf})
		if !ok {
			return nil, false
		}
		t = older
	}
	return t, true
}

// The keys by which the tasks of a step are found. Latest has the newest task of each step, and Iterations has the
// tasks of each iteration of a loop.
type (
	LatestKey struct {
		Exec types.ExecID
		Ref  string
	}
	IterationKey struct {
		Exec            types.ExecID
		Loop, Iteration uint32
		Serial          uint32
	}
)

func compareLatest(a, b LatestKey) int {
	switch {
	case a.Exec != b.Exec:
		return a.Exec.Compare(b.Exec)
	case a.Ref == b.Ref:
		return 0
	case a.Ref < b.Ref:
		return -1
	}
	return 1
}

func latestFields(f *store.Codec, k *LatestKey, serial *uint32) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Str(f, 2, &k.Ref)
	store.Num(f, 3, serial)
}

func compareIteration(a, b IterationKey) int {
	return cmp.Or(a.Exec.Compare(b.Exec), cmp.Compare(a.Loop, b.Loop),
		cmp.Compare(a.Iteration, b.Iteration), cmp.Compare(a.Serial, b.Serial))
}

func iterationFields(f *store.Codec, k *IterationKey, _ *None) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Num(f, 2, &k.Loop)
	store.Num(f, 3, &k.Iteration)
	store.Num(f, 4, &k.Serial)
}

// LatestOf is the newest record of a step, whatever its iteration.
func (s *State) LatestOf(e *Execution, ref string) (*Task, bool) {
	serial, ok := s.Latest.Get(LatestKey{Exec: e.ID, Ref: ref})
	if !ok {
		return nil, false
	}
	return s.newestVisible(e, s.TaskAt(e, serial))
}

// RecordOf is the newest record of a step in one iteration of one loop; loop 0 is the
// root scope. Usually that is the latest; older iterations are searched.
func (s *State) RecordOf(e *Execution, ref string, loop, iteration uint32) (*Task, bool) {
	t, ok := s.LatestOf(e, ref)
	if ok && t.Loop == loop && t.Iteration == iteration {
		return t, true
	}
	if loop == 0 {
		return nil, false
	}
	var found *Task
	from := IterationKey{Exec: e.ID, Loop: loop, Iteration: iteration}
	for k := range s.Iterations.From(from) {
		if k.Exec != e.ID || k.Loop != loop || k.Iteration != iteration {
			break
		}
		if x := s.TaskAt(e, k.Serial); x.Ref == ref && !s.Hides(e, k.Serial) {
			found = x
		}
	}
	return found, found != nil
}

// RecordAt is the newest record of a step in one iteration of one loop.
func (s *State) RecordAt(e *Execution, ref NodeRef, loop, iteration uint32) (*Task, bool) {
	t, ok := s.RecordOf(e, s.NodeOf(e, ref).Ref, loop, iteration)
	return t, ok && s.Base(e, t.Node) == ref
}
