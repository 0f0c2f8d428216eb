package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// CompleteTask applies a worker's successful result. A task with asyncComplete keeps the output and stays in progress.
func CompleteTask(s *state.State, c *command.CompleteTask) (command.Result, *command.Rejection) {
	t, done, rej := dispatch.WorkerFencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return lateReport(s, c.Task, c.Lease, rej)
	}
	if done {
		return dispatch.RepeatedResult(t), nil
	}
	if rej := dispatch.RefuseOrdinaryResult(s, t); rej != nil {
		return command.Result{}, rej
	}
	p := state.Report{Status: types.TaskStatusCompleted, Output: c.Output, Worker: c.Worker}
	if rej := registry.CheckReportOutput(s, t, &p); rej != nil {
		return command.Result{}, rej
	}
	if n := s.NodeOf(s.ExecOf(t), t.Node); n.Kind == def.Call && n.Async {
		return called(s, t, p)
	}
	return ApplyReport(s, t, p)
}

// FailTask applies a worker's failure report. The attempt fails, or stalls if the code of a function cannot continue.
func FailTask(s *state.State, c *command.FailTask) (command.Result, *command.Rejection) {
	t, done, rej := dispatch.WorkerFencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return lateReport(s, c.Task, c.Lease, rej)
	}
	if done {
		return dispatch.RepeatedResult(t), nil
	}
	status := types.TaskStatusFailed
	if c.Terminal {
		status = types.TaskStatusFailedTerminal
	}
	p := state.Report{Status: status, Output: c.Output, Reason: c.Reason, Worker: c.Worker, RetryAfter: c.RetryAfter, Neutral: c.Neutral, Park: c.Park}
	if c.CodeMismatch && c.UnusableResult && s.Since(state.CallsCanBeParked) && s.ExecOf(t).IsCall(t) {
		return failUnusableResult(s, t, p)
	}
	if e, declined := s.ExecOf(t), c.CodeMismatch && c.Outdated; e.ForwardOnly() && e.IsCall(t) && s.OptionsOfTask(e, t).Forward.Declined != declined {
		ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.Declined = declined })
	}
	return failAttempt(s, t, p, c.CodeMismatch)
}

// ApplyReport ends a task as told and lets its execution go on. A lease that runs meanwhile
// is revoked by a report without one: only the lease that was used may ask again.
func ApplyReport(s *state.State, t *state.Task, p state.Report) (command.Result, *command.Rejection) {
	output, over := state.MergedOutput(t, p.Output)
	if over > 0 {
		p.Status, p.Reason, p.Neutral = types.TaskStatusFailedTerminal, payloadTooLarge(t, over), true
	}
	r := Enter(s, s.ExecOf(t))
	t = s.Tasks.Mut(t)
	if !p.Unfenced {
		t.DoneLease = t.Lease
	}
	t.DoneIndex = s.Index
	t.Unfenced = p.Unfenced
	if p.Worker != "" {
		t.Worker = p.Worker
	}
	t.Reason = ""
	t.Output = output
	if !p.Status.Successful() && t.Limits() != "" {
		dispatch.NoteFailure(s, t, p.Neutral || p.Status != types.TaskStatusFailed, max(p.RetryAfter, dispatch.RetryAfterOf(p.Output)))
	}
	if !p.Status.Successful() && r.E.ForwardOnly() && r.E.IsCall(t) {
		p.Status = noteForwardFailure(s, r.E, t, p)
	}
	t = EndTask(s, r, t, p.Status, p.Reason)
	keepOutput(s, t, s.NodeOf(r.E, t.Node))
	EmitTask(s, dispatch.TaskEndEvent(p.Status), t)
	if p.Unfenced {
		stream.LinkSender(s, t.ID, s.Scratch.Caller)
	}
	Leave(s, r)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// ProgressTask takes a lease back together with some output; the same attempt is
// ready again after the callback time.
func ProgressTask(s *state.State, c *command.ProgressTask) (command.Result, *command.Rejection) {
	t, done, rej := dispatch.WorkerFencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return command.Result{}, rej
	}
	if done {
		return dispatch.RepeatedResult(t), nil
	}
	if rej := dispatch.RefuseOrdinaryResult(s, t); rej != nil && expr.Count(c.Output) > 0 { // it would become part of the function's result
		return command.Result{}, rej
	}
	dispatch.NoteRunning(s, t)
	dispatch.PauseKeys(s, t, c.RetryAfter)
	return RequeueAfter(s, t, state.Report{Output: c.Output, Worker: c.Worker}, int64(c.CallbackSeconds))
}

