package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// In a forward-only function, only a result or a decision ends a call. After any other failure, the call is retried and
// then parked.

const (
	// StallingFailures is the number of failures from which a call is stalled, and its attempts share one task.
	StallingFailures = 6
	// A call that no worker has received is parked after retryPeriod, unless it has its own limit. It also gets
	// minWaitingRetries, because it may have spent that time in a queue. See also dispatch.EndOfDefaultRetries.
	retryPeriod       types.Millis = 24 * 3_600_000
	minWaitingRetries              = 20
)

// ChangeForwardCall changes the forward-only fields of the call that t is an attempt of.
func ChangeForwardCall(s *state.State, t *state.Task, change func(*state.ForwardCall)) {
	c := &s.Fragments.Mut(s.CallOf(t)).Call
	o := c.Options()
	change(&o.Forward)
	c.Optional = o.OrNil()
}

// noteForwardFailure applies the details of a failure report before its attempt ends, and returns the attempt's status.
// The caller must be allowed to change t.
func noteForwardFailure(s *state.State, e *state.Execution, t *state.Task, p state.Report) types.TaskStatus {
	if wait := max(p.RetryAfter, dispatch.RetryAfterOf(p.Output)); wait > 0 {
		ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.NotBefore = s.Now + wait })
	}
	if p.Park {
		ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.MustPark = true })
	}
	if p.Status != types.TaskStatusFailedTerminal || !p.Neutral || s.NodeOf(e, t.Node).Kind != def.Worker {
		return p.Status
	}
	s.ClearStall(t)
	t.ChangeRare(func(r *state.RareState) { r.Parking = state.UnusableResult })
	return types.TaskStatusFailed
}

// IsTerminalError reports whether a worker or a person has ended an attempt with a terminal error. The server also uses
// that status, for example at an open circuit breaker.
func IsTerminalError(t *state.Task, n *def.Node) bool {
	return t.Status == types.TaskStatusFailedTerminal && (t.Unfenced || n.Kind == def.Worker && t.Polls > 0)
}

// waitsAfter reports whether the unsuccessful attempt t of a forward-only function leaves its call open, whatever the
// retry settings are.
func waitsAfter(s *state.State, e *state.Execution, t *state.Task, n *def.Node) bool {
	c := &s.CallOf(t).Call
	switch x := c.Options().Forward; {
	case !c.Kind.HasEffect(), x.RaiseErrors, t.ParkingRole() == state.ParkedAttempt:
		return false
	case c.Compensation:
		return true
	case !t.Child.IsZero():
		return !x.ChildDecided && !s.Interruptible(e, t)
	case c.Kind == def.CallChild, c.Kind == def.CallStart: // The terminal errors are conflicts of keys, which the SDK handles.
		return t.Status.Retriable()
	case n.Kind == def.Human, n.Kind == def.AwaitWebhook: // A person has answered, or the wait has reached its time limit.
		return t.Status == types.TaskStatusFailedTerminal && !t.Unfenced
	}
	return t.Status != types.TaskStatusCanceled && !IsTerminalError(t, n)
}

// retryOrPark continues a call for which waitsAfter is true.
func retryOrPark(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	if n.Called == def.CallChild && s.CallOf(t).Call.IsCompensatingChild() {
		if retryCompensatingChild(s, r, t, n) {
			return
		}
		noteCompensatingChild(s, r.E, t)
	}
	noteFirstDispatch(s, r.E, t, n)
	switch tt := WaitingSettings(s, t, n); {
	case s.CallOf(t).Call.Options().Forward.MustPark:
		ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.MustPark = false })
		parkCall(s, r, t)
	case !mayRetryWaiting(s, r.E, t, n, tt):
		parkCall(s, r, t)
	case t.Retry+1 < StallingFailures, s.Interruptible(r.E, t):
		retryTask(s, r, t, n, tt)
	case RunsOnWorker(t, n) && MayHaveEffect(s, r.E, t) && !FollowsUnansweredAttempt(s, r.E, t): // Only t shows that the outcome is unknown.
		retryTask(s, r, t, n, tt)
		listFailingCall(s, r, s.NewestAttemptOf(r.E, t.Node.Fragment))
	default:
		retryInPlace(s, r, t, n, tt)
	}
}

// noteFirstDispatch records when a step whose attempt t has failed was first dispatched.
func noteFirstDispatch(s *state.State, e *state.Execution, t *state.Task, n *def.Node) {
	if !command.IsStepKind(n.Called) || s.OptionsOfTask(e, t).Forward.FirstDispatch != 0 || !s.Since(command.StallsHaveExits) || !DispatchFacts(s, e, t).Started {
		return
	}
	at := t.Start
	if at == 0 || FollowsUnansweredAttempt(s, e, t) { // The call has already failed before that version.
		at = s.TaskAt(e, t.Node.Fragment).FirstScheduled
	}
	ChangeForwardCall(s, t, func(x *state.ForwardCall) { x.FirstDispatch = at })
}

