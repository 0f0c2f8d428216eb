package function

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A parked call waits for an operator instead of failing. Its newest attempt is open and stalled, but is in no queue
// and has no timer, permit or journal entry. Cancellations, drops and stops treat it like any attempt without a worker.
//
// Parked calls are unrelated to state.PlaceParked and the table parked, which belong to executions that wait for admission.

// maxSuppliedBytes limits the growth of State by the copies of one supplied result.
const maxSuppliedBytes = 64 << 20

// ResolveParked resumes, fails or completes the selected parked calls. The result's Version is the number of selected
// calls.
func ResolveParked(s *state.State, c *command.ResolveParked) (command.Result, *command.Rejection) {
	if s.ParkedResolution != nil { // Overlapping requests could otherwise decide the same call differently.
		return command.Result{}, command.Reject(command.Busy, "the server is still resolving the parked calls of an earlier request; try again shortly")
	}
	calls, rej := CheckParkedResolution(s, c)
	if rej != nil {
		return command.Result{}, rej
	}
	check, needed := ParkedResultCheck(s, c)
	if rej := checkResultProof(s, check, needed); rej != nil {
		return command.Result{}, rej
	}
	res := command.Result{Exec: c.Exec, Version: int32(s.CountParkedCalls(calls))} //nolint:gosec // all calls are in memory
	ResolveParkedCalls(s, state.ParkedResolution{
		Action: c.Action, Remaining: calls, Newest: s.NextTie, Result: state.RawData(c.Result), SameAs: c.SameAs,
		AcceptsJoin:  acceptsJoin(s, c),
		Intervention: state.Intervention{Verb: c.Action.Operation(), Reason: command.TruncateTo(c.Reason, state.MaxInterventionReason), Ref: cmp.Or(c.NamedCall(), c.Step), By: s.Scratch.Principal},
	})
	return res, nil
}

// checkResultProof rejects a supplied result that does not match its schema.
func checkResultProof(s *state.State, check registry.SchemaCheck, needed bool) *command.Rejection {
	if !needed {
		return nil
	}
	if rej := registry.RequireProof(s, &check); rej != nil || s.Scratch.Proof.Fault == "" {
		return rej
	}
	return command.BadField("result", s.Scratch.Proof.Fault)
}

// CheckParkedResolution validates a ResolveParked command against State, and returns the calls that it selects.
func CheckParkedResolution(s *state.State, c *command.ResolveParked) (state.ParkedCallRange, *command.Rejection) {
	if !s.Since(state.CallsCanBeParked) {
		return state.ParkedCallRange{}, command.FeatureRepairs.Unavailable()
	}
	calls, rej := selectParkedCalls(s, c)
	if t, _, found := firstParkedCall(s, &calls); found && len(c.Result) > 0 {
		rej = checkParkedResult(s, c, t, s.CountParkedCalls(calls))
	}
	return calls, rej
}

// selectParkedCalls returns the rows that match the filters of a command. The range is empty after a rejection.
func selectParkedCalls(s *state.State, c *command.ResolveParked) (calls state.ParkedCallRange, rej *command.Rejection) {
	if c.Exec.IsZero() {
		calls.From, calls.To = state.ParkedCallKey{Step: c.Step, Definition: c.Definition}, state.ParkedCallKey{Step: command.Join(c.Step, "\x00")}
		if c.Definition != "" {
			calls.To = state.ParkedCallKey{Step: c.Step, Definition: command.Join(c.Definition, "\x00")}
		}
		return calls, nil
	}
	e, ok := s.Find(c.Exec)
	if !ok {
		return calls, state.NoExecution(c.Exec)
	}
	definition := s.PlanOf(e).Name
	switch {
	case e.Status.Terminal(), c.Definition != "" && c.Definition != definition:
	case e.Faulted:
		return calls, command.Reject(command.Conflict, "an internal error has paused execution ", e.ID.String(), "; resume it first")
	case c.Step == "":
		calls = state.ParkedCallsOf(e.ID, "", "")
	default:
		calls = state.ParkedCallsOf(e.ID, c.Step, definition)
	}
	return narrowParkedCalls(s, c, e, calls)
}

