package dispatch

import (
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// OpenTaskByRef finds the newest open record of a reference name, given plain or with the
// suffix of an iteration.
func OpenTaskByRef(s *state.State, e *state.Execution, ref string) (*state.Task, bool) {
	return TaskByRef(s, e, ref, (*state.Task).Open)
}

// TaskByRef finds the newest record of a reference name that is as it should be. The name may
// have the suffix of the record's iteration, and may itself end like one.
func TaskByRef(s *state.State, e *state.Execution, ref string, fits func(*state.Task) bool) (*state.Task, bool) {
	for plain, more := ref, true; more; plain, more = cutIteration(plain) {
		if t, ok := s.LatestOf(e, plain); ok && (plain == ref || render.VisibleRef(s, t) == ref) && fits(t) {
			return t, true
		}
	}
	return nil, false
}

// cutIteration cuts one trailing __digits off a reference name.
func cutIteration(ref string) (plain string, cut bool) {
	i := len(ref)
	for i > 0 && ref[i-1] >= '0' && ref[i-1] <= '9' {
		i--
	}
	if i == len(ref) || i < 3 || ref[i-1] != '_' || ref[i-2] != '_' {
		return "", false
	}
	return ref[:i-2], true
}
