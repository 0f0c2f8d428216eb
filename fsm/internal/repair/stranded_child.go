package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A child cannot run again after an ancestor has compensated or was replaced, because a new child does its work instead.
// A failed child that keeps its key gets no such successor: every new call finds it. An operator may therefore repair it
// without its ancestors, after a confirmation.

// isStranded reports whether e is such a child.
func isStranded(s *state.State, e *state.Execution) bool {
	t, called := s.FindTask(e.Parent)
	if !called || !e.HoldsKey() || !e.Status.Terminal() || e.Status == types.Completed || !s.Since(function.RepairsMarkChildren) {
		return false
	}
	parent := s.ExecOf(t)
	if t.Retried || t.Child != e.ID || !hasJoinKey(s, parent, t) || parent.Function == nil && parent.Parent.IsZero() {
		return false
	}
	hasFunction := e.Function != nil
	for a := parent; a != nil; a = s.ParentOf(a) {
		if hasFunction = hasFunction || a.Function != nil; !a.Status.Terminal() && a.Compensating() {
			return false
		}
	}
	// A new call may already have replaced a child that has undone all its work.
	if !hasFunction || flow.IsReplaceableChild(s, e) && !function.FailureWasAnswered(s, parent, e) {
		return false
	}
	rej := flow.RefusedByAncestor(s, e)
	return rej != nil && rej.Code == command.Conflict
}

// runAlone plans the repair of a stranded child instead of Planner.ancestors.
func (p *Planner) runAlone(e *state.Execution) {
	p.Unsafe = true
	p.NoteFirst(command.Join("an ancestor of execution ", e.ID.String(), " has compensated or was replaced, so it runs without its parent, ",
		"although the work that it depends on may be undone, and other work may have replaced it (a later call with its key gets its new result)"))
}
