package function

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Resolutions returns the decisions that ResolveCall accepts for the newest attempt of a forward-only function's call.
func Resolutions(s *state.State, e *state.Execution, t *state.Task) []command.Resolution {
	c, list := &s.CallOf(t).Call, []command.Resolution{command.ResolveResult, command.ResolveError}
	switch {
	case IsOverdueWait(s, e, t):
		return []command.Resolution{command.ResolveError, command.ResolveAgain}
	case dispatch.KeepsUnreadable(s, e, t):
		return []command.Resolution{command.ResolveAgain}
	case !c.Kind.HasEffect():
		return nil
	case IsReplaceableResult(s, e, t):
		return append(verdicts(s, e, t), command.ResolveResult)
	case e.Over(t):
		return verdicts(s, e, t)
	case t.LeasedToWorker() && command.IsStepKind(c.Kind) && s.Since(command.StallsHaveExits):
		return []command.Resolution{command.ResolveAbandon}
	case t.Place == state.PlaceLeased, t.Job != state.JobNone, c.Dropped, s.MustInterrupt(e, t), t.Place == state.PlaceWaiting && !t.IsParkedCall():
		return nil
	case IsParkedRepeat(e, t):
		if earlier, _ := RepeatedCall(s, e, t); earlier.Outcome != effects.OutcomeUnknown {
			return append(list, command.ResolveNewWork)
		}
		return list
	case RunningUntil(s, e, t) != 0:
		list = nil
	case mayAwaitCorrection(s, t):
		return append(list, command.ResolveAgain, command.ResolveNotHappened)
	case c.Options().KeysBelow, joinsByKey(c) && !HasUnreplaceableChild(s, e, t):
		// Another caller would not see a supplied result, and would do the keyed work.
		list = []command.Resolution{command.ResolveError}
	}
	if HasUnreplaceableChild(s, e, t) && (!joinsByKey(c) || list == nil) { // While its step may run, a new lookup finds the same child.
		return list
	}
	return append(list, command.ResolveAgain)
}

// RunningUntil returns the time until which a worker may still run an earlier attempt of the open call of t, or a step of
// its terminated child. It returns 0 if all such leases have expired.
func RunningUntil(s *state.State, e *state.Execution, t *state.Task) (until types.Millis) {
	if t.RetriedOf == 0 {
		return 0
	}
	var childID types.ExecID
	if s.CallOf(t).Call.Options().Forward.ChildTerminated {
		childID = flow.AttemptWithChild(s, e, t).Child
		if child, ok := s.Find(childID); ok {
			until = dispatch.LastRevoked(s, child).Expires
		}
	}
	ofCall := func(id types.TaskID) bool {
		if id.Exec != e.ID { // A lease without a task stands for several others.
			return id.IsZero() || id.Exec == childID
		}
		attempt, ok := s.Tasks.Get(id)
		return ok && attempt.Node == t.Node
	}
	if until = max(until, dispatch.LastRevokedOf(s, e, ofCall).Expires); until <= s.Now {
		return 0
	}
	return until
}

func joinsByKey(c *state.CallInfo) bool {
	return (c.Kind == def.CallChild || c.Kind == def.CallStart) && c.Options().Key != "" && c.Options().Conflict == command.ConflictJoin
}

// HasUnreplaceableChild reports whether the call of t is parked after a child that may have left an effect.
func HasUnreplaceableChild(s *state.State, e *state.Execution, t *state.Task) bool {
	return t.IsParkedCall() && t.RetriedOf != 0 && !s.TaskAt(e, t.RetriedOf).Child.IsZero() && !s.CallOf(t).Call.Options().Forward.ChildLeftNothing
}

// verdicts is Resolutions for an attempt that has ended. Nobody can know the outcome of work that may still be running.
func verdicts(s *state.State, e *state.Execution, t *state.Task) []command.Resolution {
	f := s.CallOf(t)
	if preventsNewAttempt(s, e, t) {
		if f.Call.IsUncertain(state.UnknownOutcome) {
			return []command.Resolution{command.ResolveHappened, command.ResolveNotHappened}
		}
		return []command.Resolution{command.ResolveNotHappened}
	}
	if !f.Call.IsUncertain(state.UnknownOutcome) {
		return nil
	}
	_, running := flow.RunningChild(s, t)
	if last := dispatch.NewestEqualCall(s, e, f.Call.Signature); last != nil && f.Call.Options().Key != "" { // It has the same key.
		running = running || s.NewestAttempt(e, last).Open()
	}
	if running || t.Status == types.TaskStatusCompleted || dispatch.LastRevoked(s, e).Expires > s.Now {
		return []command.Resolution{command.ResolveHappened}
	}
	return []command.Resolution{command.ResolveHappened, command.ResolveNotHappened}
}

