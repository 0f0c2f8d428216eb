package function

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A repair holds the new attempt of a call that the code may no longer make. The attempt is open, but starts only after
// a replay has sent NoteReached. It is unrelated to the table held, which has the pending work of the flow.

// retriesAreHeld is the State version from which attempts are held.
const retriesAreHeld = command.Version18

const heldReason = "the attempt starts only if the function's code reaches this call"

// mustHold reports whether a repair holds the attempt that follows old.
func mustHold(s *state.State, e *state.Execution, old *state.Task) bool {
	if !s.Since(retriesAreHeld) || !e.IsCall(old) {
		return false
	}
	// A child that is lost, running or completed is not started again.
	if c, ok := flow.ResumableChild(s, e, old); s.LostChild(e, old) || ok && (!c.Status.Terminal() || c.Status == types.Completed) {
		return false
	}
	c := &s.CallOf(old).Call
	return c.Repeat().Prevented() ||
		c.Branch.Known && c.Kind.HasEffect() && !c.Compensation && (e.Function.Strict || c.AfterFailure || old.ParkingRole() == state.HeldAttempt)
}

// holdCall adds a held attempt after old. The attempt takes over the finished child of old, so that the child stays in
// State and a later repair finds it.
func holdCall(s *state.State, r *state.Run, old *state.Task) {
	child, hasChild := flow.ResumableChild(s, r.E, old)
	t, n := flow.SuccessorOf(s, r, old)
	if hasChild {
		t.Child, s.Executions.Mut(s.Changing(child)).Parent = child.ID, t.ID
	}
	t.Reason = heldReason
	flow.AddInactive(s, r, t, n, state.HeldAttempt)
	r.E.Function.HeldFrom = cmp.Or(r.E.Function.HeldFrom, t.ID.Serial)
	if f := s.CallOf(t); f.Call.Repeat().Decision == state.RepeatFailed {
		decideRepeat(s, f, state.RepeatUndecided, "")
	}
}

// holdUnusedRepeat holds a possible repeat that new code no longer makes, so that an operator cannot run both it and its replacement.
func holdUnusedRepeat(s *state.State, r *state.Run, t *state.Task) {
	if !t.IsParkedCall() || s.ParkedClassOf(t) == state.ParkedFailure {
		return
	}
	t = s.Tasks.Mut(t)
	s.ClearStall(t)
	flow.ReleaseCall(s, t)
	t.Reason = heldReason
	t.ChangeRare(func(x *state.RareState) { x.Parking = state.HeldAttempt })
	r.E.Function.HeldFrom = min(cmp.Or(r.E.Function.HeldFrom, t.ID.Serial), t.ID.Serial)
	flow.EmitTask(s, command.TaskProgressed, t)
}

// releaseHeld applies NoteReached. It ignores an attempt that is not held.
func releaseHeld(s *state.State, r *state.Run, t *state.Task) {
	switch x := s.CallOf(t).Call.Repeat(); {
	case !t.IsHeld():
	case s.MustInterrupt(r.E, t): // The background work of a cancellation has not reached the call yet.
		interruptCall(s, r, t, false)
	case x.Decision == state.RepeatSameWork:
		linkToOriginal(s, r, t, x.SameAs)
	case x.Prevented():
		parkPossibleRepeat(s, r, t)
	default:
		t = s.Tasks.Mut(t)
		if c, ok := s.Executions.Get(t.Child); ok && c.Parent == t.ID { // inheritChild decides whether t keeps it
			s.Executions.Mut(c).Parent.Serial = t.RetriedOf
		}
		t.Child, t.Reason = types.ExecID{}, ""
		startUnlessDone(s, r, t)
		inheritChild(s, r, s.TaskAt(r.E, t.RetriedOf), t)
	}
}

// releaseDetached releases the reached calls that take effect even if the same report drops them.
func releaseDetached(s *state.State, r *state.Run, c *command.AdvanceFunction) {
	for _, n := range c.Notes {
		if n.Kind != command.NoteReached {
			continue
		}
		if t, ok := s.LatestOf(r.E, n.Ref); ok && t.IsHeld() && s.CallOf(t).Call.Detached() {
			releaseHeld(s, r, t)
		}
	}
}

// startUnlessDone starts an inactive attempt, unless another call with its step key has completed in the meantime.
func startUnlessDone(s *state.State, r *state.Run, t *state.Task) {
	if f := s.CallOf(t); command.IsStepKind(f.Call.Kind) && f.Call.Options().Key != "" {
		if done := completedWithKey(s, r.E, f); done != nil {
			takeResult(s, r, s.Tasks.Mut(t), done)
			return
		}
	}
	activate(s, r, t)
}

// failedBeforeHold reports whether t has never started, and the function had received the error of the last dispatch.
func failedBeforeHold(s *state.State, e *state.Execution, t *state.Task) bool {
	last := s.AttemptBeforeHold(e, t)
	failed := last.Status == types.TaskStatusFailed || last.Status == types.TaskStatusFailedTerminal
	return last.ID != t.ID && failed && last.Entry != 0 && flow.MayHaveEffect(s, e, last) && s.NodeOf(e, t.Node).Called != def.CallChild
}

// refuseUnreleasableWait rejects a suspension by a worker that cannot release the held calls of e. That worker then
// reports a stall. The caller may change e.
func refuseUnreleasableWait(s *state.State, e *state.Execution, c *command.AdvanceFunction) *command.Rejection {
	if e.Function.HeldFrom == 0 || c.Rules != command.RulesUnspecified {
		return nil
	}
	left := state.MaxRetryScan
	for id, t := range s.Tasks.From(types.TaskID{Exec: e.ID, Serial: e.Function.HeldFrom}) {
		if id.Exec != e.ID {
			break
		}
		if left--; t.IsHeld() || left < 0 {
			return command.Reject(command.Conflict, "a retry has held calls of execution ", e.ID.String(), ", which an SDK of version 0.4.0 or earlier cannot start; upgrade this worker's SDK")
		}
	}
	e.Function.HeldFrom = 0
	return nil
}
