package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// These are the kinds of owner that a timer can have.
const (
	ownerTask state.OwnerKind = 1 + iota
	OwnerExecution
	OwnerLimit
	OwnerSchedule
	OwnerPolicy
)

// ArmTask sets the timer of a task to its earliest deadline. It keeps an earlier timer, because the deadlines are
// checked again when that timer fires. A heartbeat therefore moves no timer.
func ArmTask(s *state.State, t *state.Task) {
	e := s.ExecOf(t)
	if t.Place == state.PlaceNone || e.Over(t) {
		DisarmTask(s, t)
		return
	}
	n := s.NodeOf(e, t.Node)
	list, count := Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	first := max(NextWorkerCheck(s, e, t), NextOffer(s, e, t)) // No task has both.
	for _, d := range list[:count] {
		if first == 0 || d.At < first {
			first = d.At
		}
	}
	if first == 0 {
		DisarmTask(s, t)
		return
	}
	if t.Due.At != 0 && t.Due.At <= first {
		return
	}
	t = s.Tasks.Mut(t)
	DisarmTask(s, t)
	if n.Called == def.CallCallback && t.Place == state.PlaceWaiting && t.Ready != 0 { // It must not time out before its next check; see WaitDeadline.
		t.Ready = max(t.Ready, first)
	}
	t.Due = NextDue(s, first)
	s.Due.Put(t.Due, state.Owner{Kind: ownerTask, Task: t.ID})
}

// DisarmTask removes the timer of a task, if it has one.
func DisarmTask(s *state.State, t *state.Task) {
	if t.Due.At == 0 {
		return
	}
	s.Due.Drop(t.Due)
	s.Tasks.Mut(t).Due = state.DueKey{}
}

// ArmExecution sets the timer of an execution's own time limit.
func ArmExecution(s *state.State, e *state.Execution) {
	if e.Delayed() {
		ArmStartDelay(s, e)
		return
	}
	if e.Stopping() { // ContinueStop starts a new grace period
		DisarmExecution(s, e)
		return
	}
	p := s.PlanOf(e)
	if p.TimeoutSeconds <= 0 || p.TimeoutPolicy == def.AlertOnly || e.Compensating() {
		return
	}
	DisarmExecution(s, e)
	e.Due = NextDue(s, command.AddSeconds(ExecutionClock(s, e), p.TimeoutSeconds))
	s.Due.Put(e.Due, state.Owner{Kind: OwnerExecution, Task: types.TaskID{Exec: e.ID}})
}

// ArmSelectedVersion applies the timeout of the new version. A new execution has no run yet, and its start arms the timer.
func ArmSelectedVersion(s *state.State, c *state.Change) {
	if c.Run != nil {
		ArmExecution(s, c.E)
	}
}

// ArmStartDelay sets the timer of an execution to the end of its start delay. A staged execution gets no timer.
func ArmStartDelay(s *state.State, e *state.Execution) {
	if DisarmExecution(s, e); e.IsStaged() {
		return
	}
	e.Due = NextDue(s, max(s.Now, e.Options().BeginAt))
	s.Due.Put(e.Due, state.Owner{Kind: OwnerExecution, Task: types.TaskID{Exec: e.ID}})
}

// ExecutionClock is when an execution's time began: it starts anew when resumed.
func ExecutionClock(s *state.State, e *state.Execution) types.Millis {
	if e.LastRetried > 0 {
		return max(e.LastRetried, e.Options().BeginAt)
	}
	return max(e.Created, e.Options().BeginAt)
}

// DisarmExecution removes the timer of an execution that the caller may change.
func DisarmExecution(s *state.State, e *state.Execution) {
	if e.Due.At != 0 {
		s.Due.Drop(e.Due)
		e.Due = state.DueKey{}
	}
}

// NextDue returns a unique key for a timer. Timers with the same time fire in the order in which they were set.
func NextDue(s *state.State, at types.Millis) state.DueKey {
	s.NextTie++
	return state.DueKey{At: at, Tie: s.NextTie}
}

// TimerLateness returns how long the oldest pending timer has been overdue, or 0.
func TimerLateness(s *state.State) types.Millis {
	k, _, ok := s.Due.Min()
	if !ok {
		return 0
	}
	return max(0, s.Now-k.At)
}

// KeepsUnreadable reports whether t is an open wait with signals that it can offer to the code again.
func KeepsUnreadable(s *state.State, e *state.Execution, t *state.Task) bool {
	return t.Retry != 0 && t.Place == state.PlaceWaiting && e.IsCall(t) && s.CallOf(t).Call.Unreadable().Waiting() > 0
}

// NextOffer returns the time at which the overdue wait t offers its unreadable signals to the code again, or 0.
func NextOffer(s *state.State, e *state.Execution, t *state.Task) types.Millis {
	if !KeepsUnreadable(s, e, t) {
		return 0
	}
	return s.CallOf(t).Call.Unreadable().NextOffer
}