// UnknownOutcomes returns the listed calls of all rounds for which an operator has not recorded an outcome.
func UnknownOutcomes(e *state.Execution) (list []state.UncertainCall) {
	for _, c := range RoundOf(e).Earlier {
		if c.Call.Outcome == effects.OutcomeUnknown {
			list = append(list, c.Call)
		}
	}
	for _, c := range e.UncertainCalls().Newest {
		if c.Kind == state.UnknownOutcome && !slices.ContainsFunc(list, func(other state.UncertainCall) bool { return other.ID == c.ID }) {
			list = append(list, c)
		}
	}
	return list
}

// EarlierResolutions is Resolutions for the id of a call of an earlier round.
func EarlierResolutions(e *state.Execution, id uint32) []command.Resolution {
	switch {
	case !slices.ContainsFunc(UnknownOutcomes(e), func(c state.UncertainCall) bool { return c.ID == id }):
		return nil
	case slices.ContainsFunc(RoundOf(e).Earlier, func(c state.EarlierCall) bool { return c.Call.ID == id && c.Call.Outcome == effects.OutcomeCompleted }):
		return []command.Resolution{command.ResolveHappened}
	}
	return []command.Resolution{command.ResolveHappened, command.ResolveNotHappened}
}

// ResolveCall applies an operator's decision to one call of a forward-only execution.
func ResolveCall(s *state.State, c *command.ResolveCall) (command.Result, *command.Rejection) {
	e, t, rej := callToResolve(s, c)
	if rej == nil && c.Action == command.ResolveResult {
		check, needed := ResolvedResultCheck(s, c)
		rej = command.FirstRejection(checkSuppliedResult(s, e, t, c.Result), checkResultProof(s, check, needed && !s.Scratch.DryRun), markSuppliedChild(s, e, t))
	} else if rej == nil && c.Action == command.ResolveHappened && t != nil {
		rej = markSuppliedChild(s, e, t)
	} else if rej == nil && c.Action == command.ResolveNotHappened && t != nil && e.Over(t) {
		rej = clearCall(s, e, t, c.Confirmed)
	}
	switch {
	case rej != nil:
		return command.Result{}, rej
	case t == nil:
		recordEarlierVerdict(s, s.Executions.Mut(s.Changing(e)), c.Serial, c.Action)
	case e.IsFunctionTask(t):
		acceptLossOfInput(s, e)
	case e.Over(t) && c.Action == command.ResolveResult:
		rej = replaceResult(s, e, t, state.RawData(c.Result))
	case e.Over(t):
		recordVerdict(s, s.Executions.Mut(s.Changing(e)), t, c.Action)
	default:
		r := flow.Enter(s, e)
		resolveOpenCall(s, r, t, c.Action, state.RawData(c.Result), c.Error)
		flow.Leave(s, r)
	}
	return command.Result{Exec: c.Exec}, rej
}

// clearCall applies command.ResolveNotHappened to a call that keeps e from being replaced. It ignores any other call. A child
// with an unknown outcome also accepts that verdict without confirmation, but then still counts as an effect.
func clearCall(s *state.State, e *state.Execution, t *state.Task, confirmed bool) *command.Rejection {
	switch {
	case !preventsNewAttempt(s, e, t):
	case confirmed:
		s.Changing(e)
		flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.Cleared = true })
	case t.Status == types.TaskStatusCompleted || !s.CallOf(t).Call.IsUncertain(state.UnknownOutcome):
		return command.BadField("confirmed", "is required, because ", command.Quote(t.Ref), " has run; if it had an effect, the next call with this execution's key repeats that effect")
	}
	return nil
}

// callToResolve checks a command against State. The attempt is nil for a call of an earlier round.
func callToResolve(s *state.State, c *command.ResolveCall) (*state.Execution, *state.Task, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	switch {
	case !s.Since(command.ForwardOnly):
		return nil, nil, command.FeatureForwardOnly.Unavailable()
	case !ok:
		return nil, nil, state.NoExecution(c.Exec)
	case !e.ForwardOnly():
		return nil, nil, command.Reject(command.Conflict, "cannot resolve a call of execution ", e.ID.String(), ": it is not a forward-only function").Advise("; use ", advice.To("task parked", ""))
	case e.Faulted:
		return nil, nil, command.Reject(command.Conflict, "an internal error has paused execution ", e.ID.String(), "; resume it first")
	case e.Sweep != state.SweepNone:
		return nil, nil, flow.BusyRejection(e)
	}
	id := types.TaskID{Exec: e.ID, Serial: c.Serial}
	if c.Serial != 0 && c.Serial < e.Linked().ContinuedBelow {
		return e, nil, refuseResolution(e, id.String(), c.Action, EarlierResolutions(e, c.Serial), "it belongs to an earlier round")
	}
	t, ok := s.Tasks.Get(id)
	if c.Ref != "" {
		t, ok = s.LatestOf(e, c.Ref)
	}
	if fn, _ := s.FunctionTask(e); ok && e.IsFunctionTask(t) && HasDeclinedInput(s, e, fn) {
		return e, fn, refuseResolution(e, fn.Ref, c.Action, []command.Resolution{command.ResolveAgain}, "it is the function itself")
	}
	if !ok || !e.IsCall(t) {
		return nil, nil, command.BadField("call", "execution ", e.ID.String(), " has no call ", command.Quote(cmp.Or(c.Ref, id.String()))).
			Advise("; ", state.AdviseWhy(e.ID), " names the calls that can be resolved")
	}
	t = s.NewestAttemptOf(e, t.Node.Fragment)
	return e, t, refuseResolution(e, t.Ref, c.Action, Resolutions(s, e, t), callCondition(s, e, t))
}

