package repair

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// If a parent or its child is a function, a new attempt of the parent's task resumes the existing child. A call
// therefore has one child at a time, in whatever order the executions of a tree are retried. Only a child that may have
// undone its work is replaced, and an operator's retry needs confirmation if the replacement would repeat an effect.

// refuseByChildren rejects the retry of the selected tasks of e if a descendant can be neither resumed nor replaced.
// It reads at most *left tasks. Such a descendant beyond that bound keeps its outcome, and fails its parent again.
func refuseByChildren(s *state.State, e *state.Execution, left *int, selected func(*state.Task) bool) *command.Rejection {
	if !s.Since(state.RetriesResumeChildren) {
		return nil
	}
	for id := range s.Bad.From(types.TaskID{Exec: e.ID}) {
		if *left--; id.Exec != e.ID || *left < 0 {
			break
		}
		t := s.TaskAt(e, id.Serial)
		if t.Child.IsZero() || !flow.RepeatedByRetry(s, e, t) || !selected(t) {
			continue
		}
		if rej := refuseByChild(s, e, t, left); rej != nil {
			return rej
		}
	}
	return nil
}

// refuseByChild is refuseByChildren for one task, which need not have a child.
func refuseByChild(s *state.State, e *state.Execution, t *state.Task, left *int) *command.Rejection {
	refuse := func(why ...string) *command.Rejection {
		return command.Reject(command.Conflict, "cannot continue execution ", e.ID.String(), ": its child ", command.Quote(t.Ref), " ", command.Join(why...))
	}
	if rej := refuseUnresumableChild(s, e, t, left); rej != nil {
		return rej
	}
	c, ok := flow.ResumableChild(s, e, t)
	switch {
	case s.LostChild(e, t):
		rej := refuse(state.LostChildReason(t))
		if s.Since(command.Interaction) { // the node loads the child if it has just been archived
			rej.Exec = t.Child
		}
		return rej
	case !ok, c.Status == types.Completed:
	case !c.Status.Terminal():
		if c.Canceling() {
			return refuse("is still stopping; wait until execution ", c.ID.String(), " ends")
		}
	case c.ForwardOnly(): // It has left nothing, so a new child replaces it.
	case c.RequestLinks().Read:
		return refuse("is a request that its function has read; if it is safe to send it again, run `pawl execution rerun ", e.ID.String(), " --from ", t.ID.String(), "`")
	case !flow.MayHaveUndone(s, c):
		*left -= int(c.NextSerial)
		return refuseByChildren(s, c, left, anyFailed)
	case flow.HoldsOnlyEarlierRounds(s, c):
		return refuse("has earlier rounds that a new child would repeat; ", flow.RestartLastRoundAdvice(s, c), ", and then retry the parent")
	case c.FailedCompensations() > 0:
		return refuse("has compensations that failed or did not run", flow.CompensateAdvice(s, c, "; first run `pawl execution compensate ", c.ID.String(), "`"), flow.EarlierRoundsAdvice(s, c))
	case scanLimitReached(s, c):
		return flow.ScanLimitRejection(c)
	case !flow.LeftEffects(s, c), replaceableIfConfirmed(s, c):
	case s.Since(command.Repairs) && retriableAlone(s, c):
		return refuse("has started its failure workflow, which may have undone only some of its effects; ",
			"if it has undone none, first run `pawl execution retry ", c.ID.String(), "`, and otherwise restart that child")
	default:
		advice := command.Join("first run `pawl execution restart ", c.ID.String(), "`")
		if c.Lineage().Round > 0 || c.Options().Compensable { // a restart is refused, or would repeat only the work since its last continuation
			advice = command.Join("run `pawl execution rerun ", e.ID.String(), " --from ", t.ID.String(), "`")
		}
		problem := "may have undone only some of its effects"
		if s.IsMethod(c) {
			problem = "is a method that cannot be resumed; its steps may have had effects"
		}
		return refuse(problem, ", and a new child would repeat them with new idempotency keys; if that is safe, ", advice)
	}
	return nil
}