// narrowParkedCalls applies Ref and NewWork to the calls of one execution. Only they select possible repeats.
func narrowParkedCalls(s *state.State, c *command.ResolveParked, e *state.Execution, calls state.ParkedCallRange) (state.ParkedCallRange, *command.Rejection) {
	if c.NamedCall() == "" {
		if !c.NewWork {
			return calls, nil
		}
		repeats, conflicts := calls.InClass(state.ParkedRepeat), calls.InClass(state.ParkedKeyConflict)
		if t, _, found := firstParkedCall(s, &conflicts); found && s.CountParkedCalls(repeats) == 0 {
			return state.ParkedCallRange{}, checkDecision(s, c, t)
		}
		return repeats, nil
	}
	t, ok := s.LatestOf(e, c.Ref)
	if ok = ok && t.IsParkedCall(); ok {
		calls = calls.InClass(s.ParkedClassOf(t))
		calls.From.Task.Serial, calls.To.Task.Serial = t.ID.Serial, t.ID.Serial+1
	}
	if !ok || !s.ParkedCalls.Has(calls.From) {
		return state.ParkedCallRange{}, command.Reject(command.Conflict, "execution ", e.ID.String(), " has no parked call ", command.Quote(c.Ref), " that matches the request; see `pawl task parked list`")
	}
	if rej := checkDecision(s, c, t); rej != nil {
		return state.ParkedCallRange{}, rej
	}
	return calls, nil
}

// firstParkedCall advances a range to its first row, and returns the attempt and the sequence number of that row.
func firstParkedCall(s *state.State, x *state.ParkedCallRange) (t *state.Task, sequence uint64, found bool) {
	for k, n := range s.ParkedCalls.From(x.From) {
		if state.CompareParkedCalls(k, x.To) < 0 {
			x.From, sequence = k, n
			t, found = s.Tasks.Get(k.Task)
		}
		break
	}
	return t, sequence, found
}

// checkParkedResult checks the result for a number of calls, of which t is the first.
func checkParkedResult(s *state.State, c *command.ResolveParked, t *state.Task, calls int) *command.Rejection {
	switch {
	case calls > 1 && c.Ref != command.AllParkedCalls:
		return command.Reject(command.Conflict, command.Itoa(int64(calls)), ` parked calls match; select one by its execution and reference name, `,
			`or give all calls of one step this result with --all (in the API and the SDKs, the reference name "*")`)
	case int64(calls)*int64(len(c.Result)) > maxSuppliedBytes:
		return command.BadField("result", "its copies for ", command.Itoa(int64(calls)), " calls exceed ", command.Itoa(maxSuppliedBytes), " bytes; select fewer calls")
	case calls > 1 && c.Exec.IsZero() && bytes.Contains(c.Result, []byte(`"***"`)): // Each execution may mask other fields.
		return command.BadField("result", `has the placeholder "***"; provide the real value, or select one execution`)
	}
	return checkSuppliedResult(s, s.ExecOf(t), t, c.Result)
}

// ParkedResultCheck returns the schema check of a supplied result. The calls that receive it have one task type.
func ParkedResultCheck(s *state.State, c *command.ResolveParked) (registry.SchemaCheck, bool) {
	calls, _ := selectParkedCalls(s, c)
	t, _, found := firstParkedCall(s, &calls)
	if !found || len(c.Result) == 0 {
		return registry.SchemaCheck{}, false
	}
	return registry.NewSchemaCheck(s, s.TypeOf(s.NodeOf(s.ExecOf(t), t.Node)).OutputSchema, "result", state.RawData(c.Result))
}

// ResolveParkedCalls resolves calls within the current budget, and leaves the others to the agenda. A fault pauses
// only the execution that causes it, whose calls stay parked.
func ResolveParkedCalls(s *state.State, j state.ParkedResolution) (again bool) {
	for ; ; j.Remaining.From.Task.Serial++ {
		t, sequence, found := firstParkedCall(s, &j.Remaining)
		if !found {
			s.ParkedResolution = nil
			return false
		}
		e := s.ExecOf(t)
		skip := sequence > j.Newest || e.Over(t) || e.Faulted || e.RevivalQueued() ||
			e.ForwardOnly() && (needsResolveCall(s, t, j.Action) || !slices.Contains(Resolutions(s, e, t), parkedResolution(j.Action)))
		if s.Scratch.Steps <= 0 || !skip && e.Sweep != state.SweepNone {
			s.ParkedResolution = &j
			s.Push(state.Item{Kind: state.ItemResolveParked})
			return true
		}
		if s.Spend(1); skip {
			continue
		}
		if _, fault := s.Guarded(func() *command.Rejection { resolveParkedCall(s, &j, t); return nil }); fault {
			dispatch.Quarantine(s, e.ID)
		}
	}
}

