package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A task stalls when the code of its function or call cannot continue. Its first failures create new attempts, and
// later ones requeue the open attempt.

// Stalls is the State version from which stalls are recorded, and FailTask may have CodeMismatch.
const Stalls = command.Version13

// maxStallError limits the error of a stall, which every read of the execution returns.
const maxStallError = 64 << 10

// After a code mismatch, the first retries are quick, because another worker may have the right code. A call gets
// fewer of them, because its body may have run.
const (
	QuickFunctionRetries              = 10
	quickCallRetries                  = 3
	QuickRetryDelay      types.Millis = 50
)

// failAttempt applies a worker's failure report.
func failAttempt(s *state.State, t *state.Task, p state.Report, mismatch bool) (command.Result, *command.Rejection) {
	e := s.ExecOf(t)
	switch {
	case !s.Since(Stalls):
	case mismatch && e.Function == nil: // only a function waits for a deployment
		p.Status = types.TaskStatusFailedTerminal
	case mismatch:
		return stall(s, e, t, p, true)
	case !e.IsFunctionTask(t):
		s.ClearStall(t)
	case p.Status == types.TaskStatusFailed, e.ForwardOnly():
		return stall(s, e, t, p, false)
	case !dispatch.MayRejectInput(s, e, t):
		return command.Result{}, dispatch.NeedsFunctionWorker(s.PlanOf(e).Name)
	}
	return ApplyReport(s, s.TaskAt(e, t.ID.Serial), p)
}

// stall ends or requeues a leased attempt whose code cannot continue.
func stall(s *state.State, e *state.Execution, t *state.Task, p state.Report, mismatch bool) (command.Result, *command.Rejection) {
	if e.Stopping() && e.IsFunctionTask(t) && t.Stalls() >= QuickFunctionRetries {
		mismatch = false // no worker fits, so the stop continues without the code
	}
	requeue := OutlastsRetries(s, e, t)
	if mismatch {
		requeue = t.Stalls() > 0 || t.RareState().Spared.Earlier >= dispatch.MaxSpared || hasNotRun(s, e, t, p)
	}
	if requeue {
		RequeueStalled(s, e, t, p, mismatch)
		return command.Result{Exec: e.ID, Task: t.ID}, nil
	}
	t = s.Tasks.Mut(t)
	t.ChangeRare(func(r *state.RareState) {
		if r.Stalls++; mismatch {
			r.Spared.Role = state.IsSpared
		}
	})
	p.Status, p.Neutral = types.TaskStatusFailed, p.Neutral || mismatch
	return ApplyReport(s, t, p)
}

// OutlastsRetries reports whether t is the last attempt of a function that is forward-only or has no explicit
// retryCount. Such an attempt is requeued instead of failing.
func OutlastsRetries(s *state.State, e *state.Execution, t *state.Task) bool {
	if !s.Since(Stalls) || !e.IsFunctionTask(t) || e.Stopping() {
		return false
	}
	n := s.NodeOf(e, t.Node)
	tt := s.TypeOf(n)
	return (e.ForwardOnly() || n.Retries < 0 && !tt.SetsRetryCount) && !hasAttemptLeft(s, e, t, n, tt)
}

// RequeueStalled delays an open attempt, and restarts its attempt timeout and its poll timeout.
func RequeueStalled(s *state.State, e *state.Execution, t *state.Task, p state.Report, mismatch bool) {
	t = s.Tasks.Mut(t)
	dispatch.LeavePlace(s, t)
	delay := stallDelay(s, e, t, mismatch)
	if hasNotRun(s, e, t, p) {
		delay = delayOfDecline(t)
		t.PostponeReservations()
		dispatch.EndReservations(s, t) // the step has not run, so it has no cost
	}
	t.ChangeRare(func(r *state.RareState) { r.Stalls++ })
	t.Status, t.Reason = types.TaskStatusScheduled, command.Truncate(p.Reason)
	if s.Since(state.CodeErrorsAreDetailed) {
		setStallError(s, t, state.RawData(p.Output))
	}
	t.Scheduled, t.Updated, t.Start = s.Now, s.Now, 0
	t.Place, t.Ready, t.Callback = state.PlaceDelayed, s.Now+delay, int64(delay/1000)
	dispatch.EnterPlace(s, t)
	s.Stalled.Put(t.ID, s.PlanOf(e).Name)
	EmitTask(s, command.TaskProgressed, t)
	interruptReleased(s, t)
}

func stallDelay(s *state.State, e *state.Execution, t *state.Task, mismatch bool) types.Millis {
	tt, quick := def.DefaultFunction, uint32(quickCallRetries)
	if e.IsFunctionTask(t) {
		tt, quick = s.TypeOf(s.NodeOf(e, t.Node)), QuickFunctionRetries
	}
	jitter := stallJitter(t)
	failures := t.Retry - e.RetryBase(t)
	if mismatch {
		if t.Stalls() < quick {
			return QuickRetryDelay + jitter
		}
		failures = t.Stalls() - quick
	}
	return max(state.MinStallBackoff, command.AddSeconds(0, def.RetryDelay(tt, failures))) + jitter
}

// stallJitter keeps tasks that stall together from always returning to the same workers, which take turns.
func stallJitter(t *state.Task) types.Millis {
	return dispatch.DrawJitter(types.TaskID{Exec: t.ID.Exec, Serial: t.ID.Serial + t.Polls}, int32(QuickRetryDelay))
}

// inheritStall passes a stall to the next attempt. A call that timed out, or that an operator failed, is no longer stalled.
func inheritStall(s *state.State, e *state.Execution, t, old *state.Task) {
	if old.Stalls() == 0 || e.IsCall(old) && (old.Status != types.TaskStatusFailed || old.Unfenced) {
		return
	}
	t.ChangeRare(func(r *state.RareState) { r.Stalls = old.Stalls() })
	s.Stalled.Put(t.ID, s.PlanOf(e).Name)
}

// ErrorOf returns the error object in the output of a failure. It returns {} if the object is missing or too large.
func ErrorOf(output state.Data) []byte {
	if v, ok := expr.Get(output.Bytes(), "error"); ok && expr.KindOf(v) == expr.Map && len(v) <= maxStallError {
		return v
	}
	return []byte(state.EmptyObject)
}

// MissingClosureDelay separates the dispatches of an inline step after its quick retries. It does not grow, because the
// versions of a function share the step's queue, and only a few workers may serve the required version.
const MissingClosureDelay types.Millis = 5000

// hasNotRun reports whether a code mismatch means that the worker has not run the step. It has not found the closure,
// or it is older than the arguments.
func hasNotRun(s *state.State, e *state.Execution, t *state.Task, mismatch state.Report) bool {
	return mismatch.Status == types.TaskStatusFailed && (s.IsInlineStep(e, t) || s.OptionsOfTask(e, t).Forward.Declined)
}

// delayOfDecline returns the delay after a worker has not run t; see hasNotRun.
func delayOfDecline(t *state.Task) types.Millis {
	if t.Stalls() < QuickFunctionRetries {
		return QuickRetryDelay + stallJitter(t)
	}
	return MissingClosureDelay + stallJitter(t)
}
