package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Rerun runs an execution again from a record of it, or of one below it.
func Rerun(s *state.State, c *command.RerunExecution) (command.Result, *command.Rejection) {
	return ApplyCommand(s, c)
}

// FindRerunTask sets c.From, which may belong to a descendant of c.E. It stays nil for a rerun from the beginning.
func FindRerunTask(s *state.State, c *state.Change) (rej *command.Rejection) {
	if rerunCommand(c).Task.IsZero() {
		return nil
	}
	if c.From, rej = FindTaskInTree(s, rerunCommand(c), c.E); rej != nil {
		return rej
	}
	if rej = RefuseForwardOnly(s, &state.Change{Op: c.Op, ID: c.From.ID.Exec}); rej != nil {
		return rej
	}
	_, rej = again(s, c.From.ID.Exec, c.Phrase())
	return rej
}

// CheckRerunResult rejects a supplied result that cannot complete the selected call, and a meaningless AllLater.
func CheckRerunResult(s *state.State, c *state.Change) *command.Rejection {
	return command.FirstRejection(refuseResult(s, rerunCommand(c), c.From), refuseAllLater(s, rerunCommand(c), c.From))
}

// RerunFailedCompensation handles a rerun from a compensation task, and sets c.Done. Such a rerun runs only the failed
// and remaining compensations.
func RerunFailedCompensation(s *state.State, c *state.Change) *command.Rejection {
	if c.From == nil || !s.Since(command.FailedCompensationsAreKept) || !s.IsUndoTask(s.ExecOf(c.From), c.From) {
		return nil
	}
	c.Done = true
	return rerunFromCompensation(s, rerunCommand(c), c.From)
}

// PrepareRerunFromStart always makes both calls, because the second one spends work budget even if the first one rejects.
func PrepareRerunFromStart(s *state.State, c *state.Change) *command.Rejection {
	if c.From != nil {
		return nil
	}
	return command.FirstRejection(flow.RefuseMethodRepair(s, c.E, c.Phrase()), flow.PrepareRestart(s, c.E, c.Input))
}

// fromFunction reports whether a rerun starts from a task of a function.
func fromFunction(c *state.Change, s *state.State) bool {
	return c.From != nil && s.ExecOf(c.From).Function != nil
}

// CheckRerunCall rejects a rerun from a task of an entity method, or from a function's task that cannot be rerun.
func CheckRerunCall(s *state.State, c *state.Change) *command.Rejection {
	if !fromFunction(c, s) {
		return nil
	}
	return command.FirstRejection(flow.RefuseMethodRepair(s, s.ExecOf(c.From), c.Phrase()), refuseFunctionRerun(s, c.From, rerunCommand(c)))
}

// CheckKeptChildren rejects the rerun of a function if a child that it keeps can be neither resumed nor replaced.
func CheckKeptChildren(s *state.State, c *state.Change) *command.Rejection {
	if !fromFunction(c, s) {
		return nil
	}
	return refuseByKeptChildren(s, s.ExecOf(c.From), c.From)
}

// DiscardChildSignals deletes the signals that were kept for a sub-workflow if the rerun changes its input.
func DiscardChildSignals(s *state.State, c *state.Change) {
	if t := c.From; t != nil && !t.Child.IsZero() && !fromFunction(c, s) {
		function.DiscardSignals(s, s.ExecOf(t), flow.SignalPrefix(s, t), state.ChildInput(t.Input).Bytes(), c.TaskInput)
	}
}

// PrepareRerunFromTask rejects a rerun from a task if it would keep work that a compensation may have undone. For a
// function, it also records the compensations that the rerun deletes.
func PrepareRerunFromTask(s *state.State, c *state.Change) *command.Rejection {
	switch {
	case c.From == nil:
		return nil
	case fromFunction(c, s):
		var newInput []byte
		if c.From.ID.Exec == c.ID { // Otherwise the input belongs to an ancestor.
			newInput = c.Input
		}
		return prepareFunctionRerun(s, s.ExecOf(c.From), c.From, rerunCommand(c).AsResult, newInput)
	}
	return flow.RefusedByCompensation(s, s.ExecOf(c.From), "rerun from a task")
}