// ParkWaitingRetry parks a further attempt that is queued or delayed. It keeps the call's last error.
func ParkWaitingRetry(s *state.State, r *state.Run, t *state.Task) {
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	dispatch.DisarmTask(s, t)
	t.Place, t.Ready, t.Callback, t.Last, t.Updated = state.PlaceWaiting, 0, 0, 0, s.Now
	ListParkedCall(s, r, t)
	EmitTask(s, command.TaskProgressed, t)
}

// WaitingSettings returns the retry settings of a call that waits after its errors.
func WaitingSettings(s *state.State, t *state.Task, n *def.Node) *def.TaskType {
	if !command.IsStepKind(n.Called) {
		return def.DefaultStep.ForWaitingCall()
	}
	return build.TypeOfTask(s, t, n).ForWaitingCall()
}

// mayRetryWaiting reports whether the server retries t by itself. It never replaces a child. It does not send a signal
// again either, because another execution may have the receiver's key by then.
func mayRetryWaiting(s *state.State, e *state.Execution, t *state.Task, n *def.Node, tt *def.TaskType) bool {
	switch {
	case !t.Status.Retriable() && !t.RefusedByBreaker(), t.ParkingRole() != state.NoParking, !t.Child.IsZero():
		return false
	case !RunsOnWorker(t, n) && n.Called != def.CallChild && n.Called != def.CallStart:
		return false
	case tt.SetsRetryCount || tt.TotalTimeout > 0:
		return !totalUsedUp(s, t, tt) && hasAttemptLeft(s, e, t, n, tt)
	}
	if end := dispatch.EndOfDefaultRetries(s, t, tt); end != 0 {
		return s.Now < end
	}
	return s.Now < t.FirstScheduled+retryPeriod || dispatch.RetriesUsed(s, e, t) < minWaitingRetries
}

// retryInPlace turns an attempt that has ended into the next one, so that a long outage does not grow State.
func retryInPlace(s *state.State, r *state.Run, t *state.Task, n *def.Node, tt *def.TaskType) {
	RecordCompensations(s, r) // It reads the attempts that have ended.
	t = s.Tasks.Mut(s.TaskAt(r.E, t.ID.Serial))
	failed := *t
	delay := def.RetryDelay(tt, dispatch.RetriesUsed(s, r.E, t))
	t.ChangeRare(func(x *state.RareState) { x.Spared, x.Lost, x.Returns = state.Sparing{}, false, 0 })
	if t.InheritSparing(&failed) {
		delay = 0
	}
	delay = max(delay, int64(state.MinStallBackoff/1000), dispatch.RequestedDelay(s, r.E, t))
	t.SetProgress(t.Progress().Inherited())
	setStallError(s, t, t.Output)
	t.Retry++
	t.Scheduled, t.Start, t.Updated, t.End, t.Output = s.Now, 0, 0, 0, state.Data{}
	t.Polls, t.Grants, t.DoneLease, t.DoneIndex, t.Unfenced, t.Returned = 0, 0, 0, 0, false, false
	s.Bad.Drop(t.ID)
	dispatch.SetDelay(s, t, int32(delay)) //nolint:gosec // both delays fit
	if RunsOnWorker(t, n) {
		dispatch.PlaceWorker(s, r, t, n, tt, delay, dispatch.StalledRetryJitter(s, r.E, t, tt, delay))
	} else {
		DelaySystemTask(s, t, n, delay, 0)
	}
	CountOpenTask(s, r, t, 1)
	dispatch.EnterPlace(s, t)
	listFailingCall(s, r, t)
	EmitTask(s, command.TaskReopened, t)
}

// listFailingCall marks an open attempt as stalled.
func listFailingCall(s *state.State, r *state.Run, t *state.Task) {
	if t.Open() {
		s.Tasks.Mut(t).ChangeRare(func(x *state.RareState) { x.Stalls = t.Retry })
		s.Stalled.Put(t.ID, r.P.Name)
	}
}

// ParkedCallFor returns the parked attempt of a forward-only parent that takes the result of child after a repair, or nil.
func ParkedCallFor(s *state.State, child *state.Execution) *state.Task {
	t, ok := s.FindTask(child.Parent)
	if !ok || !s.ExecOf(t).ForwardOnly() {
		return nil
	}
	p := s.ExecOf(t)
	if t = s.NewestAttemptOf(p, t.Node.Fragment); !t.IsParkedCall() || p.Over(t) || s.Interruptible(p, t) || AttemptWithChild(s, p, t).Child != child.ID {
		return nil
	}
	return t
}

// refusedByForwardParent rejects the repair of a child, unless its forward-only parent p still waits for it.
func refusedByForwardParent(s *state.State, child, p *state.Execution) *command.Rejection {
	if t, ok := s.FindTask(child.Parent); ok && !p.Over(t) && t.Child == child.ID || ParkedCallFor(s, child) != nil {
		return nil
	}
	return command.Reject(command.Conflict, "cannot run child ", child.ID.String(), " again: its forward-only parent ", p.ID.String(),
		" has no parked call for it, and would not use its result").Advise("; see ", state.AdviseWhy(p.ID))
}
