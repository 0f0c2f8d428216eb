package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// DoTraced applies a command, and records it in the trace of its execution if it is an intervention. A command that
// affects a task of a descendant execution is also recorded in that execution.
func DoTraced(s *state.State, b command.Body, reason string) (command.Result, *command.Rejection) {
	i := state.Intervention{Reason: reason, At: s.Now, By: s.Scratch.Principal}
	asked, t := DescribeIntervention(s, b, &i)
	if i.Verb == "" || !s.Since(state.InterventionsRecorded) {
		return s.Callbacks.DoCommand(s, b)
	}
	reached := asked
	if t != nil { // the command may delete the task
		i.Ref, reached = render.VisibleRef(s, t), t.ID.Exec
	}
	res, rej := s.Callbacks.DoCommand(s, b)
	if rej != nil || res.Repeated || res.Ignored {
		return res, rej
	}
	i.Reason, i.Ref = command.TruncateTo(i.Reason, state.MaxInterventionReason), command.Truncate(i.Ref)
	s.Scratch.Intervened = true
	RecordIntervention(s, reached, i)
	if asked != reached {
		RecordIntervention(s, asked, i)
	}
	return res, nil
}

// RecordIntervention adds i to the trace of an execution. It ignores an execution that is not in State.
func RecordIntervention(s *state.State, id types.ExecID, i state.Intervention) {
	if e, ok := s.Find(id); ok {
		e = s.Executions.Mut(s.Changing(e))
		e.Trace = e.Trace.With(i)
		s.Spend(len(e.Trace.Bytes()) / state.PayloadUnit)
	}
}

// DescribeIntervention fills in i from a command, and leaves Verb empty if the command is not an intervention. It returns the
// execution and the task that the command names; either may be missing.
func DescribeIntervention(s *state.State, b command.Body, i *state.Intervention) (id types.ExecID, t *state.Task) {
	op, ok := OperationOf(s, b)
	if !ok {
		return id, nil
	}
	i.Verb, i.Ref, i.Assignee = op.verb, op.ref, op.assignee
	if op.reason != nil {
		i.Reason = *op.reason
	}
	if c, ok := b.(command.TaskReferrer); ok && op.verb != "" && op.task == nil {
		op.task, _ = s.FindTask(command.TasksOf(c).ID)
	}
	return op.exec, op.task
}

// operation is the part of a state.Intervention that the command supplies. The zero value means no intervention.
type operation struct {
	verb, ref, assignee string
	exec                types.ExecID
	task                *state.Task // needed only if the command does not name the task by its id
	reason              *string     // replaces Command.Reason
}

// OperationOf returns false for a command whose type is never an intervention.
func OperationOf(s *state.State, b command.Body) (operation, bool) {
	switch c := b.(type) {
	case *command.UpdateTask:
		return describeUpdateTask(s, c), true
	case *command.PauseExecution:
		return operation{verb: "pause", exec: c.Exec}, true
	case *command.ResumeExecution:
		return operation{verb: "resume", exec: c.Exec}, true
	case *command.TerminateExecution:
		return operation{verb: "terminate", exec: c.Exec, reason: &c.Reason}, true
	case *command.Signal:
		return describeSignal(s, c), true
	case *command.RestartExecution:
		return operation{verb: "restart", exec: c.Exec}, true
	case *command.RetryExecution:
		return operation{verb: "retry", exec: c.Exec}, true
	case *command.RerunExecution:
		return describeRerunExecution(s, c), true
	case *command.SkipTask:
		return operation{verb: "skip", exec: c.Exec, ref: c.Ref}, true
	case *command.JumpTo:
		return operation{verb: "jump", exec: c.Exec, ref: c.Ref}, true
	case *command.SetVariables:
		return operation{verb: "set_variables", exec: c.Exec}, true
	case *command.ResetCallbacks:
		return describeResetCallbacks(s, c), true
	case *command.UpgradeExecution:
		return operation{verb: "upgrade", exec: c.Exec}, true
	case *command.AssignTask:
		return operation{verb: "assign", assignee: c.Assignee}, true
	case *command.EscalateTask:
		return operation{verb: "escalate"}, true
	case *command.CancelExecution:
		return operation{verb: "cancel", exec: c.Exec, reason: &c.Reason}, true
	case *command.ResolveCall:
		t, _ := s.FindTask(types.TaskID{Exec: c.Exec, Serial: c.Serial})
		return operation{verb: c.Action.Operation(), exec: c.Exec, ref: c.Ref, task: t}, true
	case *command.CompensateExecution:
		return operation{verb: "compensate", exec: c.Exec}, true
	}
	return operation{}, false
}

func describeUpdateTask(s *state.State, c *command.UpdateTask) operation {
	if t, _ := TaskToUpdate(s, c); t != nil && intervenes(c, t) {
		return operation{verb: "update", task: t, reason: &c.Reason}
	}
	return operation{}
}

// intervenes reports whether an update is an intervention. Progress updates are not. Neither are the reports of
// Conductor workers, which also have no lease: they replace the output of a polled task.
func intervenes(c *command.UpdateTask, t *state.Task) bool {
	if c.ExtendLease || c.Replace && t.Polls > 0 {
		return false
	}
	return c.Status != types.TaskStatusInProgress || c.Reason != ""
}

func describeSignal(s *state.State, c *command.Signal) operation {
	if c.IsRoutine() {
		return operation{}
	}
	t, _ := SignaledTask(s, c)
	return operation{verb: "signal", exec: c.Exec, task: t, reason: &c.Reason}
}

func describeRerunExecution(s *state.State, c *command.RerunExecution) operation {
	if c.AsResult {
		return operation{verb: "rerun-with-result", exec: c.Exec}
	}
	return operation{verb: "rerun", exec: c.Exec}
}

func describeResetCallbacks(s *state.State, c *command.ResetCallbacks) operation {
	if c.RetriesOnly {
		return operation{verb: "retry_now", exec: c.Exec}
	}
	return operation{verb: "reset_callbacks", exec: c.Exec}
}
