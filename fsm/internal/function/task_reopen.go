package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// OpenAgain makes a join, a loop or a child's record that had ended open again in its
// place. Counters follow with the recount.
func OpenAgain(s *state.State, e *state.Execution, t *state.Task, retry uint32) {
	s.Spend(1)
	t = s.Tasks.Mut(t)
	t.Status, t.Place, t.Retry = types.TaskStatusInProgress, state.PlaceWaiting, retry
	t.Start, t.Updated, t.End = s.Now, s.Now, 0
	t.Reason = ""
	t.PassedOn = false
	t.Settled = false
	t.Unfenced = false
	t.Retried = false
	if v := t.Loops.Verdict; (v == state.VerdictYes || v == state.VerdictNo) && s.Since(reopenedLoopsAskAgain) {
		t.Loops.Verdict = state.VerdictNone
	}
	t.DoneLease, t.DoneIndex = 0, 0
	s.Bad.Drop(t.ID)
	if !t.Child.IsZero() {
		s.Waits.Put(t.ID, state.None{})
	}
	if c, runs := flow.RunningChild(s, t); runs {
		c = s.Executions.Mut(c)
		flow.CountChild(s, c)
		flow.WithdrawDeferredCancel(s, c)
	}
	flow.EmitTask(s, command.TaskReopened, t)
	ReopenJoinsAndLoops(s, e, t)
}

// ReopenJoinsAndLoops reopens the joins and loops that had counted t as finished.
func ReopenJoinsAndLoops(s *state.State, e *state.Execution, t *state.Task) {
	n := s.NodeOf(e, t.Node)
	for _, number := range n.Joiners {
		j, ok := s.RecordAt(e, s.Base(e, t.Node).At(number), t.Loop, t.Iteration)
		if ok && mayOpen(e, j) {
			OpenAgain(s, e, j, j.Retry)
		}
	}
	if t.Member != 0 {
		if j, ok := flow.JoinOf(s, e, t); ok && mayOpen(e, j) {
			OpenAgain(s, e, j, j.Retry)
		}
	}
	if t.Loop == 0 || s.Hides(e, t.Loop) {
		return
	}
	if l, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: t.Loop}); ok && mayOpen(e, l) {
		OpenAgain(s, e, l, l.Retry)
	}
}

// reopenedLoopsAskAgain is the State version from which a retry or a rerun discards the answer to a loop's condition
// that arrived during a pause. The tasks of the iteration may run again, so the answer may be outdated.
const reopenedLoopsAskAgain = command.Version12

// mayOpen says whether a join or loop has ended and is to be opened again for what it
// counted: not one that was skipped, or left behind by a jump, or is about to be made
// anew. One that did not succeed is opened anyway, and that may count as a retry.
func mayOpen(e *state.Execution, t *state.Task) bool {
	return !t.Open() && t.Status != types.TaskStatusSkipped && !t.Retried && !state.IsPendingFailure(t) && !e.RunsAgain(t)
}