// refuseResolution rejects an action that is not allowed. condition describes the state of the call.
func refuseResolution(e *state.Execution, call string, action command.Resolution, allowed []command.Resolution, condition string) *command.Rejection {
	if slices.Contains(allowed, action) {
		return nil
	}
	var flags []string
	for _, a := range allowed {
		flags = append(flags, a.Flag())
	}
	if len(flags) > 0 {
		condition = command.Join(condition, "; it accepts only ", strings.Join(flags, " or "))
	}
	flag, _, _ := strings.Cut(action.Flag(), " ")
	return command.Reject(command.Conflict, "cannot resolve ", command.Quote(call), " with ", flag, ": ", condition).Advise("; see ", state.AdviseWhy(e.ID))
}

// callCondition describes the state that decides the Resolutions of a call.
func callCondition(s *state.State, e *state.Execution, t *state.Task) string {
	switch c := &s.CallOf(t).Call; {
	case IsOverdueWait(s, e, t), dispatch.KeepsUnreadable(s, e, t):
		return "it waits for a signal that its code can read"
	case !c.Kind.HasEffect():
		return "it is a wait or a value, which has no effect"
	case t.Status == types.TaskStatusCompleted:
		return "it has completed"
	case e.Over(t) && len(verdicts(s, e, t)) == 1:
		return "the code no longer waits for it, but its work may still be running"
	case e.Over(t) && c.IsUncertain(state.UnknownOutcome):
		return "the code no longer waits for it"
	case e.Over(t):
		return "it has ended, and its outcome is final"
	case t.Place == state.PlaceLeased:
		return "a worker is running it, so wait until that attempt has ended, or abandon it"
	case IsParkedRepeat(e, t):
		return "it has not run, because it may repeat a call of an earlier round"
	case RunningUntil(s, e, t) != 0:
		return command.Join("a worker may still be running its work, so wait ", dispatch.DurationText(RunningUntil(s, e, t)-s.Now), " for that lease to expire")
	case c.Options().KeysBelow && t.IsParkedCall():
		return "its child has keyed children, whose work another execution would repeat after a supplied result"
	case HasUnreplaceableChild(s, e, t):
		return "its child may have left effects, which another child would repeat"
	case len(Resolutions(s, e, t)) == 0:
		return "it is still running"
	case joinsByKey(c):
		return "no execution with its key has done the work"
	}
	return "the code still waits for its outcome"
}

// ResolvedResultCheck returns the schema check of the result that a command supplies.
func ResolvedResultCheck(s *state.State, c *command.ResolveCall) (registry.SchemaCheck, bool) {
	e, t, rej := callToResolve(s, c)
	if rej != nil || c.Action != command.ResolveResult {
		return registry.SchemaCheck{}, false
	}
	return registry.NewSchemaCheck(s, s.TypeOf(s.NodeOf(e, t.Node)).OutputSchema, "result", state.RawData(c.Result))
}

// resolveOpenCall applies one of the Resolutions of an open attempt.
func resolveOpenCall(s *state.State, r *state.Run, t *state.Task, action command.Resolution, result state.Data, message string) {
	c := &s.CallOf(t).Call
	if c.Kind == def.CallSignal {
		if action == command.ResolveAgain {
			OfferUnreadable(s, r, t)
		} else {
			deliverTimeout(s, r, t)
		}
		return
	}
	if action == command.ResolveAgain && c.Options().Forward.Declined {
		flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.AcceptsLoss = true })
	}
	if IsParkedRepeat(r.E, t) && action != command.ResolveError { // The code now learns an outcome for this work.
		if earlier, _ := RepeatedCall(s, r.E, t); action == command.ResolveResult && command.IsStepKind(c.Kind) {
			flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.EarlierKey = earlier.Key })
		}
		dropEarlierCalls(s, r.E, repeatsOf(s, r.E, t))
	}
	switch action {
	case command.ResolveAbandon:
		abandonAttempt(s, r, t)
	case command.ResolveNotHappened:
		awaitCorrection(s, r, t)
	case command.ResolveResult:
		flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.Verdict = 0 })
		endParkedCall(s, r, t, types.TaskStatusCompleted, result, suppliedResultReason)
		if c.Kind == def.CallChild && c.CompensatedBy != "" { // Otherwise only a completed child would record it.
			flow.AddChildCompensation(s, r.E, t)
		}
	case command.ResolveError:
		output, reason := state.RawData(expr.SetKey([]byte(state.EmptyObject), "error", TaskError(s, t))), cmp.Or(t.Reason, "an operator has failed the call")
		if message != "" {
			output, reason = CallErrorOutput(callResolved, message), command.Join(callResolved, ": ", message)
		}
		endParkedCall(s, r, t, types.TaskStatusFailed, output, reason)
		s.Tasks.Mut(s.TaskAt(r.E, t.ID.Serial)).ChangeRare(func(x *state.RareState) { x.Parking = state.ParkedAttempt }) // No retry follows.
	default:
		continueTask(s, r, t)
	}
}

