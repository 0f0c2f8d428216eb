package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A step keeps its arguments, because a failed attempt may have had its effect. If an operator records that it has had
// none, the code may replace it by a call with other arguments and a new idempotency key. The old call stays in the history.

// isCorrectable reports whether an operator has recorded that a step had no effect.
func isCorrectable(s *state.State, c *state.CallInfo) bool {
	return c.Options().Forward.Verdict == command.ResolveNotHappened && command.IsStepKind(c.Kind) && s.Since(command.StallsHaveExits)
}

// AwaitsCorrection reports whether t is parked until the code corrects its arguments.
func AwaitsCorrection(s *state.State, t *state.Task) bool {
	return t.IsParkedCall() && isCorrectable(s, &s.CallOf(t).Call)
}

// mayAwaitCorrection reports whether the open attempt t, which no worker runs, accepts command.ResolveNotHappened. The code
// does not make a compensation again, so it cannot correct one.
func mayAwaitCorrection(s *state.State, t *state.Task) bool {
	c := &s.CallOf(t).Call
	return command.IsStepKind(c.Kind) && !c.Compensation && t.RetriedOf != 0 && t.Status == types.TaskStatusScheduled && s.Since(command.StallsHaveExits)
}

// awaitCorrection parks the open attempt t, so that the verdict stays true, and replays the code.
func awaitCorrection(s *state.State, r *state.Run, t *state.Task) {
	if !t.IsParkedCall() {
		flow.ParkWaitingRetry(s, r, t)
	}
	recordVerdict(s, r.E, t, command.ResolveNotHappened)
	replayCode(s, r)
}

// replayCode lets a worker run the function again although it has no new result.
func replayCode(s *state.State, r *state.Run) {
	replayStalledCode(s, r.E)
	fn, _ := s.FunctionTask(r.E)
	wakeUnlessPaused(s, r, fn)
}

// corrects reports whether c has other arguments than the call f, which has had no effect.
func corrects(s *state.State, c *command.Call, f *state.Fragment) bool {
	return f != nil && f.Call.Digest != c.Digest && isCorrectable(s, &f.Call)
}

// retireCorrectedCall drops the call that a new call replaces. It also deletes the declared compensation of the call that
// is corrected, which would undo the new work a second time. The caller must roll back after a rejection.
func retireCorrectedCall(s *state.State, r *state.Run, c *command.Call) *command.Rejection {
	var f *state.Fragment
	if c.Corrects() {
		t, rej := CallNamed(s, r.E, "calls.replaces", c.Replaces)
		if rej != nil {
			return rej
		}
		switch f = s.CallOf(t); {
		case !isCorrectable(s, &f.Call) || t.Status == types.TaskStatusCompleted:
			return command.Reject(command.Conflict, "the call ", command.Quote(c.Ref), " cannot replace ", command.Quote(t.Ref), ", which may have had its effect")
		case t.Open():
			CloseCall(s, r, t, types.TaskStatusCanceled, command.Join("the code has corrected its arguments in ", command.Quote(c.Ref)))
		case t.Entry != 0 && hasDependentCall(s, r.E, t):
			return command.Reject(command.Conflict, "the call ", command.Quote(c.Ref), " cannot replace ", command.Quote(t.Ref),
				", because the code has already acted on its error; keep the recorded arguments for open executions with since")
		default:
			s.Tasks.Mut(t).Entry = 0
		}
	} else if c.HasStepKey() && r.E.ForwardOnly() {
		if f = newestCallWithKey(s, r.E, c); !corrects(s, c, f) {
			return nil
		}
	}
	if f != nil && f.Call.CompensatedBy != "" {
		for _, other := range flow.CallsSharingKey(s, f) {
			flow.DropCallCompensation(s, r.E, other)
			s.Fragments.Mut(other).Call.Replaced = true
		}
	}
	return nil
}
