package view

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/explain"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// SkippedCalls explains the first parked calls that the retry of a forward-only execution skips. It returns nil for any
// other execution.
func (v View) SkippedCalls(id types.ExecID) []explain.Reason {
	x := explain.Explainer{S: StateOf(v), Budget: explain.MaxSteps}
	if e, ok := x.S.Find(id); !ok || !e.ForwardOnly() {
		return nil
	}
	for t, depth := range function.StalledBelow(x.S, id, explain.MaxSteps) {
		if len(x.Reasons) < state.MaxListedCalls && function.NeedsPerson(x.S, x.S.ExecOf(t), t) != "" {
			x.Stall(t, depth)
		}
	}
	return x.Reasons
}

// skippedCallsWarning summarizes SkippedCalls within a limit of rows, or returns "".
func skippedCallsWarning(s *state.State, e *state.Execution, limit int) string {
	skipped := 0
	for t := range function.StalledBelow(s, e.ID, limit) {
		if function.NeedsPerson(s, s.ExecOf(t), t) != "" {
			skipped++
		}
	}
	if skipped == 0 {
		return ""
	}
	return advice.Join("the retry skips ", state.Plural(skipped, "call that needs", "calls that need"), " a decision; ", state.AdviseWhy(e.ID), " names the commands").Words
}

// BlockingStall returns the reason for a stall of an execution, or of one that it waits for, such as a child or the
// holder of its lock. It returns "" if it finds none.
func (v View) BlockingStall(id types.ExecID) string {
	s := StateOf(v)
	e, ok := s.Find(id)
	if !ok || e.Status.Terminal() || s.Stalled.Len() == 0 {
		return ""
	}
	x := explain.Explainer{S: s, Budget: explain.MaxSteps}
	x.ExecutionAndTasks(e, explain.MaxNamed)
	x.HiddenStalls(e)
	for _, r := range x.Reasons {
		if t, ok := s.FindTask(r.Task); ok && r.Kind == explain.WhyStalled {
			reason := cmp.Or(t.Reason, "a call is parked")
			if t.ID.Exec == id {
				return reason
			}
			return command.Join("it waits for execution ", t.ID.Exec.String(), ": ", reason)
		}
	}
	return ""
}

// CancelObstacle names a stall for which the cancellation of a forward-only execution must wait, or returns "".
func (v View) CancelObstacle(id types.ExecID) string {
	return cancelObstacle(StateOf(v), id, explain.MaxSteps)
}

func cancelObstacle(s *state.State, id types.ExecID, limit int) string {
	if e, ok := s.Find(id); !ok || !e.ForwardOnly() {
		return ""
	}
	for t := range function.StalledBelow(s, id, limit) {
		switch e := s.ExecOf(t); {
		case e.IsFunctionTask(t) && !e.Stopping():
			return command.Join("the cancellation waits for the stalled code of execution ", e.ID.String(), "; deploy a fix, or compensate without the code with ", state.AdviseForcedCancel(id).Excerpt())
		case e.IsCall(t) && (e.IsCompensation(t) || e.Undoes || (s.CallOf(t).Call.Shielded || e.Canceling() || e.HasDeferredCancel()) && !s.Interruptible(e, t)):
			return command.Join("the cancellation waits for the stalled call ", command.Quote(t.Ref), "; ", state.AdviseWhy(e.ID).Excerpt(), " names the command that continues it")
		}
	}
	return ""
}

// MayCatchCancel reports whether an execution is a forward-only function that can continue after its cancellation, or has done so.
func (v View) MayCatchCancel(id types.ExecID) bool {
	e, ok := StateOf(v).Find(id)
	return ok && e.ForwardOnly() && !e.Cancellation().Final && (e.Status == types.Completed || !e.Status.Terminal() && !e.Stopping() && !e.Compensating())
}

// HasEarlierRound reports whether an execution has continued with new input.
func (v View) HasEarlierRound(id types.ExecID) bool {
	e, ok := StateOf(v).Find(id)
	return ok && e.Linked().ContinuedBelow != 0
}

// IsForwardOnly reports whether State has a forward-only execution with an id.
func (v View) IsForwardOnly(id types.ExecID) bool {
	e, ok := StateOf(v).Find(id)
	return ok && e.ForwardOnly()
}

// ResultWarning describes a result that a command may supply although it differs from the declared type, or returns "".
//
//go:noinline
func (v View) ResultWarning(c *command.ResolveCall) string {
	return function.ResultWarning(StateOf(v), c)
}
