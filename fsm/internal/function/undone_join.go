package function

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// After a repair, a keyed call may find an execution whose work a compensation has undone. Only a person knows whether it
// has, so a strict call is parked like a possible repeat. Any other call joins the execution, and is listed.

// checkUndoneJoin runs before the call of t joins holder. It returns the question with which the call must be parked, or
// whether a new execution takes the key. If it returns neither, the call proceeds to checkJoin.
func checkUndoneJoin(s *state.State, e *state.Execution, t *state.Task, holder *state.Execution, input []byte) (question string, replaces bool) {
	f := s.CallOf(t)
	o := f.Call.Options()
	if e.ForwardOnly() || o.Conflict != command.ConflictJoin || f.Call.Kind == def.CallChild && holder.Status != types.Completed || !mayBeUndone(s, e, holder) {
		return "", false
	}
	switch {
	case o.JoinReplaced && holder.Status.Terminal():
		return "", true
	case !f.Call.Strict, o.JoinAccepted, f.Call.Dropped, e.Stopping():
		listed := flow.UncertainCall(s, t, state.Undelivered)
		listed.Outcome = effects.OutcomePossiblyUndone
		flow.ListUncertain(s, s.Executions.Mut(e), listed)
	case startedWith(s, holder, input): // Otherwise checkJoin refuses the call.
		o.JoinIsParked, o.JoinReplaced = true, false
		s.Fragments.Mut(f).Call.Optional = o.OrNil()
		return undoneJoinQuestion(t, holder), false
	}
	return "", false
}

func undoneJoinQuestion(t *state.Task, holder *state.Execution) string {
	first := ""
	if !holder.Status.Terminal() {
		first = "terminate that execution and "
	}
	return command.Truncate(command.Join("Execution ", holder.ID.String(), " has this call's key, but a compensation may have undone its work. To repeat the work, ", first,
		"run `pawl task parked resume --execution ", t.ID.Exec.String(), " --call ", state.ShellWord(t.Ref), " --new-work`. If the work is still in effect, omit --new-work."))
}

// isParkedJoin reports whether checkUndoneJoin has parked the parked attempt t.
func isParkedJoin(s *state.State, t *state.Task) bool {
	c := &s.CallOf(t).Call
	return c.Options().JoinIsParked && !c.Repeat().Prevented()
}

// acceptsJoin reports whether a command names a parked join, and resumes it without new work.
func acceptsJoin(s *state.State, c *command.ResolveParked) bool {
	e, ok := s.Find(c.Exec)
	if !ok || c.Action != command.ResumeParked || c.NewWork || c.NamedCall() == "" {
		return false
	}
	t, ok := s.LatestOf(e, c.Ref)
	return ok && t.IsParkedCall() && isParkedJoin(s, t)
}

// resolveParkedJoin applies an operator's decision.
func resolveParkedJoin(s *state.State, r *state.Run, j *state.ParkedResolution, t *state.Task) {
	t = s.Tasks.Mut(t)
	s.ClearStall(t) // The decision changes the keys of its index rows.
	f := s.Fragments.Mut(s.CallOf(t))
	o, resumes := f.Call.Options(), j.Action == command.ResumeParked
	o.JoinIsParked, o.JoinAccepted, o.JoinReplaced = false, j.AcceptsJoin, resumes && !j.AcceptsJoin
	f.Call.Optional = o.OrNil()
	switch {
	case resumes:
		t.Reason = ""
		resumeParkedCall(s, r, t)
	case j.Action == command.CompleteParked:
		endParkedCall(s, r, t, types.TaskStatusCompleted, j.Result, suppliedResultReason)
	default:
		reason := setCallError(t, callConflict, "an operator has failed the call without running it, because a compensation may have undone the execution with its key")
		endParkedCall(s, r, t, types.TaskStatusFailedTerminal, t.Output, reason)
	}
}
