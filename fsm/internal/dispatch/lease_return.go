package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// returnedLeasesUseNoTime is the State version from which the attempt timeout of a step does not count from a lease
// that was returned unstarted. Before it, such a step could time out in its queue without having run.
const returnedLeasesUseNoTime = command.Version19

// NoteReturn records that the current lease of t ends before its worker has begun the step. t must be mutable.
func NoteReturn(s *state.State, t *state.Task) {
	if !s.Since(returnedLeasesUseNoTime) || t.Job != state.JobNone || state.OwnWorker(t.Worker) || s.ExecOf(t).IsFunctionTask(t) {
		return
	}
	t.ChangeRare(func(r *state.RareState) { r.Returns++ })
}

// onlyReturned reports whether an attempt has had leases, and all of them were returned unstarted.
func onlyReturned(t *state.Task) bool {
	return t.Rare != nil && t.Rare.Returns > 0 && t.Rare.Returns == t.Polls
}
