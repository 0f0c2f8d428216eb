package function

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// After a retry, a new call may be a recorded call whose arguments have changed. The server parks such a possible
// repeat before its first dispatch, and runs it only if an operator declares it new work.

func setRepeat(s *state.State, f *state.Fragment, x state.PossibleRepeat) {
	c := &s.Fragments.Mut(f).Call
	o := c.Options()
	o.Repeat = x
	c.Optional = o.OrNil()
}

func decideRepeat(s *state.State, f *state.Fragment, decision state.RepeatDecision, sameAs string) {
	x := f.Call.Repeat()
	x.Decision, x.SameAs = decision, sameAs
	setRepeat(s, f, x)
}

func admitPossibleRepeat(s *state.State, e *state.Execution, c *command.Call) (rej *command.Rejection) {
	if c.IsPossibleRepeat() {
		_, rej = CallNamed(s, e, "calls.may_repeat", c.MayRepeat)
	}
	return rej
}

// parksNewCall adds the first attempt of a call as parked if the call is a possible repeat, and reports whether it did.
// A call with the step key of an unresolved possible repeat is one too.
func parksNewCall(s *state.State, r *state.Run, c *command.Call, t *state.Task) bool {
	if !c.IsPossibleRepeat() && !c.HasStepKey() {
		return false
	}
	f, x := s.CallOf(t), state.PossibleRepeat{Of: c.MayRepeat, MovedValue: c.MovedValue, Decision: state.RepeatUndecided}
	if earlier, ok := s.Fragments.Get(types.TaskID{Exec: r.E.ID, Serial: f.Call.Options().Repeats}); ok && c.HasStepKey() {
		x.KeyTaken = earlier.Call.Digest != c.Digest
		if other := earlier.Call.Repeat(); other.Prevented() && s.NewestAttempt(r.E, earlier).Status != types.TaskStatusCompleted {
			x.Of, x.KeyTaken = cmp.Or(x.Of, other.Of), x.KeyTaken || other.KeyTaken
		}
		if !x.KeyTaken && completedWithKey(s, r.E, f) != nil {
			return false
		}
	}
	if x.Of == "" {
		return false
	}
	setRepeat(s, f, x)
	parkPossibleRepeat(s, r, flow.AddInactive(s, r, t, s.NodeOf(r.E, t.Node), state.ParkedAttempt))
	return true
}

// parkPossibleRepeat lists an inactive attempt as parked.
func parkPossibleRepeat(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	c := &s.CallOf(t).Call
	t.Reason = command.Truncate(repeatQuestion(c.Repeat(), t))
	flow.ListParkedCall(s, r, t)
	flow.EmitTask(s, command.TaskProgressed, t)
	if !command.IsStepKind(c.Kind) { // It enters CallOrder, so that later calls to its target cannot overtake it.
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
	}
}

// checkDecision rejects a command that does not fit the parked call that it names.
func checkDecision(s *state.State, c *command.ResolveParked, t *state.Task) *command.Rejection {
	switch e, class := s.ExecOf(t), s.ParkedClassOf(t); {
	case e.ForwardOnly() && (c.NewWork || c.SameAs != "" || needsResolveCall(s, t, c.Action)):
		return command.Reject(command.Conflict, "execution ", e.ID.String(), " is forward-only").Advise(", so use ", resolveAdvice(e.ID), "; see ", state.AdviseWhy(e.ID))
	case e.ForwardOnly():
		return refuseResolution(e, t.Ref, parkedResolution(c.Action), Resolutions(s, e, t), callCondition(s, e, t))
	case class == state.ParkedFailure && (c.NewWork || c.SameAs != ""):
		return command.Reject(command.Conflict, "the call ", command.Quote(t.Ref), " is parked because of an error, and is not a possible repeat; omit --new-work and --same-as")
	case isParkedJoin(s, t) && c.SameAs != "":
		return command.Reject(command.Conflict, "the call ", command.Quote(t.Ref), " repeats no recorded call, so omit --same-as: ", t.Reason)
	case isParkedJoin(s, t):
	case class == state.ParkedKeyConflict && c.Action == command.ResumeParked:
		return command.Reject(command.Conflict, "cannot run the call, because it would get the idempotency key of an earlier call: ", t.Reason)
	case class == state.ParkedRepeat && c.Action == command.ResumeParked && !c.NewWork:
		return command.Reject(command.Conflict, "cannot run the call without --new-work: ", t.Reason)
	case c.SameAs != "":
		return checkOriginal(s, t, c.SameAs)
	}
	return nil
}

