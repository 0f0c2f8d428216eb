package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// Records enter and leave OpenTasks at the end of an entry, when nothing is rolled back
// any more, so that no code that makes, ends or removes one has to think of it: first
// those that were removed leave, then each that was changed is looked at.

// dropOpen takes the rows away of records that the entry removed, or made anew in their
// place.
func dropOpen(s *state.State) {
	for _, t := range s.Tasks.Gone() {
		if t.Opened == nil {
			continue
		}
		if now, back := s.Tasks.Get(t.ID); !back || now.Opened == nil {
			table.Delete(s.Opened, state.OpenKey{TaskType: *t.Opened, Task: t.ID})
		}
	}
}

// noteOpen brings the row of one record up to date.
func noteOpen(s *state.State, t *state.Task) {
	switch {
	case t.Open() == (t.Opened != nil):
	case t.Open():
		addOpen(s, s.ExecOf(t), t)
	default:
		table.Delete(s.Opened, state.OpenKey{TaskType: *t.Opened, Task: t.ID})
		t.Opened = nil
	}
}

func addOpen(s *state.State, e *state.Execution, t *state.Task) {
	t.Opened = state.TypeName(s.NodeOf(e, t.Node))
	table.Set(s.Opened, state.OpenKey{TaskType: *t.Opened, Task: t.ID}, state.None{})
}

// deriveOpen makes the rows of a State that was loaded.
func deriveOpen(s *state.State) {
	execOf := store.Peek(s.Executions.Records, (*state.Execution).Head)
	s.Tasks.Derive((*state.Task).Head, func(t *state.Task) {
		if t.Open() {
			addOpen(s, execOf(t.ID.Exec), t)
		}
	})
}
