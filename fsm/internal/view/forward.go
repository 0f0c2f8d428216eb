package view

import (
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
	return command.Join("the retry skips ", state.Plural(skipped, "call that needs", "calls that need"), " a decision; `pawl execution why ", e.ID.String(), "` names the commands")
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
			return command.Join("the cancellation waits for the stalled code of execution ", e.ID.String(), "; deploy a fix, or compensate without the code with `pawl execution cancel ", id.String(), " --force`")
		case e.IsCall(t) && (e.IsCompensation(t) || e.Undoes || (s.CallOf(t).Call.Shielded || e.Canceling() || e.HasDeferredCancel()) && !s.Interruptible(e, t)):
			return command.Join("the cancellation waits for the stalled call ", command.Quote(t.Ref), "; `pawl execution why ", e.ID.String(), "` names the command that continues it")
		}
	}
	return ""
}
