package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// ChildOfCall returns the plan and the arguments of a function's child. The child gets exactly the call's input.
func ChildOfCall(s *state.State, e *state.Execution, t *state.Task) (*state.Plan, state.ChildArgs, string) {
	c := s.CallOf(t).Call
	d, ok := flow.LookupInDomains(s, c.Name, c.Version, e.Domains)
	if !ok {
		return nil, state.ChildArgs{}, flow.NotRegistered(s, c.Name, c.Version)
	}
	p, _ := s.Plans.Get(d.Plan)
	a := state.ChildArgs{Input: t.Input, Shown: t.Input.Given(), Priority: int32(e.Priority), Domains: e.Domains, Key: c.Options().Key, AnyVersion: c.Version == 0}
	if c.CompensatedBy != "" && render.PlanNamed(s, c.CompensatedBy, 0) == nil {
		return nil, a, command.Join("the child was not started, because it could not be compensated: ", flow.NotRegistered(s, c.CompensatedBy, 0))
	}
	if x, ok := s.Find(c.Options().Earlier); ok && (x.Status == types.Completed || !x.Status.Terminal()) { // an operator has retried it
		a.Join = x.ID
	}
	if a.Key != "" {
		if errorType, message := resolveChildKey(s, e, t, p.Compiled, &a); errorType != "" {
			a.Terminal = errorType == callAlreadyExists || s.CallOf(t).Call.Refused
			return nil, a, setCallError(t, errorType, message)
		}
	}
	return p, a, ""
}

// AttachToParent makes the parent's task wait for a new child, and copies the kept signals of that step to the child.
func AttachToParent(s *state.State, c *state.Change) {
	if t := c.From; t != nil {
		flow.CountChild(s, c.E)
		copySignalsDown(s, s.ExecOf(t), t, c.E)
		flow.AwaitChild(s, s.ExecOf(t), t, c.E)
	}
}

// reportParent tells the SUB_WORKFLOW record how its child ended. A record that is
// gone, closed, or has another child by now is not told.
func reportParent(s *state.State, c *state.Execution) {
	if t, ok := s.FindTask(c.Parent); ok && t.Child == c.ID && c.Status.Terminal() {
		hear(s, t, c)
	}
}

// FinishJoiningTask handles state.ItemJoined. It ends a task that has joined an execution, if that execution has ended
// or was deleted. It waits until the counters of e are valid.
func FinishJoiningTask(s *state.State, e *state.Execution, i state.Item) (again bool) {
	if e.Uncounted() {
		if !e.Faulted {
			s.Push(i)
		}
		return !e.Faulted
	}
	t, ok := s.FindTask(types.TaskID{Exec: e.ID, Serial: i.Serial})
	if !ok || e.Over(t) || t.Child.IsZero() {
		return false
	}
	switch x, found := s.Executions.Get(t.Child); {
	case !found:
		r := flow.Enter(s, e)
		t = flow.EndTask(s, r, t, types.TaskStatusCanceled, command.Join("execution ", t.Child.String(), " was deleted"))
		flow.EmitTask(s, command.TaskCanceled, t)
		flow.Leave(s, r)
	case x.Parent != t.ID && x.Status.Terminal(): // else it goes on, and will end again
		hear(s, t, x)
	}
	return false
}

// hear ends a record as the execution that it waits for has ended.
func hear(s *state.State, t *state.Task, c *state.Execution) {
	e := s.ExecOf(t)
	if e.Over(t) {
		resolveByChild(s, e, t, c)
		return
	}
	r := flow.Enter(s, e)
	t = s.Tasks.Mut(t)
	flow.NoteChildEnd(s, r.E, t, c)
	noteChildEnd(s, r.E, t, c)
	receiveMethodOutcome(s, r.E, t, c)
	inheritModelUse(s, r.E, t, c)
	flow.InheritStrictCalls(s, r.E, t, c)
	status, reason := types.TaskStatusCompleted, ""
	if tooLarge := flow.TakeChildOutput(s, t, c); tooLarge != "" {
		status, reason = types.TaskStatusFailedTerminal, tooLarge
	}
	if c.Status != types.Completed {
		p := s.PlanOf(c)
		reason = command.Join("Sub workflow ", p.Name, ".", command.Itoa(int64(p.Version)), "/", c.ID.String(), " failure reason: ", c.Reason)
		if c.Status == types.Failed && s.IsMethod(c) || p.RequestTo != "" {
			reason = c.Reason
		}
		status = childOutcome(s, r.E, t, childFailure(c.Status))
	}
	t = flow.EndTask(s, r, t, status, reason)
	flow.EmitTask(s, reportKind(status), t)
	flow.Leave(s, r)
}

// childOutcome returns the status of a call whose child has ended with a status. A terminated child is a
// failure, unless the function's own cancellation has terminated it.
func childOutcome(s *state.State, e *state.Execution, t *state.Task, status types.TaskStatus) types.TaskStatus {
	if status == types.TaskStatusCanceled && e.IsCall(t) && !s.Interruptible(e, t) {
		return types.TaskStatusFailedTerminal
	}
	return status
}

// inheritModelUse copies UsedModel from a finished child, which may be archived or deleted before a rerun of e.
func inheritModelUse(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if !child.UsedModel() {
		return
	}
	if flow.NoteModelUse(s, e); e.IsCall(t) {
		s.Fragments.Mut(s.CallOf(t)).Call.ChildUsedModel = true
	}
}

// EndChild ends one execution below a parent that has ended, unless it has ended meanwhile.
func EndChild(s *state.State, e *state.Execution, reason string) {
	if e.Status.Terminal() || cancelOrphan(s, e, reason) {
		return
	}
	r := flow.Enter(s, e)
	flow.End(s, r, types.Terminated, reason, state.Ending{Asked: true, Immediate: parentWasTerminated(s, e)})
	flow.Leave(s, r)
}

func childFailure(s types.Status) types.TaskStatus {
	switch s {
	case types.TimedOut:
		return types.TaskStatusTimedOut
	case types.Terminated:
		return types.TaskStatusCanceled
	}
	return types.TaskStatusFailed
}

func reportKind(s types.TaskStatus) command.EventKind {
	switch s {
	case types.TaskStatusCompleted:
		return command.TaskCompleted
	case types.TaskStatusTimedOut:
		return command.TaskTimedOut
	case types.TaskStatusCanceled:
		return command.TaskCanceled
	}
	return command.TaskFailed
}

// ReportToParentOrWait reports the outcome of e to its parent. If the parent's counters are not valid, it returns true
// and queues the agenda item again. A faulted parent instead reads the outcome when it is resumed.
func ReportToParentOrWait(s *state.State, e *state.Execution, i state.Item) (wait bool) {
	p, ok := s.Executions.Get(e.Parent.Exec)
	if !ok || !p.Uncounted() {
		reportParent(s, e)
		return false
	}
	if !p.Faulted {
		s.Push(i)
	}
	return true
}