// RequeueAfter merges the output of p into t, and makes the same attempt ready again after the given number of seconds.
// It fails the task if the merged output is too large.
func RequeueAfter(s *state.State, t *state.Task, p state.Report, after int64) (command.Result, *command.Rejection) {
	out, over := state.MergedOutput(t, p.Output)
	if over > 0 {
		return ApplyReport(s, t, p)
	}
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	t.PostponeReservations()
	t.Output = out
	t.Status, t.Updated, t.Callback = types.TaskStatusScheduled, s.Now, after
	if p.Worker != "" {
		t.Worker = p.Worker
	}
	t.Place, t.Ready = state.PlaceReady, s.Now
	if after > 0 {
		t.Place, t.Ready = state.PlaceDelayed, command.AddSeconds(s.Now, after)
	}
	dispatch.EnterPlace(s, t)
	EmitTask(s, command.TaskProgressed, t)
	interruptReleased(s, t)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// called keeps the output of a call whose task is completed from outside: the record
// stays in progress, out of its queue.
func called(s *state.State, t *state.Task, p state.Report) (command.Result, *command.Rejection) {
	output, over := state.MergedOutput(t, p.Output)
	if over > 0 {
		return ApplyReport(s, t, p)
	}
	t = s.Tasks.Mut(t)
	t.DoneLease, t.DoneIndex = t.Lease, s.Index
	dispatch.LeavePlace(s, t)
	t.Output, t.Updated = output, s.Now
	if p.Worker != "" {
		t.Worker = p.Worker
	}
	t.Place = state.PlaceWaiting
	dispatch.EnterPlace(s, t)
	EmitTask(s, command.TaskProgressed, t)
	if s.ExecOf(t).Compensating() {
		interruptReleased(s, t)
	}
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// ReturnLease puts a task that its worker has not begun back into its queue, as the same attempt.
func ReturnLease(s *state.State, c *command.ReturnLease) (command.Result, *command.Rejection) {
	t, done, rej := dispatch.FencedTask(s, c.Task, c.Lease)
	if rej != nil {
		return command.Result{}, rej
	}
	if done {
		return dispatch.RepeatedResult(t), nil
	}
	t = s.Tasks.Mut(t)
	if t.Grants > 0 {
		t.Grants--
	}
	dispatch.NoteReturn(s, t)
	if c.ByWorker {
		dispatch.RestartPollTimeout(s, t)
	}
	TakeBackLease(s, t)
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}

// TakeBackLease makes what is leased ready again, as the same attempt at its old place.
func TakeBackLease(s *state.State, t *state.Task) {
	if t.Job != state.JobNone {
		dispatch.RequeueTask(s, t)
		return
	}
	t.Status, t.Updated, t.Returned = types.TaskStatusScheduled, s.Now, true
	dispatch.RequeueTask(s, t)
	EmitTask(s, command.TaskReturned, t)
	interruptReleased(s, t)
}

// FinishOutputCheck ends a task as the machine was told, now that its output is checked.
func FinishOutputCheck(c *command.AnswerSchemaCheck, s *state.State) (command.Result, *command.Rejection) {
	id := types.TaskID{Exec: c.Exec, Serial: c.Serial}
	q, asked := s.Questions.Get(id)
	t, ok := s.FindTask(id)
	if !asked || !ok || s.ExecOf(t).Over(t) {
		return command.Result{}, state.NotFound("task ", id.String(), " has no output that is waiting for validation")
	}
	p := state.Report{Status: types.TaskStatusCompleted, Output: q.Payload.Given(), Reason: q.Reason, Unfenced: true}
	if check, needed := registry.OutputCheck(s, t.Bare(q.Replace), p.Output); needed {
		if check.Sum != c.Proof.Sum {
			return command.Result{}, registry.RejectStaleCheck(&check)
		}
		if c.Proof.Fault != "" {
			p.Status, p.Reason, p.Neutral = types.TaskStatusFailedTerminal, c.Proof.Fault, true
		}
	}
	if q.Replace {
		t = s.Tasks.Mut(t)
		t.Output = state.Data{}
	}
	return ApplyReport(s, t, p)
}

// TaskToUpdate returns the task that an update names by its id, or the open task with its reference name.
func TaskToUpdate(s *state.State, c *command.UpdateTask) (*state.Task, *command.Rejection) {
	if !c.Task.IsZero() {
		t, ok := s.FindTask(c.Task)
		if !ok {
			return nil, state.NoTask(c.Task)
		}
		return t, nil
	}
	e, ok := s.Find(c.Exec)
	if !ok {
		return nil, state.NoExecution(c.Exec)
	}
	if t, found := dispatch.OpenTaskByRef(s, e, c.Ref); found && (!precedesWait(s, t) || !s.KeepsUpdate(c)) {
		return t, nil
	}
	return nil, state.NotFound("execution ", c.Exec.String(), " has no open task ", command.Quote(c.Ref)).
		InConductor("Found no running task ", c.Ref, " of workflow ", c.Exec.String(), " to update")
}
