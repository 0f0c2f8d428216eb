package function

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// UpdateTask applies a client's report on a task without a lease.
func UpdateTask(s *state.State, c *command.UpdateTask) (command.Result, *command.Rejection) {
	return ApplyTaskUpdate(s, c, false)
}

// ApplyTaskUpdate applies a report that names a task but has no lease. own means that the report comes from a step or
// an event handler, so its output has not been checked against the schema yet.
func ApplyTaskUpdate(s *state.State, c *command.UpdateTask, own bool) (command.Result, *command.Rejection) {
	t, rej := flow.TaskToUpdate(s, c)
	if rej != nil && s.KeepsUpdate(c) {
		return keepForStep(s, c.Exec, state.Message{Name: c.Ref, Body: state.RawData(c.Output), Status: c.Status, Reason: c.Reason}, rej)
	} else if rej != nil {
		return command.Result{}, rej
	}
	e := s.ExecOf(t)
	if e.Over(t) || supersedes(t, c.Worker) {
		if c.Status.Terminal() && !c.ExtendLease {
			flow.ReleaseRevokedLease(s, e, t.ID)
		}
		return command.Result{Exec: e.ID, Task: t.ID, Ignored: true}, nil
	}
	if t.Place == state.PlaceParked {
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated: its execution is queued by a concurrency limit and has not started").
			InVersion7("task ", t.ID.String(), ": its execution waits for its quota and has not begun")
	}
	if rej := command.FirstRejection(dispatch.RefuseOrdinaryResult(s, t), refuseRequestUpdate(t, s.NodeOf(e, t.Node)), refuseInactiveUpdate(s, t, c), refuseForwardUpdate(s, e, t, c)); rej != nil {
		return command.Result{}, rej
	}
	if c.ExtendLease {
		s.Tasks.Mut(t).Updated = s.Now
		return command.Result{Exec: e.ID, Task: t.ID}, nil
	}
	n := s.NodeOf(e, t.Node)
	switch n.Kind {
	case def.Join, def.ExclusiveJoin, def.DoWhile, def.SubWorkflow, def.StartWorkflow,
		def.TerminateWorkflow, def.UpdateTask:
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated: the server completes ", n.Type, " tasks itself").
			InVersion7("task ", t.ID.String(), ": a ", n.Type, " ends by its own rules and takes no report")
	}
	if t.Job != state.JobNone {
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated while the server is evaluating it").
			InVersion7("task ", t.ID.String(), ": the server evaluates it, and takes no report meanwhile")
	}
	p := state.Report{Status: c.Status, Output: c.Output, Unfenced: true, Reason: c.Reason, Worker: c.Worker}
	if own {
		if registry.QueueOutputCheck(s, t, &p, c.Replace) {
			return command.Result{Exec: e.ID, Task: t.ID}, nil
		}
	} else if rej := registry.CheckReportOutput(s, t.Bare(c.Replace), &p); rej != nil {
		return command.Result{}, rej
	}
	if c.Replace {
		t = s.Tasks.Mut(t)
		t.Output = state.Data{}
	}
	if p.Status != types.TaskStatusInProgress {
		return flow.ApplyReport(s, t, p)
	}
	if n.Kind == def.Worker {
		return flow.RequeueAfter(s, t, p, int64(c.CallbackSeconds))
	}
	output, over := state.MergedOutput(t, c.Output)
	if over > 0 {
		return flow.ApplyReport(s, t, p)
	}
	t = s.Tasks.Mut(t)
	t.Output = output
	t.Updated = s.Now
	return command.Result{Exec: e.ID, Task: t.ID}, nil
}

// supersedes reports whether a worker had only an earlier run of the task.
func supersedes(t *state.Task, worker string) bool {
	return worker != t.Worker && slices.Contains(t.SupersededWorkers(), worker)
}
