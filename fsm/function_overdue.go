package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

// A sleep is overdue if its deadline passed while its function had ended. If it fired as soon as a repair resumed it, it
// would win its race against a call that the same repair has dispatched, and both the call and its fallback would run.
// It therefore fires when the function has no open effect, and at the latest after its original duration.

// overdueSleepsWait is the State version from which this applies.
const overdueSleepsWait = Version18

// hasExpired reports whether the unfinished wait t has missed its deadline. For a sleep, that is the first deadline.
func (s *State) hasExpired(e *execution, t *task) bool {
	n := s.nodeOf(e, t.node)
	if n.Called == def.CallSleep {
		t = s.taskAt(e, t.node.fragment)
	}
	return n.Kind == def.Wait && t.ready != 0 && t.ready <= s.now && s.since(overdueSleepsWait)
}

// resumeWait sets the deadline of t, which is the new attempt of the wait old.
func (s *State) resumeWait(e *execution, t, old *task, kind def.CallKind) {
	from := old
	switch {
	case old.status == TaskStatusTimedOut, kind == def.CallCallback && old.ready != 0:
	case old.status != TaskStatusCanceled || !s.hasExpired(e, old), kind != def.CallSleep && !e.function.strict:
		t.ready = old.ready
		return
	case kind == def.CallSleep:
		from, e.function.overdueFrom = s.taskAt(e, old.node.fragment), e.revival.end
	}
	t.ready = s.now + max(1, from.ready-from.scheduled) // It gets its full duration again.
	t.input = untilInput(t.ready)
}

// fireOverdueSleeps makes the overdue sleeps due, unless an effect is open. A held call counts only until the replay,
// because the code may never reach it. The caller may change e.
func (s *State) fireOverdueSleeps(e *execution, replayed bool) {
	x := e.function
	if x.overdueFrom == 0 {
		return
	}
	var overdue []*task
	read := 0
	for id, t := range s.tasks.Before(TaskID{Exec: e.id, Serial: e.nextSerial}) { // An open effect is usually the newest task.
		if id.Exec != e.id || id.Serial < x.overdueFrom {
			break
		}
		if read++; read%tasksReadPerUnit == 0 {
			s.spend(1)
		}
		if !t.open() || !e.isCall(t) {
			continue
		}
		switch c := &s.callOf(t).call; {
		case c.kind.HasEffect() && !c.dropped && !(replayed && t.isHeld()):
			return
		case c.kind == def.CallSleep && s.hasExpired(e, t):
			overdue = append(overdue, t)
		}
	}
	x.overdueFrom = 0
	s.spend(len(overdue))
	for _, t := range slices.Backward(overdue) {
		t = s.tasks.Mut(t)
		t.ready, t.input = s.now, untilInput(s.now)
		s.arm(t)
	}
}
