package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A repair of a classic or JSON execution must know about its forward-only descendants, even after they were archived or
// deleted. Each such descendant therefore marks the tasks and the executions above it.

// LinkToAncestors records the task that has detached a new execution, and marks the ancestors of a forward-only one.
func LinkToAncestors(s *state.State, c *state.Change) {
	if x := &c.Start; x.Caller != nil && s.Since(command.ForwardOnly) && s.PlanOf(x.Caller).RequestTo == "" && !x.Caller.ForwardOnly() {
		s.Link(c.E, func(l *state.Links) { l.DetachedBy = types.TaskID{Exec: x.Caller.ID, Serial: x.CallerTask} })
	}
	if c.E.ForwardOnly() {
		MarkAncestors(s, c.E)
	}
}

// MarkAncestors sets ForwardOnlyBelow in the tasks and executions that lead to the forward-only execution e. It stops at
// a forward-only ancestor, which has marked its own ancestors, and at one that is no longer in State.
func MarkAncestors(s *state.State, e *state.Execution) {
	for range state.MaxDepth {
		id := StartingTask(e)
		parent, ok := s.Find(id.Exec)
		if !ok || parent.ForwardOnly() {
			return
		}
		t, found := s.FindTask(id)
		if found && !t.RareState().ForwardOnlyBelow || !found && !parent.Linked().ForwardOnlyEarlier {
			s.Spend(1)
			parent = s.Executions.Mut(s.Changing(parent))
			s.Link(parent, func(l *state.Links) { l.ForwardOnlyBelow, l.ForwardOnlyEarlier = true, l.ForwardOnlyEarlier || !found })
			if found {
				s.Tasks.Mut(t).ChangeRare(func(r *state.RareState) { r.ForwardOnlyBelow = true })
			}
		}
		e = parent
	}
}

// StartingTask returns the task that has started e as a child or as a detached execution, or the zero id.
func StartingTask(e *state.Execution) types.TaskID {
	if e.Parent.IsZero() && e.Links != nil {
		return e.Links.DetachedBy
	}
	return e.Parent
}

// KeepForwardOnlyMark runs before a continuation or a loop deletes tasks of e that may have forward-only descendants.
// The caller must be allowed to change e.
func KeepForwardOnlyMark(s *state.State, e *state.Execution) {
	if e.Linked().ForwardOnlyBelow {
		s.Link(e, func(l *state.Links) { l.ForwardOnlyEarlier = true })
	}
}