// ReplaceCorrelation stores and indexes the new correlation id of a rerun, if the command has one.
func ReplaceCorrelation(s *state.State, c *state.Change) {
	if corr := rerunCommand(c).Correlation; corr != "" && corr != c.E.Corr {
		dispatch.UnindexExecution(s, c.E)
		c.E.Corr = corr
		dispatch.IndexExecution(s, c.E)
	}
}

// BeginRerun reopens the execution that has the task. The remaining rules act on that execution.
func BeginRerun(s *state.State, c *state.Change) {
	if c.From == nil {
		c.E = repeatFromStart(s, c.E)
		c.E.LastRetried = s.Now
		dispatch.ArmExecution(s, c.E)
	} else {
		c.E = beginAt(s, s.ExecOf(c.From), c.From, rerunCommand(c))
	}
	noteRepeat(s, s.Executions.Mut(c.E))
	s.Emit(command.Event{Kind: command.ExecutionReran, Exec: c.E.ID, Status: types.Running})
}

// FindTaskInTree returns the task from which a rerun starts, which must belong to e or to a descendant. It rejects a
// task below a function, because the function has used the result of that child.
func FindTaskInTree(s *state.State, c *command.RerunExecution, e *state.Execution) (*state.Task, *command.Rejection) {
	none := command.Reject(command.Malformed, "task ", c.Task.String(), " not found in execution ", e.ID.String(), " or its children").
		InConductor("Task ", c.Task.String(), " not found")
	none.Field = "task"
	t, ok := s.FindTask(c.Task)
	if !ok {
		return nil, none
	}
	x := s.ExecOf(t)
	for depth := 0; x.ID != e.ID; depth++ {
		p, ok := s.FindTask(x.Parent)
		if !ok || p.Child != x.ID || depth > state.MaxDepth {
			return nil, none
		}
		if x = s.ExecOf(p); x.Function != nil {
			return nil, command.Reject(command.Conflict, "cannot rerun from task ", c.Task.String(), ": function ", x.ID.String(),
				" has used the result of its execution; rerun the function from its call ", command.Quote(p.Ref), " instead")
		}
	}
	if s.NodeOf(s.ExecOf(t), t.Node).Gone {
		return nil, command.Reject(command.Conflict, "cannot rerun from task ", c.Task.String(), ": the execution's current workflow version does not have its step")
	}
	if t.Status == types.TaskStatusSkipped && s.NodeOf(s.ExecOf(t), t.Node).Kind == def.Join {
		return nil, command.Reject(command.Conflict, "cannot rerun from task ", c.Task.String(), ": it is a skipped join whose fork has not run")
	}
	return t, nil
}

// beginAt hides what follows from a record and lets that be made anew in its place.
func beginAt(s *state.State, e *state.Execution, t *state.Task, c *command.RerunExecution) *state.Execution {
	if e.Function != nil {
		return rerunFunctionAt(s, e, t, c)
	}
	e = revive(s, e, state.ReviveRerun, state.PhaseDelete)
	v := e.Revival
	v.Target, v.Given, v.Input = t.ID.Serial, len(c.TaskInput) > 0, state.RawData(c.TaskInput)
	if s.Since(command.Version2) {
		v.Undone = following(s, e, t)
		e.HideFrom, e.HideTo = 1, e.NextSerial
	} else { // took back all that was made later, also in branches beside it
		e.HideFrom, e.HideTo = t.ID.Serial+1, e.NextSerial
		e.NextSeq, v.End = t.Seq+1, t.ID.Serial+1
	}
	t = s.Tasks.Mut(t)
	t.PassedOn, t.Settled, t.Retried = false, false, false
	askAgain(s, e, t)
	function.ReopenJoinsAndLoops(s, e, t)
	if c, runs := flow.RunningChild(s, t); runs {
		s.Push(state.Item{Kind: state.ItemOrphan, Exec: c.ID, Reason: "Parent workflow has been run again without it"})
	}
	return e
}

// noteRepeat is called before a restart or a rerun of e deletes tasks. The caller must be allowed to change e.
func noteRepeat(s *state.State, e *state.Execution) {
	if s.Since(state.RetriesResumeChildren) {
		s.Link(e, func(l *state.Links) { l.RepeatedBelow = e.NextSerial })
	}
}

// rerunCommand returns the command, with the hidden values of its task input once KeepHiddenValues has run.
func rerunCommand(c *state.Change) *command.RerunExecution {
	command := *c.Body.(*command.RerunExecution)
	command.TaskInput = c.TaskInput
	return &command
}
