package apply

import (
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// indexStalls updates StallIndex for the executions that an entry has changed. It runs when nothing can be rolled back
// any more.
func indexStalls(s *state.State) {
	if s.Stalled.Len() == 0 && s.StallIndex.Len() == 0 {
		return
	}
	var previous types.ExecID
	for _, tasks := range [...][]*state.Task{s.Tasks.Dirty(), s.Tasks.Gone()} {
		for _, t := range tasks {
			if t.ID.Exec != previous {
				previous = t.ID.Exec
				s.IndexStall(previous)
			}
		}
	}
	for _, executions := range [...][]*state.Execution{s.Executions.Dirty(), s.Executions.Gone()} {
		for _, e := range executions {
			s.IndexStall(e.ID)
		}
	}
}

// deriveStalls fills StallIndex after State has been loaded.
func deriveStalls(s *state.State) {
	var previous types.ExecID
	for task := range s.Stalled.All() {
		if task.Exec != previous {
			previous = task.Exec
			s.IndexStall(previous)
		}
	}
}
