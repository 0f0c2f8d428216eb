package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A sleep is overdue if its deadline passed while its function had ended. If it fired as soon as a repair resumed it, it
// would win its race against a call that the same repair has dispatched, and both the call and its fallback would run.
// It therefore fires when the function has no open effect, and at the latest after its original duration.

// overdueSleepsWait is the State version from which this applies.
const overdueSleepsWait = command.Version18

// WaitHasExpired reports whether the unfinished wait t has missed its deadline. For a sleep, that is the first deadline.
func WaitHasExpired(s *state.State, e *state.Execution, t *state.Task) bool {
	n := s.NodeOf(e, t.Node)
	if n.Called == def.CallSleep {
		t = s.TaskAt(e, t.Node.Fragment)
	}
	return n.Kind == def.Wait && t.Ready != 0 && t.Ready <= s.Now && s.Since(overdueSleepsWait)
}

// resumeWait sets the deadline of t, which is the new attempt of the wait old.
func resumeWait(s *state.State, e *state.Execution, t, old *state.Task, kind def.CallKind) {
	from := old
	switch {
	case old.Status == types.TaskStatusTimedOut, kind == def.CallCallback && old.Ready != 0:
	case old.Status != types.TaskStatusCanceled || !WaitHasExpired(s, e, old), kind != def.CallSleep && !e.Function.Strict:
		t.Ready = old.Ready
		return
	case kind == def.CallSleep:
		from, e.Function.OverdueFrom = s.TaskAt(e, old.Node.Fragment), e.Revival.End
	}
	t.Ready = s.Now + max(1, from.Ready-from.Scheduled) // It gets its full duration again.
	t.Input = untilInput(t.Ready)
}

// FireOverdueSleeps makes the overdue sleeps due, unless an effect is open. A held call counts only until the replay,
// because the code may never reach it. The caller may change e.
func FireOverdueSleeps(s *state.State, e *state.Execution, replayed bool) {
	x := e.Function
	if x.OverdueFrom == 0 {
		return
	}
	var overdue []*state.Task
	read := 0
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: e.NextSerial}) { // An open effect is usually the newest task.
		if id.Exec != e.ID || id.Serial < x.OverdueFrom {
			break
		}
		if read++; read%state.TasksReadPerUnit == 0 {
			s.Spend(1)
		}
		if !t.Open() || !e.IsCall(t) {
			continue
		}
		switch c := &s.CallOf(t).Call; {
		case c.Kind.HasEffect() && !c.Dropped && !(replayed && t.IsHeld()):
			return
		case c.Kind == def.CallSleep && WaitHasExpired(s, e, t):
			overdue = append(overdue, t)
		}
	}
	x.OverdueFrom = 0
	s.Spend(len(overdue))
	for _, t := range slices.Backward(overdue) {
		t = s.Tasks.Mut(t)
		t.Ready, t.Input = s.Now, untilInput(s.Now)
		dispatch.ArmTask(s, t)
	}
}
