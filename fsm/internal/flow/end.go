package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// End ends the execution at once for every reader. Records that are still open are
// swept behind it.
func End(s *state.State, r *state.Run, status types.Status, reason string, how state.Ending) {
	s.MustApplyChange(state.Change{Op: state.OpEnd, E: r.E, Run: r, End: state.EndChange{Status: status, Reason: reason, How: how}})
}

// TerminateExecution ends an execution immediately, without its compensations. A failed or timed-out execution becomes
// TERMINATED, and a completed one is rejected.
func TerminateExecution(s *state.State, c *command.TerminateExecution) (command.Result, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	switch {
	case !ok:
		return command.Result{}, state.NoExecution(c.Exec)
	case e.Status == types.Completed:
		return command.Result{}, command.Reject(command.Conflict, "cannot terminate execution ", e.ID.String(), ": it is COMPLETED").
			InConductor("Cannot terminate a COMPLETED workflow.")
	case e.Status == types.Terminated:
		return command.Result{Exec: e.ID, Repeated: true}, nil
	case e.Status.Terminal():
		e = s.Executions.Mut(SettleFailureWorkflow(s, e))
		dispatch.MoveStatus(s, e, types.Terminated)
		e.Reason, e.Updated = command.Truncate(c.Reason), s.Now
		EmitEnd(s, e)
		return command.Result{Exec: e.ID}, nil
	}
	r := Enter(s, e)
	End(s, r, types.Terminated, c.Reason, state.Ending{Asked: !c.TriggerFailureWorkflow, Immediate: true})
	Leave(s, r)
	return command.Result{Exec: c.Exec}, nil
}

// fail ends the execution through a record that failed for good.
func fail(s *state.State, r *state.Run, t *state.Task) {
	status := types.Failed
	switch t.Status {
	case types.TaskStatusCanceled:
		status = types.Terminated
	case types.TaskStatusTimedOut:
		status = types.TimedOut
	}
	r.E.FailedTask = t.ID.Serial
	End(s, r, status, command.Join("Task ", t.ID.String(), " failed with status: ", status.String(), " and reason: '", t.Reason, "'"),
		state.Ending{Output: &t.Output})
}

// failTotal ends the execution because all attempts together took too long.
func failTotal(s *state.State, r *state.Run, t *state.Task, tt *def.TaskType) {
	status := types.Failed
	if t.Status == types.TaskStatusTimedOut {
		status = types.TimedOut
	}
	r.E.FailedTask = t.ID.Serial
	End(s, r, status, command.Join("Task ", t.ID.String(), "/", s.NodeOf(r.E, t.Node).Name, " exceeded total timeout of ",
		command.Itoa(tt.TotalTimeout), " seconds (elapsed ", command.Itoa(int64(s.Now-t.FirstScheduled)/1000),
		" seconds across all attempts). No further retries will be attempted."), state.Ending{Output: &t.Output})
}

// failFunction ends an execution whose function has failed, was canceled, or has no attempt left.
func failFunction(s *state.State, r *state.Run, t *state.Task) {
	status, reason := types.Failed, t.Reason
	switch t.Status {
	case types.TaskStatusCanceled:
		status = types.Terminated
	case types.TaskStatusFailed, types.TaskStatusTimedOut:
		reason = command.Join("the function has no attempt left: ", reason)
	}
	if r.E.FailedTask = r.E.Function.Cause; r.E.FailedTask == 0 {
		r.E.FailedTask = t.ID.Serial
	}
	End(s, r, status, reason, state.Ending{Output: &t.Output})
}

// permissiveReasons joins what the permissive failures say that the flow has passed.
func permissiveReasons(s *state.State, e *state.Execution) string {
	var b []byte
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if id.Exec != e.ID || len(b) > command.MaxReason {
			break
		}
		t, ok := s.Tasks.Get(id)
		if !ok || t.Retried || !s.NodeOf(e, t.Node).Permissive {
			continue
		}
		if len(b) > 0 {
			b = append(b, ". "...)
		}
		b = append(b, command.Join("Task ", id.String(), " failed with status: ", t.Status.String(), " and reason: '", t.Reason, "'")...)
	}
	return string(b)
}

// StoreOutcome sets the terminal status and the output, releases the permit and stops the timer.
func StoreOutcome(s *state.State, c *state.Change) {
	e, status, reason, how := c.E, c.End.Status, c.End.Reason, c.End.How
	e.TerminatesChildren = how.Immediate && e.OpenAll > 0 && s.Since(command.StepOptions)
	if e.Status == types.Paused && s.Since(command.Version2) { // version 1 told nobody
		e.Before = types.Paused
	}
	c.End.Faulted = e.Faulted
	TakeFaults(s, e)
	s.Questions.Drop(types.TaskID{Exec: e.ID})
	dispatch.MoveStatus(s, e, status)
	e.Reason = command.Truncate(reason)
	e.EndTime, e.Updated, e.EndIndex = s.Now, s.Now, s.Index
	dispatch.DisarmExecution(s, e)
	output, failure := OutputOf(s, e, how)
	if failure != "" && status == types.Completed {
		dispatch.MoveStatus(s, e, types.Failed)
		e.Reason = command.Truncate(failure)
	}
	e.Output = output
}

