package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// RetryChild lets an execution go on whose parent does, if that still waits for it.
func RetryChild(s *state.State, e *state.Execution, i state.Item) (again bool) {
	t, ok := s.FindTask(e.Parent)
	switch {
	case e.Gone || !e.Status.Terminal() || e.Status == types.Completed:
	case !ok || t.Child != e.ID || t.IsHeld() || s.ExecOf(t).Over(t):
	case e.Sweep != state.SweepNone:
		s.Push(i)
		return true
	default:
		switch _, rej := s.ApplyChange(state.Change{Op: state.OpReviveChild, E: e, From: t}); {
		case rej == nil:
		case scanLimitReached(s, e): // the next entry can finish the check
			s.Push(i)
			return true
		default: // its parent sees it fail again
			s.Push(state.Item{Kind: state.ItemReport, Exec: e.ID})
		}
	}
	return false
}

// CheckChildResumable rejects a finished child that cannot resume with its parent. For a function, it also selects the
// calls to retry.
func CheckChildResumable(s *state.State, c *state.Change) *command.Rejection {
	resumes := !c.E.ForwardOnly() && mayResumeWithParent(s, c.E, c.From)
	if resumes && c.E.Function != nil && s.Since(command.Repairs) {
		r := analyzeRetry(s, c.E, state.RetryChange{})
		s.Spend(r.Rows / effects.RowsPerUnit)
		c.Retry.Marks, resumes = &r.Marks, !r.PassesHandler || c.E.Linked().RepairApproved
	}
	if resumes {
		return nil
	}
	return command.Reject(command.Conflict, "child ", c.E.ID.String(), " cannot resume with its parent")
}

// mayResumeWithParent reports whether the finished child e of the open task t can run again.
func mayResumeWithParent(s *state.State, e *state.Execution, t *state.Task) bool {
	p := s.ExecOf(t)
	if _, resumable := flow.ResumableChild(s, p, t); resumable {
		return !flow.MayHaveUndone(s, e) && !p.Compensating() && !s.Interruptible(p, t)
	}
	return flow.RefuseUndoneFunction(s, e, false) == nil && !e.Compensated()
}

// BeginChildRevival starts the revival of a child that resumes with its parent.
func BeginChildRevival(s *state.State, c *state.Change) {
	s.Emit(command.Event{Kind: command.ExecutionRetried, Exec: c.E.ID, Status: types.Running})
	mode := state.ReviveBelow
	if c.E.Function != nil && s.Since(state.RetriesResumeChildren) { // it keeps its round, from which its keys and values derive
		mode = state.ReviveRetry
	}
	c.E = revive(s, c.E, mode, state.PhaseMark)
	c.E.Revival.Marks = c.Retry.Marks
}