// replaceableIfConfirmed reports whether a confirmed plan may replace a child that has left effects. A child whose only
// obstacle is its failure workflow can still be retried by itself, so it is not replaced.
func replaceableIfConfirmed(s *state.State, c *state.Execution) bool {
	return s.Since(command.Repairs) && c.Sweep != state.SweepReviving && c.FailedCompensations() == 0 && !c.RequestLinks().Read &&
		!retriableAlone(s, c) && !scanLimitReached(s, c)
}

func retriableAlone(s *state.State, c *state.Execution) bool {
	return !c.Compensated() && !c.Options().Compensable && flow.RefuseUndoneFunction(s, c, false) == nil
}

// scanLimitReached reports whether state.MaxExtraRows may have stopped an analysis of e.
//
// An analysis of effects reads the newest state.MaxRetryScan calls of a function. Recorded facts usually prove that the
// older calls cannot change its answer. Otherwise it reads extra rows until the answer is exact.
func scanLimitReached(s *state.State, e *state.Execution) bool {
	return s.MayNeedExtraRows(e) && s.ScanLimit().Extra == 0
}

// AwaitsAutomaticRetry reports whether the attempt after t is delayed, and may then resume the child of t.
func AwaitsAutomaticRetry(s *state.State, t *state.Task) bool {
	e := s.ExecOf(t)
	_, ok := flow.ResumableChild(s, e, t)
	return ok && HasUnstartedRetry(s, e, t)
}

// HasUnstartedRetry reports whether the newest attempt of the step of t has no child.
func HasUnstartedRetry(s *state.State, e *state.Execution, t *state.Task) bool {
	next, ok := s.RecordOf(e, t.Ref, t.Loop, t.Iteration)
	return ok && next.Child.IsZero()
}

// RefuseBulkRetry skips a child whose failure was handled, because a search for failed executions finds it too.
func RefuseBulkRetry(s *state.State, id types.ExecID) *command.Rejection {
	if e, rej := flow.IdleExecution(s, id); rej == nil && endedWithoutSuccess(e) && !e.ForwardOnly() {
		if isStranded(s, e) {
			return flow.RefusedByAncestor(s, e)
		}
		if why := UnusedResult(s, e); why != "" {
			return command.Reject(command.Conflict, why, "; if that is safe, run `pawl execution retry ", e.ID.String(), "`")
		}
	}
	return nil
}

// UnusedResult explains why no retry of a function above e would use a new result of e, or returns "". That function may
// have done the work in another way, for example with a second payment provider.
func UnusedResult(s *state.State, e *state.Execution) string {
	for c, p := e, s.ParentOf(e); p != nil && s.Since(state.RetriesResumeChildren); c, p = p, s.ParentOf(p) {
		t, ok := s.FindTask(c.Parent)
		if ok && t.ParkingRole() == state.HeldAttempt && t.Status != types.TaskStatusCompleted {
			return command.Join("function ", p.ID.String(), " resumes execution ", e.ID.String(), " only if its code reaches that call, so running it now may repeat an effect")
		}
		if ok && (t.Open() || s.IsUndoTask(p, t) || flow.ParkedCallFor(s, c) != nil) {
			break
		}
		if p.Function != nil && (!ok || p.Status == types.Completed || p.Function.Interrupted || !flow.RepeatedByRetry(s, p, t) || t.Entry != 0 && reactedTo(s, p, t)) {
			return command.Join("function ", p.ID.String(), " has already handled the outcome of execution ", e.ID.String(),
				", so running it again may repeat an effect")
		}
	}
	return ""
}

// reactedTo is like flow.calledAfter, but ignores the calls that are independent of t.
func reactedTo(s *state.State, e *state.Execution, t *state.Task) bool {
	return effects.ReactedTo(flow.HistoryOf(s, e), s.CallOf(t).Facts(), t.Entry, dispatch.MaxRepeatScan).Possible()
}