// resolvePossibleRepeat applies an operator's decision to a parked attempt.
func resolvePossibleRepeat(s *state.State, r *state.Run, j *state.ParkedResolution, t *state.Task) {
	t = s.Tasks.Mut(t)
	s.ClearStall(t) // The decision changes the keys of its index rows.
	switch f := s.CallOf(t); {
	case j.SameAs != "":
		linkToOriginal(s, r, t, j.SameAs)
	case j.Action == command.CompleteParked:
		decideRepeat(s, f, state.RepeatCompleted, "")
		endParkedCall(s, r, t, types.TaskStatusCompleted, j.Result, suppliedResultReason)
	case j.Action == command.FailParked:
		decideRepeat(s, f, state.RepeatFailed, "")
		reason := setCallError(t, callConflict, command.Join("an operator has failed the call without running it, because it may repeat ", command.Quote(f.Call.Repeat().Of)))
		endParkedCall(s, r, t, types.TaskStatusFailedTerminal, t.Output, reason)
	default:
		decideRepeat(s, f, state.RepeatNewWork, "")
		if o := f.Call.Options(); o.Key == "" && o.Repeats != 0 {
			flow.MarkUncertain(s, r.E, t, state.AssumedRetry)
		}
		t.Reason, s.Fragments.Mut(s.CallOf(t)).Call.ResumedRetry = "", t.Retry
		startUnlessDone(s, r, t)
	}
}

// A possible repeat that an operator has declared the same work as an earlier call gets the outcome of that original.
// Only the original ever runs, so it keeps the arguments, the idempotency key, the child and the compensation. While it
// is open, the attempt of the possible repeat is linked to it.

// checkOriginal rejects a call whose outcome the parked attempt t cannot get.
func checkOriginal(s *state.State, t *state.Task, ref string) *command.Rejection {
	e := s.ExecOf(t)
	original, ok := s.LatestOf(e, ref)
	if !ok || !e.IsCall(original) {
		return command.BadField("same_as", "execution ", e.ID.String(), " has no call ", command.Quote(ref))
	}
	own, c := &s.CallOf(t).Call, &s.CallOf(original).Call
	switch claimant := ClaimantOf(s, e, original); {
	case !canBeOriginal(c) || original.ID == t.ID || (c.Name != own.Name || c.Kind != own.Kind) && ref != own.Repeat().Of:
		return command.BadField("same_as", "must be another call of ", command.Quote(own.Name), " that followed a retried failure, such as ", command.Quote(own.Repeat().Of))
	case claimant != nil && (claimant.Status == types.TaskStatusCompleted || !claimant.PassedOn):
		return command.Reject(command.Conflict, "the call ", command.Quote(claimant.Ref), " is already the same work as ", command.Quote(ref))
	case !providesOutcome(s, e, original):
		return command.Reject(command.Conflict, "the call ", command.Quote(ref), " has no outcome, because it was dropped or canceled, or has never run")
	case original.IsHeld() && c.Inline:
		return command.Reject(command.Conflict, "the inline step ", command.Quote(ref), " has not completed, and cannot run unless the code reaches it; use --result, --new-work or `fail`")
	case original.Open() && !original.IsHeld():
		return command.Reject(command.Conflict, "the call ", command.Quote(ref), " has not finished; try again when it has")
	}
	return nil
}

// providesOutcome reports whether the call of t has a result or an error of its own, or may still get one.
func providesOutcome(s *state.State, e *state.Execution, t *state.Task) bool {
	c := &s.CallOf(t).Call
	outcome := state.OutcomeOf(e, c, t)
	return t.Status == types.TaskStatusCompleted || outcome != state.CallDropped && outcome != state.CallCanceled && !c.Repeat().Prevented()
}

// ClaimantOf returns the newest attempt of the call that gets the outcome of original, or nil.
func ClaimantOf(s *state.State, e *state.Execution, original *state.Task) *state.Task {
	id := s.CallOf(original).Call.Repeat().ClaimedBy
	if id == 0 {
		return nil
	}
	if f, ok := s.Fragments.Get(types.TaskID{Exec: e.ID, Serial: id}); !ok || f.Call.Repeat().SameAs != original.Ref { // a rerun has deleted it
		return nil
	}
	return s.NewestAttemptOf(e, id)
}

// OriginalOf returns the newest attempt of the call that does the work of t. That is t itself for an ordinary call.
func OriginalOf(s *state.State, e *state.Execution, t *state.Task) *state.Task {
	if original, ok := s.LatestOf(e, s.CallOf(t).Call.Repeat().SameAs); ok {
		return original
	}
	return t
}