// StopRun stops the run of an execution that ends, and discards its pending work.
func StopRun(_ *state.State, c *state.Change) {
	r := c.Run
	r.Stop = true
	r.Batch, r.Fin, r.Joins, r.Loops = r.Batch[:0], r.Fin[:0], r.Joins[:0], r.Loops[:0]
}

// NotifyParent queues the agenda item that reports the end of a child to its parent.
func NotifyParent(s *state.State, c *state.Change) {
	if !c.E.Parent.IsZero() {
		s.Scratch.Soon = append(s.Scratch.Soon, state.Item{Kind: state.ItemReport, Exec: c.E.ID})
	}
}

// ScheduleFailureWorkflow queues the start of the failure workflow, unless the execution has completed or its end was
// requested.
func ScheduleFailureWorkflow(s *state.State, c *state.Change) {
	if c.E.Status != types.Completed && !c.End.How.Asked {
		announceFailure(s, c.Run)
	}
}

// EmitEnd emits the event for the terminal status of e. The definition and the duration are for metrics.
func EmitEnd(s *state.State, e *state.Execution) {
	name := s.PlanOf(e).Name
	_, defined := build.LookupDefinition(s, name, 0)
	s.Emit(command.Event{Kind: endKind(e.Status), Exec: e.ID, Status: e.Status, Reason: e.Reason, Ref: name, Defined: defined, Internal: e.IsReplayJob(), Waited: e.EndTime - e.Created})
}

func endKind(status types.Status) command.EventKind {
	switch status {
	case types.Completed:
		return command.ExecutionCompleted
	case types.Failed:
		return command.ExecutionFailed
	case types.TimedOut:
		return command.ExecutionTimedOut
	}
	return command.ExecutionTerminated
}

// OutputOf is the output of an execution that ends: of a TERMINATE step, of the
// definition's template, or of the record that ended it. It says why it is none if the
// template makes more than an execution may have; what it was to be made of is there.
func OutputOf(s *state.State, e *state.Execution, how state.Ending) (out state.Data, failure string) {
	if how.Fixed {
		return *how.Output, ""
	}
	last, ok := LastTask(s, e)
	if e.Function != nil {
		last, ok = s.FunctionTask(e)
	}
	if !ok { // as Conductor does: nothing ran, so there is nothing to tell
		return state.Data{}, ""
	}
	if p := s.PlanOf(e); p.Output != nil {
		out, err := render.Evaluate(s, e, nil, p.Output)
		switch {
		case err != nil:
			return state.Data{}, ExpressionFailure(err)
		case len(out) > command.MaxPayload:
			return state.Data{}, command.Join("The payload size: ", command.Itoa(int64(len(out))), " of workflow: ", e.ID.String(),
				" is greater than the permissible limit: ", command.Itoa(command.MaxPayload), " bytes")
		}
		return state.RawData(out), ""
	}
	if how.Output != nil {
		return *how.Output, ""
	}
	if last.Output.Kind <= state.DataRaw {
		return last.Output, ""
	}
	return state.Data{Kind: state.DataTask, Of: last.ID.Serial}, ""
}

// LastTask returns the task of e with the highest serial, and reports whether e has a task.
func LastTask(s *state.State, e *state.Execution) (*state.Task, bool) {
	for id, t := range s.Tasks.Before(types.TaskID{Exec: e.ID, Serial: 1<<32 - 1}) {
		return t, id.Exec == e.ID
	}
	return nil, false
}

// AddToOutput adds a list to the output of an execution that has ended.
func AddToOutput(s *state.State, e *state.Execution, key string, list []byte) {
	out, err := renderWithin(s, e, e.Output)
	if err != nil || len(out)+len(list)+len(key)+len(`,"":`) > command.MaxPayload {
		out = []byte(state.EmptyObject) // the tasks still have their outputs
	}
	e.Output = state.RawData(expr.SetKey(out, key, list))
}

// WithoutOutputMember returns output without the named member. It returns an output that is not raw JSON unchanged.
func WithoutOutputMember(output state.Data, name string) state.Data {
	if output.Kind != state.DataRaw {
		return output
	}
	out := []byte{'{'}
	for key, value := range expr.Members(output.Bytes()) {
		if key == name {
			continue
		}
		if len(out) > 1 {
			out = append(out, ',')
		}
		out = append(append(expr.AppendString(out, key), ':'), value...)
	}
	return state.RawData(append(out, '}'))
}

// renderWithin renders a payload as JSON. If that exceeds the budget, it returns the partial result and expr.ErrBudget.
func renderWithin(s *state.State, e *state.Execution, d state.Data) ([]byte, error) {
	if d.Kind <= state.DataRaw {
		return d.Bytes(), nil
	}
	return render.DataValue(s, e, nil, d).AppendWithin(nil, &expr.Budget{Steps: state.MaxJobSteps})
}