func resolveParkedCall(s *state.State, j *state.ParkedResolution, t *state.Task) {
	if j.RecordedIn != t.ID.Exec {
		j.RecordedIn, j.Intervention.At = t.ID.Exec, s.Now
		flow.RecordIntervention(s, t.ID.Exec, j.Intervention)
	}
	r := flow.Enter(s, s.ExecOf(t))
	switch {
	case j.Action != command.CompleteParked && s.MustInterrupt(r.E, t): // The background work of a cancellation has not reached the call yet.
		interruptCall(s, r, t, false)
	case r.E.ForwardOnly():
		resolveOpenCall(s, r, t, parkedResolution(j.Action), j.Result, "")
	case isParkedJoin(s, t):
		resolveParkedJoin(s, r, j, t)
	case s.ParkedClassOf(t) != state.ParkedFailure:
		resolvePossibleRepeat(s, r, j, t)
	case j.Action == command.CompleteParked:
		endParkedCall(s, r, t, types.TaskStatusCompleted, j.Result, suppliedResultReason)
	case j.Action == command.FailParked:
		failParkedCall(s, r, t)
	default:
		resumeParkedCall(s, r, t)
	}
	flow.Leave(s, r)
}

// resumeParkedCall queues a parked attempt, and resets the call's retries and total timeout.
func resumeParkedCall(s *state.State, r *state.Run, t *state.Task) {
	s.Fragments.Mut(s.CallOf(t)).Call.ResumedRetry = t.Retry
	activate(s, r, t)
}

// failParkedCall ends a parked attempt with the outcome of the previous attempt.
func failParkedCall(s *state.State, r *state.Run, t *state.Task) {
	failed := s.TaskAt(r.E, t.RetriedOf)
	status := failed.Status
	if failed.ParkingRole() == state.UnusableResult { // noteResult then lists the call as unconfirmed
		status = types.TaskStatusFailedTerminal
	}
	endParkedCall(s, r, t, status, state.RawData(s.FullOutput(failed).Given()), failed.Reason)
}

func endParkedCall(s *state.State, r *state.Run, t *state.Task, status types.TaskStatus, output state.Data, reason string) {
	t = s.Tasks.Mut(t)
	t.Output, t.Unfenced, t.DoneIndex = output, true, s.Index
	s.Spend(output.Size() / state.PayloadUnit)
	kind := dispatch.TaskEndEvent(status)
	if status == types.TaskStatusTimedOut || status == types.TaskStatusCanceled {
		kind = reportKind(status)
	}
	flow.EmitTask(s, kind, flow.EndTask(s, r, t, status, reason))
}

// An inactive attempt is parked, held or linked. It is open, but is in no queue and has no timer, permit or lease.

// activate starts an inactive attempt and its timeouts.
func activate(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	s.ClearStall(t)
	dispatch.LeavePlace(s, t)
	t.ChangeRare(func(x *state.RareState) { x.Parking = state.NoParking })
	t.Scheduled, t.FirstScheduled = s.Now, s.Now
	n := s.NodeOf(r.E, t.Node)
	if flow.RunsOnWorker(t, n) {
		dispatch.PlaceWorker(s, r, t, n, s.TypeOf(n), 0, 0)
		dispatch.EnterPlace(s, t)
		flow.EmitTask(s, command.TaskReady, t)
		return
	}
	flow.DelaySystemTask(s, t, n, 0, 0)
	if dispatch.EnterPlace(s, t); t.Status == types.TaskStatusInProgress {
		t.Updated = s.Now
		dispatch.EmitStateChange(s, def.OnStart, t)
	}
	flow.EmitTask(s, command.TaskProgressed, t)
	r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
}

// refuseInactiveUpdate rejects an UpdateTask for an inactive attempt. An ordinary parked call accepts a final outcome.
func refuseInactiveUpdate(s *state.State, t *state.Task, c *command.UpdateTask) *command.Rejection {
	switch {
	case !t.IsInactive():
	case s.ExecOf(t).ForwardOnly():
		return command.Reject(command.Conflict, "task ", t.ID.String(), " is parked").Advise("; use ", state.AdviseRetry(t.ID.Exec).Briefly(), " or ", resolveAdvice(t.ID.Exec))
	case !t.IsParkedCall():
		return command.Reject(command.Conflict, "task ", t.ID.String(), " cannot be updated: ", t.Reason)
	case s.ParkedClassOf(t) != state.ParkedFailure, c.ExtendLease, c.Status == types.TaskStatusInProgress, c.Status == types.TaskStatusFailed:
		return command.Reject(command.Conflict, "task ", t.ID.String(), " is parked; use `pawl task parked resume`, `fail` or `complete`")
	}
	return nil
}
