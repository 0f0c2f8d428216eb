package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// When a child runs again, its ancestors resume in the same log entry. Otherwise the child could finish before its parent
// resumes, and the parent would wait forever.

// RefuseUndoneAncestor rejects a repair if an ancestor of the execution has started to compensate.
func RefuseUndoneAncestor(s *state.State, c *state.Change) *command.Rejection {
	if c.Ancestor.Alone {
		return nil
	}
	return flow.RefusedByAncestor(s, c.E)
}

// RefuseCompensable rejects the repair of a compensable child without its parent, which could not undo the new effects.
func RefuseCompensable(s *state.State, c *state.Change) *command.Rejection {
	return flow.RefuseCompensableChild(s, c.E)
}

// ReviveParent applies state.OpReviveParent if the parent depends on the result of the execution.
func ReviveParent(s *state.State, c *state.Change) *command.Rejection {
	if t := flow.ParkedCallFor(s, c.E); t != nil {
		function.AwaitRepairedChild(s, t, c.E)
		return nil
	}
	p, t := dependentParent(s, c.E)
	if p == nil || c.Ancestor.Alone {
		return nil
	}
	next := c.Ancestor
	next.Level++
	_, rej := s.ApplyChange(state.Change{Op: state.OpReviveParent, E: p, From: t, Ancestor: next})
	return rej
}

// dependentParent returns the parent whose outcome depends on e, and its finished task for e. Otherwise it returns nil.
func dependentParent(s *state.State, e *state.Execution) (*state.Execution, *state.Task) {
	t, ok := s.FindTask(e.Parent)
	if !ok || t.Child != e.ID || t.Retried || t.Open() {
		return nil, nil
	}
	p := s.ExecOf(t)
	if s.NodeOf(p, t.Node).Optional || !current(s, p, t) || t.ID.Serial < p.Jumped {
		return nil, nil
	}
	return p, t
}

// CheckParentCompensations refuses a parent that has undone its work, and leaves a finished compensation closed.
func CheckParentCompensations(s *state.State, c *state.Change) *command.Rejection {
	p, t := c.E, c.From
	if !p.IsCompensation(t) {
		return flow.RefusedByCompensation(s, p, c.Phrase())
	}
	c.Done = t.PassedOn || p.Status.Terminal() || t.RareState().Compensation > state.RunningCompensation && s.Since(interruptedCompensationsStayClosed)
	return nil
}

// ReopenInOpenParent finishes the change for an open parent. The child's task reopens unless the parent has processed its result.
func ReopenInOpenParent(s *state.State, c *state.Change) {
	c.Done = !c.E.Status.Terminal()
	if c.Done && !c.From.PassedOn {
		reopenUnjudged(s, c.E, c.From)
	}
}

// KeepParentOutcome leaves a function finished, because its code has used the child's result. A retry also leaves a
// completed parent finished.
func KeepParentOutcome(_ *state.State, c *state.Change) {
	c.Done = keepsOutcome(c.E, c.Ancestor.CompletedToo)
}

// BeginParentRevival starts the revival of a finished parent, and reopens its task for the child.
func BeginParentRevival(s *state.State, c *state.Change) {
	t := c.From
	c.E = revive(s, c.E, state.ReviveBelow, state.PhaseMark)
	s.Emit(command.Event{Kind: command.ExecutionRevived, Exec: c.E.ID, Serial: t.ID.Serial, Ref: t.Ref, Status: types.Running})
	function.OpenAgain(s, c.E, t, t.Retry)
	c.Done = c.Ancestor.Level == state.MaxDepth
}

// reopenUnjudged opens the record of a child again in a parent whose flow has not come to the
// failure of the child yet.
func reopenUnjudged(s *state.State, p *state.Execution, t *state.Task) {
	s.Held.Drop(state.HeldKey{Exec: p.ID, List: state.HeldFin, Serial: t.ID.Serial})
	r := flow.Enter(s, p)
	function.OpenAgain(s, r.E, t, t.Retry)
	flow.CountOpenTask(s, r, t, 1)
	t, _ = s.Tasks.Get(t.ID)
	dispatch.ArmTask(s, t)
	flow.Leave(s, r)
}

func keepsOutcome(e *state.Execution, completedToo bool) bool {
	return e.Function != nil || e.Status == types.Completed && !completedToo
}