// linkToOriginal gives the inactive attempt t the outcome of the call ref, and starts that call if it is held. It parks
// t again if a repair has made that outcome unavailable.
func linkToOriginal(s *state.State, r *state.Run, t *state.Task, ref string) {
	original, ok := s.LatestOf(r.E, ref)
	if ok {
		other := ClaimantOf(s, r.E, original)
		ok = canBeOriginal(&s.CallOf(original).Call) && providesOutcome(s, r.E, original) && (other == nil || !other.IsLinked())
	}
	if !ok {
		decideRepeat(s, s.CallOf(t), state.RepeatUndecided, "")
		parkPossibleRepeat(s, r, t)
		return
	}
	decideRepeat(s, s.CallOf(t), state.RepeatSameWork, ref)
	claim := s.CallOf(original).Call.Repeat()
	claim.ClaimedBy = t.Node.Fragment
	setRepeat(s, s.CallOf(original), claim)
	t = s.Tasks.Mut(t)
	t.Reason = command.Truncate(command.Join("an operator has declared the call the same work as ", command.Quote(ref), ", whose outcome it gets"))
	t.ChangeRare(func(x *state.RareState) { x.Parking = state.LinkedAttempt })
	if original.PassedOn || original.Status == types.TaskStatusCompleted {
		copyOutcome(s, r, t, original)
		return
	}
	flow.ReleaseCall(s, t)
	flow.EmitTask(s, command.TaskProgressed, t)
	releaseHeld(s, r, original)
}

func copyOutcome(s *state.State, r *state.Run, t, original *state.Task) {
	reason := original.Reason
	if original.Status == types.TaskStatusCompleted {
		reason = t.Reason
	}
	endParkedCall(s, r, t, original.Status, state.RawData(original.Output.Given()), reason)
}

// journalWithLinked gives t its journal entry, and the next one to the attempt that is linked to it.
func journalWithLinked(s *state.State, r *state.Run, t *state.Task) {
	if journal(s, r, t); t.Retry == 0 { // An open original has always been retried.
		return
	}
	if linked := ClaimantOf(s, r.E, t); linked != nil && linked.IsLinked() {
		copyOutcome(s, r, linked, t)
		r.Fin = state.WithoutSerial(r.Fin, linked.ID.Serial) // A paused execution would hold the result, and could not stop.
		journal(s, r, s.TaskAt(r.E, linked.ID.Serial))
	}
}

// dropLink runs before the function drops t. The other call of a link then neither keeps retrying nor waits forever.
func dropLink(s *state.State, r *state.Run, t *state.Task) {
	if linked := ClaimantOf(s, r.E, t); linked != nil && linked.IsLinked() {
		endParkedCall(s, r, linked, types.TaskStatusFailedTerminal, state.Data{}, command.Join("the function has dropped ", command.Quote(t.Ref), ", which does the work of this call"))
	}
	if t.IsLinked() {
		CloseCall(s, r, t, types.TaskStatusCanceled, droppedReason)
		interruptOnRequest(s, r, OriginalOf(s, r.E, t))
	}
}

// deliveredByLink reports whether the function has acted on the result of t through another call.
func deliveredByLink(s *state.State, e *state.Execution, t *state.Task) bool {
	c := ClaimantOf(s, e, t)
	return c != nil && c.Status == types.TaskStatusCompleted && c.Entry != 0 && c.Entry <= e.Function.Acted && !s.CallOf(c).Call.Discarded
}

// canBeOriginal reports whether a possible repeat may get the outcome of the call.
func canBeOriginal(c *state.CallInfo) bool { return c.AfterFailure || c.Options().Corrected }

// repeatQuestion returns the reason of a parked attempt. It has no arguments, because they may be masked.
func repeatQuestion(x state.PossibleRepeat, t *state.Task) string {
	selection := command.Join(" --execution ", t.ID.Exec.String(), " --call ", state.ShellWord(t.Ref))
	warning, otherwise := "", command.Join("run `pawl task parked resume", selection, " --new-work`")
	if x.MovedValue {
		warning = ", and may have received a UUID, a signal or a result that belongs to another call"
		otherwise = command.Join(otherwise, " if its arguments are right, or do the work yourself and complete it with `--result`")
	}
	if x.KeyTaken {
		otherwise = "give it another step key in the code, and then terminate and retry the execution"
	}
	return command.Join(command.Quote(t.Ref), " may repeat ", command.Quote(x.Of), warning, ". If it is the same work, run `pawl task parked complete",
		selection, " --same-as ", state.ShellWord(x.Of), "`. Otherwise ", otherwise, ".")
}
