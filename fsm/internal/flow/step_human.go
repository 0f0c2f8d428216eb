package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The assignee of a HUMAN task is derived from its input and the time, so escalation needs no timer and no log
// entry. State stores only the changes that operations made, and the timeout in Task.Ready.

// armHuman sets a HUMAN task to time out with its last assignment, if its input requests that.
func armHuman(s *state.State, t *state.Task) {
	if !s.Since(command.HumanTasksAreAssigned) || t.Place != state.PlaceWaiting {
		return
	}
	if h := def.ReadHumanTask(t.Input.Bytes()); h.Terminates {
		last := t.AssignmentAt(&h, state.LastTime)
		t = s.Tasks.Mut(t)
		t.Ready = last.End(&h)
		dispatch.ArmTask(s, t)
	}
}

// AssignTask assigns a waiting HUMAN task to a person, and restarts the time limit of its current assignment.
func AssignTask(s *state.State, c *command.AssignTask) (command.Result, *command.Rejection) {
	t, rej := assignable(s, c.Task)
	if rej != nil {
		return command.Result{}, rej
	}
	h := def.ReadHumanTask(t.Input.Bytes())
	return assign(s, t, state.Assignment{N: t.AssignmentAt(&h, s.Now).N, Since: s.Now, Given: true, User: c.Assignee}), nil
}

// EscalateTask moves a waiting HUMAN task to its next assignment. It rejects a task that has none.
func EscalateTask(s *state.State, c *command.EscalateTask) (command.Result, *command.Rejection) {
	t, rej := assignable(s, c.Task)
	if rej != nil {
		return command.Result{}, rej
	}
	h := def.ReadHumanTask(t.Input.Bytes())
	a := t.AssignmentAt(&h, s.Now)
	if a.Last(&h) {
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), " has no further assignee to escalate to; assign it to a person instead")
	}
	return assign(s, t, state.Assignment{N: a.N + 1, Since: s.Now}), nil
}

// assignable finds a HUMAN task that waits for its answer.
func assignable(s *state.State, id types.TaskID) (*state.Task, *command.Rejection) {
	if !s.Since(command.HumanTasksAreAssigned) {
		return nil, command.Reject(command.Conflict, "tasks cannot be assigned until all nodes are upgraded")
	}
	t, ok := s.FindTask(id)
	if !ok {
		return nil, state.NoTask(id)
	}
	e, rej := IdleExecution(s, id.Exec)
	if rej != nil {
		return nil, rej
	}
	if !AwaitsPerson(s, e, t) {
		return nil, command.Reject(command.Conflict, "task ", id.String(), " is ", s.NodeOf(e, t.Node).Type, " and ", render.EffectiveStatus(e, t).String(),
			": only a HUMAN task that is IN_PROGRESS has an assignee")
	}
	return t, nil
}

// AwaitsPerson reports whether t is a HUMAN task that waits for its answer.
func AwaitsPerson(s *state.State, e *state.Execution, t *state.Task) bool {
	return t.Place == state.PlaceWaiting && !e.Over(t) && s.NodeOf(e, t.Node).Kind == def.Human
}

func assign(s *state.State, t *state.Task, a state.Assignment) command.Result {
	t = s.Tasks.Mut(t)
	t.Rare, t.Updated = &state.RareState{Assigned: &a, Key: t.RareState().Key, ExactTimeout: t.RareState().ExactTimeout}, s.Now
	armHuman(s, t)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}
}
