package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Who has a HUMAN task follows from its input and the time, so passing it on takes no timer and no
// entry. Stored are only what a verb has changed, and in task.ready when the task times out.

// assignment is the place of a HUMAN task among the assignments of its input. It never changes.
type assignment struct {
	n     uint32 // which of them holds, from 0
	since Millis
	given bool // user stands in for the one that the input names
	user  string
}

func (a *assignment) fields(f *store.Codec) {
	store.Num(f, 1, &a.n)
	store.Signed(f, 2, &a.since)
	f.Flag(3, &a.given)
	store.Str(f, 4, &a.user)
}

// assignmentAt is the assignment that holds at a time. The last one holds beyond its end.
func (t *task) assignmentAt(h *def.HumanTask, now Millis) assignment {
	a := assignment{since: t.start}
	if assigned := t.rareState().assigned; assigned != nil {
		a = *assigned
	}
	for end := a.end(h); end != 0 && end <= now && !a.last(h); end = a.end(h) {
		a = assignment{n: a.n + 1, since: end}
	}
	return a
}

func (a *assignment) last(h *def.HumanTask) bool { return int(a.n)+1 >= len(h.Assignments) }

// end is when its time is over, 0 for never.
func (a *assignment) end(h *def.HumanTask) Millis {
	if int(a.n) >= len(h.Assignments) || h.Assignments[a.n].Millis == 0 {
		return 0
	}
	return a.since + Millis(h.Assignments[a.n].Millis)
}

func (a *assignment) assignee(h *def.HumanTask) string {
	if a.given || int(a.n) >= len(h.Assignments) {
		return a.user
	}
	return h.Assignments[a.n].User
}

// armHuman lets a HUMAN task time out with its last assignment, if its input says so.
func (s *State) armHuman(t *task) {
	if !s.since(Version4) || t.place != placeWaiting {
		return
	}
	if h := def.ReadHumanTask(t.input.bytes()); h.Terminates {
		last := t.assignmentAt(&h, lastTime)
		t = s.tasks.Mut(t)
		t.ready = last.end(&h)
		s.arm(t)
	}
}

// AssignTask puts somebody else in the place of the assignee of a HUMAN task. The time of that
// assignment begins anew.
type AssignTask struct {
	Task     TaskID
	Assignee string // empty: nobody
}

func (c *AssignTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Str(f, 2, &c.Assignee)
}

func (c *AssignTask) validate() *Rejection {
	return first(checkTask("task", c.Task), checkName("assignee", c.Assignee, false))
}

func (c *AssignTask) do(s *State) (Result, *Rejection) {
	t, rej := s.assignable(c.Task)
	if rej != nil {
		return Result{}, rej
	}
	h := def.ReadHumanTask(t.input.bytes())
	return s.assign(t, assignment{n: t.assignmentAt(&h, s.now).n, since: s.now, given: true, user: c.Assignee}), nil
}

// EscalateTask passes a HUMAN task on to its next assignment now.
type EscalateTask struct{ Task TaskID }

func (c *EscalateTask) fields(f *store.Codec) { taskID(f, 1, &c.Task) }

func (c *EscalateTask) validate() *Rejection { return checkTask("task", c.Task) }

func (c *EscalateTask) do(s *State) (Result, *Rejection) {
	t, rej := s.assignable(c.Task)
	if rej != nil {
		return Result{}, rej
	}
	h := def.ReadHumanTask(t.input.bytes())
	a := t.assignmentAt(&h, s.now)
	if a.last(&h) {
		return Result{}, reject(Conflict, "task ", t.id.String(), " has no further assignee to escalate to; assign it to a person instead")
	}
	return s.assign(t, assignment{n: a.n + 1, since: s.now}), nil
}

// assignable finds a HUMAN task that waits for its answer.
func (s *State) assignable(id TaskID) (*task, *Rejection) {
	if !s.since(Version4) {
		return nil, reject(Conflict, "tasks cannot be assigned until all nodes are upgraded")
	}
	t, ok := s.findTask(id)
	if !ok {
		return nil, noTask(id)
	}
	e, rej := s.idle(id.Exec)
	if rej != nil {
		return nil, rej
	}
	if !s.awaitsPerson(e, t) {
		return nil, reject(Conflict, "task ", id.String(), " is ", s.nodeOf(e, t.node).Type, " and ", effective(e, t).String(),
			": only a HUMAN task that is IN_PROGRESS has an assignee")
	}
	return t, nil
}

func (s *State) awaitsPerson(e *execution, t *task) bool {
	return t.place == placeWaiting && !e.over(t) && s.nodeOf(e, t.node).Kind == def.Human
}

func (s *State) assign(t *task, a assignment) Result {
	t = s.tasks.Mut(t)
	t.rare, t.updated = &rareState{assigned: &a}, s.now
	s.armHuman(t)
	return Result{Exec: t.id.Exec, Task: t.id}
}
