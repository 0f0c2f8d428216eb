package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// The assignee of a HUMAN task is derived from its input and the time, so escalation needs no timer and no log
// entry. State stores only the changes that operations made, and the timeout in task.ready.

// humanTasksAreAssigned is the State version from which HUMAN tasks can be assigned and escalated, and time out
// with their last assignment.
const humanTasksAreAssigned = Version4

// assignment is the position of a HUMAN task in the list of assignments in its input. It is immutable.
type assignment struct {
	n     uint32 // index of the current assignment, from 0
	since Millis
	given bool // user replaces the assignee in the input
	user  string
}

func (a *assignment) fields(f *store.Codec) {
	store.Num(f, 1, &a.n)
	store.Signed(f, 2, &a.since)
	f.Flag(3, &a.given)
	store.Str(f, 4, &a.user)
}

// assignmentAt returns the assignment in effect at a time. The last assignment stays in effect after its end.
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

// end returns the time at which the assignment expires, or 0 for never.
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

// armHuman sets a HUMAN task to time out with its last assignment, if its input requests that.
func (s *State) armHuman(t *task) {
	if !s.since(humanTasksAreAssigned) || t.place != placeWaiting {
		return
	}
	if h := def.ReadHumanTask(t.input.bytes()); h.Terminates {
		last := t.assignmentAt(&h, lastTime)
		t = s.tasks.Mut(t)
		t.ready = last.end(&h)
		s.arm(t)
	}
}

// AssignTask replaces the assignee of a HUMAN task, and restarts the time of the current assignment.
type AssignTask struct {
	Task     TaskID
	Assignee string // empty leaves the task unassigned
}

func (c *AssignTask) auditTarget() string { return c.Task.String() }
func (c *AssignTask) tasks() taskRefs     { return taskRefs{id: c.Task} }

func (c *AssignTask) fields(f *store.Codec) {
	taskID(f, 1, &c.Task)
	store.Str(f, 2, &c.Assignee)
}

func (c *AssignTask) validate() *Rejection {
	return first(checkTask("task", c.Task), checkName("assignee", c.Assignee, false))
}

func (s *State) doAssignTask(c *AssignTask) (Result, *Rejection) {
	t, rej := s.assignable(c.Task)
	if rej != nil {
		return Result{}, rej
	}
	h := def.ReadHumanTask(t.input.bytes())
	return s.assign(t, assignment{n: t.assignmentAt(&h, s.now).n, since: s.now, given: true, user: c.Assignee}), nil
}

// EscalateTask moves a HUMAN task to its next assignment immediately.
type EscalateTask struct{ Task TaskID }

func (c *EscalateTask) auditTarget() string { return c.Task.String() }
func (c *EscalateTask) tasks() taskRefs     { return taskRefs{id: c.Task} }

func (c *EscalateTask) fields(f *store.Codec) { taskID(f, 1, &c.Task) }

func (c *EscalateTask) validate() *Rejection { return checkTask("task", c.Task) }

func (s *State) doEscalateTask(c *EscalateTask) (Result, *Rejection) {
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
	if !s.since(humanTasksAreAssigned) {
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
	t.rare, t.updated = &rareState{assigned: &a, key: t.rareState().key, exactTimeout: t.rareState().exactTimeout}, s.now
	s.armHuman(t)
	return Result{Exec: t.id.Exec, Task: t.id}
}