// abandonAttempt ends a leased attempt like one whose worker is lost. Its retry has the same idempotency key.
func abandonAttempt(s *state.State, r *state.Run, t *state.Task) {
	t = flow.EndTask(s, r, t, types.TaskStatusTimedOut, command.Join("an operator has abandoned the attempt of worker ", command.Quote(t.Worker)))
	t.ChangeRare(func(x *state.RareState) { x.Lost = true })
	flow.EmitTask(s, command.TaskTimedOut, t)
}

// refuseForwardUpdate rejects a report without a lease that would bypass Resolutions. It accepts the reports of
// Conductor's workers, and the external completion of a task that is neither leased nor waiting for a retry.
func refuseForwardUpdate(s *state.State, e *state.Execution, t *state.Task, c *command.UpdateTask) *command.Rejection {
	if !e.ForwardOnly() || c.ExtendLease {
		return nil
	}
	byWorker := c.Replace && t.Polls > 0 && t.ShortLease == 0 && !state.OwnWorker(t.Worker)
	external := t.Place != state.PlaceLeased && (t.Polls > 0 || t.RetriedOf == 0 || !flow.DispatchFacts(s, e, t).Started)
	if s.NodeOf(e, t.Node).Called == def.CallStep {
		byWorker, external = byWorker && t.Place == state.PlaceLeased && c.Worker == t.Worker, false
	}
	if byWorker || external {
		return nil
	}
	return command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated without its lease, because its function is forward-only").
		Advise("; use ", resolveAdvice(e.ID))
}

// resolveAdvice returns the command for an operator who must still choose the call and the action.
func resolveAdvice(id types.ExecID) advice.Command {
	return advice.To("execution resolve", id.String()).Briefly()
}

// parkedResolution returns the decision that an action of command.ResolveParked stands for.
func parkedResolution(action command.ParkedAction) command.Resolution {
	return [...]command.Resolution{command.ResumeParked: command.ResolveAgain, command.FailParked: command.ResolveError, command.CompleteParked: command.ResolveResult}[action]
}

// needsResolveCall reports whether only command.ResolveCall may apply an action, because it must load the call's child.
func needsResolveCall(s *state.State, t *state.Task, action command.ParkedAction) bool {
	return action == command.CompleteParked && joinsByKey(&s.CallOf(t).Call)
}

// recordVerdict stores whether a call of the current round has had its effect. The caller must be allowed to change e.
func recordVerdict(s *state.State, e *state.Execution, t *state.Task, verdict command.Resolution) {
	flow.ClearUnknownOutcome(s, e, s.CallOf(t))
	flow.ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.Verdict = verdict })
	replayStalledCode(s, e)
}

// recordEarlierVerdict is recordVerdict for a call of an earlier round.
func recordEarlierVerdict(s *state.State, e *state.Execution, id uint32, verdict command.Resolution) {
	flow.UnlistUnknownOutcome(s, e, id)
	selected := func(c state.EarlierCall) bool { return c.Call.ID == id }
	if i := slices.IndexFunc(RoundOf(e).Earlier, selected); i >= 0 && verdict == command.ResolveHappened {
		changeRound(e, func(x *state.ForwardRound) {
			x.Earlier = slices.Clone(x.Earlier)
			x.Earlier[i].Call.Outcome = effects.OutcomeCompleted
		})
	} else if i >= 0 {
		dropEarlierCalls(s, e, selected)
	}
	replayStalledCode(s, e)
}

// replayStalledCode ends the delay of a function that may have stalled because of an unknown outcome.
func replayStalledCode(s *state.State, e *state.Execution) {
	if fn, ok := s.FunctionTask(e); ok && !e.Over(fn) && fn.Place == state.PlaceDelayed {
		EndDelay(s, fn)
	}
}
